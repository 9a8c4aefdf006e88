//! `groundhog compare`: reports the differences between two versions.

use crate::runner::campaign::check;
use crate::runner::exit::{exit_on_interrupt, print_failures};
use crate::support::invocation::this_call;
use crate::support::print::text;
use crate::support::simulate::RunSettings;
use crate::support::{Result, target};
use clap::Args;
use groundhog_reports::{Comparison, Exit, Failure, Measured, compare, counted, exit, labelled, measured};
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};
use std::process::Command;

#[derive(Args)]
pub struct Arguments {
    /// The old results: a folder written by `run --out`, a baseline, or a folder of baselines.
    before: PathBuf,
    /// The new results, in any of the same forms.
    after: PathBuf,
    /// The old version's executable. Both versions rerun the first differing seed to find the first differing event.
    #[arg(long = "with", value_name = "PROGRAM")]
    program: Option<PathBuf>,
    /// Print every difference and every exceeded threshold.
    #[arg(long, short)]
    verbose: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let (before, after) = (measured(&arguments.before)?, measured(&arguments.after)?);
    let (comparison, failures) = compare(&before, &after);
    if comparison.scenarios.is_empty() {
        let (before, after) = (arguments.before.display(), arguments.after.display());
        return Err(format!("{before} and {after} have no scenario in common").into());
    }
    let divergence = arguments
        .program
        .as_ref()
        .map(|program| find_divergence(&comparison, &after, program))
        .transpose()?;
    let mut failures = if arguments.verbose || arguments.json { failures } else { shortened(&failures) };
    if let Some(last) = failures.last_mut() {
        last.repeat = Some(this_call());
    }
    if arguments.json {
        let mut json = comparison.json(exit(&failures));
        if let Some((saw, details)) = divergence {
            let details: serde_json::Map<_, _> =
                details.into_iter().map(|(label, words)| (label.to_owned(), words.into())).collect();
            json["first_event"] = serde_json::json!({ "saw": saw, "details": details });
        }
        text::json(&json);
    } else {
        let width = text::width();
        text::out(&if arguments.verbose { comparison.text(width) } else { comparison.brief(width) });
        if let Some((saw, details)) = divergence {
            let details = details.iter().map(|(label, words)| labelled(label, words, 18, width));
            text::out(&format!("\n{}\n{}", text::wrapped(&saw, width, 0), details.collect::<String>()));
        }
    }
    Ok(print_failures(&failures, arguments.json))
}

/// Keeps the first failure of each severity, which for slowdowns is the worst, and counts the others.
fn shortened(failures: &[Failure]) -> Vec<Failure> {
    let first = |alike: &[Failure]| match alike.len() as u64 - 1 {
        0 => alike[0].clone(),
        more => {
            alike[0].clone().detail("also", format!("{}; -v lists them", counted(more, "other threshold")))
        }
    };
    failures.chunk_by(|one, other| one.exit == other.exit).map(first).collect()
}

/// A sentence on where two versions diverge, and labelled details.
type Divergence = (String, Vec<(&'static str, String)>);

/// Runs the first differing seed with both versions, and describes where they diverge.
fn find_divergence(comparison: &Comparison<'_>, after: &[Measured], program: &Path) -> Result<Divergence> {
    let first = comparison.scenarios.iter().find_map(|pair| Some((pair.scenario, pair.first_seed?)));
    let Some((scenario, seed)) = first else {
        return Ok(("No seed differs, so there is no event to look for.".to_owned(), Vec::new()));
    };
    let failed = |error: std::io::Error| format!("--with {}: {error}", program.display());
    let version = Command::new(program).arg("--version").output().map_err(failed)?;
    if !version.stdout.starts_with(b"groundhog ") {
        return Err(format!("--with {}: not a groundhog executable", program.display()).into());
    }
    let written = after.iter().find(|one| one.scenario == scenario).and_then(|one| one.plan.as_ref());
    let plan = match written {
        Some(plan) => Plan::from_json(plan)?,
        None => target::find(scenario, &[])?.remove(0).plan(seed, &[]),
    };
    let compared =
        exit_on_interrupt(&this_call(), || check::event_by_event(program, &plan, &RunSettings::default()))?;
    let run_name = format!("{scenario} seed {seed}");
    match compared.map_err(failed)? {
        None => {
            let saw =
                "both versions produce the same events from the same plan, so their generated plans differ";
            Ok((format!("{run_name}: {saw}. `groundhog plan` prints them."), Vec::new()))
        }
        Some(difference) => {
            let sides = format!("here: this version; there: {}", program.display());
            Ok((format!("The versions diverge in {} ({sides}).", difference.saw), difference.details))
        }
    }
}
