//! Benchmarks that run the streams protection.

pub mod admissions;
mod datagrams;
pub mod retained;
pub mod world;

use std::time::Duration;

/// The rate of `things` per second, rounded down.
fn per_second(things: u64, time: Duration) -> u64 {
    let rate = u128::from(things) * 1_000_000_000 / time.as_nanos().max(1);
    u64::try_from(rate).unwrap_or(u64::MAX)
}
