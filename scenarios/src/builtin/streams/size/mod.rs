//! `groundhog size slot-floor` and `groundhog size custody`. Each is a *ramp*: a fixed series of runs with
//! rising load, whose results are compared with a formula.

pub mod custody;
mod ramp;
pub mod slot_floor;

use crate::error::Result;
use clap::Subcommand;
use groundhog_reports::Exit;

/// Fixed series of runs that are compared with a formula.
#[derive(Subcommand)]
pub enum Ramp {
    SlotFloor(slot_floor::Arguments),
    Custody(custody::Arguments),
}

impl Ramp {
    pub fn run(&self) -> Result<Exit> {
        match self {
            Self::SlotFloor(arguments) => slot_floor::main(arguments),
            Self::Custody(arguments) => custody::main(arguments),
        }
    }
}
