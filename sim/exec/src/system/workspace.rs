//! Owns all child processes, temporary directories and shared memory, so that any thread can remove them
//! before this process exits.
//!
//! All parallel runs share one [`Workspace`]. It also keeps the [`Watchdog`] informed, which cleans up if
//! this process is killed.

use super::confinement::Confinement;
use super::process_tree::{Mark, ProcessTree};
use super::shared_memory::SharedObject;
use super::watchdog::Watchdog;
use groundhog_core::sorted::SortedSet;
use rustix::process::Pid;
use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tempfile::TempDir;

/// The mode of a directory that only its owner may use.
const PRIVATE: u32 = 0o700;

struct Workspace {
    /// The parent of all node directories.
    root: TempDir,
    /// The number of node directories created so far, which names the next one.
    directory_count: u64,
    /// The running programs.
    trees: Vec<ProcessTree>,
    next_mark: Mark,
    /// The shared memory that existed before Groundhog started, which it must not remove.
    preexisting: SortedSet<SharedObject>,
    /// The shared memory that belongs to running nodes.
    claimed: SortedSet<SharedObject>,
    watchdog: Watchdog,
}

impl Workspace {
    fn update_watchdog(&mut self) {
        self.watchdog.set_cleanup_lists(&self.trees, Some(self.next_mark), &self.claimed);
    }
}

/// `None` before [`open`] and after [`shut_down`].
static WORKSPACE: Mutex<Option<Workspace>> = Mutex::new(None);

fn lock() -> MutexGuard<'static, Option<Workspace>> {
    WORKSPACE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn with_workspace<T>(action: impl FnOnce(&mut Workspace) -> io::Result<T>) -> io::Result<T> {
    action(lock().as_mut().ok_or_else(|| io::Error::other("Groundhog is shutting down"))?)
}

/// Creates the workspace and returns its temporary directory. Must be called outside a simulation, whose
/// seeded entropy would give every process the same directory name.
pub(crate) fn open() -> io::Result<PathBuf> {
    // Killing strace orphans the program. Adopt it, because the first process of a container often reaps
    // nothing.
    #[cfg(target_os = "linux")]
    rustix::process::set_child_subreaper(Some(rustix::process::getpid()))?;
    // The trace reports paths with symbolic links resolved.
    let parent = std::env::temp_dir().canonicalize()?;
    let permissions = Permissions::from_mode(PRIVATE);
    let root =
        tempfile::Builder::new().prefix("groundhog-exec-").permissions(permissions).tempdir_in(parent)?;
    let_programs_enter(root.path())?;
    let path = root.path().to_owned();
    lock()
        .insert(Workspace {
            root,
            directory_count: 0,
            trees: Vec::new(),
            next_mark: Mark::random(),
            preexisting: SharedObject::existing(),
            claimed: SortedSet::new(),
            watchdog: Watchdog::start(&path)?,
        })
        .update_watchdog();
    Ok(path)
}

/// Creates a directory that only its owner may use, whatever the umask.
pub(crate) fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(PRIVATE).create(path)?;
    fs::set_permissions(path, Permissions::from_mode(PRIVATE))
}

/// Sets the mode of a directory above the programs' files. A program that root starts may become another
/// user, with `--user` or by itself, so others may then pass through, but never list or change it.
pub(crate) fn let_programs_enter(path: &Path) -> io::Result<()> {
    let mode = if rustix::process::geteuid().is_root() { 0o711 } else { PRIVATE };
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// The objects that one boot has created. Dropping it removes them.
#[derive(Default)]
pub struct SharedMemory {
    owned: SortedSet<SharedObject>,
}

impl SharedMemory {
    pub fn owns(&self, object: &SharedObject) -> bool {
        self.owned.contains(object)
    }

    /// Takes ownership of an object that the program has created or opened, unless it existed before
    /// Groundhog started or belongs to another node.
    pub fn claim(&mut self, object: SharedObject) {
        if !self.owns(&object) && claim(&object) {
            self.owned.insert(object);
        }
    }
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        for object in &self.owned {
            object.remove();
            release(object);
        }
    }
}

/// Registers a file in `/dev/shm` or a System V object for removal, because it would outlive its process.
/// Returns false if the object existed before Groundhog started, or another node has claimed it.
fn claim(object: &SharedObject) -> bool {
    let claimed = with_workspace(|workspace| {
        let is_new = !workspace.preexisting.contains(object) && workspace.claimed.insert(object.clone());
        workspace.update_watchdog();
        Ok(is_new)
    });
    claimed.unwrap_or(false)
}

