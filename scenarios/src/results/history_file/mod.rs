//! The history file of `--history`: one line of JSON per nightly run.
//!
//! Writers hold a lock and only append. An entry that a crash truncated stays in the file, and readers skip
//! it. In a gzip file it would make all later entries unreadable, so the next writer removes it.
//!
//! A run that is resumed, or merged again with more shards, has several *attempts*. Each appends an entry,
//! and readers ignore an incomplete one that a later attempt has continued.

#[cfg(test)]
mod tests;

use crate::error::error_with_path;
use crate::input::targets::Target;
use crate::process::print::text;
use crate::runner::last_good_night::{LastGoodNight, RecordedScenario};
use crate::seed_list::backlog::Backlog;
use groundhog_reports::Exit;
use groundhog_reports::history::{KnownPeriod, NightlyRun, RecordedFailure};
use groundhog_reports::input;
use groundhog_reports::input::{FileKind, TextFormat};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, ErrorKind, Write};
use std::path::{Path, PathBuf};

/// How every entry starts. This distinguishes a truncated entry from the content of some other file.
const ENTRY_START: &[u8] = br#"{"at":""#;

/// A parsed entry takes many times the memory of its line. The longest hold the text of every scenario.
const MAX_ENTRY_MIB: usize = 32;

const MAX_LINES: usize = 100_000;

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
        self.night.next_seed == night.next_seed
            && NightlyRun { at: night.at.clone(), real_ms: night.real_ms, ..self.night.clone() } == *night
    }
}

/// The content of a history file.
#[derive(Clone, Default)]
pub struct History {
    entries: Vec<Entry>,
    /// The `run_id` of each incomplete entry, so that only its later attempts cause a search for it.
    incomplete_runs: BTreeSet<String>,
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
        match reject_special_file(path).and_then(|()| File::open(path)).and_then(|file| Content::read(&file))
        {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error_with_path(path)(error)),
            Ok(content) => Self::of_content(path, &content),
        }
    }

    fn of_content(path: &Path, content: &Content) -> Result<Self, String> {
        let mut history = Self::parse(path, &content.text)?;
        if content.torn_at.is_some() {
            history.truncated_lines.push(content.next_line());
            history.ends_truncated = true;
        }
        Ok(history)
    }

    /// Takes bytes, because truncation can split a character.
    fn parse(path: &Path, bytes: &[u8]) -> Result<Self, String> {
        let mut history = Self::default();
        for (number, line) in (1..).zip(BufRead::split(bytes, b'\n').map_while(Result::ok)) {
            check_line(number, &line).map_err(error_with_path(path))?;
            // Files that were concatenated can each start with a byte order mark.
            let mut line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&line).trim_ascii();
            if line.is_empty() {
                continue;
            }
            // After a power failure, the unwritten end of a file can read as zeros.
            while let [written @ .., 0] = line {
                line = written;
            }
            // A truncated entry starts with `ENTRY_START` or is a prefix of it. Such a short prefix could
            // also be in some other file, so it counts only after a valid entry.
            let starts_like_entry = line.starts_with(ENTRY_START)
                || (!history.entries.is_empty() && ENTRY_START.starts_with(line));
            match serde_json::from_slice(line) {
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
        if let Some(run_id) = &entry.run_id {
            if self.incomplete_runs.contains(run_id) {
                self.entries.retain(|earlier| !entry.supersedes(earlier));
            }
            if entry.night.verdict == Exit::Incomplete.verdict() {
                self.incomplete_runs.insert(run_id.clone());
            }
        }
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

/// The decoded bytes of a history file.
struct Content {
    text: Vec<u8>,
    /// New entries follow this format.
    format: TextFormat,
    /// In a gzip file, the offset of an append that a crash has torn. `text` ends before it.
    torn_at: Option<u64>,
}

impl Content {
    fn read(file: &File) -> io::Result<Self> {
        let stored = FileKind::History.read_all(file)?;
        let torn_at = input::torn_append(&stored, FileKind::History);
        let intact = &stored[..torn_at.unwrap_or(stored.len())];
        let (text, format) = FileKind::History.decode_all(intact)?;
        Ok(Self { text, format, torn_at: torn_at.map(|offset| offset as u64) })
    }

    /// The number that the line of a new entry gets.
    fn next_line(&self) -> usize {
        BufRead::split(&self.text[..], b'\n').count() + 1
    }
}

fn check_line(number: usize, line: &[u8]) -> io::Result<()> {
    let problem = if number > MAX_LINES {
        format!("a history may have at most {MAX_LINES} lines; move the oldest to another file")
    } else if line.len() > MAX_ENTRY_MIB << 20 {
        format!("line {number} exceeds {MAX_ENTRY_MIB} MiB, the limit for an entry of a history")
    } else {
        return Ok(());
    };
    Err(io::Error::other(problem))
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
    content: Content,
    /// False on a file system without locks.
    is_locked: bool,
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
        let content = Content::read(&file).map_err(error_with_path(path))?;
        let history = History::of_content(path, &content)?;
        Ok(Self { path: path.to_owned(), file, content, is_locked: lock.is_ok(), history })
    }

    /// Appends an entry and flushes it to disk.
    ///
    /// # Errors
    /// Fails if the file would exceed a limit of its reader, or if the write or the flush fails. That error can
    /// change the command's exit code, which the entry's verdict would contradict. The entry is therefore
    /// removed, provided that the file is locked.
    pub fn append(self, entry: &Entry) -> Result<(), String> {
        let json = serde_json::to_string(entry).expect("all keys are strings");
        self.append_line(&json).map_err(error_with_path(&self.path))
    }

    fn append_line(&self, json: &str) -> io::Result<()> {
        let needs_newline = self.content.text.last().is_some_and(|byte| *byte != b'\n');
        let separator = if needs_newline { "\n" } else { "" };
        let line = format!("{separator}{json}\n");
        let bytes = self.content.format.encode(&line);
        let length_before = self.content.torn_at.unwrap_or(self.file.metadata()?.len());
        check_line(self.content.next_line(), json.as_bytes())?;
        FileKind::History.check_size((self.content.text.len() + line.len()) as u64)?;
        FileKind::History.check_size(length_before + bytes.len() as u64)?;
        if self.content.torn_at.is_some() {
            // Without the flush, a second crash could leave a mixture of both appends.
            self.file.set_len(length_before).and_then(|()| self.file.sync_all())?;
            let path = self.path.display();
            text::err(format_args!("warning: the last entry of {path} was incomplete, and was removed\n"));
        }
        let written = (&self.file).write_all(&bytes).and_then(|()| self.file.sync_all());
        // Without the lock, truncating could remove another writer's entry.
        if written.is_err() && self.is_locked {
            let _ = self.file.set_len(length_before);
        }
        written
    }
}
