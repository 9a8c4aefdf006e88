//! Reads the scenario keys of an external program, and the options of its command.

use super::ExternalProgram;
use groundhog_core::plan::keys::CRASHES;
use groundhog_core::plan::keys::program::EXEC;
use groundhog_core::plan::{Draft, Key, Scenario};
use serde::Deserialize;

/// The keys of `[exec]` that a node reads from its plan.
#[derive(Deserialize)]
pub struct Config {
    pub parameter: u64,
    #[serde(default)]
    pub cpu_us: u64,
    /// In days since 1970.
    start_date: Option<i64>,
}

impl Config {
    fn start_date(&self) -> i64 {
        self.start_date.unwrap_or(EXEC.start_date.default)
    }

    /// Explains why a certificate may be rejected.
    pub fn certificate_advice(&self) -> String {
        let key = &EXEC.start_date;
        let date = key.format(self.start_date());
        format!(
            "the clocks start on {date}; if a certificate is not valid then, use --set {}=YYYY-MM-DD",
            key.path
        )
    }

    /// The simulation always starts on the key's default date, so the program's wall clocks are shifted.
    pub fn clock_shift_ms(&self) -> i64 {
        const MS_PER_DAY: i64 = 86_400_000;
        (self.start_date() - EXEC.start_date.default) * MS_PER_DAY
    }
}

/// Whether the program runs under strace. This is also true if no external program has been registered.
pub fn is_traced() -> bool {
    ExternalProgram::installed().is_none_or(|program| program.is_traced)
}

pub fn has_server() -> bool {
    ExternalProgram::installed().is_some_and(ExternalProgram::has_server)
}

pub fn server_count() -> usize {
    ExternalProgram::installed().map_or(0, |program| program.servers.len())
}

/// Samples a key that has one value per plan. Every call returns the same value.
pub fn sample<T: TryFrom<i64>>(draft: &Draft, key: &Key) -> T {
    let mut random_stream = draft.dice(key.path, 0);
    draft.roll(key, &mut random_stream)
}

pub fn has_crashes(scenario: &Scenario) -> bool {
    [&CRASHES.at_time, &CRASHES.at_operation, &CRASHES.at_poll]
        .into_iter()
        .any(|key| can_be_positive(scenario, key))
}

/// Whether the key is above 0 for some seed.
pub fn can_be_positive(scenario: &Scenario, key: &Key) -> bool {
    let distribution = scenario.distribution(key);
    let (_, greatest) = distribution.bounds();
    greatest > 0
}
