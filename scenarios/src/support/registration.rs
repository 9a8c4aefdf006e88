//! The protections, scenarios and regression cases that a third party registers.

use groundhog_sim::protection::Protected;
use std::path::PathBuf;
use std::sync::OnceLock;

/// Set in a third-party command.
pub static BROUGHT: OnceLock<Own> = OnceLock::new();

/// The protections, scenarios and regression cases of a third-party command.
#[derive(Debug)]
pub struct Own {
    /// The protections. The first is the default for scenarios that do not name one.
    pub protections: Vec<Protected>,
    /// The name and TOML text of each scenario, in the order in which `run all` runs them.
    pub scenarios: &'static [(&'static str, &'static str)],
    /// The file name and JSON text of each regression case.
    pub corpus: &'static [(&'static str, &'static str)],
}

/// A folder of Groundhog's repository, if it exists here. Third-party commands never write to it.
pub fn own_folder(folder: &str) -> Option<PathBuf> {
    Some(PathBuf::from(folder)).filter(|folder| BROUGHT.get().is_none() && folder.is_dir())
}
