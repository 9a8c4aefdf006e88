//! Decides what a program may touch outside its disk. State kept there would survive every simulated crash.
//!
//! [`Confinement`] makes such a change harmless, but only the trace tells which run attempted it. Each check returns
//! an error, which ends the run as INCOMPLETE, unless the path is allowed or is shared memory that the node owns. An
//! unconfined node comes to own shared memory by creating it, unless it existed before Groundhog started or another
//! node owns it.
//!
//! A program may also create any other file, if it removes the file before it is ready or, later on, in the
//! same turn. PHP does that with a lock file, whose random name `--allow` could not give.

use super::Recorder;
use super::parse::Call;
use crate::system::confinement::{Confinement, STATELESS};
use crate::system::file_name;
use crate::system::shared_memory::SharedObject;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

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

    /// Whether the path is allowed only because of `--allow`.
    pub(super) fn is_given(&self, path: &Path) -> bool {
        let is_below = |paths: &[PathBuf]| paths.iter().any(|allowed| path.starts_with(allowed));
        is_below(&self.listed) && !is_below(&self.provided)
    }

    /// Fails if any program has changed another path in an overlay. This needs no trace.
    pub fn check_overlays(&self) -> Result<(), String> {
        let Some(confinement) = Confinement::active() else { return Ok(()) };
        let changed = confinement.first_diverted_change(|path| self.contains(path));
        changed.map_or(Ok(()), |path| Err(writes_outside(&path)))
    }
}

/// The first path that any run has changed with the permission of `--allow`.
static ALLOWED_WRITE: OnceLock<String> = OnceLock::new();

/// The first such socket that leads to a server which Groundhog did not start.
pub(super) static ALLOWED_SOCKET: OnceLock<String> = OnceLock::new();

/// A warning, if the program has written to a path that was [allowed](crate::ExternalProgram::allowed).
pub fn allowed_write_warning() -> Option<String> {
    let path = ALLOWED_WRITE.get()?;
    Some(format!(
        "the program writes to {path}, which survives every simulated crash and is shared by all nodes and seeds. If it \
         holds the program's state, the verdict means nothing: keep it in the working directory instead"
    ))
}

/// A warning, if the program has used a socket that was [allowed](crate::ExternalProgram::allowed).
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
        if self.allowed.is_given(path) {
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

    /// Checks that the program may read a device or a named pipe outside its disk, which consumes what it reads.
    pub(super) fn check_special_read(&self, path: &Path) -> Result<(), String> {
        if self.allowed.contains(path) || self.has_created(path) || self.path_on_disk(path).is_some() {
            return Ok(());
        }
        Err(format!(
            "the program reads {}, a named pipe or a device outside its working directory; if it may take data from \
             there, pass the path to --allow",
            file_name::encode(path)
        ))
    }

    /// Fails if a file that the program has created outside its directory still exists, or if it has tried a port
    /// that it has not bound since.
    pub fn check_outside_use_ended(&mut self) -> Result<(), String> {
        self.sockets.confirm_refused_ports()?;
        self.outside_files.first().map_or(Ok(()), |path| Err(writes_outside(path)))
    }

    /// Checks a call such as `shmget` that returned `id`. The object must be private or belong to this node.
    pub(super) fn check_system_v(&mut self, call: &Call<'_>, id: u64) -> Result<(), String> {
        if Confinement::active().is_some() {
            return Ok(());
        }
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
