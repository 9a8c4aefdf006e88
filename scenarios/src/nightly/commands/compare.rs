//! `groundhog compare`: reports the differences between two versions.
//!
//! It compares the saved metrics of each scenario and reports those that rose beyond their thresholds. With
//! `--with`, it also reruns the first differing seed in both versions to find the first differing event.
//! Given only a plan, it compares the messages that both versions deliver, as a nightly run does.

use crate::error::Result;
use crate::input::targets;
use crate::process::invocation::{command, current_command_line};
use crate::process::print::text;
use crate::results::exit::{claim_folder, exit_at_limits, is_within, print_failures, with_verdict};
use crate::runner::campaign::check::{self, OlderBuild};
use crate::runner::campaign::monitor::Limits;
use crate::runner::deliveries::{self, Finding};
use crate::runner::older_build::plan_for_version;
use crate::runner::simulate::{RunSettings, simulate};
use clap::Args;
use groundhog_core::words::counted;
use groundhog_reports::compare::align::align_steady_rows;
use groundhog_reports::compare::side::Side;
use groundhog_reports::text::{labelled, one_line};
use groundhog_reports::write::write_comparison;
use groundhog_reports::{Comparison, Exit, Failure, Measured, compare, exit, measured};
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The width of the label column, including its indent.
const LABEL_WIDTH: usize = 18;

#[derive(Args)]
pub struct Arguments {
    /// The old results: a folder written by `run --out`, a baseline, or a folder of baselines. Without AFTER, a plan
    /// file, which must deliver no fewer messages than in the version of --with.
    before: PathBuf,
    /// The new results, in any of the same forms.
    #[arg(required_unless_present = "program")]
    after: Option<PathBuf>,
    /// The old version's executable. Both versions rerun the first differing seed to find the first differing event.
    #[arg(long = "with", value_name = "PROGRAM")]
    program: Option<PathBuf>,
    /// Write an HTML report with charts of both sides to this folder.
    #[arg(long, value_name = "DIR", requires = "after")]
    out: Option<PathBuf>,
    /// Print every difference and every exceeded threshold.
    #[arg(long, short)]
    verbose: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    limits: Limits,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    match (&arguments.after, &arguments.program) {
        (Some(after), _) => compare_results(arguments, after),
        (None, Some(program)) => compare_plan(arguments, program),
        (None, None) => unreachable!("one of them is required"),
    }
}

fn compare_plan(arguments: &Arguments, program: &Path) -> Result<Exit> {
    let path = arguments.before.to_string_lossy();
    if arguments.before.is_dir() {
        return Err(format!("{path} is a folder; pass a plan file, or two results").into());
    }
    let plan = targets::read_plan(&path)?;
    version_of(program)?;
    let older = OlderBuild::new(program, arguments.limits.run_time)?;
    if older.adapted(&plan).is_some() {
        text::err("note: both builds create their directories without a marker, as the older one does\n");
    }
    let repeat = current_command_line();
    let run_settings = RunSettings::default();
    let run = || -> Result<_> {
        let outcome = simulate(&plan, &run_settings)?;
        if !outcome.has_passed() {
            return Err(format!("{path} does not pass in this build; see {}", command(["run", &path])).into());
        }
        let unchecked = |why: &str| Err(Box::new(Failure::new(Exit::NothingChecked, &*path, why)));
        Ok(match deliveries::compare(&older, &plan, &outcome, &run_settings) {
            deliveries::Comparison::NoWorse { here, there, .. } => Ok([here, there]),
            deliveries::Comparison::Worse(shortfall) => {
                let mut finding = Finding::new(&plan, &shortfall, &older);
                finding.add_first_difference(&plan, &older);
                Err(Box::new(finding.failure))
            }
            deliveries::Comparison::NothingDelivered => unchecked("neither build delivers a message"),
            deliveries::Comparison::Unanswered(why) => unchecked(&format!("the older build {why}")),
            deliveries::Comparison::Unfinished => unchecked("another task order did not finish"),
        })
    };
    let mut failures = Vec::new();
    let mut json = serde_json::json!({});
    let mut summary = String::new();
    match exit_at_limits(arguments.limits, &plan, &repeat, run)?? {
        Ok([here, there]) => {
            json["delivered"] = serde_json::json!({ "here": here.delivered, "there": there.delivered });
            let verdict = Exit::Passed.coloured(text::colour());
            summary = format!("{verdict}   this build delivers {here}, and the older one {there}\n");
        }
        Err(failure) => failures.push(failure.repeat(repeat)),
    }
    if arguments.json {
        text::json(&with_verdict("deliveries", json, &failures));
    } else {
        text::out(&summary);
    }
    Ok(print_failures(&failures, arguments.json))
}

/// What `--version` prints, if `program` is Groundhog.
fn version_of(program: &Path) -> Result<String> {
    let error = |why: &dyn std::fmt::Display| format!("--with {}: {why}", program.display());
    let version = Command::new(program).arg("--version").output().map_err(|why| error(&why))?.stdout;
    if !version.starts_with(b"groundhog ") {
        return Err(error(&"not a groundhog executable").into());
    }
    Ok(String::from_utf8_lossy(&version).into_owned())
}

