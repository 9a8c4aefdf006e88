//! The history file of `--history`: one line of JSON per nightly run.
//!
//! Writers hold a lock and only append. An entry that a crash truncated stays in the file, and readers skip
//! it.
//!
//! A run that is resumed, or merged again with more shards, has several *attempts*. Each appends an entry,
//! and readers ignore an incomplete one that a later attempt has continued.

use crate::error::error_with_path;
use crate::input::targets::Target;
use crate::process::print::text;
use crate::runner::backlog::Backlog;
use crate::runner::last_good_night::{LastGoodNight, RecordedScenario};
use groundhog_reports::Exit;
use groundhog_reports::internal::history::{KnownPeriod, NightlyRun, RecordedFailure};
use groundhog_reports::internal::input::{self, TextFormat};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

/// How every entry starts. This distinguishes a truncated entry from the content of some other file.
const ENTRY_START: &str = r#"{"at":""#;

/// One line of the file.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Entry {
    /// The results of the nightly run.
    #[serde(flatten)]
    pub night: NightlyRun,
    /// The failures that the older build had too. They are not among those of `night`.
    #[serde(default, rename = "known_failures", skip_serializing_if = "Vec::is_empty")]
    pub known: Vec<RecordedFailure>,
    /// Shared by all attempts at the same nightly run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,
    /// What the run had no time for.
    #[serde(default, skip_serializing_if = "Backlog::is_empty")]
    pub backlog: Backlog,
    /// Where the case sweeps continue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_sweep_turn: Option<u64>,
    /// The injected bugs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bugs: Vec<String>,
    /// If the run has passed, its scenarios by name. Those that the history already has are left out.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub scenario_files: BTreeMap<String, RecordedScenario>,
}

impl Entry {
    /// Whether this entry continues the incomplete attempt `earlier`, and so replaces it. The seeds of
    /// `earlier` would otherwise be counted twice. An attempt that stopped at a lower seed does not cover
    /// them all, so it replaces nothing.
    fn supersedes(&self, earlier: &Self) -> bool {
        self.run_id.is_some()
            && self.run_id == earlier.run_id
            && earlier.night.verdict == Exit::Incomplete.verdict()
            && self.night.next_seed >= earlier.night.next_seed
    }

    fn has_results_of(&self, night: &NightlyRun) -> bool {
        NightlyRun { at: night.at.clone(), real_ms: night.real_ms, ..self.night.clone() } == *night
    }
}

/// The content of a history file.
#[derive(Clone, Default)]
pub struct History {
    entries: Vec<Entry>,
    /// Line numbers of truncated entries, from 1.
    pub truncated_lines: Vec<usize>,
    /// Whether the last entry is truncated.
    pub ends_truncated: bool,
}

