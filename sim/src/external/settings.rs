//! The scenario keys of an external program, and access to the options of its command.

use super::ExternalProgram;
use crate::plan::generator::clocks::TOLERANCE_MS;
use crate::plan::scenario::WAIT_US;
use crate::plan::{Draft, Key, Scenario};
use serde::Deserialize;

crate::section! {
    /// The external program.
    EXEC Exec exec {
        /// Number of each sender's latest accepted packets that are replayed to a node after it restarts from a timed crash, and again when the faults end.
        recent_replays = 4, 0..=1_000;
        /// Largest difference between two clocks that the program must tolerate, in milliseconds.
        clock_tolerance_ms = 5_000, TOLERANCE_MS;
        /// A number that the program receives in its `open` request, such as a window size for `groundhog size` to vary.
        parameter = 0, 0..=(1 << 53) - 1;
    }
}

crate::section! {
    /// The simulated time that an external program takes.
    TIMING Timing exec {
        /// The program's own CPU time for each send and packet request, in microseconds. Its real CPU time is not measured.
        cpu_us = 0, WAIT_US;
        /// With 1, the file operations of a boot take simulated time. With 0, the load and the faults wait until the node is ready.
        timed_boots = 0, 0..=1;
    }
}

/// The keys of `[exec]` that a node reads from its plan.
#[derive(Deserialize)]
pub struct Config {
    pub parameter: u64,
    #[serde(default)]
    pub cpu_us: u64,
}

/// Whether the program runs under strace. This is also true if no external program has been registered.
pub fn is_traced() -> bool {
    ExternalProgram::installed().is_none_or(|program| program.is_traced)
}

pub fn has_server() -> bool {
    ExternalProgram::installed().is_some_and(ExternalProgram::has_server)
}

/// Samples a key that has one value per plan. Every call returns the same value.
pub fn sample<T: TryFrom<i64>>(draft: &Draft, key: &Key) -> T {
    let mut random_stream = draft.dice(key.path, 0);
    draft.roll(key, &mut random_stream)
}

/// Whether the key is above 0 for some seed.
pub fn can_be_positive(scenario: &Scenario, key: &Key) -> bool {
    let distribution = scenario.distribution(key);
    let (_, greatest) = distribution.bounds();
    greatest > 0
}
