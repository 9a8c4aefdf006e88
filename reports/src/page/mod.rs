//! The HTML report: one self-contained file that needs no scripts or network. The verdict and failures come first.

mod diagram;
mod figures;
mod frame;
mod history;
mod scenarios;
mod search;

use crate::VERSION;
use crate::curves::Sizing;
use crate::format::{count, counted, describe_swarm, file_stem, hex, real, unused};
use crate::overview::{self, capitalised};
use crate::plot::{self, Charts};
use crate::report::{Report, Run, ScenarioFacts};
use crate::sections::{Section, coverage_of, coverage_of_run, spans, swarm};
use crate::terminal::{describe_messages, size};
use crate::timeline::Timeline;
use crate::totals::{InvariantViolations, Totals};
use crate::trace::Trace;
use frame::{facts, failures, page, section, verdict_line};
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Crypto;
use groundhog_sim::protection;
pub(crate) use history::history_page;
pub use history::of_nights;
use maud::{Markup, html};
pub(crate) use search::search_page;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The name, description and content of a file next to the HTML report.
pub(crate) type Attachment = (&'static str, &'static str, String);

/// A heading and its content.
type Chapter<'r> = (&'r str, Markup);

/// Renders a report as HTML.
pub(crate) fn page_of(
    report: &Report<'_>,
    timelines: &[Timeline],
    attachments: &[Attachment],
    charts: &mut Charts,
) -> String {
    let (seeds, passed) = report.seeds_and_passed();
    let scenarios = report.scenarios;
    let (title, words) = match (report.run, scenarios) {
        (Some((plan, outcome)), _) => {
            (format!("{}, seed {}", plan.scenario, plan.seed), verdict_words(outcome, &scenarios[0].totals))
        }
        (None, many) => {
            let scenarios = counted(many.len() as u64, "scenario");
            let what = if let [one] = many { &one.totals.scenario } else { &scenarios };
            let seeds = counted(seeds, "seed");
            (format!("{what}, {seeds}"), format!("{} of {seeds} passed", count(passed)))
        }
    };
    let mut taken = BTreeSet::new();
    let mut chapters = Vec::new();
    if let Some(table) = crate::untested::table(report) {
        chapters.push(("Not tested", section(&table)));
    }
    if scenarios.len() > 1 || !report.parts.is_empty() {
        chapters.push(("Summary", scenarios::summary(report)));
    }
    match scenarios {
        [] => {}
        [only] => chapters.extend(of_scenario(only, report.run, charts)),
        many => chapters.push(("Scenarios", folded_scenarios(many, &mut taken, charts))),
    }
    chapters.push(("Run details", run_details(report, attachments)));
    let id = |(title, body)| (unused(&mut taken, file_stem(title).to_lowercase()), title, body);
    let chapters: Vec<(String, &str, Markup)> = chapters.into_iter().map(id).collect();
    let body = html! {
        header {
            h1 { (title) }
            (verdict_line(&report.exit.into(), &words))
            (failures(report.failures, timelines))
            nav aria-label="Contents" { @for (id, title, _) in &chapters { a href=(format!("#{id}")) { (title) } } }
        }
        main { @for (id, title, body) in &chapters { section { h2 id=(id) { (title) } (body) } } }
    };
    page(&title, &body)
}

/// Lists the scenarios that did not pass first. `taken` holds the element ids that are in use.
fn folded_scenarios(all: &[ScenarioFacts], taken: &mut BTreeSet<String>, charts: &mut Charts) -> Markup {
    let mut sorted = Vec::from_iter(all);
    sorted.sort_by_key(|scenario| Reverse(scenario.exit()));
    let mut fold = |scenario: &ScenarioFacts| {
        charts.prefix.clone_from(&scenario.totals.scenario);
        let id = unused(taken, file_stem(&scenario.totals.scenario).to_lowercase());
        scenarios::folded(&id, scenario, &of_scenario(scenario, None, charts))
    };
    html! { @for scenario in sorted { (fold(scenario)) } }
}

fn run_details(report: &Report<'_>, attachments: &[Attachment]) -> Markup {
    let mut known = vec![("Command", html! { code { (report.command) } })];
    if let Some((plan, outcome)) = report.run {
        known.push(("Schedule seed", html! { (plan.schedule_seed) }));
        known.push(("Fingerprint", html! { code { (hex(&outcome.fingerprint)) } }));
    }
    known.push(("Version", html! { "Groundhog " (VERSION) }));
    known.push(("Real time", html! { (real(report.real)) " elapsed" }));
    html! {
        (facts(&known))
        h3 { "Output files" }
        dl.facts {
            @for (name, what, _) in attachments { dt { code { (name) } } dd { (what) } }
            @if let (Some((_, outcome)), None) = (report.run, report.trace) {
                dt { code { "trace.json" } }
                dd { "not written: " (Trace::why_omitted(outcome.events)) }
            }
            dt { code { "charts/" } }
            dd { "each chart as an SVG file, written when all runs have finished" }
            dt { code { "histograms/" } }
            dd { "latencies for the HdrHistogram plotter (.hgrm) and log analyzer (.hlog), written when all runs \
         have finished" }
        }
    }
}

