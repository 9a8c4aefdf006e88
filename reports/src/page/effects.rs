//! The table at the top of a report, with a row for each kind of fault.

use crate::effects::effects;
use crate::format::duration;
use crate::overview::capitalised;
use crate::report::Run;
use crate::totals::Totals;
use groundhog_sim::figures::Span;
use groundhog_sim::metrics::FaultEffect;
use groundhog_sim::units::SimTime;
use maud::{Markup, html};
use std::collections::BTreeMap;

/// `run` is set in the report of a single run, which also says when each kind struck.
pub(super) fn table(totals: &Totals, run: Option<Run<'_>>) -> Markup {
    let effects = effects(totals);
    let mut times = BTreeMap::new();
    if let Some((_, outcome)) = run {
        times.extend(FaultEffect::periods(outcome).map(|(kind, spans)| (kind, when(spans, outcome.covered))));
    }
    html! {
        @if !effects.is_empty() {
            table.effects {
                thead { tr { th { "fault" } th { "when" } th { "what it did" } th { "recovery" } } }
                tbody {
                    @for effect in &effects {
                        tr {
                            td { (capitalised(&effect.label())) }
                            td {
                                (effect.occurrences)
                                @if let Some(time) = times.get(effect.kind) { small { (time) } }
                            }
                            td {
                                span.incomplete[effect.has_cost] { (effect.cost) }
                                @if !effect.remarks.is_empty() { small { (effect.remarks.join("; ")) } }
                            }
                            td { (effect.recovery) }
                        }
                    }
                }
            }
        }
    }
}

/// The time from the start of the first span to the end of the last.
fn when(spans: &[Span], end_of_run: SimTime) -> String {
    let from = spans.iter().map(|span| span.from).min().unwrap_or_default();
    let until = spans.iter().map(|span| span.until).max().unwrap_or_default();
    let start = if from.0 == 0 { "the start".to_owned() } else { duration(from.0) };
    let end = if until >= end_of_run { "the end".to_owned() } else { duration(until.0) };
    if from == until {
        format!("at {start}")
    } else if spans.iter().any(|span| (span.from, span.until) == (from, until)) {
        format!("from {start} to {end}")
    } else {
        format!("between {start} and {end}")
    }
}
