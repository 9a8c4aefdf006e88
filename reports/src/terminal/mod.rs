//! The terminal summary of a single run, or of a *campaign* of several seeds or scenarios. Lines fit any
//! width from [`MIN_WIDTH`] up, except for the fingerprint, which scripts parse.

mod abridged;
mod metrics;
pub mod nightly;
mod writer;

pub(crate) use metrics::{describe_messages, describe_size};

use crate::failure::Exit;
use crate::format::{count, counted, describe_swarm, hex, real};
use crate::overview;
use crate::report::{Report, Run};
use crate::sections::{scenario_coverage_table, swarm_table};
use crate::text::one_line;
use crate::totals::{Totals, cut_id};
use std::collections::BTreeMap;
use writer::SummaryWriter;

/// The minimum line width. A narrower terminal still gets lines of this width.
pub const MIN_WIDTH: u16 = 40;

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

/// Renders the terminal summary. `about` maps the names of scenarios to the descriptions that precede their metrics.
/// Use [`block`](crate::block) for the failures.
pub fn terminal(report: &Report<'_>, options: TerminalOptions, about: &BTreeMap<&str, &str>) -> String {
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
    writer.is_short = !options.verbose && report.exit == Exit::Passed;
    let verdict = report.exit.coloured(options.colour);
    writer.text = format!("{verdict}   {}   seed {}\n", one_line(&plan.scenario), plan.seed);
    if let Some(cut) = &outcome.cut {
        writer.item("ended early", &format!("{}: the rest of the plan was not checked", cut_id(cut)));
    }
    let totals = &report.scenarios[0].totals;
    if report.exit == Exit::Passed {
        let explanation = overview::explain_pass(plan, totals);
        writer.paragraph(&format!("{}.", overview::capitalised(&explanation)));
    } else {
        writer.outage(totals);
    }
    if !plan.swarm.is_empty() {
        writer.item("swarm", &describe_swarm(&plan.swarm));
    }
    writer.scenario_metrics(totals, descriptions, &real_time_suffix(report));
    if options.verbose {
        writer.text.push('\n');
        writer.counts("coverage", &totals.coverage);
    }
    writer.text + &format!("fingerprint {}\n", hex(&outcome.fingerprint))
}

/// A verdict for each part and for each scenario, and the overall verdict. Metrics are included if there is
/// only one scenario, or with `--verbose`.
fn campaign_summary(
    report: &Report<'_>,
    options: TerminalOptions,
    descriptions: &BTreeMap<&str, &str>,
) -> String {
    let mut writer = SummaryWriter::new(options);
    writer.is_short = !options.verbose && report.exit == Exit::Passed;
    let shows_metrics = options.verbose || report.scenarios.len() == 1;
    writer.part_rows(report);
    for scenario in report.scenarios {
        let totals = &scenario.totals;
        writer.verdict_row(&totals.scenario, scenario.row_verdict(), &describe_scenario_seeds(totals));
        if totals.seeds > 0 && shows_metrics {
            writer.outage(totals);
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
    if !shows_metrics {
        writer.count_adjusted_scenarios(report);
    }
    writer.finish(report.exit, &(describe_campaign_seeds(report) + &real_time_suffix(report)))
}

/// Describes how many seeds of one scenario passed, and how many delivered no message.
fn describe_scenario_seeds(totals: &Totals) -> String {
    if totals.seeds > 0 && totals.exit() == Exit::NothingChecked {
        return format!("{} delivered nothing", counted(totals.seeds, "seed"));
    }
    let suffix = if totals.passed < totals.seeds { " passed" } else { "" };
    let mut text = format!("{} of {}{suffix}", count(totals.passed), counted(totals.seeds, "seed"));
    let known = totals.seeds_with_known_failure();
    if known > 0 {
        text += &format!(", {} with a known failure", count(known));
    }
    let missed = totals.seeds_with_missed_requirement();
    if missed > 0 {
        text += &format!(", {} missed a requirement", count(missed));
    }
    let without_delivery = totals.seeds_without_delivery();
    if without_delivery > 0 {
        text += &format!(", but {} delivered nothing", count(without_delivery));
    }
    text
}

/// The number of scenarios in which at least one seed completed.
fn scenarios_with_seeds(report: &Report<'_>) -> usize {
    report.scenarios.iter().filter(|scenario| scenario.totals.seeds > 0).count()
}

/// Describes how many seeds of how many scenarios passed.
fn describe_campaign_seeds(report: &Report<'_>) -> String {
    let (seeds, passed) = report.seeds_and_passed();
    if seeds == 0 {
        return "no seed completed".to_owned();
    }
    let scenarios = counted(scenarios_with_seeds(report) as u64, "scenario");
    let total = format!("{} of {scenarios}", counted(seeds, "seed"));
    if report.exit == Exit::Slow && passed == seeds {
        return format!("a requirement or threshold was missed over {total}");
    }
    let failed_parts = report.parts.iter().filter(|part| part.verdict.is_failed());
    let failed_parts = Vec::from_iter(failed_parts.map(|part| part.what));
    if !failed_parts.is_empty() && passed == seeds {
        return format!("in the {}, not in the {total}", failed_parts.join(" and the "));
    }
    if report.exit == Exit::NothingChecked {
        return format!("{total} ran");
    }
    if report.scenarios.iter().any(|scenario| scenario.totals.seeds_with_known_failure() > 0) {
        return report.describe_passed_seeds();
    }
    let suffix = if passed < seeds { " passed" } else { "" };
    format!("{} of {total}{suffix}", count(passed))
}