impl History {
    /// Reads a history. A missing file is an empty history.
    ///
    /// # Errors
    /// Fails if the file is unreadable or is not a history.
    pub fn read(path: &Path) -> Result<Self, String> {
        match reject_special_file(path).and_then(|()| input::open(path)).and_then(input::decode_all) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error_with_path(path)(error)),
            Ok((bytes, _)) => Self::parse(path, &bytes),
        }
    }

    fn parse(path: &Path, bytes: &[u8]) -> Result<Self, String> {
        // Truncation can split a character.
        let content = String::from_utf8_lossy(bytes);
        let mut history = Self::default();
        for (number, line) in (1..).zip(content.lines()) {
            let line = line.trim_start_matches('\u{feff}').trim();
            if line.is_empty() {
                continue;
            }
            // After a power failure, the unwritten end of a file can read as zeros.
            let line = line.trim_end_matches('\0');
            // A truncated entry starts with `ENTRY_START` or is a prefix of it. Such a short prefix could
            // also be in some other file, so it counts only after a valid entry.
            let starts_like_entry = line.starts_with(ENTRY_START)
                || (!history.entries.is_empty() && ENTRY_START.starts_with(line));
            match serde_json::from_str(line) {
                Ok(entry) => history.push(entry),
                Err(error) if error.is_eof() && starts_like_entry => {
                    history.truncated_lines.push(number);
                    history.ends_truncated = true;
                }
                Err(error) => {
                    // Drop serde's own position, which always has line 1.
                    let message = error.to_string();
                    let cause = message.split(" at line ").next().unwrap_or_default();
                    let position = format!("{}, line {number}, column {}", path.display(), error.column());
                    return Err(format!("{position}: not a history entry (one line of JSON): {cause}"));
                }
            }
        }
        Ok(history)
    }

    /// Adds an entry in memory.
    pub fn push(&mut self, entry: Entry) {
        self.entries.retain(|earlier| !entry.supersedes(earlier));
        self.entries.push(entry);
        self.ends_truncated = false;
    }

    /// Whether the same results are already recorded, apart from their date and duration. `merge` uses this
    /// to add only one entry if the same shards are merged twice.
    pub fn contains(&self, night: &NightlyRun) -> bool {
        self.entries.iter().any(|entry| entry.has_results_of(night))
    }

    /// Removes the entries with the same results from memory.
    pub fn remove(&mut self, night: &NightlyRun) {
        self.entries.retain(|entry| !entry.has_results_of(night));
    }

    /// What the last run had no time for.
    pub fn backlog(&self) -> Backlog {
        self.entries.last().map(|entry| entry.backlog.clone()).unwrap_or_default()
    }

    pub fn next_sweep_turn(&self) -> Option<u64> {
        self.entries.iter().rev().find_map(|entry| entry.next_sweep_turn)
    }

    /// Each scenario as it was when it last ran in a night that passed.
    fn good_scenarios(&self) -> BTreeMap<&str, &RecordedScenario> {
        let recorded = self.entries.iter().flat_map(|entry| &entry.scenario_files);
        recorded.map(|(name, scenario)| (name.as_str(), scenario)).collect()
    }

    /// Those of `targets` that the entry of a passing run must record.
    pub fn unrecorded_scenarios(&self, targets: &[Target]) -> BTreeMap<String, RecordedScenario> {
        let recorded = self.good_scenarios();
        let current =
            targets.iter().map(|target| (target.scenario_name().to_owned(), RecordedScenario::of(target)));
        current.filter(|(name, scenario)| recorded.get(name.as_str()) != Some(&scenario)).collect()
    }

    /// `None` if no run has passed, or only with a release that recorded no scenarios.
    pub fn last_good_night(&self, targets: &[Target]) -> LastGoodNight {
        let last_good = self.entries.iter().rfind(|entry| entry.night.verdict == Exit::Passed.verdict());
        // Until a night has passed, every scenario is new, and so is every failure.
        LastGoodNight::new(last_good.map_or(&[], |entry| &entry.bugs), &self.good_scenarios(), targets)
    }

    pub fn known_periods(&self) -> Vec<KnownPeriod<'_>> {
        KnownPeriod::find_all(&Vec::from_iter(
            self.entries.iter().map(|entry| (&entry.night, &entry.known[..])),
        ))
    }

    /// The nightly runs, oldest first.
    pub fn into_runs(self) -> Vec<NightlyRun> {
        self.entries.into_iter().map(|entry| entry.night).collect()
    }
}

/// A pipe or a device could block forever, and would not keep the entries.
fn reject_special_file(path: &Path) -> io::Result<()> {
    if fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return Err(io::Error::other("a history must be a regular file"));
    }
    Ok(())
}

/// A validated history file, locked against other writers until this value is dropped.
pub struct HistoryWriter {
    path: PathBuf,
    file: File,
    /// The encoding of the existing content, which new entries follow.
    format: TextFormat,
    /// False on a file system without locks.
    is_locked: bool,
    /// Whether the file ends in the middle of a line.
    needs_newline: bool,
    /// The content at the time of locking.
    pub history: History,
}

impl HistoryWriter {
    /// Opens or creates the file, waiting for other writers.
    ///
    /// # Errors
    /// Fails if the file is not writable or is not a history.
    pub fn open(path: &Path) -> Result<Self, String> {
        reject_special_file(path).map_err(error_with_path(path))?;
        let file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .open(path)
            .map_err(error_with_path(path))?;
        let lock = file.lock();
        // Some cluster file systems have no locks. Refusing to write would lose the entry for certain.
        if let Err(error) = &lock {
            text::err(format_args!(
                "warning: cannot lock {}, so concurrent runs must not share it: {error}\n",
                path.display()
            ));
        }
        let (bytes, format) = input::decode_all(&file).map_err(error_with_path(path))?;
        let history = History::parse(path, &bytes)?;
        let needs_newline = bytes.last().is_some_and(|byte| *byte != b'\n');
        Ok(Self { path: path.to_owned(), file, format, is_locked: lock.is_ok(), needs_newline, history })
    }

