//! The table at the top of a report, with a row for each kind of fault that had a cost.

use super::elements::{facts, section};
use crate::effects::{cost_table, effects, lines};
use crate::format::duration;
use crate::overview::capitalised;
use crate::report::Run;
use crate::totals::Totals;
use groundhog_core::figures::Span;
use groundhog_core::units::SimTime;
use maud::{Html, html};

/// `run` is set in the report of a single run, which also says when each kind struck.
pub(super) fn table(totals: &Totals, run: Option<Run<'_>>) -> Html {
    let effects = effects(totals);
    let mut table = cost_table(&effects, /* is_detailed */ true);
    for row in &mut table.rows {
        row[0].text = capitalised(&row[0].text);
    }
    if let Some((_, outcome)) = run {
        let periods = &outcome.periods.faults;
        table.headings.push("when");
        // The kinds with a cost come first.
        for (row, effect) in table.rows.iter_mut().zip(&effects) {
            row.push(
                periods
                    .get(effect.kind)
                    .map_or_else(String::new, |spans| when(spans, outcome.covered))
                    .into(),
            );
        }
    }
    let lines = Vec::from_iter(
        lines(totals, &effects, /* is_short */ false)
            .into_iter()
            .map(|(label, text)| (capitalised(&label), text)),
    );
    let lines = Vec::from_iter(lines.iter().map(|(label, text)| (label.as_str(), html! { (text) })));
    html! {
        div.effects {
            @if !table.rows.is_empty() { (section(&table)) }
            @if !lines.is_empty() { (facts(&lines)) }
        }
    }
}

/// The time from the start of the first span to the end of the last.
fn when(spans: &[Span], end_of_run: SimTime) -> String {
    let from = spans.iter().map(|span| span.from).min().unwrap_or_default();
    let until = spans.iter().map(|span| span.until).max().unwrap_or_default();
    let start = if from.0 == 0 { "start".to_owned() } else { duration(from.0) };
    let end = if until >= end_of_run { "end".to_owned() } else { duration(until.0) };
    if from == until { format!("at {start}") } else { format!("{start} to {end}") }
}
