//! `groundhog bench`: benchmarks in real time.

use crate::builtin::real_cost;
use crate::builtin::streams::bench::{admissions, world};
use crate::error::Result;
use clap::Subcommand;
use groundhog_reports::Exit;

/// The subcommands of `bench`.
#[derive(Subcommand)]
pub enum Bench {
    Admissions(admissions::Arguments),
    World(world::Arguments),
    #[command(hide = true)]
    Retained(real_cost::Arguments),
}

pub fn main(benchmark: &Bench) -> Result<Exit> {
    match benchmark {
        Bench::Admissions(arguments) => admissions::main(arguments),
        Bench::World(arguments) => world::main(arguments),
        Bench::Retained(arguments) => real_cost::main(arguments),
    }
}
