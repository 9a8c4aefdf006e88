//! Mounts overlays, and finds the changes in them. Those are kept in memory, and end with Groundhog.
//!
//! All boots share the overlays, so that the cache of an interpreter is built only once.

use super::mounts;
use groundhog_core::sorted::{SortedMap, SortedSet};
use rustix::mount::{MountFlags, mount};
use std::ffi::CString;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{MetadataExt, chown, symlink};
use std::path::{Path, PathBuf};

pub struct Layers {
    /// The root of the memory. Overlays may hide its path.
    memory: OwnedFd,
    directory_count: usize,
    /// For each directory with a writable overlay, the directory that has its changes.
    uppers: SortedMap<PathBuf, PathBuf>,
}

impl Layers {
    pub fn new(mount_point: &Path) -> io::Result<Self> {
        fs::create_dir(mount_point)?;
        mount("tmpfs", mount_point, "tmpfs", MountFlags::empty(), c"size=512m,mode=700")?;
        Ok(Self { memory: mounts::open(mount_point)?, directory_count: 0, uppers: SortedMap::new() })
    }

    /// The directories with a writable overlay.
    pub fn directories(&self) -> impl Iterator<Item = &PathBuf> {
        self.uppers.keys()
    }

    pub fn is_writable(&self, directory: &Path) -> bool {
        self.uppers.contains_key(directory)
    }

    pub fn mount_read_only(&mut self, directory: &Path) -> io::Result<()> {
        let lower = mounts::open(directory)?;
        // Without an upper layer, the kernel needs two lower ones.
        let empty = self.new_directory()?;
        mount_overlay(directory, format!("lowerdir={}:{}", descriptor_path(&lower), empty.display()))
    }

    /// The program must be able to change those of `wanted` that are below `directory`.
    pub fn mount_writable(&mut self, directory: &Path, wanted: &SortedSet<PathBuf>) -> io::Result<()> {
        let upper = self.new_directory()?;
        // In a user namespace, the kernel cannot copy a directory of another user or group to the upper layer.
        for ancestor in wanted.iter().flat_map(|wanted| wanted.ancestors()) {
            if let Ok(below) = ancestor.strip_prefix(directory) {
                create_like(&upper.join(below), ancestor)?;
            }
        }
        let lower = mounts::open(directory)?;
        self.mount_with_upper(directory, descriptor_path(&lower).as_ref(), upper)
    }

    /// Lets programs add entries to a directory that has mounts below it. The kernel refuses an overlay of that, so
    /// this one has placeholders, on which the entries are mounted.
    pub fn mount_writable_around(&mut self, directory: &Path) -> io::Result<()> {
        let original = mounts::open(directory)?;
        let placeholders = self.new_directory()?;
        let mut mounted = Vec::new();
        for entry in directory.read_dir()?.flatten() {
            let placeholder = placeholders.join(entry.file_name());
            if let Ok(target) = entry.path().read_link() {
                symlink(target, placeholder)?;
                continue;
            }
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                fs::create_dir(placeholder)?;
            } else {
                File::create(placeholder)?;
            }
            mounted.push(entry.path());
        }
        let upper = self.new_directory()?;
        self.mount_with_upper(directory, &placeholders, upper)?;
        mounted.iter().try_for_each(|path| mounts::restore_entry(&original, path))
    }

    fn mount_with_upper(&mut self, directory: &Path, lower: &Path, upper: PathBuf) -> io::Result<()> {
        create_like(&upper, directory)?;
        let work = self.new_directory()?;
        let options =
            format!("lowerdir={},upperdir={},workdir={}", lower.display(), upper.display(), work.display());
        mount_overlay(directory, options)?;
        self.uppers.insert(directory.to_owned(), upper);
        Ok(())
    }

    /// Its path needs no quoting in the options of a mount.
    fn new_directory(&mut self) -> io::Result<PathBuf> {
        self.directory_count += 1;
        let path = PathBuf::from(format!("{}/{}", descriptor_path(&self.memory), self.directory_count));
        fs::create_dir(&path)?;
        Ok(path)
    }

    pub fn first_change(&self, is_permitted: &impl Fn(&Path) -> bool) -> Option<PathBuf> {
        self.uppers.iter().find_map(|(directory, upper)| first_change(directory, upper, is_permitted))
    }
}

fn first_change(directory: &Path, upper: &Path, is_permitted: &impl Fn(&Path) -> bool) -> Option<PathBuf> {
    let names: SortedSet<_> = upper.read_dir().ok()?.flatten().map(|entry| entry.file_name()).collect();
    names.into_iter().find_map(|name| {
        let path = directory.join(&name);
        let diverted = upper.join(&name);
        if is_permitted(&path) {
            return None;
        }
        let is_only_parent = path.is_dir() && diverted.is_dir();
        if is_only_parent { first_change(&path, &diverted, is_permitted) } else { Some(path) }
    })
}

/// Creates a directory with the mode of `original`, and with its owner, which only root can set.
fn create_like(path: &Path, original: &Path) -> io::Result<()> {
    let metadata = original.metadata()?;
    fs::create_dir_all(path)?;
    let _ = chown(path, Some(metadata.uid()), Some(metadata.gid()));
    fs::set_permissions(path, metadata.permissions())
}

fn mount_overlay(directory: &Path, layers: String) -> io::Result<()> {
    let options = CString::new(layers + ",userxattr")?;
    Ok(mount("overlay", directory, "overlay", MountFlags::NODEV, &*options)?)
}

fn descriptor_path(descriptor: &OwnedFd) -> String {
    format!("/proc/self/fd/{}", descriptor.as_raw_fd())
}
