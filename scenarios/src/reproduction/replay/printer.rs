//! Prints the event listing of `replay`, as text or as JSON lines.
//!
//! If the listing covers the whole run, events that pass the filter are printed as they occur. If it ends at
//! a violation, only the last few before it are wanted, so they are buffered until the run is over.

use super::filter::{Filter, stream_name};
use crate::process::print::escape::escape;
use crate::process::print::text;
use groundhog_core::ledger::observer::{Line, Subject};
use groundhog_reports::timeline::{MessageNames, Until, event_line, violation_lines};
use groundhog_sim::outcome::Violation;
use groundhog_sim::units::{NodeId, SimTime};
use std::collections::VecDeque;
use std::io::{BufWriter, Stdout, Write};

/// With a filter, fewer consecutive hidden events than this get no "not shown" line.
const MIN_REPORTED_GAP: u64 = 10;

/// An event or a log line that may be printed once the names of all messages are known.
struct Listed {
    index: u64,
    at: SimTime,
    node: Option<NodeId>,
    kind: &'static str,
    streams: Vec<(Subject, &'static str)>,
    head: String,
    description: String,
    broken: Vec<Violation>,
}

impl Listed {
    fn new(line: &Line<'_>) -> Self {
        let head = line.head();
        Self {
            index: line.index,
            at: line.at,
            node: line.node,
            kind: line.event.word(),
            streams: line.subjects.iter().map(|stream| (*stream, line.lane(stream))).collect(),
            description: line.text.get(head.len()..).unwrap_or_default().trim().to_owned(),
            head,
            broken: line.broken.to_vec(),
        }
    }
}

/// Receives every event of a run, and prints those that pass the filter.
pub struct Printer {
    pub filter: Filter,
    /// Where the listing ends.
    pub until: Until,
    /// Gives each message one name throughout the listing. A buffered listing collects the names itself.
    names: MessageNames,
    /// The number of events to show, unless the listing runs to the end.
    max_events: usize,
    json: bool,
    width: usize,
    colour: bool,
    output: BufWriter<Stdout>,
    /// The most recent matching events, each with its index and after its log lines.
    buffered: VecDeque<(u64, Vec<Listed>)>,
    /// Log lines since the last matching event. They are printed with the next one, so that they do not count
    /// as events.
    pending_logs: Vec<Listed>,
    /// Whether the violation that ends the listing has occurred.
    is_finished: bool,
    /// The violations that events have caused so far. `finish` adds only the others, from end-of-run checks.
    reported_violations: Vec<Violation>,
    /// The number of events that passed the filter.
    pub matching_events: u64,
    /// The number of those that were printed.
    pub printed_events: u64,
    /// The index after the last printed event.
    next_index: u64,
}

impl Printer {
    pub fn new(filter: Filter, names: MessageNames, until: Until, max_events: usize, json: bool) -> Self {
        Self {
            filter,
            until,
            names,
            max_events,
            json,
            width: text::width(),
            colour: text::colour(),
            output: BufWriter::new(std::io::stdout()),
            buffered: VecDeque::new(),
            pending_logs: Vec::new(),
            is_finished: false,
            reported_violations: Vec::new(),
            matching_events: 0,
            printed_events: 0,
            next_index: 0,
        }
    }

    /// Prints, buffers or drops the next event.
    pub fn on_event(&mut self, line: &Line<'_>) {
        self.reported_violations.extend(line.broken.iter().cloned());
        if self.until != Until::End {
            self.names.take(line);
        }
        // An alias only declares the name of a message, which `names` already has.
        if self.is_finished || line.alias().is_some() {
            return;
        }
        let passes_filter = self.filter.passes(line);
        if passes_filter && line.is_log() {
            self.pending_logs.push(Listed::new(line));
        } else if passes_filter {
            self.matching_events += 1;
            let mut lines = std::mem::take(&mut self.pending_logs);
            lines.push(Listed::new(line));
            if self.until == Until::End {
                self.print(line.index, &lines);
            } else {
                self.buffered.push_back((line.index, lines));
                let excess = self.buffered.len().saturating_sub(self.max_events);
                self.buffered.drain(..excess);
            }
        }
        let ends_listing = |violation: &Violation| self.until.is(violation);
        self.is_finished = line.broken.iter().any(ends_listing);
    }

    /// Prints the buffered events and the violations of end-of-run checks.
    pub fn finish(&mut self, total_events: u64, violations: &[Violation]) {
        for (index, lines) in std::mem::take(&mut self.buffered) {
            self.print(index, &lines);
        }
        let logs = std::mem::take(&mut self.pending_logs);
        self.write_lines(&logs);
        self.report_gap(total_events);
        // JSON has all violations in its last line, and a finished listing shows nothing after its violation.
        if !self.json && !self.is_finished {
            let is_new = |violation: &&Violation| {
                self.filter.is_in_window(violation.at) && !self.reported_violations.contains(violation)
            };
            self.write(&self.format_violations(violations.iter().filter(is_new)));
        }
        // A closed pipe must not change the verdict.
        let _ = self.output.flush();
    }

    fn print(&mut self, index: u64, lines: &[Listed]) {
        self.report_gap(index);
        self.next_index = index + 1;
        self.printed_events += 1;
        self.write_lines(lines);
    }

    fn write_lines(&mut self, lines: &[Listed]) {
        for line in lines {
            self.write(&self.format_event(line));
        }
    }

    /// Reports the number of events omitted between the last printed event and the one at `index`.
    fn report_gap(&mut self, index: u64) {
        let hidden_events = index.saturating_sub(self.next_index);
        let min_gap = if self.filter.passes_all() { 1 } else { MIN_REPORTED_GAP };
        if !self.json && hidden_events >= min_gap {
            self.write(&format!(
                "... {} not shown\n",
                groundhog_core::words::counted(hidden_events, "event")
            ));
        }
    }

    fn write(&mut self, text: &str) {
        // A closed pipe must not change the verdict.
        let _ = self.output.write_all(escape(text, self.colour).as_bytes());
    }

    /// Formats one event and its violations.
    fn format_event(&self, line: &Listed) -> String {
        if self.json {
            let streams: Vec<String> =
                line.streams.iter().map(|(stream, lane)| stream_name(stream, lane)).collect();
            let event = serde_json::json!({
                "index": line.index,
                "at_us": line.at.as_us(),
                "node": line.node.map(|node| node.0),
                "kind": line.kind,
                "stream": if let [stream] = &streams[..] { Some(stream) } else { None },
                "streams": streams,
                "text": line.description,
                "broken": line.broken.iter().map(|violation| violation.invariant).collect::<Vec<_>>(),
            });
            return format!("{event}\n");
        }
        format!(
            "{}\n{}",
            event_line(&line.head, &self.names.sentence(line.node, &line.description), self.width),
            self.format_violations(line.broken.iter())
        )
    }

    fn format_violations<'v>(&self, violations: impl Iterator<Item = &'v Violation>) -> String {
        violations
            .map(|violation| violation_lines(&self.names.violation(violation), self.width, self.colour))
            .collect()
    }
}
