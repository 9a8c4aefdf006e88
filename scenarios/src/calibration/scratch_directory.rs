//! Temporary directories for disk measurements.

use crate::process::print::text;
use crate::runner::campaign::pool;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The number of threads that remove files. On some file systems each removal of a flushed file waits for the
/// disk, so removing the files of a measurement one at a time would be slow.
const REMOVERS: usize = 16;

/// Creates a directory inside `parent`, or else inside the system's temporary directory.
pub fn create(parent: Option<&Path>) -> std::io::Result<TempDir> {
    let path = parent.map_or_else(std::env::temp_dir, Path::to_path_buf);
    let created = tempfile::Builder::new().prefix("groundhog-bench-").tempdir_in(&path);
    let directory = created
        .map_err(|why| std::io::Error::other(format!("--dir: cannot write to {}: {why}", path.display())))?;
    spread_subdirectories(directory.path());
    Ok(directory)
}

/// The path for one measurement in `directory`. Ext4 places a subdirectory by its name, so the name differs
/// from those of earlier commands.
pub fn subdirectory(directory: &TempDir, name: &str) -> PathBuf {
    let random_name = directory.path().file_name().unwrap_or_default().display();
    directory.path().join(format!("{name}-{random_name}"))
}

/// Asks ext4 to place each subdirectory in another part of the disk (`chattr +T`). Without a journal, it creates
/// files up to 20 times more slowly near recently deleted ones, so each measurement would slow down the next.
fn spread_subdirectories(directory: &Path) {
    #[cfg(target_os = "linux")]
    if let Ok(directory) = std::fs::File::open(directory)
        && let Ok(flags) = rustix::fs::ioctl_getflags(&directory)
    {
        // Other file systems refuse the flag, and do not need it.
        let _ = rustix::fs::ioctl_setflags(&directory, flags | rustix::fs::IFlags::TOPDIR);
    }
    #[cfg(not(target_os = "linux"))]
    let _ = directory;
}

/// Removes the directory, and prints a warning if that fails.
pub fn remove(directory: TempDir) {
    let path = directory.path().to_owned();
    // Ignore errors here: closing the directory removes or reports any remaining file.
    let files = files_below(&path).into_iter();
    pool::run(REMOVERS, files, |_worker, file| std::fs::remove_file(file), |_file, _result| ());
    if let Err(error) = directory.close() {
        text::err(format_args!("warning: cannot remove {}: {error}\n", path.display()));
    }
}

/// All files in `directory` and its subdirectories. Unreadable entries are skipped.
fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

/// The parent directory and its file system type, if known, such as `/tmp (ext4)`.
pub fn describe_location(directory: &TempDir) -> String {
    let parent = directory.path().parent().unwrap_or(directory.path());
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    let fs_type = parent.canonicalize().ok().and_then(|path| file_system_type(&mounts, &path));
    let fs_type = fs_type.map(|fs_type| match fs_type.as_str() {
        "tmpfs" | "ramfs" => format!(" ({fs_type}, which is in memory; use --dir to measure a disk)"),
        _ => format!(" ({fs_type})"),
    });
    format!("{}{}", parent.display(), fs_type.as_deref().unwrap_or(" (file system unknown)"))
}

/// The file system type of the deepest mount that contains `path`. Each line of `mounts` is `device
/// mount-point type ...`. Of two mounts at one point, the later wins.
fn file_system_type(mounts: &str, path: &Path) -> Option<String> {
    let mounts = mounts.lines().filter_map(|line| {
        let mut words = line.split(' ').skip(1);
        Some((Path::new(words.next()?), words.next()?))
    });
    let containing = mounts.filter(|(mount_point, _)| path.starts_with(mount_point));
    containing
        .max_by_key(|(mount_point, _)| mount_point.components().count())
        .map(|(_, fs_type)| fs_type.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deepest_and_latest_mount_determines_the_file_system() {
        let mounts = "a / ext4 rw 0 0\nb /tmp tmpfs rw 0 0\nc /tmp/disk xfs rw 0 0\nd /tmp btrfs rw 0 0\n";
        for (path, fs_type) in
            [("/home/x", "ext4"), ("/tmp/y", "btrfs"), ("/tmp/disk/z", "xfs"), ("/tmpfile", "ext4")]
        {
            assert_eq!(file_system_type(mounts, Path::new(path)).as_deref(), Some(fs_type), "{path}");
        }
        assert_eq!(file_system_type("", Path::new("/")), None);
    }

    #[test]
    fn a_directory_is_removed_and_a_creation_error_names_the_path() {
        let outer = tempfile::tempdir().expect("a directory");
        let directory = create(Some(outer.path())).expect("it can be written");
        std::fs::create_dir(directory.path().join("store")).expect("it can be written");
        std::fs::write(directory.path().join("store/record"), "x").expect("it can be written");
        remove(directory);
        assert_eq!(std::fs::read_dir(outer.path()).expect("it is there").count(), 0);
        let refused = create(Some(&outer.path().join("nowhere"))).expect_err("it is not there").to_string();
        assert!(refused.contains("nowhere"), "{refused}");
    }
}
