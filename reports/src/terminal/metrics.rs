//! The metrics of one scenario in the terminal summary: first a labelled line for each main result, then the
//! tables.

use super::abridged::abridge;
use super::writer::SummaryWriter;
use crate::effects::{self, cost_table, effects};
use crate::format::{count, counted, duration};
use crate::overview;
use crate::sections::adjusted::adjustment_lines;
use crate::sections::{Section, cases, sections};
use crate::totals::{CUSTODY_STALLS, Totals};
use groundhog_core::ledger::loss::UNEXPLAINED;
use groundhog_core::metrics::{CUSTODY_STALL, STEADY_LATENCY};
use groundhog_core::plan::Crypto;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Without `--verbose`, a limit is listed only if this share of it was used.
const CLOSE_PERCENT: u8 = 75;

/// The causes of loss are named if at least one message in this many was not delivered.
const MANY_DIVISOR: u64 = 20;

impl SummaryWriter {
    /// Names a long outage, in a summary that has no headline for it.
    pub(super) fn outage(&mut self, totals: &Totals) {
        if let Some(outage) = overview::long_outage(&totals.readings()) {
            self.item("long outage", &outage);
        }
    }

    /// Writes the description, main results and tables of one scenario. `descriptions` maps the names of
    /// scenarios to their descriptions. `real_time_suffix`, which may be empty, ends the `simulated` line.
    ///
    /// If the scenario has failed, only `--verbose` gets its statistics, which would bury the failure.
    pub(super) fn scenario_metrics(
        &mut self,
        totals: &Totals,
        descriptions: &BTreeMap<&str, &str>,
        real_time_suffix: &str,
    ) {
        let is_brief = !self.options.verbose && totals.exit().is_failed();
        if let Some(description) = descriptions.get(totals.scenario.as_str())
            && !is_brief
            && !self.is_short
            && !description.is_empty()
        {
            self.item("about", description);
        }
        if !totals.bugs.is_empty() {
            let bugs: Vec<&str> = totals.bugs.iter().map(String::as_str).collect();
            self.item("injected bugs", &bugs.join(", "));
        }
        // Keys for which the plan uses another value than the scenario requested.
        for line in adjustment_lines(&totals.adjustments()) {
            self.item("adjusted", &line);
        }
        let simulated = format!("{}{real_time_suffix}", describe_size(totals));
        if is_brief {
            return self.item("simulated", &format!("{simulated}; -v prints the statistics"));
        }
        if !self.is_short {
            self.item("simulated", &simulated);
        }
        self.item("messages", &describe_messages(totals));
        self.fault_lines(totals);
        let min_percent = if self.options.verbose { 0 } else { CLOSE_PERCENT };
        for (label, text) in overview::load_lines_with_limits_from(totals, min_percent) {
            if !self.is_short || overview::is_essential(totals, label) {
                self.item(label, &text);
            }
        }
        // A case is one occasion on which an invariant applied.
        if let Some(cases) = cases::summary(totals)
            && (!self.is_short || cases::has_unchecked_invariant(totals))
        {
            self.item("cases", &cases);
        }
        if self.options.verbose && totals.signatures == Crypto::KeyedHash {
            self.item("signatures", "replaced by a keyed hash");
        }
        self.metric_sections(totals);
    }

    /// What each kind of fault did. `--verbose` adds the bare counts and the details of custody stalls.
    fn fault_lines(&mut self, totals: &Totals) {
        let effects = effects(totals);
        let table = cost_table(&effects, self.options.verbose);
        if !table.rows.is_empty() {
            self.table(&table);
            self.text.push('\n');
        }
        for (label, text) in effects::lines(totals, &effects, self.is_short) {
            self.item(&label, &text);
        }
        if self.options.verbose || effects.is_empty() {
            self.counts("faults", &totals.faults);
        }
        let is_stall_described =
            !self.options.verbose && effects.iter().any(|effect| effect.kind == CUSTODY_STALL);
        for (label, text) in overview::period_lines(totals, is_stall_described.then_some(CUSTODY_STALLS)) {
            self.item(&label, &text);
        }
    }

    /// The sections that are small enough for one labelled line, and then those that need a table.
    fn metric_sections(&mut self, totals: &Totals) {
        let (inline, mut tables): (Vec<_>, Vec<_>) =
            sections(totals).into_iter().partition(Section::is_inline);
        // `false` sorts first, so the order is: the latency under steady traffic, the scenario's own tables,
        // the latency that every scenario has, and the verbose-only tables.
        tables.sort_by_key(|table| {
            let is_steady_latency = table.id == STEADY_LATENCY;
            let is_verbose_only = !table.is_shown_by_default;
            let is_common_latency = table.id == "latency";
            (!is_steady_latency, is_verbose_only, is_common_latency)
        });
        for table in tables.iter_mut().filter(|table| table.id == "latency" && !self.options.verbose) {
            // Keep only the part of the note that is about this run.
            table.note = overview::excluded_messages_note(totals, table.id).unwrap_or_default();
        }
        if !self.options.verbose {
            for table in &mut tables {
                abridge(table, totals);
            }
        }
        for section in inline.iter().chain(&tables) {
            if self.options.verbose || (section.is_shown_by_default && !section.rows.is_empty()) {
                self.section(section);
            }
        }
    }
}

/// Describes the total simulated time, the number of nodes in the largest run, and the total of events.
pub(crate) fn describe_size(totals: &Totals) -> String {
    let simulated = duration(u64::try_from(totals.covered_ns).unwrap_or(u64::MAX));
    let up_to = if totals.seeds > 1 { "up to " } else { "" };
    format!("{simulated} of {up_to}{}, {}", counted(totals.nodes, "node"), counted(totals.events, "event"))
}

/// The two most frequent known causes of loss, with their counts.
fn main_causes(totals: &Totals) -> String {
    let mut causes = Vec::from_iter(overview::undelivered(totals));
    causes.retain(|(cause, _)| *cause != UNEXPLAINED);
    causes.sort_by_key(|(_, messages)| Reverse(*messages));
    Vec::from_iter(causes.iter().take(2).map(|(cause, messages)| format!("{cause} {}", count(*messages))))
        .join(", ")
}

/// Describes how many messages were sent, delivered and lost.
pub(crate) fn describe_messages(totals: &Totals) -> String {
    let unsent = overview::unsent(totals);
    let undelivered = totals.lost.saturating_sub(unsent);
    let sent = count(totals.intended.saturating_sub(unsent));
    let delivered = count(totals.dispatched);
    let mut text = format!("{sent} sent, {delivered} delivered");
    if undelivered > 0 {
        text.push_str(&format!(", {} not delivered", count(undelivered)));
        // If there are faults, their table has the causes.
        if effects(totals).is_empty() {
            text.push_str(", each for a known cause");
            if undelivered >= totals.intended / MANY_DIVISOR {
                text.push_str(&format!(" (most: {})", main_causes(totals)));
            }
        }
    }
    if totals.unexplained > 0 {
        let ran_to_end = totals.cuts.is_empty();
        let why = if ran_to_end { "not delivered, cause unknown" } else { "in flight at the end" };
        text.push_str(&format!(", {} {why}", count(totals.unexplained)));
    }
    let duplicates = totals.account.duplicates;
    if duplicates > 0 {
        text.push_str(&format!("; {}", counted(duplicates, "duplicate")));
    }
    if unsent > 0 {
        text.push_str(&format!("; {} never sent, because the sending node was down", count(unsent)));
    }
    text
}
