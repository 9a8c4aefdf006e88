//! The lowest layer: input files, the catalogue, terminal output and single runs. It imports no other layer.

pub mod arguments;
pub mod behaviours;
pub mod catalogue;
pub mod clock;
pub mod durations;
pub mod entries;
pub mod external;
pub mod file_names;
#[cfg(test)]
pub mod fuzz;
pub mod invocation;
pub mod keys;
#[cfg_attr(not(feature = "builtin"), allow(dead_code, reason = "only `judge` uses all of it"))]
pub mod logs;
pub mod names;
pub mod print;
#[cfg(test)]
mod reference_pages;
pub mod registration;
pub mod scenario_file;
pub mod secrets;
pub mod simulate;
pub mod sizing;
pub mod small_limits;
pub mod targets;
pub mod traffic_log;

/// An invalid argument or input file. The command prints it and exits with code 2.
pub type CallError = Box<dyn std::error::Error + Send + Sync>;

pub type Result<T, E = CallError> = std::result::Result<T, E>;

/// Returns a function for `map_err` that prefixes an I/O error with `path`.
pub fn error_with_path(path: &std::path::Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
