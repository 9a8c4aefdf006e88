//! The main loop of `groundhog judge`: reads each record of a log, applies it to a simulated node, and queues
//! the engine's answer for output.
//!
//! A malformed record gets the answer `malformed`, and judging usually continues. `line` is a record's
//! position in the log.

use super::diagnostics::{Diagnostics, absent_paths_hint, missing_field_hint, near_miss_hint};
use super::fields::Fields;
use super::formats::{Item, Items};
use super::lines::{self, Action, Line};
use super::node::{JudgedNode, immediate_answer};
use super::output::{AnswerWriter, Pending};
use super::schema::Schema;
use super::unlogged::MessageTimes;
use super::{Answer, Judge, Options};
use crate::input::logs::mapping::Mapping;
use crate::input::logs::record::Record;
use crate::input::logs::{keywords, spellings};
use jiff::Timestamp;
use std::collections::BTreeSet;
use std::io::Read;
use std::mem::take;

/// Answers are written in order, so one slow answer keeps all later ones in memory. An answer is slow if its
/// record simulates a long-running handler with `handler_ms`.
const MAX_PENDING_ANSWERS: usize = 1_000_000;

const STRICT: &str = "--strict is set";

/// Judges `input`, which is UTF-8, and passes the answers or the summary to `write`.
pub fn judge<J: Judge>(input: &mut dyn Read, options: Options, write: &mut dyn FnMut(&str)) -> Diagnostics {
    let schema = Schema::new::<J>(&options.mappings);
    let mut items = Items::new(input, &schema);
    let mut session = Session::<J> {
        node: JudgedNode::new(),
        writer: AnswerWriter::new::<J>(options.summary, write),
        diagnostics: Diagnostics::default(),
        mappings: &options.mappings,
        is_strict: options.strict,
        names_like_null: BTreeSet::new(),
        latest_ms: 0,
        restarted_ms: None,
    };
    // Every path starts as unmatched, and is removed once a record has it.
    session.diagnostics.unmatched_paths =
        options.mappings.iter().map(|mapping| mapping.path.clone()).collect();
    match session.judge_all(&mut items) {
        Ok(()) => {
            session.diagnostics.final_error = items.why_empty().or_else(|| session.observed_path_error())
        }
        Err(cause) => session.diagnostics.fatal = Some((items.position, cause)),
    }
    items.add_notes(&mut session.diagnostics);
    session.finish()
}

/// The state of judging one log.
struct Session<'a, J: Judge> {
    node: JudgedNode<J>,
    writer: AnswerWriter<'a>,
    diagnostics: Diagnostics,
    mappings: &'a [Mapping],
    is_strict: bool,
    /// Words such as `nil` that the log has used as a name, so that they no longer stand for null.
    names_like_null: BTreeSet<String>,
    /// The highest `at_ms` so far, and its value at the last restart.
    latest_ms: u64,
    restarted_ms: Option<u64>,
}

