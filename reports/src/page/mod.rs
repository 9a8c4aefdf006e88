//! The HTML report: one self-contained file that needs no scripts or network. The verdict and failures come
//! first.
//!
//! The rest of a report is a list of chapters. Every chart in it is also added to [`Charts`], which collects
//! them as SVG files.

mod diagram;
mod elements;
mod history;
mod metrics;
mod scenarios;
mod search;

use crate::VERSION;
use crate::curves::Sizing;
use crate::format::{count, counted, describe_swarm, file_stem, hex, real, reserve_unique_name};
use crate::overview::{self, capitalised};
use crate::plot::{self, Charts};
use crate::report::{Report, Run, ScenarioFacts};
use crate::sections::{Section, run_coverage_table, scenario_coverage_table, span_table, swarm_table};
use crate::terminal::{describe_messages, describe_size};
use crate::timeline::Timeline;
use crate::totals::{InvariantViolations, Totals};
use crate::trace::Trace;
use elements::{facts, failures, page, section, verdict_line};
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Crypto;
use groundhog_sim::protection;
pub(crate) use history::history_page;
pub use history::nights_page;
use maud::{Markup, html};
pub(crate) use search::search_page;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A file next to the HTML report, which the report lists.
pub(crate) struct Attachment {
    pub name: &'static str,
    pub description: &'static str,
    pub content: String,
}

/// A heading and its content.
type Chapter<'r> = (&'r str, Markup);

/// Renders a report as HTML.
pub(crate) fn report_page(
    report: &Report<'_>,
    timelines: &[Timeline],
    attachments: &[Attachment],
    charts: &mut Charts,
) -> String {
    let scenarios = report.scenarios;
    let title = report_title(report);
    // `report.run` holds the plan and outcome if the report is of a single run, and so of one scenario.
    let explanation = match report.run {
        Some((_, outcome)) => explain_run_verdict(outcome, &scenarios[0].totals),
        None => {
            let (seeds, passed) = report.seeds_and_passed();
            format!("{} of {} passed", count(passed), counted(seeds, "seed"))
        }
    };
    // The element ids of chapters and scenarios, which links refer to.
    let mut taken_ids = BTreeSet::new();
    let mut chapters = Vec::new();
    if let Some(table) = crate::untested::table(report) {
        chapters.push(("Not tested", section(&table)));
    }
    let has_checks_besides_seeds = !report.parts.is_empty();
    if scenarios.len() > 1 || has_checks_besides_seeds {
        chapters.push(("Summary", scenarios::summary(report)));
    }
    match scenarios {
        [] => {}
        [scenario] => chapters.extend(scenario_chapters(scenario, report.run, charts)),
        _ => chapters.push(("Scenarios", folded_scenarios(scenarios, &mut taken_ids, charts))),
    }
    chapters.push(("Run details", run_details(report, attachments)));
    let mut anchored_chapters: Vec<(String, &str, Markup)> = Vec::new();
    for (title, body) in chapters {
        let id = reserve_unique_name(&mut taken_ids, file_stem(title).to_lowercase());
        anchored_chapters.push((id, title, body));
    }
    let body = html! {
        header {
            h1 { (title) }
            (verdict_line(&report.exit.into(), &explanation))
            (failures(report.failures, timelines))
            nav aria-label="Contents" {
                @for (id, title, _) in &anchored_chapters { a href=(format!("#{id}")) { (title) } }
            }
        }
        main {
            @for (id, title, body) in &anchored_chapters { section { h2 id=(id) { (title) } (body) } }
        }
    };
    page(&title, &body)
}

/// Names the scenario and the seed, or gives their numbers if there are several.
fn report_title(report: &Report<'_>) -> String {
    if let Some((plan, _)) = report.run {
        return format!("{}, seed {}", plan.scenario, plan.seed);
    }
    let (seeds, _) = report.seeds_and_passed();
    let seeds = counted(seeds, "seed");
    match report.scenarios {
        [scenario] => format!("{}, {seeds}", scenario.totals.scenario),
        scenarios => format!("{}, {seeds}", counted(scenarios.len() as u64, "scenario")),
    }
}

/// A collapsed entry for each scenario, starting with those that did not pass. `taken_ids` holds the element
/// ids that are in use.
fn folded_scenarios(all: &[ScenarioFacts], taken_ids: &mut BTreeSet<String>, charts: &mut Charts) -> Markup {
    let mut sorted = Vec::from_iter(all);
    sorted.sort_by_key(|scenario| Reverse(scenario.exit()));
    let mut fold = |scenario: &ScenarioFacts| {
        // The file names of this scenario's charts start with its name.
        charts.prefix.clone_from(&scenario.totals.scenario);
        let id = reserve_unique_name(taken_ids, file_stem(&scenario.totals.scenario).to_lowercase());
        scenarios::folded(&id, scenario, &scenario_chapters(scenario, None, charts))
    };
    html! { @for scenario in sorted { (fold(scenario)) } }
}

