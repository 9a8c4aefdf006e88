//! `groundhog baseline`: checks scenarios against their baselines, and saves new ones. Only changed baselines are rewritten.

use crate::runner::baselines::Baselines;
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::campaign::series::Seeds;
use crate::runner::exit::{interrupted, print_answer, print_failures};
use crate::runner::options::Jobs;
use crate::runner::seed_list;
use crate::runner::slowdowns::{self, FixedSeeds, Measurements};
use crate::support::Result;
use crate::support::file_names::{hashed_stem, stem_among};
use crate::support::invocation::command;
use crate::support::print::text::{self, wrapped};
use crate::support::registration::own_folder;
use crate::support::simulate::RunSettings;
use crate::support::target::Target;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use groundhog_reports::{Exit, Failure, Measured, compare, counted, exit, file_stem, measured, write_files};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The baseline folder, relative to the root of the repository.
const FOLDER: &str = "scenarios/baselines";

/// A scenario's first baseline has its share of these seeds, as in `run all --seeds 10`.
const FIRST_SEEDS: Seeds = Seeds { first: 0, count: Some(10) };

#[derive(Subcommand)]
pub enum Action {
    /// Repeat the seeds of baselines, and exit with code 5 on a slowdown.
    Check(Check),
    /// Save the current results as the new baselines and print the changes.
    Update(Update),
}

#[derive(Args)]
pub struct Check {
    /// Scenarios, scenario files or folders of them [default: all]
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<String>,
    /// A folder of baselines, which take precedence over the built-in ones.
    #[arg(long, value_name = "DIR")]
    baselines: Option<PathBuf>,
    /// Print every difference.
    #[arg(long, short)]
    verbose: bool,
    #[command(flatten)]
    jobs: Jobs,
}

#[derive(Args)]
pub struct Update {
    /// The folder that `run --out` wrote [default: run the seeds now]
    run: Option<PathBuf>,
    /// A scenario, scenario file or folder of them to run; repeatable [default: all]
    #[arg(long, value_name = "SCENARIO", conflicts_with = "run")]
    scenario: Vec<String>,
    /// Why the results changed; stored in each updated baseline.
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    reason: String,
    /// The baseline folder [default: scenarios/baselines, only at the root of Groundhog's repository]
    #[arg(long, value_name = "DIR")]
    baselines: Option<PathBuf>,
    /// Print every difference.
    #[arg(long, short)]
    verbose: bool,
    #[command(flatten)]
    jobs: Jobs,
}

pub fn main(what: &Action) -> Result<Exit> {
    match what {
        Action::Check(arguments) => check(arguments),
        Action::Update(arguments) => update(arguments),
    }
}

fn check(arguments: &Check) -> Result<Exit> {
    let targets = seed_list::select(&arguments.scenarios)?;
    let baselines = Baselines::load(arguments.baselines.as_deref())?;
    let (work, missing) = slowdowns::work(&targets, &Vec::from_iter(0..targets.len()), &baselines);
    let Measurements { finished, mut failures } = measure(&targets, &work, arguments.jobs)?;
    let before = slowdowns::baselines_of(&finished, &targets, &baselines);
    print_changes(&before, &finished, arguments.verbose);
    failures.extend(slowdowns::judge(&before, &finished, &targets).1);
    failures.extend(missing);
    if work.is_empty() && failures.is_empty() {
        failures.push(Failure::new(
            Exit::NothingChecked,
            slowdowns::PART,
            "no selected scenario has a baseline",
        ));
    }
    if exit(&failures) == Exit::Passed {
        let scenarios = counted(finished.len() as u64, "scenario");
        text::out(&format!("{}   no slowdown in {scenarios}\n", Exit::Passed.coloured(text::colour())));
    }
    Ok(print_failures(&failures, false))
}

/// Runs all of `work`. An interrupt is reported as a failure.
fn measure(targets: &[Target], work: &[FixedSeeds], jobs: Jobs) -> Result<Measurements> {
    let monitor = Monitor::listen(Limits::NONE)?;
    let run_settings = RunSettings::stopped_by(&monitor.stop);
    let on_forced_exit = || print_failures(&[interrupted("before completion")], false);
    let mut found = monitor.enforce_limits(&on_forced_exit, || {
        slowdowns::measure(targets, work, jobs.threads(), &run_settings, &monitor)
    });
    if monitor.is_stopped() {
        found.failures.push(interrupted("before completion"));
    }
    Ok(found)
}

