//! The terminal summary. Lines fit any width from [`MIN_WIDTH`] up, except for the fingerprint, which scripts
//! parse.
//!
//! `Totals` holds the results of one scenario, added up over its seeds. An `Exit` is a verdict, and a greater
//! one is worse. A setting is *adjusted* if the plan had to use another value than the scenario requested.

use crate::failure::Exit;
use crate::format::{count, counted, describe_swarm, duration, hex, real};
use crate::overview;
use crate::report::{Report, Run};
use crate::sections::adjusted::adjustment_lines;
use crate::sections::{Section, cases, counts_with_shares, scenario_coverage_table, sections, swarm_table};
use crate::text::{LABEL_WIDTH, labelled, table, wrapped};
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

/// Accumulates the text of a summary.
struct SummaryWriter {
    text: String,
    width: usize,
    options: TerminalOptions,
}

impl SummaryWriter {
    fn new(options: TerminalOptions) -> Self {
        Self { text: String::new(), width: usize::from(options.width.max(MIN_WIDTH)), options }
    }

    /// A label with wrapped text beside it.
    fn item(&mut self, label: &str, text: &str) {
        self.text.push_str(&labelled(label, text, LABEL_WIDTH, self.width));
    }

    fn paragraph(&mut self, text: &str) {
        self.text += &format!("  {}\n", wrapped(text, self.width, 2));
    }

