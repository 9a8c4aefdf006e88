//! Builds the file system that all boots start from.
//!
//! A read-only mount still lets a process use the named pipes and the sockets in it, and Landlock cannot tell reading
//! a pipe from reading a file. Below an overlay, both lead nowhere on every kernel, so every directory gets one. The
//! kernel refuses an overlay of a directory with mounts below it. Such a directory is *split*: its subdirectories get
//! overlays, and its own pipes and sockets are covered.
//!
//! An [`Island`] is a path that differs from its surroundings. It is prepared in place and copied, and the copy is
//! attached once its ancestors have their overlays.

use super::layers::Layers;
use super::mounts::{self, Tree};
use super::{Allowed, SHARED_MEMORY, STATELESS, is_below};
use crate::system::file_name;
use groundhog_core::sorted::{SortedMap, SortedSet};
use rustix::fs::{Access, access};
use rustix::mount::{MountFlags, mount, mount_bind_recursive};
use std::fs;
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

const TEMPORARY_DIRECTORIES: [&str; 2] = ["/tmp", "/var/tmp"];

/// File systems in which no named pipe or socket can be created.
const PLAIN_FILE_SYSTEMS: [&str; 6] = ["proc", "sysfs", "devpts", "squashfs", "vfat", "exfat"];

/// If a file system refuses overlays, it is searched for pipes and sockets. This limits the time for that.
const MAX_SEARCHED_ENTRIES: usize = 200_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Island {
    /// It has no overlay.
    Real,
    /// The directory of an allowed path, which is split.
    Parent,
    /// Programs keep lock files and interpreter caches in it, and would fail or start slowly if it were read-only.
    Layered,
}

pub struct View {
    pub layers: Layers,
    /// The islands below [`SHARED_MEMORY`]. A directory precedes those below it.
    in_shared_memory: Vec<PathBuf>,
}

impl View {
    /// Replaces the mounts of the calling thread.
    pub fn mount(workspace: &Path, allowed: &Allowed) -> io::Result<Self> {
        let stateless = Vec::from_iter(STATELESS.iter().flat_map(fs::canonicalize));
        let wanted = layered_directories(allowed)?;
        let mut islands = SortedMap::new();
        for directory in wanted.iter() {
            if !is_below(directory, islands.keys()) {
                islands.insert(directory.clone(), Island::Layered);
            }
        }
        for path in stateless.iter().chain(&allowed.mounted).filter(|path| *path != Path::new("/proc")) {
            islands.insert(path.clone(), Island::Real);
        }
        islands.insert(workspace.to_owned(), Island::Real);
        islands.extend(allowed.parents.iter().map(|parent| (parent.clone(), Island::Parent)));
        // An allowed directory is real with all that is in it. Were an island a mount there, it could not be removed.
        islands.retain(|path, _| allowed.mounted.contains(path) || !is_below(path, &allowed.paths));

        let mut builder = Builder {
            mounts: mounts::list()?,
            layers: Layers::new(&workspace.join("layers"))?,
            islands: &islands,
            allowed,
            wanted: &wanted,
            searched_entries: 0,
        };
        builder.mount_overlays()?;
        let layers = builder.layers;

        // Processes change their own entries in `/proc`, so of that only `sys` is read-only.
        mount_bind_recursive("/proc/sys", "/proc/sys")?;
        for path in mounts::list()?.keys() {
            if path != Path::new("/proc") && !layers.is_writable(path) && !is_below(path, &allowed.paths) {
                let devices = if stateless.contains(path) { MountFlags::empty() } else { MountFlags::NODEV };
                mounts::make_read_only(path, devices)?;
            }
        }
        let in_shared_memory =
            islands.keys().filter(|path| path.starts_with(SHARED_MEMORY)).cloned().collect();
        Ok(Self { layers, in_shared_memory })
    }

    /// Gives the calling thread's mount namespace a shared memory of its own.
    pub fn replace_shared_memory(&self) -> io::Result<()> {
        let mut trees = Vec::new();
        for path in &self.in_shared_memory {
            trees.push((path, path.is_dir(), Tree::copy(path)?));
        }
        mount("tmpfs", SHARED_MEMORY, "tmpfs", MountFlags::NOSUID | MountFlags::NODEV, None)?;
        for (path, is_directory, tree) in trees {
            if !path.exists() {
                fs::create_dir_all(if is_directory { path } else { path.parent().unwrap_or(path) })?;
                if !is_directory {
                    fs::File::create(path)?;
                }
            }
            tree.attach(path)?;
        }
        Ok(())
    }
}

