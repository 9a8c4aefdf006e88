//! Benchmarks that run the streams protection.

pub mod admissions;
mod datagrams;
pub mod world;

use std::time::Duration;

/// The rate per second of `count` events in `elapsed`, rounded down.
fn per_second(count: u64, elapsed: Duration) -> u64 {
    let rate = u128::from(count) * 1_000_000_000 / elapsed.as_nanos().max(1);
    u64::try_from(rate).unwrap_or(u64::MAX)
}
