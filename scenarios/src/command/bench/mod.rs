//! `groundhog bench`: how fast it is here, in this machine's real time.

pub mod admissions;
pub mod retained;
pub mod swarm;
pub mod world;

use clap::Subcommand;
use std::time::Duration;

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

/// `things` a second, rounded down.
fn per_second(things: u64, time: Duration) -> u64 {
    let rate = u128::from(things) * 1_000_000_000 / time.as_nanos().max(1);
    u64::try_from(rate).unwrap_or(u64::MAX)
}
