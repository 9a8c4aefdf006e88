//! The chapters of the HTML report that describe one scenario.
//!
//! A [`Run`] is available only in the report of a single run.

use super::elements::{facts, section};
use super::{Chapter, metrics};
use crate::format::{count, counted, describe_swarm};
use crate::overview::{self, capitalised};
use crate::plot::Charts;
use crate::report::Run;
use crate::scenario_facts::ScenarioFacts;
use crate::sections::{Section, run_coverage_table, scenario_coverage_table, span_table, swarm_table};
use crate::terminal::{describe_messages, describe_size};
use crate::totals::{InvariantViolations, Totals};
use groundhog_core::invariants::MOST_VIOLATIONS_PER_INVARIANT;
use groundhog_core::outcome::{Outcome, Violation};
use groundhog_core::plan::Crypto;
use maud::{Html, html};
use std::collections::BTreeSet;

/// All chapters of one scenario. `run` is set in the report of a single run, which has extra chapters.
pub(super) fn scenario_chapters<'r>(
    scenario: &'r ScenarioFacts,
    run: Option<Run<'_>>,
    charts: &mut Charts,
) -> Vec<Chapter<'r>> {
    let totals = &scenario.totals;
    let outcome = run.map(|(_, outcome)| outcome);
    let mut chapters = metrics::network_chapters(totals);
    if let Some(run) = run {
        chapters.push(metrics::throughput_and_latency(totals, run, charts));
    }
    chapters.extend(metrics::time_spent(totals, charts));
    chapters.push(("Overview", overview_facts(totals, run)));
    let has_violations = !totals.broken.is_empty();
    if has_violations {
        chapters.push(("Violated invariants", violations_table(totals, outcome)));
    }
    if let Some(table) = crate::sections::adjusted::table(totals) {
        chapters.push(("Adjusted settings", section(&table)));
    }
    chapters.extend(metrics::metric_chapters(totals, run, charts));
    let coverage = if run.is_some() { run_coverage_table(totals) } else { scenario_coverage_table(scenario) };
    chapters.push(("Coverage points", section(&coverage)));
    // In swarm testing, each seed sets each kind of fault to off, light or heavy. A single run shows its
    // levels in the overview instead.
    if run.is_none() && !totals.swarm.is_empty() {
        chapters.push(("Swarm", section(&swarm_table(totals))));
    }
    let periods = outcome.into_iter().flat_map(|outcome| outcome.periods.faults.values());
    let mut faults = Vec::from_iter(periods.flatten());
    faults.sort_by_key(|span| span.from);
    if !faults.is_empty() {
        chapters.push(("Fault log", section(&span_table("fault", faults))));
    }
    chapters
}

/// The overview chapter: injected bugs, the size of the runs, their load and, for a single run, its plan.
fn overview_facts(totals: &Totals, run: Option<Run<'_>>) -> Html {
    let mut entries = vec![
        ("Simulated", html! { (describe_size(totals)) }),
        ("Messages", html! { (describe_messages(totals)) }),
    ];
    let periods =
        overview::period_lines(totals, None).into_iter().map(|(label, text)| (capitalised(&label), text));
    // The chapter on limits shows their peak use as bars.
    let load = overview::load_lines(totals).into_iter().filter(|(label, _)| *label != "peak use");
    let load = load.map(|(label, text)| (capitalised(label), text));
    let lines: Vec<_> = periods.chain(load).collect();
    entries.extend(lines.iter().map(|(label, text)| (label.as_str(), html! { (text) })));
    if let Some((plan, outcome)) = run {
        let actions = counted(plan.actions.len() as u64, "action");
        let faults = counted(plan.faults.len() as u64, "fault");
        let struck: BTreeSet<_> = outcome.fault_spans.iter().map(|span| span.fault).collect();
        entries.push((
            "Plan",
            html! { (actions) ", " (faults) ", of which " (count(struck.len() as u64)) " struck" },
        ));
        if !plan.swarm.is_empty() {
            entries.push(("Swarm", html! { (describe_swarm(&plan.swarm)) }));
        }
    }
    let signatures = match totals.signatures {
        Crypto::KeyedHash => "replaced by a keyed hash (same verdicts for the same plan; keys are real)",
        Crypto::Ed25519 => "real Ed25519",
    };
    entries.push(("Signatures", html! { (signatures) }));
    html! {
        @for id in &totals.bugs {
            p.note {
                "Injected bug: " code { (id) } ". "
                @if let Some(bug) = groundhog_core::protections::bug(id) { (bug.summary) }
            }
        }
        (facts(&entries))
    }
}

/// A run stops checking an invariant after a number of violations, so a count that high can be a lower bound.
pub(super) fn lower_bound_prefix<'v>(
    counts: impl IntoIterator<Item = &'v InvariantViolations>,
) -> &'static str {
    // Each of the other seeds has at least one violation.
    let may_be_capped = |violated: &InvariantViolations| {
        violated.violations + 1 >= violated.seeds + MOST_VIOLATIONS_PER_INVARIANT as u64
    };
    if counts.into_iter().any(may_be_capped) { "at least " } else { "" }
}

/// The first violation of each invariant and, for a single run, a collapsed list of all violations.
fn violations_table(totals: &Totals, outcome: Option<&Outcome>) -> Html {
    let invariant_row = |violated: &InvariantViolations| {
        let InvariantViolations { invariant, violations, first_seed, first, .. } = violated;
        let seed_prefix = if outcome.is_none() { format!("seed {first_seed}, ") } else { String::new() };
        let times = format!("{}{}", lower_bound_prefix([violated]), count(*violations));
        vec![format!("{invariant}: {}", first.saw), times, format!("{seed_prefix}{}", first.at)]
    };
    let violation_row = |violation: &Violation| {
        vec![format!("{}: {}", violation.invariant, violation.saw), violation.at.to_string()]
    };
    let by_invariant = Section::plain(
        vec!["invariant and first violation", "times", "first"],
        totals.broken.values().map(invariant_row).collect(),
    );
    let violations: &[Violation] = match outcome {
        Some(outcome) => &outcome.violations,
        None => &[],
    };
    // The full list adds nothing unless an invariant was violated more than once.
    let has_repeated_violations = violations.len() > totals.broken.len();
    html! {
        (section(&by_invariant))
        @if has_repeated_violations {
            @let rows = violations.iter().map(violation_row).collect();
            details {
                summary { "the " (count(violations.len() as u64)) " recorded violations in chronological order" }
                (section(&Section::plain(vec!["invariant and violation", "time"], rows)))
            }
        }
    }
}