/// The command, version and real time, and a list of the other output files.
fn run_details(report: &Report<'_>, attachments: &[Attachment]) -> Markup {
    let mut entries = vec![("Command", html! { code { (report.command) } })];
    if let Some((plan, outcome)) = report.run {
        entries.push(("Schedule seed", html! { (plan.schedule_seed) }));
        entries.push(("Fingerprint", html! { code { (hex(&outcome.fingerprint)) } }));
    }
    entries.push(("Version", html! { "Groundhog " (VERSION) }));
    entries.push(("Real time", html! { (real(report.real)) " elapsed" }));
    html! {
        (facts(&entries))
        h3 { "Output files" }
        dl.facts {
            @for file in attachments { dt { code { (file.name) } } dd { (file.description) } }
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

/// The phrase that follows the verdict of a single run.
fn explain_run_verdict(outcome: &Outcome, totals: &Totals) -> String {
    let failed_determinism_check = totals.differ > 0;
    let was_stopped_early = outcome.cut.is_some();
    if failed_determinism_check {
        "two runs of the same plan differed".to_owned()
    } else if !outcome.violations.is_empty() {
        let violations = counted(outcome.violations.len() as u64, "violation");
        format!("{violations} of {}", counted(totals.broken.len() as u64, "invariant"))
    } else if was_stopped_early {
        "no invariant was violated before the run was stopped".to_owned()
    } else if !totals.checked_traffic() {
        "no message was delivered".to_owned()
    } else if !totals.deviations.is_empty() {
        "every invariant held, apart from the excused violations below".to_owned()
    } else {
        "every invariant held".to_owned()
    }
}

/// The overview chapter: injected bugs, the size of the runs, their load and, for a single run, its plan.
fn overview_facts(totals: &Totals, run: Option<Run<'_>>) -> Markup {
    let mut entries = vec![
        ("Simulated", html! { (describe_size(totals)) }),
        ("Messages", html! { (describe_messages(totals)) }),
    ];
    let periods = overview::period_lines(totals).into_iter().map(|(label, text)| (capitalised(&label), text));
    let load = overview::load_lines(totals).into_iter().map(|(label, text)| (capitalised(label), text));
    let overview: Vec<_> = periods.chain(load).collect();
    entries.extend(overview.iter().map(|(label, text)| (label.as_str(), html! { (text) })));
    if let Some((plan, outcome)) = run {
        let actions = counted(plan.actions.len() as u64, "action");
        let faults = counted(plan.faults.len() as u64, "fault");
        let effects = count(outcome.fault_spans.len() as u64);
        entries.push(("Plan", html! { (actions) ", " (faults) ", " (effects) " took effect" }));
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
                @if let Some(bug) = protection::bug(id) { (bug.summary) }
            }
        }
        (facts(&entries))
    }
}

/// All chapters of one scenario. `run` is set in the report of a single run, which has extra chapters.
fn scenario_chapters<'r>(
    scenario: &'r ScenarioFacts,
    run: Option<Run<'_>>,
    charts: &mut Charts,
) -> Vec<Chapter<'r>> {
    let totals = &scenario.totals;
    let outcome = run.map(|(_, outcome)| outcome);
    let mut chapters = Vec::new();
    if let Some(run) = run {
        chapters.push(metrics::throughput_and_latency(run, charts));
    }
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
    if run.is_none() && !totals.swarm.is_empty() {
        chapters.push(("Swarm", section(&swarm_table(totals))));
    }
    if let Some(outcome) = outcome.filter(|outcome| !outcome.fault_spans.is_empty()) {
        let faults = outcome.fault_spans.iter().map(|span| (&span.label, span.from, span.until));
        chapters.push(("Fault log", section(&span_table("fault", faults))));
    }
    chapters
}

/// The first violation of each invariant and, for a single run, a collapsed list of all violations.
fn violations_table(totals: &Totals, outcome: Option<&Outcome>) -> Markup {
    let invariant_row = |violated: &InvariantViolations| {
        let InvariantViolations { invariant, violations, first_seed, first, .. } = violated;
        let seed_prefix = if outcome.is_none() { format!("seed {first_seed}, ") } else { String::new() };
        vec![format!("{invariant}: {}", first.saw), count(*violations), format!("{seed_prefix}{}", first.at)]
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
                summary { "all " (count(violations.len() as u64)) " violations in chronological order" }
                (section(&Section::plain(vec!["invariant and violation", "time"], rows)))
            }
        }
    }
}

/// Renders the HTML report of a sizing experiment, which compares simulated results with a formula. `repeat`
/// is the command that reproduces it.
pub fn sizing_page(sizing: &Sizing<'_>, repeat: &str) -> String {
    curves_page(sizing, repeat, &mut Charts::default())
}

/// Like [`sizing_page`], and adds its chart to `charts`.
pub(crate) fn curves_page(sizing: &Sizing<'_>, repeat: &str, charts: &mut Charts) -> String {
    let table = Section::plain(sizing.head.clone(), sizing.rows.clone());
    let body = html! {
        header {
            h1 { (sizing.title) }
            p { (sizing.answer) }
            dl.facts { dt { "Repeat" } dd { code { (repeat) } } }
        }
        main {
            (charts.add(&plot::sizing(sizing)))
            p.note { "Dots are simulated results. Lines are the formula's predictions." }
            (section(&table))
        }
    };
    page(sizing.title, &body)
}