fn print_changes(before: &[Measured], after: &[Measured], verbose: bool) {
    if !before.is_empty() {
        let (comparison, _) = compare(before, after);
        text::out(&if verbose { comparison.text(text::width()) } else { comparison.brief(text::width()) });
    }
}

fn update(arguments: &Update) -> Result<Exit> {
    let folder = arguments.baselines.clone().or_else(|| own_folder(FOLDER));
    let folder = folder.ok_or("specify the baseline folder with --baselines")?;
    if let Some(run) = &arguments.run {
        return save(&folder, &measured(run)?, arguments);
    }
    let targets = seed_list::select(&arguments.scenario)?;
    let has_files = folder.read_dir().is_ok_and(|mut files| files.next().is_some());
    let baselines = Baselines::load(has_files.then_some(&*folder))?;
    let seeds = |target: &Target| match baselines.of(target) {
        Some(baseline) => baseline.fingerprints.keys().copied().collect(),
        None => FIRST_SEEDS.runs(vec![target.seeds_per_thousand()]).map(|(seed, _)| seed).collect(),
    };
    let work: Vec<FixedSeeds> = targets.iter().map(seeds).enumerate().collect();
    let found = measure(&targets, &work, arguments.jobs)?;
    if !found.failures.is_empty() {
        text::out("No baseline was written, because not every seed passed.\n");
        return Ok(print_failures(&found.failures, false));
    }
    save(&folder, &found.finished, arguments)
}

fn save(folder: &Path, after: &[Measured], Update { reason, verbose, .. }: &Update) -> Result<Exit> {
    if let Some(one) = after.iter().find(|one| one.has_bugs()) {
        return Err(format!("{} ran with an injected bug, so it cannot be a baseline", one.scenario).into());
    }
    let mut file_names = BTreeMap::new();
    for one in after {
        file_names.insert(one.scenario.as_str(), file_name(folder, &one.scenario, after)?);
    }
    let path = |scenario: &str| file_names[scenario].clone();
    let known = after.iter().map(|one| folder.join(path(&one.scenario))).filter(|path| path.exists());
    let before: Vec<_> = known.map(|path| measured(&path)).collect::<Result<Vec<_>, _>>()?.concat();
    let has_others = |one: &&Measured| {
        let of_it = before.iter().find(|before| before.scenario == one.scenario);
        of_it.is_some_and(|before| !before.fingerprints.keys().eq(one.fingerprints.keys()))
    };
    if let Some(one) = after.iter().find(has_others) {
        let again = command(["run", &one.scenario, "--seeds", "10", "--out", "out/today"]);
        let scenario = &one.scenario;
        return Err(
            format!("{scenario} ran different seeds than its baseline; rerun it with `{again}`").into()
        );
    }
    print_changes(&before, after, *verbose);
    let (comparison, _) = compare(&before, after);
    let is_same =
        |scenario: &str| comparison.scenarios.iter().any(|pair| pair.scenario == scenario && pair.is_same());
    let moved = after.iter().filter(|one| !is_same(&one.scenario));
    let files: Vec<_> = moved.map(|one| (path(&one.scenario), one.baseline(reason))).collect();
    write_files(folder, &files)?;
    let names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
    let wrote = format!("wrote {} to {}", counted(files.len() as u64, "baseline"), folder.display());
    let colon = if names.is_empty() { "" } else { ": " };
    print_answer(&format!(
        "{}\n",
        wrapped(&format!("{wrote}{colon}{}", text::first_of(&names, 10)), text::width(), 2)
    ))
}

/// The file that already holds the scenario's baseline, or else one that no other scenario uses.
fn file_name(folder: &Path, scenario: &str, run: &[Measured]) -> Result<String> {
    let hashed = format!("{}.json", hashed_stem(scenario));
    for name in [&format!("{}.json", file_stem(scenario)), &hashed] {
        let path = folder.join(name);
        if path.exists() && measured(&path)?.iter().any(|stored| stored.scenario == scenario) {
            return Ok(name.clone());
        }
    }
    let preferred = format!("{}.json", stem_among(scenario, run.iter().map(|one| one.scenario.as_str())));
    let free = [&preferred, &hashed].into_iter().find(|name| !folder.join(name).exists());
    free.cloned().ok_or_else(|| {
        format!("{} holds the baseline of another scenario", folder.join(&hashed).display()).into()
    })
}
