//! Decides what a program may touch outside its disk. State kept there would survive every simulated crash.
//!
//! Each check returns an error, which ends the run as INCOMPLETE, unless the path is allowed or is shared
//! memory that the node owns. A node comes to own shared memory by creating it, unless it existed before
//! Groundhog started or another node owns it.
//!
//! A program may also create a file anywhere, if it removes the file before it is ready or, later on, in the
//! same turn. PHP does that with a lock file, whose random name `--allow` could not give.

use super::Recorder;
use super::parse::Call;
use crate::external::system::file_name;
use crate::external::system::shared_memory::SharedObject;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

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

/// The end of the error message for shared memory that the node does not own.
const NOT_ITS_OWN: &str =
    "which is shared memory of another node or program; give each node its own, for example with {port}";

/// Absolute paths that the program may change, in addition to `STATELESS` and `CACHES`.
pub struct AllowedPaths {
    /// The paths of `--allow`.
    pub listed: Vec<PathBuf>,
    /// Those that Groundhog provides, such as `TMPDIR`.
    pub provided: Vec<PathBuf>,
}

impl AllowedPaths {
    /// Whether the path is listed, holds no state, or is in the cache of an interpreter.
    pub(super) fn contains(&self, path: &Path) -> bool {
        let is_cache = |name: &str| CACHES.iter().any(|cache| name.starts_with(cache));
        self.is_listed(path)
            || STATELESS.iter().any(|allowed| path.starts_with(allowed))
            || path.iter().any(|name| is_cache(&name.to_string_lossy()))
    }

    /// Whether the path is at or below a listed one. `STATELESS` and `CACHES` do not count.
    pub(super) fn is_listed(&self, path: &Path) -> bool {
        self.listed.iter().chain(&self.provided).any(|allowed| path.starts_with(allowed))
    }
}

/// The first path that any run has changed with the permission of `--allow`.
static ALLOWED_WRITE: OnceLock<String> = OnceLock::new();

/// The first such socket that leads to a server which Groundhog did not start.
pub(super) static ALLOWED_SOCKET: OnceLock<String> = OnceLock::new();

/// A warning, if the program has written to a path that was [allowed](crate::external::ExternalProgram::allowed).
pub fn allowed_write_warning() -> Option<String> {
    let path = ALLOWED_WRITE.get()?;
    Some(format!(
        "the program writes to {path}, which survives every simulated crash and is shared by all nodes and seeds. If it \
         holds the program's state, the verdict means nothing: keep it in the working directory instead"
    ))
}

/// A warning, if the program has used a socket that was [allowed](crate::external::ExternalProgram::allowed).
pub fn outside_server_warning() -> Option<String> {
    let socket = ALLOWED_SOCKET.get()?;
    Some(format!(
        "the program uses the server at {socket}, which survives every simulated crash and keeps the data of earlier runs. If it \
         stores the program's state, the verdict means nothing: start it with --server instead"
    ))
}

fn writes_outside(path: &Path) -> String {
    format!(
        "the program writes to {}, outside its working directory, where crashes cannot be simulated; \
         if that path holds no state, pass it to --allow, and to start on a copy of existing state, use --image",
        file_name::encode(path)
    )
}

impl Recorder {
    fn has_created(&self, path: &Path) -> bool {
        self.outside_files.iter().any(|created| created == path)
    }

    /// Checks a change to a path that is not on the node's disk.
    pub(super) fn check_change(&self, path: &Path) -> Result<(), String> {
        let is_below = |paths: &[PathBuf]| paths.iter().any(|allowed| path.starts_with(allowed));
        if is_below(&self.allowed.listed) && !is_below(&self.allowed.provided) {
            ALLOWED_WRITE.get_or_init(|| file_name::encode(path));
        }
        // Pipes and other anonymous files have no absolute path.
        if path.is_relative() || self.allowed.contains(path) || self.has_created(path) {
            return Ok(());
        }
        match SharedObject::containing(path) {
            Some(object) if self.shared_memory.owns(&object) => Ok(()),
            Some(_) => Err(format!("the program writes to {}, {NOT_ITS_OWN}", file_name::encode(path))),
            None => Err(writes_outside(path)),
        }
    }

    /// Like [`check_change`](Self::check_change), for a call that may have created the path.
    pub(super) fn check_creation(&mut self, path: &Path) -> Result<(), String> {
        if path.is_absolute() && !self.allowed.contains(path) && !self.has_created(path) {
            match SharedObject::containing(path) {
                // If the object cannot become this node's, the check below fails.
                Some(object) => self.shared_memory.claim(object),
                None => self.outside_files.push(path.to_owned()),
            }
        }
        self.check_change(path)
    }

    /// Like [`check_change`](Self::check_change), for a call that has removed or renamed the path.
    pub(super) fn check_removal(&mut self, path: &Path) -> Result<(), String> {
        self.check_change(path)?;
        self.outside_files.retain(|created| created != path);
        Ok(())
    }

    /// Fails if a file that the program has created outside its directory still exists.
    pub fn check_outside_files_removed(&self) -> Result<(), String> {
        self.outside_files.first().map_or(Ok(()), |path| Err(writes_outside(path)))
    }

    /// Checks a call such as `shmget` that returned `id`. The object must be private or belong to this node.
    pub(super) fn check_system_v(&mut self, call: &Call<'_>, id: u64) -> Result<(), String> {
        let Some(object) = SharedObject::returned_by(call.name, id) else { return Ok(()) };
        let is_private = call.argument(0).has_flag("IPC_PRIVATE");
        if is_private || call.has_flag("IPC_CREAT") {
            self.shared_memory.claim(object.clone());
        }
        if is_private || self.shared_memory.owns(&object) {
            return Ok(());
        }
        Err(format!("the program uses {} with the key {}, {NOT_ITS_OWN}", call.name, call.argument(0).text))
    }
}
