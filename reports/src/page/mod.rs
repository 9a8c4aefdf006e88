//! The HTML report: one self-contained file that needs no scripts or network. The verdict and failures come
//! first.
//!
//! The rest of a report is a list of chapters. Every chart in it is also added to [`Charts`], which collects
//! them as SVG files.

mod chapters;
mod comparison;
mod diagram;
mod effects;
mod elements;
mod headline;
mod history;
mod messages;
mod metrics;
mod network;
mod nodes;
mod scenarios;
mod search;
mod trends;

use crate::VERSION;
use crate::curves::Sizing;
use crate::failure::{Failure, worst_first};
use crate::format::{counted, file_stem, hex, real, reserve_unique_name};
use crate::history::NightlyRun;
use crate::plot::{self, Charts};
use crate::report::{Report, Run};
use crate::requirement::{RequirementResult, Standing};
use crate::scenario_facts::{RowVerdict, ScenarioFacts};
use crate::sections::Section;
use crate::totals::Totals;
use crate::trace::Trace;
use chapters::scenario_chapters;
pub(crate) use comparison::comparison_page;
use elements::{facts, failures, known_failures, minimal_cases, page, section, table, verdict_line};
pub(crate) use history::history_page;
use maud::{Html, html};
pub(crate) use search::{search_page, table_page};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A file next to the HTML report, which the report lists.
pub(crate) struct Attachment {
    pub name: &'static str,
    pub description: &'static str,
    pub content: String,
}

/// A heading and its content.
type Chapter<'r> = (&'r str, Html);

