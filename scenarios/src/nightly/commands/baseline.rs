//! `groundhog baseline`: checks scenarios against their baselines, and saves new ones.
//!
//! A baseline is a JSON file with the approved metrics, noise and fingerprints of some seeds of one scenario.
//!
//! `check` reruns the seeds and reports slowdowns. `update` rewrites only the baselines that changed.

use crate::error::Result;
use crate::input::targets::Target;
use crate::nightly::noise;
use crate::process::external;
use crate::process::print::text::{self, wrapped};
use crate::process::registration::repository_folder;
use crate::results::baselines::Baselines;
use crate::results::exit::{interrupted, print_answer, print_failures};
use crate::results::file_names::{hashed_stem, stem_among};
use crate::results::slowdowns::{self, FixedSeeds, Measurements};
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::failures::withhold_baseline_updates;
use crate::runner::options::Jobs;
use crate::runner::simulate::RunSettings;
use crate::seed_list;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use groundhog_core::words::counted;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::format::file_stem;
use groundhog_reports::input::has_extension;
use groundhog_reports::{Exit, Failure, Measured, compare, exit, measured};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The baseline folder, relative to the root of the repository.
const FOLDER: &str = "scenarios/baselines";

/// The maximum number of written files that `update` names.
const MAX_LISTED_FILES: usize = 10;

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

pub fn main(action: &Action) -> Result<Exit> {
    match action {
        Action::Check(arguments) => check(arguments),
        Action::Update(arguments) => update(arguments),
    }
}

