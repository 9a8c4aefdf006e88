//! The terminal summary. Lines fit any width from [`MIN_WIDTH`] up, except for the fingerprint, which scripts parse.

use crate::failure::Exit;
use crate::format::{count, counted, describe_swarm, duration, hex, real};
use crate::overview;
use crate::report::Report;
use crate::sections::adjusted::adjustment_lines;
use crate::sections::{Section, cases, counts, coverage_of, sections, swarm};
use crate::text::{LABEL, labelled, table, wrapped};
use crate::totals::{Totals, cut_id};
use groundhog_sim::metrics::STEADY_LATENCY;
use groundhog_sim::plan::Crypto;
use std::collections::BTreeMap;

/// The minimum line width. A narrower terminal still gets lines of this width.
pub const MIN_WIDTH: u16 = 40;

/// Column widths of the verdict table: name, verdict and minimum description.
const NAME_WIDTH: usize = 26;
const VERDICT_WIDTH: usize = 17;
const DESCRIPTION_WIDTH: usize = 17;

/// Options for the terminal summary.
#[derive(Clone, Copy, Debug)]
pub struct TerminalOptions {
    /// The line width in columns.
    pub width: u16,
    /// Whether to use ANSI colours.
    pub colour: bool,
    /// Whether to include all metrics.
    pub verbose: bool,
}

struct Lines {
    text: String,
    width: usize,
    options: TerminalOptions,
}

impl Lines {
    fn item(&mut self, label: &str, text: &str) {
        self.text.push_str(&labelled(label, text, LABEL, self.width));
    }

    fn paragraph(&mut self, text: &str) {
        self.text += &format!("  {}\n", wrapped(text, self.width, 2));
    }

    fn figures(&mut self, totals: &Totals, about: &BTreeMap<&str, &str>, more: &str) {
        if let Some(about) = about.get(totals.scenario.as_str()).filter(|about| !about.is_empty()) {
            self.item("about", about);
        }
        if !totals.bugs.is_empty() {
            let bugs: Vec<&str> = totals.bugs.iter().map(String::as_str).collect();
            self.item("injected bugs", &bugs.join(", "));
        }
        for (label, text) in overview::findings(totals) {
            self.item(&label, &text);
        }
        self.item("simulated", &format!("{}{more}", size(totals)));
        self.section(&counts("", &totals.faults).named("faults", ""));
        self.item("messages", &describe_messages(totals));
        for (label, text) in overview::load(totals) {
            self.item(label, &text);
        }
        for line in adjustment_lines(&totals.adjustments()) {
            self.item("adjusted", &line);
        }
        if let Some(cases) = cases::summary(totals) {
            self.item("cases", &cases);
        }
        if self.options.verbose && totals.signatures == Crypto::KeyedHash {
            self.item("signatures", "replaced by a keyed hash");
        }
        let (mut small, mut large): (Vec<_>, Vec<_>) =
            sections(totals).into_iter().partition(Section::is_small);
        // The tables that are specific to a scenario come before the latency that every scenario has.
        large
            .sort_by_key(|section| (section.id != STEADY_LATENCY, !section.is_main, section.id == "latency"));
        small.extend(large);
        let is_all = self.options.verbose;
        for one in small.iter().filter(|one| is_all || (one.is_main && !one.rows.is_empty())) {
            self.section(one);
        }
    }

    fn section(&mut self, section: &Section) {
        let label = match section.id {
            // The `refused` line of the overview counts messages, without replays and retries.
            "refused" => "refused packets".to_owned(),
            "deaths" => "crashes".to_owned(),
            id => id.replace('-', " "),
        };
        if section.rows.is_empty() {
            self.item(&label, "none");
        } else if section.is_small() {
            let words: Vec<String> = section.text_rows().iter().map(|row| row[..2].join(" ")).collect();
            self.item(&label, &words.join(", "));
            if !section.note.is_empty() {
                self.item("", &format!("({})", section.note));
            }
        } else {
            self.text.push('\n');
            self.paragraph(section.title);
            self.text.push_str(&table(&section.head, &section.text_rows(), self.width));
            if !section.note.is_empty() {
                self.paragraph(&section.note);
            }
        }
    }

