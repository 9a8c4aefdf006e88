//! `groundhog bench`: benchmarks in real time.

pub mod swarm;

#[cfg(feature = "builtin")]
use crate::builtin::streams::bench::{admissions, retained, world};
use crate::error::Result;
use clap::Subcommand;
use groundhog_reports::Exit;

/// The subcommands of `bench`.
#[derive(Subcommand)]
pub enum Bench {
    #[cfg(feature = "builtin")]
    Admissions(admissions::Arguments),
    #[cfg(feature = "builtin")]
    World(world::Arguments),
    #[command(hide = true)]
    #[cfg(feature = "builtin")]
    Retained(retained::Arguments),
    #[command(hide = true)]
    Swarm(swarm::Arguments),
}

pub fn main(benchmark: &Bench) -> Result<Exit> {
    match benchmark {
        #[cfg(feature = "builtin")]
        Bench::Admissions(arguments) => admissions::main(arguments),
        #[cfg(feature = "builtin")]
        Bench::World(arguments) => world::main(arguments),
        #[cfg(feature = "builtin")]
        Bench::Retained(arguments) => retained::main(arguments),
        Bench::Swarm(arguments) => swarm::main(arguments),
    }
}
