//! Reads the file of `traffic.log`.
//!
//! [`rows`] splits it into rows of named values, [`columns`] finds the values that matter, and [`arrivals`]
//! turns them into a [`Log`].

mod arrivals;
mod columns;
mod formats;
mod free_text;
mod hidden_load;
mod json_fields;
mod limits;
mod pattern;
mod period;
mod remarks;
#[cfg(test)]
mod remedy_tests;
mod rows;
mod servers;
mod spreads;
mod table;
#[cfg(test)]
mod tests;
mod time_format;
mod times;

pub use columns::Columns;
pub use period::Period;
pub use time_format::TimeFormat;

use crate::process::print::text;
use groundhog_core::plan::traffic::log::Log;
use groundhog_reports::input;
use groundhog_reports::text::one_line;
use groundhog_sim::plan::Scenario;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// A log, and sentences about it.
#[derive(Debug)]
struct Reading {
    log: Arc<Log>,
    summary: String,
    /// Lines that show how a row was read, and the keys that change it.
    example: String,
    doubts: String,
}

type Source = (PathBuf, Columns, Period);

/// Each trial of `size` loads its scenario again, so a file is read only once. All trials then have the same
/// load, even if a server is still appending to it.
static LOADED: Mutex<Vec<(Source, Reading)>> = Mutex::new(Vec::new());

/// Reads a log and prints what it holds.
pub fn load(path: &Path, columns: &Columns, period: &Period) -> Result<Arc<Log>, String> {
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    let source = (path.to_owned(), columns.clone(), period.clone());
    if let Some((_, reading)) = loaded.iter().find(|(known, _)| *known == source) {
        return Ok(Arc::clone(&reading.log));
    }
    let name = one_line(&path.to_string_lossy());
    let (input, _) = input::open_stream(path)
        .and_then(input::decode)
        .map_err(|error| format!("cannot read {name}: {error}"))?;
    let reading = parse(input, columns, period).map_err(|cause| format!("{name}: {cause}"))?;
    let wrapped = |paragraph: String| text::wrapped(&paragraph, text::width(), 0) + "\n";
    text::err(wrapped(format!("Read {name}: {}", reading.summary)) + &reading.example);
    if !reading.doubts.is_empty() {
        text::err(wrapped(format!("warning:{}", reading.doubts)));
    }
    let log = Arc::clone(&reading.log);
    loaded.push((source, reading));
    Ok(log)
}

/// Why the scenario's log may differ from the real load, in sentences to append to an answer. Each follows a space.
pub fn doubts(scenario: &Scenario) -> String {
    let Some(log) = scenario.log.as_ref() else { return String::new() };
    let loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    let found = loaded.iter().find(|(_, reading)| Arc::ptr_eq(&reading.log, log));
    found.map(|(_, reading)| reading.doubts.clone()).unwrap_or_default()
}

/// Why no result is proved for a log with [`doubts`], as a clause.
pub const OBJECTION: &str = "the log may have been misread, as the warning about it explains";

pub fn is_doubtful(scenario: &Scenario) -> bool {
    !doubts(scenario).is_empty()
}

fn parse(mut input: impl std::io::Read, columns: &Columns, period: &Period) -> Result<Reading, String> {
    rows::read(&mut input, columns, period)?.finish()
}