/// Renders a report as HTML.
pub(crate) fn report_page(report: &Report<'_>, attachments: &[Attachment], charts: &mut Charts) -> String {
    let Report { timelines, nights, .. } = *report;
    // Known misses are listed elsewhere. A nightly run's table has only the misses, so that it fits on a screen.
    let mut requirements = report.requirements.to_vec();
    requirements.retain(|result| match result.standing {
        Standing::Met => nights.is_empty(),
        Standing::NotJudged | Standing::Missed => true,
        Standing::Known | Standing::Invalid => false,
    });
    if let [_] = report.scenarios {
        charts.requirements.clone_from(&requirements);
    }
    let title = nights.last().map_or_else(|| report_title(report), history::title);
    let missed =
        requirements.iter().filter(|requirement| requirement.standing == Standing::Missed).count() as u64;
    let mut explanation = if missed > 0 {
        format!("{} missed; {}", counted(missed, "requirement"), explain_verdict(report))
    } else {
        failure_outside_seeds(report).unwrap_or_else(|| explain_verdict(report))
    };
    if !report.known.is_empty() {
        explanation += &format!("; {}", counted(report.known.len() as u64, "known failure"));
    }
    // The table of requirements has said all that their failures say, unless those have details.
    let is_listed = |failure: &Failure| {
        failure.details.is_empty() && requirements.iter().any(|requirement| requirement.text == failure.what)
    };
    let unlisted = report.failures.iter().filter(|failure| !is_listed(failure)).cloned();
    let (shrunk_failures, other_failures): (Vec<_>, Vec<_>) =
        unlisted.partition(|failure| report.shrunk_invariants.contains(&failure.what.as_str()));
    let bugs: BTreeSet<&str> =
        report.scenarios.iter().flat_map(|scenario| &scenario.totals.bugs).map(String::as_str).collect();
    if !bugs.is_empty() {
        explanation += &format!("; injected bugs: {}", Vec::from_iter(bugs).join(", "));
    }
    // The element ids of chapters and scenarios, which links refer to.
    let mut taken_ids = BTreeSet::new();
    let mut chapters = result_chapters(report, nights, &mut taken_ids, charts);
    if let Some((log, command)) = report.messages {
        let index =
            chapters.iter().position(|(title, _)| *title == "Overview").unwrap_or(chapters.len().min(1));
        chapters.insert(
            index,
            ("Who fared worst", nodes::chapter(log, report.run.map(|(plan, _)| plan.roles()))),
        );
        chapters.insert(index + 1, ("Single messages", messages::chapter(log, command)));
    }
    chapters.push(("Run details", run_details(report, attachments)));
    let mut anchored_chapters: Vec<(String, &str, Html)> = Vec::new();
    for (title, body) in chapters {
        let id = reserve_unique_name(&mut taken_ids, file_stem(title).to_lowercase());
        anchored_chapters.push((id, title, body));
    }
    let body = html! {
        header {
            h1 { (title) }
            (verdict_line(&report.exit.into(), &explanation))
            @if !requirements.is_empty() { (requirements_table(&requirements, report.scenarios.len() > 1)) }
            @if !shrunk_failures.is_empty() { (minimal_cases(shrunk_failures, timelines, report.run.is_some())) }
            @match report.scenarios {
                [] => {}
                [scenario] => (headline::of_scenario(&scenario.totals)),
                several => (headline::of_scenarios(several)),
            }
            (failures(&other_failures, timelines))
            @if !report.known.is_empty() { (known_failures(report.known)) }
            @if let [scenario] = report.scenarios { (effects::table(&scenario.totals, report.run)) }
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

fn requirements_table(requirements: &[RequirementResult], names_scenarios: bool) -> Html {
    let row = |RequirementResult { scenario, text, observed, standing, .. }: &RequirementResult| {
        let name = if names_scenarios { format!("{text} in {scenario}") } else { text.clone() };
        vec![name.into(), observed.clone().into(), standing.exit().into()]
    };
    let rows = Vec::from_iter(requirements.iter().map(row));
    html! { div.requirements { (table(&["requirement", "measured", "result"], &rows)) } }
}

/// The chapters with the results of all scenarios. `taken_ids` holds the element ids that are in use.
fn result_chapters<'r>(
    report: &'r Report<'_>,
    nights: &[NightlyRun],
    taken_ids: &mut BTreeSet<String>,
    charts: &mut Charts,
) -> Vec<Chapter<'r>> {
    let mut chapters = Vec::new();
    if let Some(table) = crate::untested::table(report) {
        chapters.push(("Not tested", section(&table)));
    }
    if let Some(summary) = scenarios::summary(report) {
        chapters.push(("Summary", summary));
    }
    if nights.len() > 1 {
        chapters.push(("Trend", history::trends(nights, charts)));
    }
    match report.scenarios {
        [] => {}
        [scenario] => chapters.extend(scenario_chapters(scenario, report.run, charts)),
        several => chapters.push(("Scenarios", folded_scenarios(several, taken_ids, charts))),
    }
    chapters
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

/// A collapsed entry for each scenario that ran and did not pass, and one for all that did. `taken_ids` holds
/// the element ids that are in use.
fn folded_scenarios(all: &[ScenarioFacts], taken_ids: &mut BTreeSet<String>, charts: &mut Charts) -> Html {
    let (passed, mut others): (Vec<_>, Vec<_>) =
        all.iter().partition(|scenario| scenario.row_verdict() == RowVerdict::PASSED);
    others.retain(|scenario| scenario.totals.seeds > 0);
    others.sort_by_key(|scenario| Reverse(scenario.exit()));
    let passed_seeds = passed.iter().map(|scenario| scenario.totals.seeds).sum();
    let mut fold = |scenario: &ScenarioFacts| {
        // The file names of this scenario's charts start with its name.
        charts.prefix.clone_from(&scenario.totals.scenario);
        let id = reserve_unique_name(taken_ids, file_stem(&scenario.totals.scenario).to_lowercase());
        scenarios::folded(&id, scenario, &scenario_chapters(scenario, None, charts))
    };
    html! {
        @for scenario in others { (fold(scenario)) }
        @if !passed.is_empty() {
            (scenarios::passing(passed.len(), passed_seeds, &html! { @for scenario in &passed { (fold(scenario)) } }))
        }
    }
}

/// The command, version and real time, and a list of the other output files.
fn run_details(report: &Report<'_>, attachments: &[Attachment]) -> Html {
    let mut entries = vec![("Command", html! { code { (report.command) } })];
    if let Some((plan, outcome)) = report.run {
        entries.push(("Schedule seed", html! { (plan.schedule_seed) }));
        entries.push(("Fingerprint", html! { code { (hex(&outcome.fingerprint)) } }));
    }
    entries.push(("Version", html! { "Groundhog " (VERSION) }));
    entries.push(("Real time", html! { (real(report.real)) " elapsed" }));
    entries.extend(report.details.iter().map(|(name, text)| (*name, html! { (text) })));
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

/// Names the worst failure if every seed passed, whose number would then contradict the verdict.
fn failure_outside_seeds(report: &Report<'_>) -> Option<String> {
    let (seeds, passed) = report.seeds_and_passed();
    let is_unexplained = report.run.is_none() && passed == seeds && report.exit.is_failed();
    let worst = *worst_first(report.failures).first().filter(|_| is_unexplained)?;
    Some(format!("{}: {}", worst.what, worst.saw))
}

/// The phrase that follows the verdict.
fn explain_verdict(report: &Report<'_>) -> String {
    // `report.run` holds the plan and outcome if the report is of a single run, and so of one scenario.
    if let Some(run) = report.run {
        return explain_run_verdict(run, &report.scenarios[0].totals);
    }
    report.describe_passed_seeds()
}

fn explain_run_verdict((plan, outcome): Run<'_>, totals: &Totals) -> String {
    let failed_determinism_check = totals.differ > 0;
    let was_stopped_early = outcome.cut.is_some();
    if failed_determinism_check {
        "two runs of the same plan differed".to_owned()
    } else if !outcome.violations.is_empty() {
        let violations = counted(outcome.violations.len() as u64, "violation");
        let prefix = chapters::lower_bound_prefix(totals.broken.values());
        format!("{prefix}{violations} of {}", counted(totals.broken.len() as u64, "invariant"))
    } else if was_stopped_early {
        "no invariant was violated before the run was stopped".to_owned()
    } else if !totals.checked_traffic() {
        "no message was delivered".to_owned()
    } else {
        crate::overview::explain_pass(plan, totals)
    }
}

/// Renders the curves of a sizing as HTML, and adds its chart to `charts`.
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