fn compare_results(arguments: &Arguments, after_path: &Path) -> Result<Exit> {
    let mut before = measured(&arguments.before)?;
    let after = measured(after_path)?;
    align_steady_rows(&mut before, &after);
    let (comparison, failures) = compare(&before, &after);
    if comparison.scenarios.is_empty() {
        let before = arguments.before.display();
        let after = after_path.display();
        return Err(format!("{before} and {after} have no scenario in common").into());
    }
    let divergence = match &arguments.program {
        Some(program) => Some(find_divergence(&comparison, &after, program, arguments.limits)?),
        None => None,
    };
    let report = match &arguments.out {
        Some(out) => {
            let sides = [(arguments.before.as_path(), &before[..]), (after_path, &after)];
            Some(write_report(out, &comparison, sides, exit(&failures))?)
        }
        None => None,
    };
    let mut failures =
        if arguments.verbose || arguments.json { failures } else { first_of_each_severity(&failures) };
    if let Some(last) = failures.last_mut() {
        // One command repeats all the failures, so only the last one shows it.
        last.repeat = Some(current_command_line());
    }
    if arguments.json {
        let mut json = comparison.json(exit(&failures));
        if let Some(Divergence { summary, details }) = divergence {
            let details: serde_json::Map<_, _> =
                details.into_iter().map(|(label, value)| (label.to_owned(), value.into())).collect();
            json["first_event"] = serde_json::json!({ "saw": summary, "details": details });
        }
        text::json(&json);
    } else {
        let width = text::width();
        text::out(&comparison.render(width, arguments.verbose, /* has_verdict */ failures.is_empty()));
        if let Some(Divergence { summary, details }) = divergence {
            let details = details.iter().map(|(label, value)| labelled(label, value, LABEL_WIDTH, width));
            text::out(&format!("\n{}\n{}", text::wrapped(&summary, width, 0), details.collect::<String>()));
        }
        if let Some(report) = report {
            text::out(&format!("report   {}\n", one_line(&report.to_string_lossy())));
        }
    }
    Ok(print_failures(&failures, arguments.json))
}

/// Writes the HTML report. Each side is a path and the results that were loaded from it.
fn write_report(
    out: &Path,
    comparison: &Comparison<'_>,
    sides: [(&Path, &[Measured]); 2],
    exit: Exit,
) -> Result<PathBuf> {
    // Claiming a folder moves its contents to an archive.
    if let Some((path, _)) = sides.iter().find(|(path, _)| is_within(path, out)) {
        return Err(format!(
            "--out: {} holds {}, which is being compared; use another folder",
            out.display(),
            path.display()
        )
        .into());
    }
    let mut loaded = Vec::new();
    for pair in &comparison.scenarios {
        let [before, after] = sides.map(|(path, results)| {
            let metrics = results.iter().find(|result| result.scenario == pair.scenario);
            Side::load(path, metrics.expect("both sides have the scenarios that are compared"))
        });
        loaded.push([before?, after?]);
    }
    let folder = claim_folder(out, None)?;
    Ok(write_comparison(folder.path(), comparison, &loaded, exit)?)
}

/// Keeps the first failure of each severity, which for slowdowns is the worst, and counts the others.
fn first_of_each_severity(failures: &[Failure]) -> Vec<Failure> {
    let summarise = |group: &[Failure]| {
        let first = group[0].clone();
        let omitted = group.len() as u64 - 1;
        if omitted == 0 {
            return first;
        }
        first.detail("also", format!("{}; -v lists them", counted(omitted, "other threshold")))
    };
    failures.chunk_by(|left, right| left.exit == right.exit).map(summarise).collect()
}

/// Where the runs of two versions diverge.
struct Divergence {
    /// One sentence.
    summary: String,
    /// Further lines, each as a label and a text.
    details: Vec<(&'static str, String)>,
}

/// Runs the first differing seed with both versions, and describes where they diverge.
fn find_divergence(
    comparison: &Comparison<'_>,
    after: &[Measured],
    program: &Path,
    limits: Limits,
) -> Result<Divergence> {
    let first_differing =
        comparison.scenarios.iter().find_map(|pair| Some((pair.scenario, pair.first_seed?)));
    let Some((scenario, seed)) = first_differing else {
        let summary = "No seed differs, so there is no event to look for.".to_owned();
        return Ok(Divergence { summary, details: Vec::new() });
    };
    let program_error = |error: std::io::Error| format!("--with {}: {error}", program.display());
    let version = version_of(program)?;
    // Prefer the plan that was saved with the results. Without one, generate it again.
    let saved_plan =
        after.iter().find(|result| result.scenario == scenario).and_then(|result| result.plan.as_ref());
    let plan = match saved_plan {
        Some(plan) => Plan::from_json(plan)?,
        None => targets::find(scenario, &[])?.remove(0).plan(seed, &[]),
    };
    let plan = plan_for_version(&plan, &version).unwrap_or(plan);
    let compared = exit_at_limits(limits, &plan, &current_command_line(), || {
        check::event_by_event(program, &plan, &RunSettings::default())
    })?;
    let run_name = format!("{scenario} seed {seed}");
    match compared.map_err(program_error)? {
        None => {
            let reason =
                "both versions produce the same events from the same plan, so their generated plans differ";
            let summary = format!("{run_name}: {reason}. `groundhog plan` prints them.");
            Ok(Divergence { summary, details: Vec::new() })
        }
        Some(difference) => {
            let sides = format!("here: this version; there: {}", program.display());
            let summary = format!("The versions diverge in {} ({sides}).", difference.saw);
            Ok(Divergence { summary, details: difference.details })
        }
    }
}