/// The directories for temporary files, the user's home and the current directory.
///
/// A program may copy allowed data elsewhere and then remove it. No overlay may swallow that copy, so there are none then.
fn layered_directories(allowed: &Allowed) -> io::Result<SortedSet<PathBuf>> {
    if allowed.has_data {
        return Ok(SortedSet::new());
    }
    let mut wanted = Vec::from(TEMPORARY_DIRECTORIES.map(PathBuf::from));
    wanted.push(std::env::current_dir()?);
    wanted.extend(std::env::home_dir());
    let can_be_layered = |directory: &PathBuf| !Path::new(SHARED_MEMORY).starts_with(directory);
    Ok(wanted.iter().flat_map(fs::canonicalize).filter(can_be_layered).collect())
}

struct Builder<'a> {
    /// The mounts of the machine.
    mounts: SortedMap<PathBuf, String>,
    layers: Layers,
    islands: &'a SortedMap<PathBuf, Island>,
    allowed: &'a Allowed,
    /// The result of [`layered_directories`].
    wanted: &'a SortedSet<PathBuf>,
    searched_entries: usize,
}

/// What a directory gets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Treatment {
    ReadOnlyOverlay,
    WritableOverlay,
    /// Its file system has refused an overlay.
    Search,
}

impl Builder<'_> {
    fn mount_overlays(&mut self) -> io::Result<()> {
        let mut trees = Vec::new();
        for (path, island) in self.islands.iter().rev() {
            match island {
                Island::Real => {}
                Island::Parent => self.split(path, Treatment::ReadOnlyOverlay)?,
                Island::Layered => self.treat(path, Treatment::WritableOverlay)?,
            }
            trees.push((path, Tree::copy(path)?));
        }
        self.split(Path::new("/"), Treatment::ReadOnlyOverlay)?;
        Ok(trees.into_iter().rev().try_for_each(|(path, tree)| tree.attach(path))?)
    }

    fn treat(&mut self, directory: &Path, treatment: Treatment) -> io::Result<()> {
        let file_system = self.mounts.get(directory).map_or("", String::as_str);
        let is_automounted = file_system == "autofs";
        if PLAIN_FILE_SYSTEMS.contains(&file_system) || access(directory, Access::EXEC_OK).is_err() {
            return Ok(());
        }
        let toward_mounts = self.entries_toward_mounts(directory);
        if is_automounted {
            // Entering its other entries would mount them.
            return toward_mounts.iter().try_for_each(|entry| self.treat_entry(entry, treatment));
        }
        if !toward_mounts.is_empty() {
            self.split(directory, treatment)?;
            let is_writable = treatment == Treatment::WritableOverlay && directory.read_dir().is_ok();
            return if is_writable { self.layers.mount_writable_around(directory) } else { Ok(()) };
        }
        let has_overlay = match treatment {
            Treatment::ReadOnlyOverlay => self.layers.mount_read_only(directory).is_ok(),
            Treatment::WritableOverlay => {
                self.layers.mount_writable(directory, self.wanted).is_ok()
                    || self.layers.mount_read_only(directory).is_ok()
            }
            Treatment::Search => false,
        };
        if has_overlay { Ok(()) } else { self.split(directory, Treatment::Search) }
    }

    fn split(&mut self, directory: &Path, treatment: Treatment) -> io::Result<()> {
        // A user may be able to enter a directory, but not to list it.
        let mut entries = self.entries_toward_mounts(directory);
        entries.extend(directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()));
        if treatment == Treatment::Search {
            self.searched_entries += entries.len();
        }
        if self.searched_entries > MAX_SEARCHED_ENTRIES {
            let path = file_name::encode(directory);
            return Err(io::Error::other(format!(
                "the kernel refuses an overlay of the file system of {path}"
            )));
        }
        entries.iter().try_for_each(|entry| self.treat_entry(entry, treatment))
    }

    fn treat_entry(&mut self, path: &Path, treatment: Treatment) -> io::Result<()> {
        if self.islands.contains_key(path)
            || self.allowed.entries.contains(path)
            || path == Path::new(SHARED_MEMORY)
        {
            return Ok(());
        }
        match path.symlink_metadata().map(|metadata| metadata.file_type()) {
            Ok(kind) if kind.is_dir() => self.treat(path, treatment),
            Ok(kind) if kind.is_fifo() || kind.is_socket() => mounts::cover(path),
            // A program cannot reach what Groundhog cannot.
            _ => Ok(()),
        }
    }

    /// The entries of `directory` that are mount points, or have one below them.
    fn entries_toward_mounts(&self, directory: &Path) -> SortedSet<PathBuf> {
        let names = self.mounts.keys().filter_map(|path| path.strip_prefix(directory).ok()?.iter().next());
        names.map(|name| directory.join(name)).collect()
    }
}