fn verdict_words(outcome: &Outcome, totals: &Totals) -> String {
    if totals.differ > 0 {
        "two runs of the same plan differed".to_owned()
    } else if !outcome.violations.is_empty() {
        let violations = counted(outcome.violations.len() as u64, "violation");
        format!("{violations} of {}", counted(totals.broken.len() as u64, "invariant"))
    } else if outcome.cut.is_some() {
        "no invariant was violated before the run was stopped".to_owned()
    } else if !totals.checked_traffic() {
        "no message was delivered".to_owned()
    } else if !totals.deviations.is_empty() {
        "every invariant held, apart from the excused violations below".to_owned()
    } else {
        "every invariant held".to_owned()
    }
}

fn overview_facts(totals: &Totals, run: Option<Run<'_>>) -> Markup {
    let mut known =
        vec![("Simulated", html! { (size(totals)) }), ("Messages", html! { (describe_messages(totals)) })];
    let findings = overview::findings(totals).into_iter().map(|(label, text)| (capitalised(&label), text));
    let load = overview::load(totals).into_iter().map(|(label, text)| (capitalised(label), text));
    let overview: Vec<_> = findings.chain(load).collect();
    known.extend(overview.iter().map(|(label, text)| (label.as_str(), html! { (text) })));
    if let Some((plan, outcome)) = run {
        let actions = counted(plan.actions.len() as u64, "action");
        let faults = counted(plan.faults.len() as u64, "fault");
        let effects = count(outcome.fault_spans.len() as u64);
        known.push(("Plan", html! { (actions) ", " (faults) ", " (effects) " took effect" }));
        if !plan.swarm.is_empty() {
            known.push(("Swarm", html! { (describe_swarm(&plan.swarm)) }));
        }
    }
    let signatures = match totals.signatures {
        Crypto::KeyedHash => "replaced by a keyed hash (same verdicts for the same plan; keys are real)",
        Crypto::Ed25519 => "real Ed25519",
    };
    known.push(("Signatures", html! { (signatures) }));
    html! {
        @for id in &totals.bugs {
            p.note {
                "Injected bug: " code { (id) } ". "
                @if let Some(bug) = protection::bug(id) { (bug.summary) }
            }
        }
        (facts(&known))
    }
}

fn of_scenario<'r>(
    scenario: &'r ScenarioFacts,
    run: Option<Run<'_>>,
    charts: &mut Charts,
) -> Vec<Chapter<'r>> {
    let totals = &scenario.totals;
    let outcome = run.map(|(_, outcome)| outcome);
    let mut chapters = Vec::new();
    if let Some(run) = run {
        chapters.push(figures::throughput_and_latency(run, charts));
    }
    chapters.push(("Overview", overview_facts(totals, run)));
    if !totals.broken.is_empty() {
        chapters.push(("Violated invariants", violations_table(totals, outcome)));
    }
    if let Some(table) = crate::sections::adjusted::table(totals) {
        chapters.push(("Adjusted settings", section(&table)));
    }
    chapters.extend(figures::figures(totals, run, charts));
    let coverage = if run.is_some() { coverage_of_run(totals) } else { coverage_of(scenario) };
    chapters.push(("Coverage points", section(&coverage)));
    if run.is_none() && !totals.swarm.is_empty() {
        chapters.push(("Swarm", section(&swarm(totals))));
    }
    if let Some(outcome) = outcome.filter(|outcome| !outcome.fault_spans.is_empty()) {
        let all = outcome.fault_spans.iter().map(|span| (&span.label, span.from, span.until));
        chapters.push(("Fault log", section(&spans("fault", all))));
    }
    chapters
}

/// The first violation of each invariant and, for a single run, a collapsed list of all violations.
fn violations_table(totals: &Totals, outcome: Option<&Outcome>) -> Markup {
    let row = |broken: &InvariantViolations| {
        let InvariantViolations { invariant, violations, first_seed, first, .. } = broken;
        let first_seed = if outcome.is_none() { format!("seed {first_seed}, ") } else { String::new() };
        vec![format!("{invariant}: {}", first.saw), count(*violations), format!("{first_seed}{}", first.at)]
    };
    let by_time = |violation: &Violation| {
        vec![format!("{}: {}", violation.invariant, violation.saw), violation.at.to_string()]
    };
    let first = Section::of(
        vec!["invariant and first violation", "times", "first"],
        totals.broken.values().map(row).collect(),
    );
    html! {
        (section(&first))
        @if let Some(all) = outcome.map(|outcome| &outcome.violations).filter(|all| all.len() > totals.broken.len()) {
            details {
                summary { "all " (count(all.len() as u64)) " violations in chronological order" }
                (section(&Section::of(vec!["invariant and violation", "time"], all.iter().map(by_time).collect())))
            }
        }
    }
}

/// Renders the HTML report of a sizing experiment. `repeat` is the command that reproduces it.
pub fn of_sizing(sizing: &Sizing<'_>, repeat: &str) -> String {
    curves_page(sizing, repeat, &mut Charts::default())
}

pub(crate) fn curves_page(sizing: &Sizing<'_>, repeat: &str, charts: &mut Charts) -> String {
    let table = Section::of(sizing.head.clone(), sizing.rows.clone());
    let body = html! {
        header { h1 { (sizing.title) } p { (sizing.answer) } dl.facts { dt { "Repeat" } dd { code { (repeat) } } } }
        main {
            (charts.add(&plot::sizing(sizing)))
            p.note { "Dots are simulated results. Lines are the formula's predictions." }
            (section(&table))
        }
    };
    page(sizing.title, &body)
}
