//! Prints the statistics that precede the failures, as text or as JSON.

use super::{Results, unmatched};
use crate::input::steady_state::has_script;
use crate::input::targets::Target;
use crate::process::print::text;
use crate::runner::simulate::Invariants;
use groundhog_reports::format::hex;
use groundhog_reports::terminal::nightly::terminal_nightly;
use groundhog_reports::text::one_line;
use groundhog_reports::untested::not_tested;
use groundhog_reports::{Exit, Report, TerminalOptions, summary, terminal};
use sha2::{Digest, Sha256};
use std::path::Path;

/// Prints the metrics of `report`, followed by notes on what was checked. `report_path` is the HTML
/// report, if one was written.
pub(super) fn print(results: &Results<'_>, report: &Report<'_>, report_path: Option<&Path>) {
    if results.summary_options.json {
        text::out(&summary(report));
        return;
    }
    // If nothing has run, or `acted` of a service never matched, the failures say all that there is.
    let has_results = (report.seeds_and_passed().0 > 0 || !report.parts.is_empty())
        && !unmatched::is_unmatched(&results.tally());
    if !has_results && !report.failures.is_empty() && !results.is_nightly() {
        return;
    }
    let width = text::width() as u16;
    let colour = text::colour();
    let options = TerminalOptions { width, colour, verbose: results.summary_options.verbose };
    let mut scenario_facts = report.scenarios.to_vec();
    // The adjustments of unmodified catalogue scenarios are not the user's concern, but a missed entry is.
    let is_scripted = results
        .seeds
        .targets
        .iter()
        .map(Target::as_scenario)
        .all(|scenario| scenario.is_some_and(has_script));
    if !options.verbose && !is_scripted && results.seeds.targets.iter().all(|target| target.pristine) {
        scenario_facts.iter_mut().for_each(|scenario| scenario.totals.setup.adjustments.clear());
    }
    let report = &Report { scenarios: &scenario_facts, ..*report };
    print_metrics(results, report, options);
    text::out(&results.random().list_missed_saboteurs(text::width()));
    print_closing_notes(results, report, report_path);
}

fn print_metrics(results: &Results<'_>, report: &Report<'_>, options: TerminalOptions) {
    if results.is_nightly()
        && let Some(first) = super::first_violation::describe(report, results.seeds.bugs)
    {
        text::out(&(groundhog_reports::block(&[first], text::width(), options.colour) + "\n"));
    }
    if results.is_nightly() && !options.verbose {
        // The short form: one row per phase, and one per scenario that did not pass.
        text::out(&terminal_nightly(report, options));
        return;
    }
    // This table is empty unless there were runs with random settings.
    text::out(&results.random().table(text::width()));
    let scenarios = results.seeds.targets.iter().filter_map(Target::as_scenario);
    let descriptions = scenarios.map(|scenario| (scenario.name.as_str(), scenario.about.as_str())).collect();
    text::out(&terminal(report, options, &descriptions));
}

/// Prints the fingerprint, where the report is, and what was and was not checked.
fn print_closing_notes(results: &Results<'_>, report: &Report<'_>, report_path: Option<&Path>) {
    if let Some(survey) = results.survey.get() {
        text::out(&survey.summary);
    }
    if let Some(summary) = results.random().describe_untested() {
        text::out(&format!("untested {summary}\n"));
    }
    if let Some(summary) = results.delivery_tally().summary() {
        text::out(&format!("compared {}\n", one_line(&summary)));
    }
    // A single run has printed its own fingerprint. A nightly run has no stable one, because its
    // seeds depend on timing.
    let is_single_run = report.run.is_some();
    if !is_single_run && !results.is_nightly() {
        text::out(&fingerprints(results));
    }
    // A violation names its own report.
    let is_unnamed = results.is_nightly() || report.failures.iter().all(|failure| failure.see.is_none());
    match report_path {
        Some(path) if is_unnamed => {
            text::out(&format!("report   {}\n", one_line(&path.display().to_string())))
        }
        None if report.exit == Exit::Passed => {
            text::out("report   add --out DIR for charts in DIR/report.html\n")
        }
        _ => {}
    }
    if results.summary_options.invariants != Invariants::All {
        text::out(&format!("checked only {} invariants\n", text::id(&results.summary_options.invariants)));
    }
    if results.summary_options.is_checked && report.exit == Exit::Passed {
        text::out("deterministic: a second process produced identical results\n");
    }
    text::not_tested(&not_tested(report), results.summary_options.verbose);
}

/// One fingerprint over all runs. With `--verbose`, also one for each scenario.
fn fingerprints(results: &Results<'_>) -> String {
    let tally = results.tally();
    if let [target_results] = &tally.by_target[..] {
        return format!("fingerprint {}\n", hex(&target_results.fingerprint()));
    }
    let mut text = String::new();
    let mut combined = Sha256::new_with_prefix(b"groundhog campaigns\0");
    for target_results in &tally.by_target {
        combined.update(target_results.fingerprint());
        if results.summary_options.verbose {
            text += &format!(
                "  {:<24}{}\n",
                one_line(&target_results.totals.scenario),
                hex(&target_results.fingerprint())
            );
        }
    }
    text + &format!("fingerprint {}\n", hex(&combined.finalize()))
}
