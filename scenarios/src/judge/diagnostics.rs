//! Collects the notes, warnings and errors of `groundhog judge` about a log, and derives the exit status from
//! them. Each kind of problem is reported once, after all answers.
//!
//! A *position* is a line number, or a record number if the log is a JSON array or has indented objects.

use super::Answer;
use super::field_value::{PLAUSIBLE_SECONDS, SECONDS};
use super::fields::{Fields, NearMiss};
use crate::input::logs::quoted;
use groundhog_core::words::{count, counted};
use groundhog_reports::Exit;
use std::collections::{BTreeMap, BTreeSet};

/// The number of extra fields, and of disagreements, that are listed individually.
const MAX_LISTED: usize = 20;

/// Counts a problem, and keeps the position and details of its first occurrence.
#[derive(Default)]
pub struct Occurrences<T> {
    count: u64,
    first: Option<(u64, T)>,
}

impl<T> Occurrences<T> {
    pub fn add(&mut self, position: u64, details: T) {
        self.count += 1;
        self.first.get_or_insert((position, details));
    }

    pub const fn is_empty(&self) -> bool {
        self.first.is_none()
    }
}

/// Counts observed verdicts that differ from the engine's, and describes the first ones.
#[derive(Default)]
pub struct Differences {
    count: u64,
    listed: Vec<(u64, String)>,
}

impl Differences {
    pub fn add(&mut self, position: u64, observed: &str, answer: &Answer) {
        self.count += 1;
        if self.listed.len() < MAX_LISTED {
            let reason = answer.reason().map(|reason| format!(" ({reason})")).unwrap_or_default();
            let text = format!("observed {}, expected `{}`{reason}", quoted(observed), answer.verdict);
            self.listed.push((position, text));
        }
    }

    /// An indented line for each listed difference.
    fn list(&self, noun: &str) -> String {
        let lines = self.listed.iter().map(|(position, text)| format!("\n  {noun} {position}: {text}"));
        lines.collect::<Vec<_>>().concat()
    }
}

/// Everything noticed so far about one log.
#[derive(Default)]
pub struct Diagnostics {
    /// What positions count: `line` or `record`.
    pub position_noun: &'static str,
    pub records: u64,
    /// The number of records that could be split into fields.
    pub readable_records: u64,
    /// Lines without a record.
    pub skipped: Occurrences<()>,
    /// Records that cannot be judged, with the error.
    pub malformed: Occurrences<String>,
    /// Records whose `observed` is not a verdict, with the error.
    pub unknown_verdicts: Occurrences<String>,
    /// Rows with fewer cells than their header.
    pub short_rows: Occurrences<()>,
    /// The first line before which NUL bytes were skipped.
    pub nul_bytes_at: Option<usize>,
    /// Records whose time is before that of the previous one, with the difference in milliseconds.
    pub backward_steps: Occurrences<u64>,
    /// Where and why reading stopped early.
    pub fatal: Option<(u64, String)>,
    /// An error about the whole log, which shows only at its end and so has no position.
    pub final_error: Option<String>,
    /// The paths of `--field` that no record has had yet.
    pub unmatched_paths: BTreeSet<String>,
    /// Whether a record without `at_ms` has taken the timestamp that the logger put before or around it.
    pub uses_line_times: bool,
    /// Whether colour codes were removed from a line.
    pub has_colours: bool,
    /// Whether a line had `tracing` spans with fields before its record. Those fields are ignored.
    pub has_spans: bool,
    /// Whether the log's clock counts from its own start instead of from 1970. The first `at_ms` above 0
    /// decides.
    has_relative_clock: Option<bool>,
    /// The names of ignored fields: up to `MAX_LISTED + 1`, so that the note can tell if there are others.
    extra_fields: BTreeSet<String>,
    /// Extra fields that resemble a known one, with the first position at which they may be a misspelling of
    /// it. That is `None` once a record has had both.
    near_misses: BTreeMap<(String, &'static str), Option<u64>>,
    /// Timestamp fields that had a fractional value.
    rounded_fields: BTreeSet<&'static str>,
    /// For each field, the first position at which it seems to have another unit, and that unit.
    suspected_units: BTreeMap<&'static str, (u64, &'static str)>,
    /// The number of observed verdicts that were compared with the engine's.
    compared: u64,
    /// The number of observed verdicts for which the engine gave no answer.
    not_compared: u64,
    /// Whether a compared verdict comes after a malformed record, which the engine has not seen.
    has_compared_after_gap: bool,
    disagreements: Differences,
    /// Differences that an admission missing from the log can cause. They do not count as compared.
    pub unexplained: Differences,
}

