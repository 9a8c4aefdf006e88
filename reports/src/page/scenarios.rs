//! The summary that opens a report of several scenarios or parts, and the folded details of each scenario.

use super::Chapter;
use super::elements::{facts, section};
use crate::failure::Exit;
use crate::format::{count, counted, simulated};
use crate::overview;
use crate::report::{Part, Report, ScenarioFacts};
use crate::sections::Section;
use crate::sections::style::{StyledCell, Tone};
use crate::totals::Totals;
use maud::{Markup, html};

/// Totals, and a row for each phase and for each scenario that did not pass.
pub(super) fn summary(report: &Report<'_>) -> Markup {
    let total = |field: fn(&Totals) -> u128| {
        let sum: u128 = report.scenarios.iter().map(|scenario| field(&scenario.totals)).sum();
        u64::try_from(sum).unwrap_or(u64::MAX)
    };
    let (passed, not_passed): (Vec<_>, Vec<_>) =
        report.scenarios.iter().partition(|scenario| scenario.exit() == Exit::Passed);
    let simulated_ms = total(|totals| totals.covered_ns / 1_000_000);
    let time = simulated(simulated_ms);
    let events = counted(total(|totals| totals.events.into()), "event");
    let delivered = count(total(|totals| totals.dispatched.into()));
    let offered = count(total(|totals| totals.intended.into()));
    let mut entries = vec![
        ("Scenarios", html! { (passed.len()) " of " (report.scenarios.len()) " passed" }),
        ("Simulated", html! { (time) ", " (events) }),
        ("Messages", html! { (delivered) " of " (offered) " delivered" }),
    ];
    if let Some(excused) = overview::excused_across_scenarios(report.scenarios) {
        entries.push(("Excused", html! { (excused) }));
    }
    let mut rows: Vec<_> = report.parts.iter().map(phase_row).collect();
    rows.extend(not_passed.into_iter().map(scenario_row));
    let headings = vec!["", "passed", "of", "invariants violated", "coverage missed", "verdict"];
    html! {
        (facts(&entries))
        @if !rows.is_empty() { (section(&Section::styled(headings, rows))) }
    }
}

/// The row of a phase. The columns for violated invariants and missed coverage stay empty.
fn phase_row(part: &Part) -> Vec<StyledCell> {
    let Part { what: name, passed, of: total, .. } = *part;
    let texts = [name.to_owned(), count(passed), count(total), String::new(), String::new()];
    StyledCell::row(texts, part.verdict.into())
}

fn scenario_row(scenario: &ScenarioFacts) -> Vec<StyledCell> {
    let totals = &scenario.totals;
    let violated_invariants = totals.broken.len();
    let missed_coverage_points = scenario.missed().len();
    let texts = [
        totals.scenario.clone(),
        count(totals.passed),
        counted(totals.seeds, "seed"),
        violated_invariants.to_string(),
        missed_coverage_points.to_string(),
    ];
    StyledCell::row(texts, scenario.exit().into())
}

/// One line with the scenario's verdict. It unfolds to the chapters, of which only the first is open.
pub(super) fn folded(id: &str, scenario: &ScenarioFacts, chapters: &[Chapter<'_>]) -> Markup {
    let totals = &scenario.totals;
    html! {
        details.scenario id=(id) {
            summary {
                b { (totals.scenario) } " "
                span.(Tone::for_exit(scenario.exit()).css_class()) { (scenario.exit().verdict()) } " "
                (count(totals.passed)) " of " (counted(totals.seeds, "seed"))
            }
            @for (index, (title, body)) in chapters.iter().enumerate() {
                details open[index == 0] { summary { (title) } (body) }
            }
        }
    }
}
