//! Reads the file of `traffic.log`.
//!
//! [`formats`] splits it into rows of named values, [`columns`] finds the values that matter, and [`arrivals`]
//! turns them into a [`Log`].

mod arrivals;
mod columns;
mod formats;
#[cfg(test)]
mod tests;
mod times;

pub use columns::Columns;

use crate::support::print::text;
use arrivals::Arrivals;
use groundhog_reports::{count, input, one_line};
use groundhog_sim::traffic::MAX_MESSAGES;
use groundhog_sim::traffic::log::Log;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// Reads a log and prints what it holds. Each trial of `size` loads its scenario again, so a file is read only
/// once. All trials then have the same load, even if a server is still appending to it.
pub fn load(path: &Path, columns: &Columns) -> Result<Arc<Log>, String> {
    type Source = (PathBuf, Columns);
    static LOADED: Mutex<Vec<(Source, Arc<Log>)>> = Mutex::new(Vec::new());

    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    let source = (path.to_owned(), columns.clone());
    if let Some((_, log)) = loaded.iter().find(|(known, _)| *known == source) {
        return Ok(Arc::clone(log));
    }
    let name = one_line(&path.to_string_lossy());
    let (bytes, _) = input::open(path)
        .and_then(input::decode_all)
        .map_err(|error| format!("cannot read {name}: {error}"))?;
    let (log, summary) =
        parse(&String::from_utf8_lossy(&bytes), columns).map_err(|cause| format!("{name}: {cause}"))?;
    text::err(text::wrapped(&format!("Read {name}: {summary}"), text::width(), 0) + "\n");
    let log = Arc::new(log);
    loaded.push((source, Arc::clone(&log)));
    Ok(log)
}

/// Returns the log, and sentences about what was read.
fn parse(text: &str, columns: &Columns) -> Result<(Log, String), String> {
    if text.lines().nth(MAX_MESSAGES as usize).is_some() {
        return Err(format!("a log may have {} lines; use only its busiest part", count(MAX_MESSAGES)));
    }
    let mut arrivals = Arrivals::new(columns);
    formats::read(text, columns, &mut arrivals)?;
    arrivals.finish()
}