impl Diagnostics {
    /// Notes timestamps of a record that are rounded, or that seem to have the wrong unit.
    pub fn check_timestamps(&mut self, position: u64, fields: &Fields) {
        // `PLAUSIBLE_SECONDS` starts at 10^9: the year 2001 in seconds, but only 12 days in milliseconds.
        // A log whose first `at_ms` is lower cannot be using Unix time.
        let at_ms = fields.get("at_ms").and_then(|field| field.integer().ok()).unwrap_or(0);
        if at_ms > 0 {
            self.has_relative_clock.get_or_insert(at_ms < PLAUSIBLE_SECONDS.start);
        }
        // After 12 days, the milliseconds of a relative clock look like Unix seconds, which must not cause a
        // warning. A record's other timestamps may be days ahead of `at_ms`, so stop warning after 6 days.
        let has_large_relative_times =
            self.has_relative_clock == Some(true) && at_ms >= PLAUSIBLE_SECONDS.start / 2;
        for field in fields.used() {
            if let Some(unit) = field.suspected_unit()
                && !(unit == SECONDS && has_large_relative_times)
            {
                self.suspected_units.entry(field.name).or_insert((position, unit));
            }
            if field.is_rounded() {
                self.rounded_fields.insert(field.name);
            }
        }
    }

    /// Notes the fields of a record that the judge did not read.
    pub fn note_extra_fields(&mut self, position: u64, fields: &Fields) {
        for NearMiss { extra, known, has_both } in fields.near_misses() {
            let key = (extra.to_owned(), known);
            if self.near_misses.len() < MAX_LISTED || self.near_misses.contains_key(&key) {
                let first = self.near_misses.entry(key).or_insert(Some(position));
                if has_both {
                    *first = None;
                }
            }
        }
        for name in fields.extra() {
            if self.extra_fields.len() <= MAX_LISTED && !self.extra_fields.contains(name) {
                self.extra_fields.insert(name.to_owned());
            }
        }
    }

    /// Returns whether the real node's verdict agrees with the engine's, or `None` if the engine gave none.
    pub fn compare(&mut self, position: u64, observed: &str, answer: &Answer) -> Option<bool> {
        if answer.verdict == Answer::UNANSWERED {
            self.not_compared += 1;
            return None;
        }
        self.compared += 1;
        self.has_compared_after_gap |= self.malformed.first.as_ref().is_some_and(|(gap, _)| *gap < position);
        if answer.agrees_with(observed) {
            return Some(true);
        }
        self.disagreements.add(position, observed, answer);
        Some(false)
    }

    /// The exit status. A disagreement (`Broken`) takes priority over malformed input (`Wrong`).
    pub fn exit(&self) -> Exit {
        if self.disagreements.count > 0 {
            Exit::Broken
        } else if !self.errors().is_empty() {
            Exit::Wrong
        } else if !self.warnings().is_empty() {
            Exit::Incomplete
        } else {
            Exit::Passed
        }
    }

