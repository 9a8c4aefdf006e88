//! The options `--max-memory` and `--watchdog`, and how the memory limit adapts to the system.

use crate::input::durations::parse_real_time;
use crate::process::print::text;
use clap::Args;
use clap::builder::TypedValueParser;
use rustix::process::{Resource, getrlimit};
use std::time::Duration;

const MIB: u64 = 1 << 20;

/// The default of `--max-memory`.
const DEFAULT_MEMORY_BYTES: u64 = 4_096 * MIB;

/// The default memory limit is at most the address-space limit (`ulimit -v`) divided by this. The margin is
/// needed because a growing vector holds its old and its doubled buffer at once, and a failed allocation
/// aborts the process.
const ADDRESS_SPACE_FACTOR: u64 = 4;

/// The default of `--watchdog`. How long a healthy run takes depends on the machine, so only a hang is limited.
const DEFAULT_WATCHDOG: Watchdog = Watchdog::WithoutProgress(Duration::from_secs(300));

/// A limit on the real time of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watchdog {
    WholeRun(Duration),
    WithoutProgress(Duration),
}

impl Watchdog {
    pub const fn time(self) -> Duration {
        let (Self::WholeRun(time) | Self::WithoutProgress(time)) = self;
        time
    }
}

/// The limits that a monitor watches.
#[derive(Args, Clone, Copy, Debug)]
pub struct Limits {
    // The user gives this limit in MiB, and the parser converts it to bytes. `None` selects the default. That
    // must differ from a choice of the same number, because only the default adapts to the system.
    /// Memory limit of the process, in MiB [default: 4096, and at most a quarter of `ulimit -v`]
    #[arg(long = "max-memory", value_name = "MIB", value_parser = mebibytes_parser())]
    pub memory_bytes: Option<u64>,
    /// Real-time limit for one run, excluding plan generation [default: 5m without progress]
    #[arg(long = "watchdog", value_name = "TIME", value_parser = parse_real_time)]
    pub run_time: Option<Duration>,
}

/// Parses the value of `--max-memory` into bytes.
pub fn mebibytes_parser() -> impl TypedValueParser<Value = u64> {
    clap::value_parser!(u64).range(1..=1_048_576).map(|mib| mib * MIB)
}

impl Limits {
    pub const NONE: Self = Self { run_time: Some(Duration::MAX), memory_bytes: Some(u64::MAX) };

    pub fn watchdog(self) -> Watchdog {
        self.run_time.map_or(DEFAULT_WATCHDOG, Watchdog::WholeRun)
    }

    /// The memory limit in bytes.
    pub(super) fn max_memory_bytes(self) -> u64 {
        self.memory_bytes.unwrap_or(DEFAULT_MEMORY_BYTES)
    }

    fn is_memory_set_by_user(self) -> bool {
        self.memory_bytes.is_some() && self.memory_bytes != Self::NONE.memory_bytes
    }

    /// Lowers a memory limit that the user did not choose, so that it is reached before `ulimit -v`.
    pub(super) fn within_address_space(self) -> Self {
        self.within(getrlimit(Resource::As).current)
    }

    fn within(self, address_space_bytes: Option<u64>) -> Self {
        match address_space_bytes {
            Some(bytes) if !self.is_memory_set_by_user() => {
                let lowered = self.max_memory_bytes().min(bytes / ADDRESS_SPACE_FACTOR);
                Self { memory_bytes: Some(lowered), ..self }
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
    use clap::Parser;

    fn parse(options: &[&str]) -> Limits {
        #[derive(Parser)]
        struct Command {
            #[command(flatten)]
            limits: Limits,
        }
        Command::parse_from([&["groundhog"], options].concat()).limits
    }

    #[test]
    fn only_the_default_memory_limit_is_lowered_to_fit_the_address_space() {
        let limit_mib = |options| parse(options).within(Some(2_048 * MIB)).max_memory_bytes() / MIB;
        assert_eq!(limit_mib(&[]), 512);
        assert_eq!(limit_mib(&["--max-memory", "4095"]), 4_095);
        assert_eq!(limit_mib(&["--max-memory", "4096"]), 4_096);
    }

    #[test]
    fn a_chosen_memory_limit_is_rejected_if_memory_cannot_be_measured() {
        const MEASURABLE: bool = true;
        const UNMEASURABLE: bool = false;
        for mib in ["100", "4096"] {
            let limits = parse(&["--max-memory", mib]);
            assert!(limits.check_enforceable(MEASURABLE).is_ok());
            assert!(limits.check_enforceable(UNMEASURABLE).is_err(), "{mib}");
        }
        assert!(parse(&[]).check_enforceable(UNMEASURABLE).is_ok());
        assert!(Limits::NONE.check_enforceable(UNMEASURABLE).is_ok());
    }
}
