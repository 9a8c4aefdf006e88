//! Lists, copies and changes the mounts of the calling thread. A read-only mount also refuses changes of permissions,
//! owners and timestamps, which Landlock does not.

use groundhog_core::sorted::SortedMap;
use rustix::fs::{CWD, Mode, OFlags, StatVfsMountFlags, statvfs};
use rustix::io::Errno;
use rustix::mount::{self, MountFlags, MountPropagationFlags, MoveMountFlags, OpenTreeFlags};
use std::fs::{self, Permissions};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// A user namespace may not clear these options, so a remount must repeat them.
const KEPT_OPTIONS: [(StatVfsMountFlags, MountFlags); 3] = [
    (StatVfsMountFlags::NOSUID, MountFlags::NOSUID),
    (StatVfsMountFlags::NODEV, MountFlags::NODEV),
    (StatVfsMountFlags::NOEXEC, MountFlags::NOEXEC),
];

/// The type of the latest file system at each mount point.
pub fn list() -> io::Result<SortedMap<PathBuf, String>> {
    let mut mounts = SortedMap::new();
    for row in String::from_utf8_lossy(&fs::read("/proc/thread-self/mounts")?).lines() {
        let [_source, path, kind, ..] = Vec::from_iter(row.split(' '))[..] else { continue };
        let path =
            path.replace(r"\040", " ").replace(r"\011", "\t").replace(r"\012", "\n").replace(r"\134", r"\");
        mounts.insert(PathBuf::from(path), kind.to_owned());
    }
    Ok(mounts)
}

/// Keeps later mounts from appearing in the rest of the machine.
pub fn stop_propagation() -> io::Result<()> {
    Ok(mount::mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)?)
}

/// A handle that still leads to this directory when a mount hides it.
pub fn open(directory: &Path) -> io::Result<OwnedFd> {
    Ok(rustix::fs::open(directory, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?)
}

/// A copy of a file or a directory with the mounts below it, which is not attached anywhere.
pub struct Tree {
    descriptor: OwnedFd,
}

impl Tree {
    pub fn copy(path: &Path) -> Result<Self, Errno> {
        Self::copy_at(CWD, path)
    }

    fn copy_at(directory: impl AsFd, path: &Path) -> Result<Self, Errno> {
        let flags = OpenTreeFlags::OPEN_TREE_CLONE
            | OpenTreeFlags::OPEN_TREE_CLOEXEC
            | OpenTreeFlags::AT_RECURSIVE
            | OpenTreeFlags::AT_SYMLINK_NOFOLLOW
            | OpenTreeFlags::AT_NO_AUTOMOUNT;
        mount::open_tree(directory, path, flags).map(|descriptor| Self { descriptor })
    }

    pub fn attach(self, target: &Path) -> Result<(), Errno> {
        mount::move_mount(self.descriptor, "", CWD, target, MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH)
    }
}

/// Mounts on `path` the entry of that name from `original`, which is its directory before a mount hid that.
pub fn restore_entry(original: &OwnedFd, path: &Path) -> io::Result<()> {
    let name = path.file_name().unwrap_or_default();
    match Tree::copy_at(original, name.as_ref()).and_then(|tree| tree.attach(path)) {
        // Another process has just removed it.
        Err(error) if error == Errno::NOENT || path.symlink_metadata().is_err() => Ok(()),
        result => Ok(result?),
    }
}

/// Hides a socket or a named pipe behind a device.
pub fn cover(path: &Path) -> io::Result<()> {
    match mount::mount_bind("/dev/null", path) {
        Err(Errno::NOENT) => Ok(()),
        result => Ok(result?),
    }
}

pub fn is_read_only(path: &Path) -> bool {
    statvfs(path).is_ok_and(|status| status.f_flag.contains(StatVfsMountFlags::RDONLY))
}

/// Makes a mount read-only, and adds `options`.
pub fn make_read_only(mount_point: &Path, options: MountFlags) -> io::Result<()> {
    match remount(mount_point, MountFlags::RDONLY | options) {
        // The program cannot reach a mount that another one hides, or whose path the user may not follow.
        Err(error) if error == Errno::INVAL || !mount_point.exists() => Ok(()),
        result => Ok(result?),
    }
}

/// Undoes [`make_read_only`] for one directory.
pub fn make_writable(directory: &Path) -> io::Result<()> {
    Tree::copy(directory)?.attach(directory)?;
    Ok(remount(directory, MountFlags::empty())?)
}

fn remount(mount_point: &Path, mut options: MountFlags) -> Result<(), Errno> {
    // A lookup of the path alone, unlike `statvfs`, does not make the kernel mount an automounted directory.
    let handle = rustix::fs::open(mount_point, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
    let current = rustix::fs::fstatvfs(handle)?.f_flag;
    for (reported, option) in KEPT_OPTIONS {
        if current.contains(reported) {
            options |= option;
        }
    }
    mount::mount_remount(mount_point, MountFlags::BIND | options, "")
}

/// Creates a file that every user can read, whatever the umask.
pub fn create_readable(path: &Path, contents: &[u8]) -> io::Result<()> {
    fs::write(path, contents)?;
    fs::set_permissions(path, Permissions::from_mode(0o444))
}
