//! Prints matching events as they occur, or buffers the last few until the timeline ends.

use super::filter::{Filter, name};
use crate::support::print::escape::escape;
use crate::support::print::text;
use groundhog_reports::timeline::{MessageNames, Until, event_line, violation_lines};
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::Violation;
use std::collections::VecDeque;
use std::io::{BufWriter, Stdout, Write};

/// Shorter runs of filtered events are not mentioned.
const MIN_GAP: u64 = 10;

/// Receives every event of a run, and prints those that pass the filter.
pub struct Printer {
    pub filter: Filter,
    pub until: Until,
    names: MessageNames,
    /// The number of events to show, unless the listing runs to the end.
    last: usize,
    json: bool,
    width: usize,
    colour: bool,
    output: BufWriter<Stdout>,
    /// The index and text of the most recent matching events.
    buffered: VecDeque<(u64, String)>,
    /// Log lines since the last wanted event. They are printed with the next one, so that they do not count as events.
    logs: String,
    /// Whether the violation that ends the listing has occurred.
    is_finished: bool,
    /// The violations that events have reported so far.
    seen: Vec<Violation>,
    /// The numbers of matching and of printed events.
    pub counts: (u64, u64),
    /// The index after the last printed event.
    next: u64,
}

impl Printer {
    pub fn new(filter: Filter, names: MessageNames, until: Until, last: usize, json: bool) -> Self {
        let (width, colour, output) = (text::width(), text::colour(), BufWriter::new(std::io::stdout()));
        let (buffered, is_finished, seen, counts, next) = Default::default();
        Self {
            filter,
            until,
            names,
            last,
            json,
            width,
            colour,
            output,
            buffered,
            logs: String::new(),
            is_finished,
            seen,
            counts,
            next,
        }
    }

    /// Takes the next event.
    pub fn take(&mut self, line: &Line<'_>) {
        self.seen.extend(line.broken.iter().cloned());
        if self.is_finished || line.alias().is_some() {
            return;
        }
        let is_wanted = self.filter.wants(line);
        if is_wanted && line.is_log() {
            self.logs += &self.event(line);
        } else if is_wanted {
            self.counts.0 += 1;
            let text = std::mem::take(&mut self.logs) + &self.event(line);
            if self.until == Until::End {
                self.print(line.index, &text);
            } else {
                self.buffered.push_back((line.index, text));
                self.buffered.drain(..self.buffered.len().saturating_sub(self.last));
            }
        }
        self.is_finished = line.broken.iter().any(|violation| self.until.is(violation));
    }

    /// Prints the buffered events and the violations of end-of-run checks.
    pub fn finish(&mut self, events: u64, violations: &[Violation]) {
        for (index, text) in std::mem::take(&mut self.buffered) {
            self.print(index, &text);
        }
        let logs = std::mem::take(&mut self.logs);
        self.write(&logs);
        self.gap(events);
        if !self.json && !self.is_finished {
            let is_new =
                |violation: &&Violation| self.filter.is_near(violation.at) && !self.seen.contains(violation);
            self.write(&self.format_violations(violations.iter().filter(is_new)));
        }
        // A closed pipe must not change the verdict.
        let _ = self.output.flush();
    }

    fn print(&mut self, index: u64, text: &str) {
        self.gap(index);
        self.next = index + 1;
        self.counts.1 += 1;
        self.write(text);
    }

    /// Reports the number of events omitted between the last printed event and the one at `index`.
    fn gap(&mut self, index: u64) {
        let events = index.saturating_sub(self.next);
        let least = if self.filter.passes_all() { 1 } else { MIN_GAP };
        if !self.json && events >= least {
            self.write(&format!("... {} not shown\n", groundhog_reports::counted(events, "event")));
        }
    }

    fn write(&mut self, text: &str) {
        // A closed pipe must not change the verdict.
        let _ = self.output.write_all(escape(text, self.colour).as_bytes());
    }

    /// Formats one event and its violations.
    fn event(&self, line: &Line<'_>) -> String {
        if self.json {
            let streams: Vec<String> = line.subjects.iter().map(|of| name(of, line.lane(of))).collect();
            let event = serde_json::json!({
                "index": line.index,
                "at_us": line.at.as_us(),
                "node": line.node.map(|node| node.0),
                "kind": line.event.word(),
                "stream": if let [stream] = &streams[..] { Some(stream) } else { None },
                "streams": streams,
                "text": line.description(),
                "broken": line.broken.iter().map(|violation| violation.invariant).collect::<Vec<_>>(),
            });
            return format!("{event}\n");
        }
        format!(
            "{}\n{}",
            event_line(&line.head(), &self.names.description(line), self.width),
            self.format_violations(line.broken.iter())
        )
    }

    fn format_violations<'v>(&self, violations: impl Iterator<Item = &'v Violation>) -> String {
        violations
            .map(|violation| violation_lines(&self.names.violation(violation), self.width, self.colour))
            .collect()
    }
}
