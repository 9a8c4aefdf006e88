//! Decides what a program may touch outside its disk. State kept there would survive every simulated crash.

use super::parse::{Call, Value};
use crate::external::file_name;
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
    pub(super) fn contains(&self, path: &Path) -> bool {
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
            file_name::encode(path)
        ))
    }

    pub(super) fn check_connection(&self, call: &Call<'_>) -> Result<(), String> {
        self.check_address(call, call.argument(1))
    }

    /// Checks the addresses that a call sends to. The C library sends netlink messages to list network interfaces.
    pub(super) fn check_destinations(&self, call: &Call<'_>) -> Result<(), String> {
        let addresses = call.arguments.iter().flat_map(|argument| argument.0.split("{sa_family=").skip(1));
        addresses.filter(|address| !address.starts_with("AF_NETLINK")).try_for_each(|address| {
            self.check_address(call, Value(address.split('}').next().unwrap_or_default()))
        })
    }

    fn check_address(&self, call: &Call<'_>, address: Value<'_>) -> Result<(), String> {
        let address = address.path()?;
        if self.contains(&address) {
            return Ok(());
        }
        Err(format!(
            "the program uses a socket ({} {}); crashes cannot be simulated for state that another process keeps",
            call.name,
            file_name::encode(&address)
        ))
    }
}