    /// Appends an entry and flushes it to disk.
    ///
    /// # Errors
    /// Fails if the write or the flush fails. That error can change the command's exit code, which the
    /// entry's verdict would contradict. The entry is therefore removed, provided that the file is locked.
    pub fn append(mut self, entry: &Entry) -> Result<(), String> {
        let separator = if self.needs_newline { "\n" } else { "" };
        let line = format!("{separator}{}\n", serde_json::to_string(entry).expect("all keys are strings"));
        let length_before = self.file.metadata().map_err(error_with_path(&self.path))?.len();
        let written = self.file.write_all(&self.format.encode(&line)).and_then(|()| self.file.sync_all());
        // Without the lock, truncating could remove another writer's entry.
        if written.is_err() && self.is_locked {
            let _ = self.file.set_len(length_before);
        }
        written.map_err(error_with_path(&self.path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An attempt at the same run as all other test entries. Tests identify it by `next_seed`. Its commit has
    /// a multi-byte character and escapes, which truncation can split.
    fn entry(verdict: &str, next_seed: u64) -> Entry {
        let night = NightlyRun {
            commit: Some("é\"\u{1}".into()),
            verdict: verdict.into(),
            next_seed,
            ..NightlyRun::default()
        };
        Entry { night, run_id: Some("run".into()), ..Entry::default() }
    }

    fn next_seeds(history: History) -> Vec<u64> {
        history.into_runs().iter().map(|night| night.next_seed).collect()
    }

    #[test]
    fn appending_keeps_every_byte_wherever_the_last_entry_was_truncated() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let line = serde_json::to_vec(&entry("FAILED", 10)).unwrap();
        for length in 0..=line.len() {
            let before = [&line[..], b"\n", &line[..length]].concat();
            fs::write(&file, &before).unwrap();
            HistoryWriter::open(file.path()).unwrap().append(&entry("PASSED", 20)).unwrap();
            assert!(fs::read(&file).unwrap().starts_with(&before));
            // The second entry is read only if it was not truncated.
            let expected: &[u64] = if length == line.len() { &[10, 10, 20] } else { &[10, 20] };
            assert_eq!(next_seeds(History::read(file.path()).unwrap()), expected, "{length} bytes");
        }
    }

    #[test]
    fn concurrent_writers_each_see_all_earlier_entries() {
        let file = tempfile::NamedTempFile::new().unwrap();
        // Each writer stores the number of entries that it saw as its `next_seed`.
        let append = |_, _: &u64| {
            let writer = HistoryWriter::open(file.path()).unwrap();
            let earlier_entries = writer.history.entries.len() as u64;
            writer.append(&entry("PASSED", earlier_entries)).unwrap();
        };
        let threads = 8;
        crate::runner::campaign::pool::run(threads, 0..64, append, |_, ()| ());
        assert_eq!(next_seeds(History::read(file.path()).unwrap()), Vec::from_iter(0..64));
    }

    #[test]
    fn a_later_attempt_supersedes_an_incomplete_one_but_never_a_failure() {
        let mut history = History::default();
        for (verdict, next_seed) in [("INCOMPLETE", 1), ("FAILED", 2), ("INCOMPLETE", 9), ("PASSED", 3)] {
            history.push(entry(verdict, next_seed));
        }
        // The attempt that reached seed 2 replaces the incomplete one before it, and stays because it failed.
        // The last attempt stopped at 3, so it does not replace the one that reached 9.
        assert_eq!(next_seeds(history), [2, 9, 3]);
    }

    #[test]
    fn entries_are_appended_in_the_encoding_of_the_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        // The byte order mark of UTF-16.
        fs::write(&file, b"\xff\xfe").unwrap();
        for seed in [1, 2] {
            HistoryWriter::open(file.path()).unwrap().append(&entry("PASSED", seed)).unwrap();
        }
        assert_eq!(next_seeds(History::read(file.path()).unwrap()), [1, 2]);
    }

    /// An entry that is appended to a valid history is read back.
    #[test]
    fn fuzz_histories() {
        let sample = include_str!("../../../tests/released/90409bd/history.jsonl");
        let appended = serde_json::to_vec(&entry("PASSED", 77)).unwrap();
        let parse = |bytes: &[u8]| History::parse(Path::new("history.jsonl"), bytes);
        crate::input::fuzz::check(&[sample], |bytes| {
            if parse(bytes).is_err() {
                return false;
            }
            let longer = parse(&[bytes, b"\n", &appended].concat()).unwrap();
            assert_eq!(next_seeds(longer).last(), Some(&77));
            true
        });
    }
}