impl<J: Judge> Session<'_, J> {
    fn judge_all(&mut self, items: &mut Items<'_>) -> Result<(), String> {
        while let Some(item) = items.next_item()? {
            let line = items.position;
            match item {
                Item::Record(record) => self.judge_record(line, record)?,
                Item::Malformed(cause) => self.reject_unreadable(line, cause)?,
                Item::Unrelated if self.is_strict => {
                    self.reject_unreadable(line, "not a JSON object, logfmt or a row with `do`".to_owned())?;
                }
                Item::Title | Item::Unrelated => self.diagnostics.skipped.add(line, ()),
                Item::Blank => {}
            }
            self.writer.drain(&mut self.diagnostics);
            if self.is_strict && !self.diagnostics.unknown_verdicts.is_empty() {
                return Err(STRICT.to_owned());
            }
            if self.writer.pending.len() > MAX_PENDING_ANSWERS {
                let oldest = format!("{} {}", items.position_noun(), self.writer.pending[0].line);
                return Err(format!(
                    "more than {MAX_PENDING_ANSWERS} answers wait for {oldest}; check its `handler_ms`"
                ));
            }
            // A process that writes to a pipe may wait for the answers before it continues.
            if items.reader.may_block() {
                self.writer.flush();
            }
        }
        Ok(())
    }

    /// An error if `--field observed=PATH` matched no record. A mistyped path would otherwise let a log pass
    /// without any comparison.
    fn observed_path_error(&self) -> Option<String> {
        let Diagnostics { readable_records, unmatched_paths, .. } = &self.diagnostics;
        let is_unmatched = |mapping: &Mapping| {
            keywords::is_same(&mapping.name, "observed") && unmatched_paths.contains(&mapping.path)
        };
        let is_error = *readable_records > 0 && self.mappings.iter().any(is_unmatched);
        is_error.then(|| {
            "no record has the path that --field gives for `observed`, so nothing was compared".to_owned()
        })
    }

    /// Queues the answer to a record. Fails if judging must stop.
    fn judge_record(&mut self, line: u64, mut record: Record) -> Result<(), String> {
        self.diagnostics.records += 1;
        // The node has a time only after it has applied a record.
        let has_started = self.node.at_ms().is_some();
        record.null_words.retain(|word| !self.names_like_null.contains(word));
        let mut fields = Fields::new(take(&mut record.pairs), take(&mut record.null_words));
        if record.is_short_row {
            self.diagnostics.short_rows.add(line, ());
        }
        if let Err(mut cause) = self.apply(line, &mut fields, || record.logged_at()) {
            if record.is_short_row {
                cause += "; the row has fewer cells than the header, so they may be in the wrong columns";
            }
            let may_be_config = !has_started && lines::is_config(&fields);
            return self.reject_malformed(line, cause, may_be_config);
        }
        Ok(())
    }

    /// Like [`Self::reject_malformed`], for a record whose action is unknown.
    fn reject_unreadable(&mut self, line: u64, cause: String) -> Result<(), String> {
        self.diagnostics.records += 1;
        // A `config` is allowed only as the first record.
        let may_be_config = self.diagnostics.records == 1;
        self.reject_malformed(line, cause, may_be_config)
    }

    /// Queues the answer `malformed`. Fails if judging must stop, either because of `--strict` or because the
    /// record may be the `config` that sets the node's limits.
    fn reject_malformed(&mut self, line: u64, cause: String, may_be_config: bool) -> Result<(), String> {
        let answer = immediate_answer(Answer::malformed(&cause));
        self.writer.pending.push_back(Pending {
            line,
            origin: None,
            observed: None,
            stepped_back_ms: 0,
            times: None,
            answer,
        });
        self.diagnostics.malformed.add(line, cause);
        if self.is_strict {
            return Err(STRICT.to_owned());
        }
        if may_be_config {
            return Err("it may set the node's limits, which all verdicts depend on".to_owned());
        }
        Ok(())
    }

    /// Parses a record, applies it to the node and queues the answer. Fails if the record is malformed.
    fn apply(
        &mut self,
        line: u64,
        fields: &mut Fields,
        logged_at: impl FnOnce() -> Option<Timestamp>,
    ) -> Result<(), String> {
        self.diagnostics.readable_records += 1;
        let applied = fields.apply_mappings(self.mappings);
        for mapping in &applied {
            self.diagnostics.unmatched_paths.remove(&mapping.path);
        }
        self.diagnostics.uses_line_times |=
            fields.insert_if_absent("at_ms", || Some(logged_at()?.to_string()));
        let parsed = lines::parse::<J>(fields);
        // A wrong unit may be the reason why parsing failed.
        self.diagnostics.check_timestamps(line, fields);
        let Line { at_ms, origin, observed, stamp_ms, action } = parsed.map_err(|error| {
            if !fields.lacks_required.get() {
                return error.to_string();
            }
            let paths = self.mappings.iter().map(|mapping| &mapping.path);
            let absent: Vec<_> =
                paths.filter(|path| applied.iter().all(|mapping| mapping.path != **path)).collect();
            let found = missing_field_hint(&fields.paths());
            format!("{error}{found}{}{}", absent_paths_hint(&absent), near_miss_hint(fields))
        })?;
        if self.is_strict {
            fields.reject_extra().map_err(|error| error.to_string())?;
        }
        self.diagnostics.note_extra_fields(line, fields);
        self.names_like_null
            .extend(fields.names().filter(|name| spellings::is_null(name)).map(str::to_owned));
        // Timestamps in a log can go backwards. This is how far the record's time is before the previous one.
        let stepped_back_ms = self.node.at_ms().map_or(0, |previous_ms| previous_ms.saturating_sub(at_ms));
        self.latest_ms = self.latest_ms.max(at_ms);
        if matches!(action, Action::Restart(_)) {
            self.restarted_ms = Some(self.latest_ms);
        }
        let times =
            stamp_ms.map(|stamp_ms| MessageTimes { at_ms, stamp_ms, restarted_ms: self.restarted_ms });
        let answer = self.node.apply(at_ms, action)?;
        self.writer.pending.push_back(Pending { line, origin, observed, stepped_back_ms, times, answer });
        Ok(())
    }

    /// Lets simulated time pass for the pending answers, and writes the remaining output.
    fn finish(mut self) -> Diagnostics {
        self.node.shut_down(|| {
            self.writer.drain(&mut self.diagnostics);
            self.writer.pending.is_empty()
        });
        // Records that still have no answer are now written as `unanswered`.
        self.writer.drain(&mut self.diagnostics);
        if self.diagnostics.records > 0 {
            self.writer.finish(J::ORIGIN);
        }
        self.diagnostics
    }
}
