//! The protections, scenarios and regression cases that a third party registers.

use groundhog_exec as external;
use groundhog_sim::protection::Protected;
use groundhog_sim::protections;
use groundhog_sim::protections::RANDOM_CALLS;
use std::path::PathBuf;
use std::sync::{LazyLock, OnceLock};

/// What the caller of `main_with` registered, or the external program of `exec`. Unset if the command runs
/// the built-in protections.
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

/// The protections that the manual and `explain` describe. They include `exec`, which is registered only with
/// `-- COMMAND`, but not the random calls, which no user configures.
pub fn documented_protections() -> &'static [Protected] {
    static WITH_EXEC: LazyLock<Vec<Protected>> = LazyLock::new(|| {
        let listed = protections::all().iter().copied().filter(|known| known.id() != RANDOM_CALLS);
        listed.chain([external::protection()]).collect()
    });
    if REGISTERED.get().is_some() { protections::all() } else { &WITH_EXEC }
}

/// The path of a folder of Groundhog's repository, if it exists relative to the working directory. It is
/// `None` in a third-party command, which must never write there.
pub fn repository_folder(folder: &str) -> Option<PathBuf> {
    let path = PathBuf::from(folder);
    let is_usable = REGISTERED.get().is_none() && path.is_dir();
    is_usable.then_some(path)
}
