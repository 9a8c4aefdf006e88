//! The error of a command that was called wrongly.

/// An invalid argument or input file. The command prints it and exits with code 2.
pub type CallError = Box<dyn std::error::Error + Send + Sync>;

pub type Result<T, E = CallError> = std::result::Result<T, E>;

/// Returns a function for `map_err` that prefixes an I/O error with `path`.
pub fn error_with_path(path: &std::path::Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
