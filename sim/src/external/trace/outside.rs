//! Decides what a program may touch outside its disk. State kept there would survive every simulated crash.

use super::parse::Call;
use std::path::{Path, PathBuf};

/// Paths that hold no state of the program. The C library contacts the last three to look up user names.
const STATELESS: &[&str] = &[
    "/dev/null",
    "/dev/zero",
    "/dev/tty",
    "/dev/random",
    "/dev/urandom",
    "/proc",
    "/run/systemd/userdb",
    "/var/lib/sss/pipes",
    "/var/run/nscd",
];

/// Name prefixes of the cache directories of interpreters.
const CACHES: &[&str] = &["__pycache__", "node-compile-cache", "v8-compile-cache", "hsperfdata_"];

/// Absolute paths that the program may change, in addition to the defaults.
pub struct AllowedPaths(pub Vec<PathBuf>);

impl AllowedPaths {
    fn contains(&self, path: &Path) -> bool {
        let is_cache = |name: &str| CACHES.iter().any(|cache| name.starts_with(cache));
        self.0.iter().any(|allowed| path.starts_with(allowed))
            || STATELESS.iter().any(|allowed| path.starts_with(allowed))
            || path.iter().any(|name| is_cache(&name.to_string_lossy()))
    }

    pub(super) fn check_change(&self, path: &Path) -> Result<(), String> {
        // Pipes and other anonymous files have no absolute path.
        if path.is_relative() || self.contains(path) {
            return Ok(());
        }
        Err(format!(
            "the program writes to {}, outside its working directory, where crashes cannot be simulated; \
             if that path holds no state, pass it to --allow",
            path.display()
        ))
    }

    pub(super) fn check_connection(&self, call: &Call<'_>) -> Result<(), String> {
        let address = call.argument(1).path()?;
        if self.contains(&address) {
            return Ok(());
        }
        Err(format!(
            "the program uses a socket ({} {}); crashes cannot be simulated for state that another process keeps",
            call.name,
            address.display()
        ))
    }
}
