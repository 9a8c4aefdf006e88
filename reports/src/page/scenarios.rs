//! The summary that opens a report of several scenarios or phases, and the folded details of each scenario.

use super::Chapter;
use super::frame::{facts, section};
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
    let sum = |of: fn(&Totals) -> u128| report.scenarios.iter().map(|one| of(&one.totals)).sum::<u128>();
    let total = |of| u64::try_from(sum(of)).unwrap_or(u64::MAX);
    let (passed, others): (Vec<_>, Vec<_>) =
        report.scenarios.iter().partition(|one| one.exit() == Exit::Passed);
    let time = simulated(total(|totals| totals.covered_ns / 1_000_000));
    let events = counted(total(|totals| totals.events.into()), "event");
    let delivered = count(total(|totals| totals.dispatched.into()));
    let offered = count(total(|totals| totals.intended.into()));
    let mut known = vec![
        ("Scenarios", html! { (passed.len()) " of " (report.scenarios.len()) " passed" }),
        ("Simulated", html! { (time) ", " (events) }),
        ("Messages", html! { (delivered) " of " (offered) " delivered" }),
    ];
    if let Some(excused) = overview::excused_in(report.scenarios) {
        known.push(("Excused", html! { (excused) }));
    }
    let mut rows: Vec<_> = report.parts.iter().map(part_row).collect();
    rows.extend(others.into_iter().map(scenario_row));
    let head = vec!["", "passed", "of", "invariants violated", "coverage missed", "verdict"];
    html! {
        (facts(&known))
        @if !rows.is_empty() { (section(&Section::styled(head, rows))) }
    }
}

fn part_row(part: &Part) -> Vec<StyledCell> {
    let texts = [part.what.to_owned(), count(part.passed), count(part.of), String::new(), String::new()];
    StyledCell::row(texts, part.verdict.into())
}

fn scenario_row(scenario: &ScenarioFacts) -> Vec<StyledCell> {
    let totals = &scenario.totals;
    let texts = [
        totals.scenario.clone(),
        count(totals.passed),
        counted(totals.seeds, "seed"),
        totals.broken.len().to_string(),
        scenario.missed().len().to_string(),
    ];
    StyledCell::row(texts, scenario.exit().into())
}

/// One line with the scenario's verdict. It unfolds to the first chapter and a folded list of the others.
pub(super) fn folded(id: &str, scenario: &ScenarioFacts, chapters: &[Chapter<'_>]) -> Markup {
    let totals = &scenario.totals;
    html! {
        details.scenario id=(id) {
            summary {
                b { (totals.scenario) } " "
                span.(Tone::of(scenario.exit()).css_class()) { (scenario.exit().verdict()) } " "
                (count(totals.passed)) " of " (counted(totals.seeds, "seed"))
            }
            @for (index, (title, body)) in chapters.iter().enumerate() {
                details open[index == 0] { summary { (title) } (body) }
            }
        }
    }
}
