//! The options `--max-memory` and `--watchdog`, and how the memory limit adapts to the system.

use crate::support::durations::parse_real_time;
use crate::support::print::text;
use clap::Args;
use clap::builder::TypedValueParser;
use rustix::process::{Resource, getrlimit};
use std::time::Duration;

const MIB: u64 = 1 << 20;

/// The default of `--max-memory`.
pub const DEFAULT_MEMORY_MIB: u64 = 4_096;

/// The default memory limit is at most the address-space limit (`ulimit -v`) divided by this. The margin is
/// needed because a growing vector holds its old and its doubled buffer at once, and a failed allocation
/// aborts the process.
const ADDRESS_SPACE_FACTOR: u64 = 4;

/// The limits that a monitor watches.
#[derive(Args, Clone, Copy, Debug)]
pub struct Limits {
    // The user gives this limit in MiB, and the parser converts it and its default to bytes.
    /// Memory limit of the process, in MiB.
    #[arg(long = "max-memory", value_name = "MIB", default_value_t = DEFAULT_MEMORY_MIB, value_parser = mebibytes_parser())]
    pub memory_bytes: u64,
    /// Real-time limit for one run, excluding plan generation.
    #[arg(long = "watchdog", value_name = "TIME", default_value = "5m", value_parser = parse_real_time)]
    pub run_time: Duration,
}

/// Parses the value of `--max-memory` into bytes.
pub fn mebibytes_parser() -> impl TypedValueParser<Value = u64> {
    clap::value_parser!(u64).range(1..=1_048_576).map(|mib| mib * MIB)
}

impl Limits {
    pub const NONE: Self = Self { run_time: Duration::MAX, memory_bytes: u64::MAX };

    /// Whether the user chose the memory limit. A choice that equals the default is not recognised.
    fn is_memory_set_by_user(self) -> bool {
        self.memory_bytes != Self::NONE.memory_bytes && self.memory_bytes != DEFAULT_MEMORY_MIB * MIB
    }

    /// Lowers a memory limit that the user did not choose, so that it is reached before `ulimit -v`.
    pub(super) fn within_address_space(self) -> Self {
        match getrlimit(Resource::As).current {
            Some(bytes) if !self.is_memory_set_by_user() => {
                Self { memory_bytes: self.memory_bytes.min(bytes / ADDRESS_SPACE_FACTOR), ..self }
            }
            _ => self,
        }
    }

    /// If memory use cannot be measured, rejects a limit that the user chose, and warns that the default
    /// limit is off.
    pub(super) fn check_enforceable(self, can_measure: bool) -> std::io::Result<()> {
        if self.memory_bytes == Self::NONE.memory_bytes || can_measure {
            return Ok(());
        }
        let cause = "this system does not report memory use (on Linux, mount /proc)";
        if self.is_memory_set_by_user() {
            return Err(std::io::Error::other(format!("--max-memory cannot be enforced: {cause}")));
        }
        text::err(format_args!("warning: running without a memory limit: {cause}\n"));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chosen_memory_limit_is_rejected_if_memory_cannot_be_measured() {
        const MEASURABLE: bool = true;
        const UNMEASURABLE: bool = false;
        let limit = |mib: u64| Limits { memory_bytes: mib * MIB, ..Limits::NONE };
        assert!(limit(100).check_enforceable(MEASURABLE).is_ok());
        assert!(limit(100).check_enforceable(UNMEASURABLE).is_err());
        assert!(limit(DEFAULT_MEMORY_MIB).check_enforceable(UNMEASURABLE).is_ok());
        assert!(Limits::NONE.check_enforceable(UNMEASURABLE).is_ok());
    }
}