    /// One row of a table of verdicts.
    fn row(&mut self, name: &str, exit: Exit, words: &str) {
        let pad = " ".repeat(VERDICT_WIDTH - exit.verdict().len());
        // On a narrow terminal each name has a line of its own.
        let verdict_column =
            if self.width < NAME_WIDTH + VERDICT_WIDTH + DESCRIPTION_WIDTH { 4 } else { NAME_WIDTH };
        let words = wrapped(words, self.width, verdict_column + VERDICT_WIDTH);
        let name = if name.chars().count() + 3 > verdict_column {
            format!("  {name}\n{:verdict_column$}", "")
        } else {
            format!("  {name:<width$}", width = verdict_column - 2)
        };
        self.text += &format!("{name}{}{pad}{words}\n", exit.coloured(self.options.colour));
    }
}

/// Renders the terminal summary. Use [`block`](crate::block) for the failures.
pub fn terminal(report: &Report<'_>, options: TerminalOptions) -> String {
    terminal_about(report, options, &BTreeMap::new())
}

/// Like [`terminal`], but prints each scenario's description before its metrics. `about` maps scenario names
/// to descriptions.
pub fn terminal_about(report: &Report<'_>, options: TerminalOptions, about: &BTreeMap<&str, &str>) -> String {
    let width = usize::from(options.width.max(MIN_WIDTH));
    let mut lines = Lines { text: String::new(), width, options };
    let verdict = report.exit.coloured(options.colour);
    let took = format!(", in {} of real time", real(report.real));
    if let Some((plan, outcome)) = report.run {
        lines.text = format!("{verdict}   {}   seed {}\n", plan.scenario, plan.seed);
        if let Some(cut) = &outcome.cut {
            lines.item("ended early", &format!("{}: the rest of the plan was not checked", cut_id(cut)));
        }
        if !plan.swarm.is_empty() {
            lines.item("swarm", &describe_swarm(&plan.swarm));
        }
        let totals = &report.scenarios[0].totals;
        lines.figures(totals, about, &took);
        if options.verbose {
            lines.text.push('\n');
            lines.section(&counts("", &totals.coverage).named("coverage", ""));
        }
        return lines.text + &format!("fingerprint {}\n", hex(&outcome.fingerprint));
    }
    for part in report.parts {
        lines.row(part.what, part.verdict, &format!("{} of {}", count(part.passed), count(part.of)));
    }
    for scenario in report.scenarios {
        let totals = &scenario.totals;
        let passed = if totals.passed < totals.seeds { " passed" } else { "" };
        let mut seeds = format!("{} of {}{passed}", count(totals.passed), counted(totals.seeds, "seed"));
        if let unchecked @ 1.. = totals.seeds_without_delivery() {
            seeds += &format!(", but {} delivered nothing", count(unchecked));
        }
        lines.row(&totals.scenario, scenario.exit(), &seeds);
        if totals.seeds > 0 && (options.verbose || report.scenarios.len() == 1) {
            lines.figures(totals, about, "");
            if options.verbose {
                lines.section(&coverage_of(scenario));
            }
            if options.verbose && !totals.swarm.is_empty() {
                lines.section(&swarm(totals));
            }
            lines.text.push('\n');
        }
    }
    if let Some(excused) = overview::excused_in(report.scenarios) {
        lines.item("excused", &excused);
    }
    let adjusted =
        report.scenarios.iter().filter(|scenario| !scenario.totals.adjustments().is_empty()).count();
    if adjusted > 0 && !options.verbose && report.scenarios.len() > 1 {
        lines.paragraph(&format!(
            "Settings were adjusted in {}; -v lists them.",
            counted(adjusted as u64, "scenario")
        ));
    }
    let (seeds, passed) = report.seeds_and_passed();
    let run = report.scenarios.iter().filter(|scenario| scenario.totals.seeds > 0).count() as u64;
    let passed_suffix = if passed < seeds { " passed" } else { "" };
    let done = match seeds {
        0 => "no seed completed".to_owned(),
        _ if report.exit == Exit::Slow && passed == seeds => {
            format!(
                "a requirement or threshold was missed over {} of {}",
                counted(seeds, "seed"),
                counted(run, "scenario")
            )
        }
        _ => format!(
            "{} of {} of {}{passed_suffix}",
            count(passed),
            counted(seeds, "seed"),
            counted(run, "scenario")
        ),
    };
    let words = wrapped(&format!("{done}{took}"), lines.width, report.exit.verdict().len() + 3);
    lines.text + &format!("{verdict}   {words}\n")
}