fn check(arguments: &Check) -> Result<Exit> {
    let targets = seed_list::select(&arguments.scenarios)?;
    let baselines = Baselines::load(arguments.baselines.as_deref())?;
    let all_target_indices = Vec::from_iter(0..targets.len());
    let (seeds_by_target, missing_baselines) =
        slowdowns::baseline_seeds(&targets, &all_target_indices, &baselines);
    let monitor = Monitor::listen(Limits::NONE)?;
    let Measurements { finished, mut failures, .. } =
        measure(&targets, &seeds_by_target, arguments.jobs, &monitor);
    let approved = slowdowns::baselines_of(&finished, &targets, &baselines);
    print_changes(&approved, &finished, arguments.verbose, /* has_verdict */ false);
    let (_within_thresholds, threshold_failures) = slowdowns::judge(&approved, &finished, &targets);
    failures.extend(threshold_failures);
    failures.extend(missing_baselines);
    withhold_baseline_updates(&mut failures);
    if seeds_by_target.is_empty() && failures.is_empty() {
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
    Ok(print_failures(&failures, /* json */ false))
}

/// Runs the listed seeds of each target. An interrupt is reported as a failure.
fn measure(
    targets: &[Target],
    seeds_by_target: &[FixedSeeds],
    jobs: Jobs,
    monitor: &Monitor,
) -> Measurements {
    let run_settings = RunSettings::stopped_by(&monitor.stop);
    let on_forced_exit = || print_failures(&[interrupted("before completion")], /* json */ false);
    let mut measurements = monitor.enforce_limits(&on_forced_exit, || {
        slowdowns::measure(
            targets,
            seeds_by_target,
            jobs.threads(),
            &run_settings,
            monitor,
            /* triage */ None,
        )
    });
    if monitor.is_stopped() {
        measurements.failures.push(interrupted("before completion"));
    }
    measurements
}

fn print_changes(before: &[Measured], after: &[Measured], verbose: bool, has_verdict: bool) {
    if !before.is_empty() {
        let (comparison, _threshold_failures) = compare(before, after);
        text::out(&comparison.render(text::width(), verbose, has_verdict));
    }
}

fn update(arguments: &Update) -> Result<Exit> {
    let folder = arguments.baselines.clone().or_else(|| repository_folder(FOLDER));
    let folder = folder.ok_or("specify the baseline folder with --baselines")?;
    if let Some(run_folder) = &arguments.run {
        let changes = Changes::find(&folder, measured(run_folder)?, arguments)?;
        if !changes.results.is_empty() {
            text::err("note: a run's folder has no noise; to record it, use --scenario instead\n");
        }
        return changes.write(&folder, &arguments.reason);
    }
    let targets = seed_list::select(&arguments.scenario)?;
    // The folder may have no baseline yet. Then only the built-in baselines are loaded.
    let mut files = folder.read_dir().into_iter().flatten().flatten();
    let has_baselines = files.any(|file| has_extension(&file.path(), "json"));
    let baselines = Baselines::load(has_baselines.then_some(&*folder))
        .map_err(|error| format!("{error}; restore or delete that baseline first"))?;
    let seeds_of = |target: &Target| slowdowns::fixed_seeds(target, &baselines);
    let seeds_by_target: Vec<FixedSeeds> = targets.iter().map(seeds_of).enumerate().collect();
    let monitor = Monitor::listen(Limits::NONE)?;
    let measure =
        |targets: &[Target], seeds: &[FixedSeeds]| measure(targets, seeds, arguments.jobs, &monitor);
    let measurements = measure(&targets, &seeds_by_target);
    if !measurements.failures.is_empty() {
        text::out("No baseline was written, because not every seed finished and passed.\n");
        return Ok(print_failures(&measurements.failures, /* json */ false));
    }
    let mut changes = Changes::find(&folder, measurements.finished, arguments)?;
    let violations = noise::record(&mut changes.results, &targets, measure);
    if monitor.is_stopped() {
        return Ok(print_failures(&[interrupted("before any baseline was written")], /* json */ false));
    }
    changes.write(&folder, &arguments.reason)?;
    Ok(print_failures(&violations, /* json */ false))
}

/// The results that replace their baselines, and the file name of each by scenario.
struct Changes {
    results: Vec<Measured>,
    file_names: BTreeMap<String, String>,
}

impl Changes {
    /// Prints how the new results (`after`) differ from the baselines in `folder`, and keeps those that do. If
    /// the seeds were run now, it also keeps those whose baseline lacks noise or may hold a secret.
    fn find(folder: &Path, after: Vec<Measured>, arguments: &Update) -> Result<Self> {
        if let Some(result) = after.iter().find(|result| result.has_bugs()) {
            return Err(
                format!("{} ran with an injected bug, so it cannot be a baseline", result.scenario).into()
            );
        }
        let mut file_names = BTreeMap::new();
        for result in &after {
            file_names.insert(result.scenario.clone(), baseline_file_name(folder, &result.scenario, &after)?);
        }

        let existing_files = file_names.values().map(|name| folder.join(name)).filter(|path| path.exists());
        let mut before = existing_files.map(|path| measured(&path)).collect::<Result<Vec<_>, _>>()?.concat();
        check_same_seeds(&before, &after)?;
        print_changes(&before, &after, arguments.verbose, /* has_verdict */ true);

        if arguments.run.is_none() {
            before.retain(|baseline| baseline.has_noise() && !external::reveals_arguments(&baseline.command));
        }
        let (comparison, _threshold_failures) = compare(&before, &after);
        let is_unchanged = |scenario: &str| {
            comparison.scenarios.iter().any(|pair| pair.scenario == scenario && pair.is_same())
        };
        let results = after.iter().filter(|result| !is_unchanged(&result.scenario)).cloned().collect();
        Ok(Self { results, file_names })
    }

    fn write(&self, folder: &Path, reason: &str) -> Result<Exit> {
        let file = |result: &Measured| (self.file_names[&result.scenario].clone(), result.baseline(reason));
        let files = Vec::from_iter(self.results.iter().map(file));
        write_files(folder, &files)?;

        let names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
        let wrote = format!("wrote {} to {}", counted(files.len() as u64, "baseline"), folder.display());
        let mut summary = if names.is_empty() {
            format!("{wrote}: all are current")
        } else {
            format!("{wrote}: {}", text::first_of(&names, MAX_LISTED_FILES))
        };
        for result in self.results.iter().filter(|result| !result.too_noisy().is_empty()) {
            summary +=
                &format!(". Left out of {} as too noisy: {}", result.scenario, result.too_noisy().join(", "));
        }
        print_answer(&format!("{}\n", wrapped(&summary, text::width(), 2)))
    }
}

/// Rejects results that ran other seeds than their baseline, because their metrics are not comparable.
fn check_same_seeds(baselines: &[Measured], results: &[Measured]) -> Result<()> {
    for result in results {
        let scenario = &result.scenario;
        if let Some(baseline) = baselines.iter().find(|baseline| baseline.scenario == *scenario)
            && !baseline.fingerprints.keys().eq(result.fingerprints.keys())
        {
            let advice = "to run those of the baseline, use --scenario instead of a run's folder";
            return Err(format!("{scenario} ran different seeds than its baseline; {advice}").into());
        }
    }
    Ok(())
}

/// The file that already holds the scenario's baseline, or else one that no other scenario uses. Different
/// scenario names can have the same file stem, and then a hash of the name tells them apart.
fn baseline_file_name(folder: &Path, scenario: &str, results: &[Measured]) -> Result<String> {
    let hashed = format!("{}.json", hashed_stem(scenario));
    for name in [&format!("{}.json", file_stem(scenario)), &hashed] {
        let path = folder.join(name);
        if path.exists() && measured(&path)?.iter().any(|stored| stored.scenario == scenario) {
            return Ok(name.clone());
        }
    }
    let preferred =
        format!("{}.json", stem_among(scenario, results.iter().map(|result| result.scenario.as_str())));
    let unused_name = [&preferred, &hashed].into_iter().find(|name| !folder.join(name).exists());
    unused_name.cloned().ok_or_else(|| {
        format!("{} holds the baseline of another scenario", folder.join(&hashed).display()).into()
    })
}
