//! The protections, scenarios and regression cases that a third party registers.

use groundhog_sim::external;
use groundhog_sim::protection::{self, Protected};
use std::path::PathBuf;
use std::sync::{LazyLock, OnceLock};

/// Set in a third-party command.
pub static REGISTERED: OnceLock<Own> = OnceLock::new();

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

/// The protections that the manual and `explain` describe. They include `exec`, which is registered only with `-- COMMAND`.
pub fn documented() -> &'static [Protected] {
    static WITH_EXEC: LazyLock<Vec<Protected>> =
        LazyLock::new(|| [protection::all(), &[external::protection()]].concat());
    if REGISTERED.get().is_some() { protection::all() } else { &WITH_EXEC }
}

/// A folder of Groundhog's repository, if it exists here. Third-party commands never write to it.
pub fn own_folder(folder: &str) -> Option<PathBuf> {
    Some(PathBuf::from(folder)).filter(|folder| REGISTERED.get().is_none() && folder.is_dir())
}