/// The summary of a nightly run, which fits on one screen if it passed: a row for each phase and for each scenario that did not pass.
pub fn terminal_nightly(report: &Report<'_>, options: TerminalOptions) -> String {
    let mut lines = Lines { text: String::new(), width: usize::from(options.width.max(MIN_WIDTH)), options };
    for part in report.parts {
        lines.row(part.what, part.verdict, &format!("{} of {}", count(part.passed), count(part.of)));
    }
    let run: Vec<_> = report.scenarios.iter().filter(|scenario| scenario.totals.seeds > 0).collect();
    let (seeds, passed) = report.seeds_and_passed();
    let words = |passed, seeds| format!("{} of {} passed", count(passed), counted(seeds, "seed"));
    let scenarios = counted(run.len() as u64, "scenario");
    let worst = report.scenarios.iter().map(|scenario| match scenario.totals.seeds {
        0 => Exit::Incomplete,
        _ => scenario.exit(),
    });
    if let Some(worst) = worst.max() {
        let text = match report.scenarios.len() - run.len() {
            _ if seeds == 0 => "no seed completed".to_owned(),
            0 if passed < seeds => words(passed, seeds),
            0 => format!("{} of {}, {scenarios}", count(passed), counted(seeds, "seed")),
            left => {
                format!("no seed of {}; elsewhere {}", counted(left as u64, "scenario"), words(passed, seeds))
            }
        };
        lines.row("new seeds", worst, &text);
    }
    for scenario in run.iter().filter(|scenario| scenario.exit() != Exit::Passed) {
        let totals = &scenario.totals;
        lines.row(&format!("  {}", totals.scenario), scenario.exit(), &words(totals.passed, totals.seeds));
    }
    let ending = format!("nightly run, in {} of real time; -v prints each scenario", real(report.real));
    let ending = wrapped(&ending, lines.width, report.exit.verdict().len() + 3);
    lines.text + &format!("{}   {ending}\n", report.exit.coloured(options.colour))
}

/// Describes the simulated time and the numbers of nodes and events.
pub(crate) fn size(totals: &Totals) -> String {
    let simulated = duration(u64::try_from(totals.covered_ns).unwrap_or(u64::MAX));
    let up_to = if totals.seeds > 1 { "up to " } else { "" };
    format!("{simulated} of {up_to}{}, {}", counted(totals.nodes, "node"), counted(totals.events, "event"))
}

/// Describes how many messages were sent, delivered and lost.
pub(crate) fn describe_messages(totals: &Totals) -> String {
    let sent = count(totals.intended);
    let delivered = count(totals.dispatched);
    let mut words = format!("{sent} sent, {delivered} delivered");
    if totals.lost > 0 {
        words.push_str(&format!(", {} not delivered, each for a known cause", count(totals.lost)));
    }
    if totals.unexplained > 0 {
        let ran_to_end = totals.cuts.is_empty();
        let why = if ran_to_end { "not delivered, cause unknown" } else { "in flight at the end" };
        words.push_str(&format!(", {} {why}", count(totals.unexplained)));
    }
    words
}
