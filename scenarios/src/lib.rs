//! The command `groundhog`, whole, for its own `main` and for whoever brings a protection of their own.
//!
//! A stranger's command is this:
//!
//! ```no_run
//! use groundhog_scenarios::{Own, main_with};
//!
//! # fn protections() -> Vec<groundhog_sim::protection::Protected> { Vec::new() }
//! fn main() -> std::process::ExitCode {
//!     let scenarios = &[("storm", "format = 1 ...")];
//!     main_with(Own { protections: protections(), scenarios, corpus: &[] })
//! }
//! ```

#[cfg(feature = "builtin")]
mod builtin;
mod cli;
mod compat;
mod runner;
mod support;

pub use support::registration::Own;

use groundhog_sim::protection;
use std::process::ExitCode;
use support::registration::BROUGHT;

/// The command with Groundhog's own protections, scenarios and regression cases.
#[cfg(feature = "builtin")]
pub fn main() -> ExitCode {
    cli::main()
}

/// The command with a protection of somebody's own, and its scenarios, instead of Groundhog's.
pub fn main_with(own: Own) -> ExitCode {
    protection::bring(own.protections.clone());
    BROUGHT.set(own).expect("a command has one owner");
    cli::main()
}