/// Undoes [`claim`], without removing the object.
fn release(object: &SharedObject) {
    if let Some(workspace) = lock().as_mut() {
        workspace.claimed.remove(object);
        workspace.update_watchdog();
    }
}

/// Kills every external program and removes its temporary directories and shared memory. Call this before the
/// process exits.
pub fn shut_down() {
    let mut guard = lock();
    // Dropping the workspace removes its root directory.
    if let Some(workspace) = guard.take() {
        workspace.trees.iter().copied().for_each(ProcessTree::kill);
        workspace.claimed.iter().for_each(SharedObject::remove);
    }
}

/// Starts a process that belongs to no boot, in a new group.
///
/// # Errors
/// If the process cannot be started.
pub fn spawn_in_own_group(command: &mut Command) -> io::Result<Child> {
    // Without the lock, it could inherit the mark of a boot that is starting, and be killed with that boot.
    let _workspace = lock();
    command.process_group(0).spawn()
}

/// The reason for ending a run in which the real file system failed the program.
pub(crate) fn real_disk_failed(symptom: &str) -> String {
    format!(
        "{symptom}: the real file system is full, which is not part of the simulation; free some space or set TMPDIR"
    )
}

/// Fails if the real file system is so full that it may be the reason why a program exited.
pub(crate) fn check_free_space() -> Result<(), String> {
    const MIN_FREE_BYTES: u64 = 64 << 10;
    let Ok(space) = with_workspace(|workspace| Ok(rustix::fs::statvfs(workspace.root.path())?)) else {
        return Ok(());
    };
    // A file system without a limit reports a total of 0.
    let lacks_blocks = space.f_blocks > 0 && space.f_bfree.saturating_mul(space.f_frsize) < MIN_FREE_BYTES;
    let lacks_inodes = space.f_files > 0 && space.f_ffree == 0;
    if lacks_blocks || lacks_inodes { Err(real_disk_failed("the program exited")) } else { Ok(()) }
}

/// Whether a directory is on a tmpfs, where an fsync costs nothing.
#[cfg(target_os = "linux")]
pub(crate) fn is_in_memory(directory: &Path) -> bool {
    const TMPFS_MAGIC: rustix::fs::FsWord = 0x0102_1994;
    rustix::fs::statfs(directory).is_ok_and(|file_system| file_system.f_type == TMPFS_MAGIC)
}

#[cfg(not(target_os = "linux"))]
pub(crate) const fn is_in_memory(_: &Path) -> bool {
    false
}

/// The real directory of one node in one run. Dropping it removes the directory.
pub(crate) struct NodeDirectory {
    pub path: PathBuf,
}

impl NodeDirectory {
    pub fn new() -> io::Result<Self> {
        with_workspace(|workspace| {
            workspace.directory_count += 1;
            // The width is fixed because a program that logs its path must write the same length in every
            // run.
            let path = workspace.root.path().join(format!("{:012}", workspace.directory_count));
            create_private_directory(&path)?;
            let_programs_enter(&path)?;
            Ok(Self { path })
        })
    }

    pub fn join(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Removes the subdirectory `name`, if it exists, and calls `create` with its path.
    pub fn replace(&self, name: &str, create: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
        let path = self.join(name);
        if path.exists() {
            fs::remove_dir_all(&path)?;
        }
        // The lock keeps new files from appearing during a shutdown.
        with_workspace(|_| create(&path))
    }
}

impl Drop for NodeDirectory {
    fn drop(&mut self) {
        // If this fails, `shut_down` tries again.
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// A child process and its descendants. Dropping it kills them and waits until they are gone.
pub(crate) struct ProcessGroup {
    pub leader: Child,
    tree: ProcessTree,
}

impl ProcessGroup {
    /// The processes may change only `directories` and the allowed paths.
    pub fn spawn(mut command: Command, directories: Vec<PathBuf>) -> io::Result<Self> {
        command.process_group(0);
        with_workspace(|workspace| {
            let mark = workspace.next_mark;
            let leader = mark.apply_to(|| match Confinement::active() {
                Some(confinement) => confinement.spawn(command, directories),
                None => command.spawn(),
            })?;
            let tree = ProcessTree { group: Pid::from_child(&leader), mark };
            workspace.trees.push(tree);
            workspace.next_mark = mark.next();
            workspace.update_watchdog();
            Ok(Self { leader, tree })
        })
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.tree.kill();
        if let Some(workspace) = lock().as_mut() {
            workspace.trees.retain(|other| *other != self.tree);
            workspace.update_watchdog();
        }
    }
}