    /// The text for standard error.
    pub fn report(&self) -> String {
        let mut report = String::new();
        for (level, messages) in
            [("note", self.notes()), ("warning", self.warnings()), ("error", self.errors())]
        {
            report.extend(messages.iter().map(|message| format!("{level}: {message}\n")));
        }
        report
    }

    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some((position, ())) = self.skipped.first
            && self.records > 0
        {
            let noun = self.position_noun;
            let skipped = counted(self.skipped.count, noun);
            notes.push(format!("skipped {skipped} without `do`, first {noun} {position}"));
        }
        if let Some((position, ())) = self.short_rows.first {
            let rows = counted(self.short_rows.count, "short row");
            notes.push(format!("took the missing last cells of {rows} as empty, first line {position}"));
        }
        if let Some(line) = self.nul_bytes_at {
            notes.push(format!("skipped NUL bytes, first before line {line}; records may be missing there"));
        }
        if !self.extra_fields.is_empty() {
            let names = list_names(self.extra_fields.iter());
            notes.push(format!("ignored extra fields: {names} (--strict rejects them)"));
        }
        if let Some((position, step_ms)) = self.backward_steps.first {
            let noun = self.position_noun;
            notes.push(format!(
                "time runs backwards at {}, first at {noun} {position} by {} ms. This is judged as a \
                 clock step. If the log is out of order, sort it by `at_ms`.",
                counted(self.backward_steps.count, noun),
                count(step_ms),
            ));
        }
        if self.has_colours {
            notes.push("ignored terminal colour codes".to_owned());
        }
        if self.has_spans {
            notes.push("ignored the fields of `tracing` spans; log them in the event itself".to_owned());
        }
        if self.uses_line_times {
            notes.push("took a missing `at_ms` from the timestamp of its line".to_owned());
        }
        for field in &self.rounded_fields {
            notes.push(format!("rounded `{field}` down to whole numbers"));
        }
        if self.compared > 0 && self.disagreements.count == 0 {
            notes.push(format!("compared {}: no disagreements", counted(self.compared, "observed verdict")));
        }
        notes
    }

    /// The reasons why the verdicts may be wrong.
    fn warnings(&self) -> Vec<String> {
        let noun = self.position_noun;
        let mut warnings = Vec::new();
        for (field, (position, unit)) in &self.suspected_units {
            let expected = if field.ends_with("_ms") { "milliseconds" } else { "seconds" };
            warnings.push(format!(
                "{noun} {position}: `{field}` looks like Unix time in {unit}, but is read as {expected}"
            ));
        }
        for ((extra, known), first) in &self.near_misses {
            if let Some(position) = first {
                warnings
                    .push(format!("{noun} {position}: ignored {}; did you mean `{known}`?", quoted(extra)));
            }
        }
        if self.has_compared_after_gap {
            warnings.push(format!(
                "the engine skips a malformed {noun}, so its later verdicts may be wrong. Fix those {noun}s first."
            ));
        }
        if self.readable_records > 0 {
            for path in &self.unmatched_paths {
                warnings.push(format!("--field: no record has {}", quoted(path)));
            }
        }
        if self.not_compared > 0 {
            let verdicts = counted(self.not_compared, "observed verdict");
            warnings.push(format!("could not compare {verdicts}: the engine stopped before it answered"));
        }
        if self.unexplained.count > 0 {
            warnings.push(format!(
                "the log does not explain {} after a restart. The node may have been killed before it logged \
                 an admission.{}",
                counted(self.unexplained.count, "observed verdict"),
                self.unexplained.list(noun),
            ));
        }
        warnings
    }

    fn errors(&self) -> Vec<String> {
        let noun = self.position_noun;
        let mut errors = Vec::new();
        if let Some((position, cause)) = &self.malformed.first {
            let malformed = count(self.malformed.count);
            let records = counted(self.records, noun);
            errors.push(format!(
                "{malformed} of {records} cannot be judged. The first is {noun} {position}: {cause}"
            ));
        }
        if let Some((position, cause)) = &self.unknown_verdicts.first {
            let verdicts = counted(self.unknown_verdicts.count, "observed verdict");
            errors.push(format!("{verdicts} cannot be compared. The first is {noun} {position}: {cause}"));
        }
        if let Some((position, cause)) = &self.fatal {
            errors.push(format!("stopped at {noun} {position}: {cause}"));
        } else if let Some(error) = &self.final_error {
            errors.push(error.clone());
        } else if self.records == 0 {
            errors.push("the log contains no JSON records, and no CSV, TSV or logfmt".to_owned());
        }
        if self.disagreements.count > 0 {
            let compared = counted(self.compared, "observed verdict");
            let disagreements = count(self.disagreements.count);
            let list = self.disagreements.list(noun);
            errors.push(format!("the engine disagrees with {disagreements} of {compared}{list}"));
        }
        errors
    }
}

/// The end of an error about a missing field.
pub fn missing_field_hint(present_fields: &[String]) -> String {
    let names =
        if present_fields.is_empty() { "no fields".to_owned() } else { list_names(present_fields.iter()) };
    format!("; found {names} (--field NAME=PATH renames a field)")
}

/// Names an extra field that may be a misspelling of a missing one, if there is any.
pub fn near_miss_hint(fields: &Fields) -> String {
    let near_miss = fields.near_misses().find(|near_miss| !near_miss.has_both);
    near_miss.map_or_else(String::new, |NearMiss { extra, known, .. }| {
        format!("; {} is unknown, did you mean `{known}`?", quoted(extra))
    })
}

/// Extends [`missing_field_hint`] with the paths of `--field` that a record lacks, if there are any. The
/// error itself uses the protection's name for the field, which the log may not contain.
pub fn absent_paths_hint(paths: &[&String]) -> String {
    if paths.is_empty() {
        return String::new();
    }
    format!("; the record has no value for {}", list_names(paths.iter().copied()))
}

/// Quotes the first `MAX_LISTED` names, and mentions if there are others.
fn list_names<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let more = if names.len() > MAX_LISTED { " and others" } else { "" };
    let listed: Vec<String> = names.take(MAX_LISTED).map(|name| quoted(name)).collect();
    listed.join(", ") + more
}
