//! The protections, scenarios and regression cases that a third party registers.

use groundhog_sim::protection::Protected;
use std::path::PathBuf;
use std::sync::OnceLock;

/// What somebody brought instead of Groundhog's own.
pub static BROUGHT: OnceLock<Own> = OnceLock::new();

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
pub fn own_folder(folder: &str) -> Option<PathBuf> {
    Some(PathBuf::from(folder)).filter(|folder| BROUGHT.get().is_none() && folder.is_dir())
}
