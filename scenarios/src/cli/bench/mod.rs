//! `groundhog bench`: how fast it is here, in this machine's real time.

pub mod swarm;

use crate::builtin::streams::bench::{admissions, retained, world};
use clap::Subcommand;

/// What is measured.
#[derive(Subcommand)]
pub enum Bench {
    Admissions(admissions::Arguments),
    World(world::Arguments),
    #[command(hide = true)]
    Retained(retained::Arguments),
    #[command(hide = true)]
    Swarm(swarm::Arguments),
}