    /// The description, overview and tables of one scenario. `size_suffix` is appended to the `simulated`
    /// line.
    fn scenario_metrics(&mut self, totals: &Totals, descriptions: &BTreeMap<&str, &str>, size_suffix: &str) {
        if let Some(description) = descriptions.get(totals.scenario.as_str())
            && !description.is_empty()
        {
            self.item("about", description);
        }
        if !totals.bugs.is_empty() {
            let bugs: Vec<&str> = totals.bugs.iter().map(String::as_str).collect();
            self.item("injected bugs", &bugs.join(", "));
        }
        for (label, text) in overview::period_lines(totals) {
            self.item(&label, &text);
        }
        self.item("simulated", &format!("{}{size_suffix}", describe_size(totals)));
        self.counts("faults", &totals.faults);
        self.item("messages", &describe_messages(totals));
        for (label, text) in overview::load_lines(totals) {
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
        // An inline section is printed as one labelled line instead of a table.
        let (inline, mut tables): (Vec<_>, Vec<_>) =
            sections(totals).into_iter().partition(Section::is_inline);
        // The steady latency comes first, and verbose-only tables come last. The tables that are specific to
        // a scenario come before the latency that every scenario has.
        tables.sort_by_key(|table| {
            let is_steady_latency = table.id == STEADY_LATENCY;
            let is_verbose_only = !table.is_shown_by_default;
            let is_common_latency = table.id == "latency";
            (!is_steady_latency, is_verbose_only, is_common_latency)
        });
        for section in inline.iter().chain(&tables) {
            if self.options.verbose || (section.is_shown_by_default && !section.rows.is_empty()) {
                self.section(section);
            }
        }
    }

    /// A labelled list of counts, the highest first. Such a list shows neither a unit nor a title.
    fn counts(&mut self, label: &'static str, counts: &BTreeMap<&'static str, u64>) {
        self.section(&counts_with_shares("", counts).with_id_and_title(label, ""));
    }

    /// A small section as a labelled list of counts, and any other as a table.
    fn section(&mut self, section: &Section) {
        let label = match section.id {
            // Distinguish this from the overview's `refused` line, which omits replays and retries.
            "refused" => "refused packets".to_owned(),
            "deaths" => "crashes".to_owned(),
            id => id.replace('-', " "),
        };
        if section.rows.is_empty() {
            self.item(&label, "none");
        } else if section.is_inline() {
            // Each row starts with a name and its count.
            let counts: Vec<String> = section.text_rows().iter().map(|row| row[..2].join(" ")).collect();
            self.item(&label, &counts.join(", "));
            if !section.note.is_empty() {
                self.item("", &format!("({})", section.note));
            }
        } else {
            self.text.push('\n');
            self.paragraph(section.title);
            self.text.push_str(&table(&section.headings, &section.text_rows(), self.width));
            if !section.note.is_empty() {
                self.paragraph(&section.note);
            }
        }
    }

    /// One row of a table of verdicts.
    fn verdict_row(&mut self, name: &str, exit: Exit, description: &str) {
        const INDENT: usize = 2;
        const NARROW_VERDICT_COLUMN: usize = 4;
        // On a narrow terminal each name has a line of its own.
        let is_narrow = self.width < NAME_WIDTH + VERDICT_WIDTH + DESCRIPTION_WIDTH;
        let verdict_column = if is_narrow { NARROW_VERDICT_COLUMN } else { NAME_WIDTH };
        let name = if INDENT + name.chars().count() < verdict_column {
            format!("  {name:<width$}", width = verdict_column - INDENT)
        } else {
            format!("  {name}\n{:verdict_column$}", "")
        };
        // The padding is separate, because colour codes would count towards a format width.
        let verdict = exit.coloured(self.options.colour);
        let padding = " ".repeat(VERDICT_WIDTH - exit.verdict().len());
        let description = wrapped(description, self.width, verdict_column + VERDICT_WIDTH);
        self.text += &format!("{name}{verdict}{padding}{description}\n");
    }

    /// A verdict row for each group of checks other than seeds, such as the regression cases.
    fn part_rows(&mut self, report: &Report<'_>) {
        // `what` is the name of the group, and `of` its total number of checks.
        for part in report.parts {
            self.verdict_row(
                part.what,
                part.verdict,
                &format!("{} of {}", count(part.passed), count(part.of)),
            );
        }
    }

    /// Appends the last line, which has the overall verdict, and returns the whole text.
    fn finish(self, exit: Exit, description: &str) -> String {
        const GAP: &str = "   ";
        let description = wrapped(description, self.width, exit.verdict().len() + GAP.len());
        format!("{}{}{GAP}{description}\n", self.text, exit.coloured(self.options.colour))
    }
}

/// Renders the terminal summary. Use [`block`](crate::block) for the failures.
pub fn terminal(report: &Report<'_>, options: TerminalOptions) -> String {
    terminal_about(report, options, &BTreeMap::new())
}

/// Like [`terminal`], but prints each scenario's description before its metrics. `about` maps scenario names
/// to descriptions.
pub fn terminal_about(report: &Report<'_>, options: TerminalOptions, about: &BTreeMap<&str, &str>) -> String {
    match report.run {
        Some(run) => single_run_summary(report, run, options, about),
        None => campaign_summary(report, options, about),
    }
}

fn real_time_suffix(report: &Report<'_>) -> String {
    format!(", in {} of real time", real(report.real))
}

/// The verdict, metrics and fingerprint of a single run.
fn single_run_summary(
    report: &Report<'_>,
    (plan, outcome): Run<'_>,
    options: TerminalOptions,
    descriptions: &BTreeMap<&str, &str>,
) -> String {
    let mut writer = SummaryWriter::new(options);
    let verdict = report.exit.coloured(options.colour);
    writer.text = format!("{verdict}   {}   seed {}\n", plan.scenario, plan.seed);
    if let Some(cut) = &outcome.cut {
        writer.item("ended early", &format!("{}: the rest of the plan was not checked", cut_id(cut)));
    }
    if !plan.swarm.is_empty() {
        writer.item("swarm", &describe_swarm(&plan.swarm));
    }
    let totals = &report.scenarios[0].totals;
    writer.scenario_metrics(totals, descriptions, &real_time_suffix(report));
    if options.verbose {
        writer.text.push('\n');
        writer.counts("coverage", &totals.coverage);
    }
    writer.text + &format!("fingerprint {}\n", hex(&outcome.fingerprint))
}

/// A verdict for each of several checks and scenarios, and the overall verdict. Metrics are included if there
/// is only one scenario, or with `--verbose`.
fn campaign_summary(
    report: &Report<'_>,
    options: TerminalOptions,
    descriptions: &BTreeMap<&str, &str>,
) -> String {
    let mut writer = SummaryWriter::new(options);
    writer.part_rows(report);
    for scenario in report.scenarios {
        let totals = &scenario.totals;
        let suffix = if totals.passed < totals.seeds { " passed" } else { "" };
        let mut seeds = format!("{} of {}{suffix}", count(totals.passed), counted(totals.seeds, "seed"));
        let without_delivery = totals.seeds_without_delivery();
        if without_delivery > 0 {
            seeds += &format!(", but {} delivered nothing", count(without_delivery));
        }
        writer.verdict_row(&totals.scenario, scenario.exit(), &seeds);
        if totals.seeds > 0 && (options.verbose || report.scenarios.len() == 1) {
            writer.scenario_metrics(totals, descriptions, "");
            if options.verbose {
                writer.section(&scenario_coverage_table(scenario));
            }
            if options.verbose && !totals.swarm.is_empty() {
                writer.section(&swarm_table(totals));
            }
            writer.text.push('\n');
        }
    }
    if let Some(excused) = overview::excused_across_scenarios(report.scenarios) {
        writer.item("excused", &excused);
    }
    let adjusted =
        report.scenarios.iter().filter(|scenario| !scenario.totals.adjustments().is_empty()).count();
    if adjusted > 0 && !options.verbose && report.scenarios.len() > 1 {
        writer.paragraph(&format!(
            "Settings were adjusted in {}; -v lists them.",
            counted(adjusted as u64, "scenario")
        ));
    }
    writer.finish(report.exit, &(describe_seeds(report) + &real_time_suffix(report)))
}

/// The number of scenarios in which at least one seed completed.
fn scenarios_with_seeds(report: &Report<'_>) -> usize {
    report.scenarios.iter().filter(|scenario| scenario.totals.seeds > 0).count()
}

/// Describes how many seeds of how many scenarios passed.
fn describe_seeds(report: &Report<'_>) -> String {
    let (seeds, passed) = report.seeds_and_passed();
    if seeds == 0 {
        return "no seed completed".to_owned();
    }
    let scenarios = counted(scenarios_with_seeds(report) as u64, "scenario");
    let total = format!("{} of {scenarios}", counted(seeds, "seed"));
    if report.exit == Exit::Slow && passed == seeds {
        return format!("a requirement or threshold was missed over {total}");
    }
    let suffix = if passed < seeds { " passed" } else { "" };
    format!("{} of {total}{suffix}", count(passed))
}

/// The summary of a nightly run, which fits on one screen if it passed: a row for each phase and for each
/// scenario that did not pass.
pub fn terminal_nightly(report: &Report<'_>, options: TerminalOptions) -> String {
    let mut writer = SummaryWriter::new(options);
    writer.part_rows(report);
    let verdicts = report.scenarios.iter().map(|scenario| match scenario.totals.seeds {
        0 => Exit::Incomplete,
        _ => scenario.exit(),
    });
    if let Some(worst) = verdicts.max() {
        writer.verdict_row("new seeds", worst, &describe_nightly_seeds(report));
    }
    for scenario in report.scenarios {
        let totals = &scenario.totals;
        if totals.seeds > 0 && scenario.exit() != Exit::Passed {
            let indented_name = format!("  {}", totals.scenario);
            writer.verdict_row(
                &indented_name,
                scenario.exit(),
                &describe_passed(totals.passed, totals.seeds),
            );
        }
    }
    writer.finish(report.exit, &format!("nightly run{}; -v prints each scenario", real_time_suffix(report)))
}

/// Describes the new seeds of a nightly run, and how many scenarios it did not get to.
fn describe_nightly_seeds(report: &Report<'_>) -> String {
    let (seeds, passed) = report.seeds_and_passed();
    let scenarios_run = scenarios_with_seeds(report);
    let scenarios_skipped = report.scenarios.len() - scenarios_run;
    if seeds == 0 {
        "no seed completed".to_owned()
    } else if scenarios_skipped > 0 {
        let skipped = counted(scenarios_skipped as u64, "scenario");
        format!("no seed of {skipped}; elsewhere {}", describe_passed(passed, seeds))
    } else if passed < seeds {
        describe_passed(passed, seeds)
    } else {
        let scenarios = counted(scenarios_run as u64, "scenario");
        format!("{} of {}, {scenarios}", count(passed), counted(seeds, "seed"))
    }
}

fn describe_passed(passed: u64, seeds: u64) -> String {
    format!("{} of {} passed", count(passed), counted(seeds, "seed"))
}

/// Describes the simulated time and the numbers of nodes and events.
pub(crate) fn describe_size(totals: &Totals) -> String {
    let simulated = duration(u64::try_from(totals.covered_ns).unwrap_or(u64::MAX));
    let up_to = if totals.seeds > 1 { "up to " } else { "" };
    format!("{simulated} of {up_to}{}, {}", counted(totals.nodes, "node"), counted(totals.events, "event"))
}

/// Describes how many messages were sent, delivered and lost.
pub(crate) fn describe_messages(totals: &Totals) -> String {
    let sent = count(totals.intended);
    let delivered = count(totals.dispatched);
    let mut text = format!("{sent} sent, {delivered} delivered");
    if totals.lost > 0 {
        text.push_str(&format!(", {} not delivered, each for a known cause", count(totals.lost)));
    }
    if totals.unexplained > 0 {
        // `cuts` counts the runs that a limit stopped early.
        let ran_to_end = totals.cuts.is_empty();
        let why = if ran_to_end { "not delivered, cause unknown" } else { "in flight at the end" };
        text.push_str(&format!(", {} {why}", count(totals.unexplained)));
    }
    text
}
