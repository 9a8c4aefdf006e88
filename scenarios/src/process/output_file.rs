//! Keeps a command from overwriting a file that is not its own.

use std::path::Path;

/// Fails if writing a `kind` of file to `path` would destroy something else.
pub fn check_replaceable(
    path: &Path,
    kind: &str,
    is_of_kind: impl FnOnce(&Path) -> bool,
) -> Result<(), String> {
    let has_contents = path.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() > 0);
    if has_contents && !is_of_kind(path) {
        return Err(format!(
            "{} exists and is not a {kind}, so it was not replaced; use another name",
            path.display()
        ));
    }
    Ok(())
}
