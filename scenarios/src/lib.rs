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

mod calibration;
mod campaign;
mod catalogue;
mod command;
mod compat;
mod corpus;
mod file_names;
mod incidents;
mod names;
mod night;
mod print;
mod random_settings;
mod results;
mod scenario_file;
mod self_test;
mod shrinking;
mod simulate;
mod sizing;
mod target;

use groundhog_sim::protection::{self, Protected};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::OnceLock;

/// What somebody brought instead of Groundhog's own.
static BROUGHT: OnceLock<Own> = OnceLock::new();

/// What a command runs that is not Groundhog's own.
#[derive(Debug)]
pub struct Own {
    /// The protections, the first of which a scenario has that names none.
    pub protections: Vec<Protected>,
    /// The name and the text of each scenario, in the order in which `all` runs them.
    pub scenarios: &'static [(&'static str, &'static str)],
    /// The file's name and the text of each regression case.
    pub corpus: &'static [(&'static str, &'static str)],
}

/// A folder of Groundhog's repository, for its own command at the root: what a stranger's command makes does not belong there.
fn own_folder(folder: &str) -> Option<PathBuf> {
    Some(PathBuf::from(folder)).filter(|folder| BROUGHT.get().is_none() && folder.is_dir())
}

/// The command with Groundhog's own protections, scenarios and regression cases.
pub fn main() -> ExitCode {
    command::main()
}

/// The command with a protection of somebody's own, and its scenarios, instead of Groundhog's.
pub fn main_with(own: Own) -> ExitCode {
    protection::bring(own.protections.clone());
    BROUGHT.set(own).expect("a command has one owner");
    command::main()
}
