//! The summary that opens a report of several scenarios or parts, and the folded details of each scenario.

use super::Chapter;
use super::elements::{facts, section};
use super::{effects, headline};
use crate::failure::Exit;
use crate::format::{count, counted};
use crate::overview;
use crate::report::{Part, Report};
use crate::scenario_facts::{RowVerdict, ScenarioFacts};
use crate::sections::Section;
use crate::sections::style::{StyledCell, Tone};
use maud::{Html, html};

/// A row for each phase and for each scenario that did not pass, the scenarios without a seed, and the excused
/// violations. Returns `None` if there is none of these, or if the report has only the seeds of one
/// scenario.
pub(super) fn summary(report: &Report<'_>) -> Option<Html> {
    if report.scenarios.len() <= 1 && report.parts.is_empty() {
        return None;
    }
    let excused = overview::excused_across_scenarios(report.scenarios);
    let mut rows: Vec<_> = report.parts.iter().map(phase_row).collect();
    let (started, not_started): (Vec<_>, Vec<_>) =
        report.scenarios.iter().partition(|scenario| scenario.totals.seeds > 0);
    rows.extend(
        started.into_iter().filter(|scenario| scenario.row_verdict() != RowVerdict::PASSED).map(scenario_row),
    );
    let mut notes = Vec::new();
    if !not_started.is_empty() {
        let names: Vec<&str> = not_started.iter().map(|scenario| scenario.totals.scenario.as_str()).collect();
        notes.push(("No seed completed", html! { (names.join(", ")) }));
    }
    if let Some(excused) = excused {
        notes.push(("Excused", html! { (excused) }));
    }
    if notes.is_empty() && rows.is_empty() {
        return None;
    }
    let headings = vec!["", "passed", "of", "invariants violated", "coverage missed", "verdict"];
    Some(html! {
        @if !rows.is_empty() { (section(&Section::styled(headings, rows))) }
        @if !notes.is_empty() { (facts(&notes)) }
    })
}

/// The row of a phase. The columns for violated invariants and missed coverage stay empty.
fn phase_row(part: &Part) -> Vec<StyledCell> {
    let Part { what: name, passed, of: total, .. } = *part;
    let texts = [name.to_owned(), count(passed), count(total), String::new(), String::new()];
    StyledCell::row(texts, part.row_verdict().into())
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
    StyledCell::row(texts, scenario.row_verdict().into())
}

/// One line with the scenario's verdict. It unfolds to the chapters, of which only the first is open.
pub(super) fn folded(id: &str, scenario: &ScenarioFacts, chapters: &[Chapter<'_>]) -> Html {
    let totals = &scenario.totals;
    let verdict = StyledCell::from(scenario.row_verdict());
    html! {
        details.scenario id=(id) {
            summary {
                b { (totals.scenario) } " "
                span.(verdict.tone.map_or("", Tone::css_class)) { (verdict.text) } " "
                (count(totals.passed)) " of " (counted(totals.seeds, "seed"))
            }
            (headline::of_scenario(totals))
            (effects::table(totals, None))
            @for (index, (title, body)) in chapters.iter().enumerate() {
                details open[index == 0] { summary { (title) } (body) }
            }
        }
    }
}

/// One line for all scenarios that passed, which unfolds to `content`.
pub(super) fn passing(scenarios: usize, seeds: u64, content: &Html) -> Html {
    html! {
        details.scenario {
            summary {
                b { (counted(scenarios as u64, "scenario")) } " "
                span.passed { (Exit::Passed.verdict()) } " " (counted(seeds, "seed"))
            }
            (content)
        }
    }
}
