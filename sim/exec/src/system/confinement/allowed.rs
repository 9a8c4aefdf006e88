//! Lets a boot change the paths of `--allow`.
//!
//! A program seldom changes just one file: it adds a journal, rotates a log, or removes a directory and creates it
//! again. Half of such a change can destroy data, so a write beside an allowed path is either real or refused. The
//! path's *parent* is therefore the real directory, and is writable. Each other entry that the parent has at the start
//! of the boot becomes a read-only mount, which can be neither changed, renamed nor removed.

use super::{SHARED_MEMORY, is_below, mounts};
use groundhog_core::sorted::SortedSet;
use std::io;
use std::path::{Path, PathBuf};

/// Each entry of a parent costs a mount in every boot.
const MAX_ENTRIES: usize = 10_000;

/// The kernel owns the entries of these directories.
const SYSTEM_DIRECTORIES: [&str; 3] = ["/dev", "/proc", "/sys"];

#[derive(Default)]
pub struct Allowed {
    /// The paths, none of which is below another.
    pub(super) paths: Vec<PathBuf>,
    /// The parents, or the nearest ancestors that exist. A directory precedes those below it.
    pub(super) parents: SortedSet<PathBuf>,
    /// The entries of `parents` that lead to the paths.
    pub(super) entries: SortedSet<PathBuf>,
    /// The paths that are mounted on their own: sockets and the like, and those whose parent must stay read-only.
    pub(super) mounted: Vec<PathBuf>,
    /// Whether some path can hold data, which a program could move elsewhere.
    pub(super) has_data: bool,
}

impl Allowed {
    /// `paths` are absolute, and have no symbolic links. The error is a path that cannot be allowed, and the reason.
    pub fn new(paths: SortedSet<PathBuf>) -> Result<Self, (PathBuf, &'static str)> {
        let mut allowed = Self::default();
        for path in paths {
            if !is_below(&path, &allowed.paths) {
                allowed.add(&path).map_err(|reason| (path, reason))?;
            }
        }
        Ok(allowed)
    }

    fn add(&mut self, path: &Path) -> Result<(), &'static str> {
        if Path::new(SHARED_MEMORY).starts_with(path) {
            return Err("each boot has its own /dev/shm, so name a narrower path");
        }
        let has_parent = |entry: &&Path| entry.parent().is_some_and(Path::exists);
        let entry = path.ancestors().find(has_parent).unwrap_or(path);
        let parent = entry.parent().unwrap_or(entry);
        if parent == Path::new(SHARED_MEMORY) && path.is_file() {
            return Err("each boot has its own /dev/shm, so put the file in a directory below it");
        }
        let is_special = path.exists() && !path.is_file() && !path.is_dir();
        if is_special || !can_be_opened(parent) {
            if !path.exists() {
                return Err("the program cannot create it there, so create it first");
            }
            self.mounted.push(path.to_owned());
        } else if parent.read_dir().into_iter().flatten().nth(MAX_ENTRIES).is_some() {
            return Err("its directory has over 10,000 entries, so give it a directory of its own");
        } else {
            self.parents.insert(parent.to_owned());
            self.entries.insert(entry.to_owned());
        }
        self.has_data |= !is_special;
        self.paths.push(path.to_owned());
        Ok(())
    }

    /// Makes the paths writable in the calling thread's mount namespace.
    pub(super) fn open(&self) -> io::Result<()> {
        for parent in self.parents.iter() {
            let read_only = mounts::open(parent)?;
            mounts::make_writable(parent)?;
            for entry in parent.read_dir()? {
                let path = entry?.path();
                if !self.entries.contains(&path) {
                    mounts::restore_entry(&read_only, &path)?;
                }
            }
        }
        Ok(())
    }
}

fn can_be_opened(parent: &Path) -> bool {
    let is_system = match parent.strip_prefix(SHARED_MEMORY) {
        Ok(below) => below.as_os_str().is_empty(),
        Err(_) => SYSTEM_DIRECTORIES.iter().any(|system| parent.starts_with(system)),
    };
    // A mount on the root directory has no effect, and entries that cannot be listed cannot be protected.
    !is_system && parent != Path::new("/") && parent.read_dir().is_ok() && !mounts::is_read_only(parent)
}
