//! The terminal summary of a nightly run. Unlike that of other campaigns, it has no metrics, and names only
//! the scenarios that did not pass.

use super::writer::SummaryWriter;
use super::{TerminalOptions, describe_scenario_seeds, real_time_suffix, scenarios_with_seeds};
use crate::failure::Exit;
use crate::format::{count, counted};
use crate::report::Report;
use crate::scenario_facts::{RowVerdict, ScenarioFacts};

/// The summary of a nightly run, which fits on one screen if it passed: a row for each phase and for each
/// scenario that did not pass. It ends with a verdict only if no failure will follow.
pub fn terminal_nightly(report: &Report<'_>, options: TerminalOptions) -> String {
    let mut writer = SummaryWriter::new(options);
    writer.part_rows(report);
    let verdicts = report.scenarios.iter().map(|scenario| match scenario.totals.seeds {
        0 => RowVerdict { exit: Exit::Incomplete, has_known_failure: false },
        _ => scenario.row_verdict(),
    });
    if let Some(worst) = verdicts.max() {
        let mut description = describe_nightly_seeds(report);
        if worst.exit == Exit::Passed && !report.known.is_empty() {
            description += "; no new failure";
        }
        writer.verdict_row("new seeds", worst, &description);
    }
    for scenario in report.scenarios {
        let totals = &scenario.totals;
        if totals.seeds > 0 && scenario.row_verdict() != RowVerdict::PASSED {
            let indented_name = format!("  {}", totals.scenario);
            writer.verdict_row(&indented_name, scenario.row_verdict(), &describe_scenario_seeds(totals));
        }
    }
    writer.count_adjusted_scenarios(report);
    let description = format!("nightly run{}; -v prints each scenario", real_time_suffix(report));
    if report.failures.is_empty() {
        return writer.finish(report.exit, &description);
    }
    writer.paragraph(&description);
    writer.text
}

/// Describes the new seeds of a nightly run, and how many scenarios it did not get to.
fn describe_nightly_seeds(report: &Report<'_>) -> String {
    let (seeds, passed) = report.seeds_and_passed();
    let scenarios_run = scenarios_with_seeds(report);
    let scenarios_skipped = report.scenarios.len() - scenarios_run;
    let is_unchecked = |scenario: &&ScenarioFacts| scenario.exit() == Exit::NothingChecked;
    let unchecked = report.scenarios.iter().filter(is_unchecked).count();
    if seeds == 0 {
        "no seed completed".to_owned()
    } else if scenarios_skipped > 0 {
        let skipped = counted(scenarios_skipped as u64, "scenario");
        format!("no seed of {skipped}; elsewhere {}", report.describe_passed_seeds())
    } else if passed < seeds {
        report.describe_passed_seeds()
    } else if unchecked > 0 {
        format!("{unchecked} of {} delivered nothing", counted(scenarios_run as u64, "scenario"))
    } else {
        let scenarios = counted(scenarios_run as u64, "scenario");
        format!("{} of {}, {scenarios}", count(passed), counted(seeds, "seed"))
    }
}
