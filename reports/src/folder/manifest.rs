//! Recognises output folders of release 0.1.0 (84f2efc), which have a manifest instead of a marker file.

use std::fs::{self, DirEntry};
use std::path::Path;

/// Lists the files that the release wrote, in the format of `sha256sum`.
const MANIFEST: &str = ".groundhog.sha256";

/// Whether that release wrote everything in `folder`, so that the contents may be archived. The release could
/// share a folder with the user's own files, which must not be moved.
pub fn holds_only_released_output(folder: &Path) -> bool {
    let Ok(manifest) = fs::read_to_string(folder.join(MANIFEST)) else { return false };
    // Each line holds a digest, two spaces and a file name.
    let listed = manifest.lines().filter_map(|line| line.split_once("  ")).map(|(_, name)| name);
    let written: Vec<&str> = listed.chain([MANIFEST]).collect();
    let is_output = |entry: DirEntry| {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            return holds_only_released_output(&entry.path());
        }
        written.iter().any(|name| entry.file_name() == *name)
    };
    fs::read_dir(folder).is_ok_and(|mut entries| entries.all(|entry| entry.is_ok_and(is_output)))
}
