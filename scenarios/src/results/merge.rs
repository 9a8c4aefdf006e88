//! Adds the saved state of another process to the current results, to resume a nightly run or to merge its
//! shards.

use super::Results;
use super::minimal_cases::plan_of;
use super::phases::Phases;
use super::saved::{MinimalCases, Saved};
use crate::error::{Result, error_with_path};
use crate::process::invocation::quote;
use crate::runner::explanation::Explanation;
use crate::runner::failures::ShrinkResult;
use crate::runner::simulate::RunSettings;
use crate::runner::triage::{FailingRuns, Phase};
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::input::FileKind;
use groundhog_reports::{Exit, Failure, Part};
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};

/// Resumes from the state that was saved in `folder`.
///
/// A part with fewer passed checks than its total may only have run out of time. So if any part is
/// incomplete or has failed, all parts and their failures are discarded, and the resumed run repeats
/// those phases. The results of the seeds are always kept.
pub fn resume(results: &Results<'_>, mut saved: Saved, folder: &Path) {
    let passed_fully = |part: &Part| part.passed >= part.of && part.verdict == Exit::Passed;
    if !saved.parts.iter().all(passed_fully) {
        saved.parts.clear();
        saved.failures.clear();
    }
    // Any other phase that has a failing run is repeated, and would count it twice.
    if let Some(failing_runs) = &mut saved.failing_runs {
        let continued = [Phase::NewSeeds, Phase::RandomSettings, Phase::Shrinking, Phase::CaseSweeps];
        failing_runs.buckets.retain(|bucket| continued.contains(&bucket.phase));
    }
    let saved_run_time = saved.ran;
    // Marking it as over keeps it from being reported as a killed shard.
    add_saved(results, Saved { is_over: true, ..saved }, folder);
    // `add_saved` has set the run time to a final value, which suits a merge. This run continues, so clear
    // it. The run time is then the saved time plus the time since this process started.
    let mut times = results.timing.times();
    times.of_slowest_shard = None;
    times.before_resume = saved_run_time;
}

/// Adds what another process saved in `folder`.
pub fn add_saved(results: &Results<'_>, mut saved: Saved, folder: &Path) {
    add_failing_runs(results, saved.take_failing_runs(), folder);
    results.delivery_tally().merge(saved.deliveries);
    results
        .tally()
        .by_target
        .iter_mut()
        .zip(saved.by_target)
        .for_each(|(target_results, other)| target_results.add(other));
    let Saved { parts, failures, known, detected_after, trend_metrics, backlog, next_sweep_turn, .. } = saved;
    results.phases().merge(Phases {
        parts,
        failures,
        known,
        detected_after,
        trend_metrics,
        backlog,
        next_sweep_turn,
        full_run_time: None,
    });
    results.random().merge(saved.random);
    results.timing.times().merge(saved.times, saved.ran);
    if !saved.is_over {
        let shards = saved.shard_set.shards.iter().map(|number| (*number, folder.to_owned()));
        add_unfinished(results, shards, saved.shard_set.shard_count, "was killed");
    }
    add_minimal_cases(results, saved.minimal, folder);
}

fn add_failing_runs(results: &Results<'_>, mut saved: FailingRuns, folder: &Path) {
    for bucket in &mut saved.buckets {
        let is_kept = results.violations.failing_runs().would_keep_example_of(bucket);
        if is_kept
            && let Ok(plan) = plan_of(&bucket.example)
            && let Some(case) = bucket.example.minimal.take()
        {
            let destination = (bucket.folder_prefix(), &plan);
            let imported = import_case(results, case, destination, bucket.invariant, folder);
            // If the file is gone, the saved plan is shrunk again or written instead.
            if !matches!(imported, ShrinkResult::Case { path: None, .. }) {
                bucket.example.minimal = Some(imported);
            }
        }
    }
    results.violations.failing_runs().merge(saved);
}

/// Adds the minimal cases that another process saved in `folder`.
fn add_minimal_cases(results: &Results<'_>, cases: MinimalCases, folder: &Path) {
    for (key, (target, seed, saved_case)) in cases {
        // Keep the case with the lowest target and seed, which an unsharded run would have shrunk.
        let existing =
            results.violations.examined().minimal.get(&key).map(|(target, seed, _)| (*target, *seed));
        if existing.is_none_or(|existing| (target, seed) < existing) {
            let plan = results.seeds.targets[target].plan(seed, results.seeds.bugs);
            let (_, preserved_invariant) = key;
            let imported_case =
                import_case(results, saved_case, (String::new(), &plan), preserved_invariant, folder);
            results.violations.examined().minimal.insert(key, (target, seed, imported_case));
        }
    }
}

/// Reports a shard folder that cannot be read.
pub fn add_unreadable(results: &Results<'_>, error: String) {
    results.phases().add_failures(vec![Failure::new(Exit::Wrong, "files", error)]);
}

/// Reports missing or incomplete shards, each with the command that repeats it into its folder.
pub fn add_unfinished(
    results: &Results<'_>,
    shards: impl Iterator<Item = (u32, PathBuf)>,
    shard_count: u32,
    why: &str,
) {
    // `--shard` must come before the arguments that name an external program, which end the command line.
    let program = results.shard_set.as_ref().map_or("", |shard_set| &shard_set.program);
    let options = results.repeat_all_command.strip_suffix(program).unwrap_or(&results.repeat_all_command);
    let failure = |(number, folder): (u32, PathBuf)| {
        let description = format!("shard {number} of {shard_count} {why}");
        let out = quote(&folder.to_string_lossy());
        let repeat = format!("{options} --out {out} --shard {number}/{shard_count}{program}");
        Failure::new(Exit::Incomplete, "night", description).repeat(repeat)
    };
    results.phases().add_failures(shards.map(failure).collect());
}

/// Copies a minimal case from a shard's folder to this output folder, and rebuilds its explanation, which
/// is not saved. `destination` is the prefix and the original plan that name its new folder.
fn import_case(
    results: &Results<'_>,
    minimal: ShrinkResult,
    destination: (String, &Plan),
    invariant: &str,
    shard_folder: &Path,
) -> ShrinkResult {
    let ShrinkResult::Case { words: summary, violation, path: Some(path), .. } = minimal else {
        return minimal;
    };
    let (path, explanation, copy_note) = match copy_case(results, &path, shard_folder, destination, invariant)
    {
        Ok((path, explanation)) => (Some(path), explanation.map(Box::new), String::new()),
        Err(error) => (None, None, format!(", not copied: {error}")),
    };
    ShrinkResult::Case { words: summary + &copy_note, violation, path, explanation }
}

/// Copies the files of the minimal case that a shard saved at `saved_path`. Returns the new path of its
/// plan, and its explanation.
fn copy_case(
    results: &Results<'_>,
    saved_path: &Path,
    shard_folder: &Path,
    (prefix, original_plan): (String, &Plan),
    invariant: &str,
) -> Result<(PathBuf, Option<Explanation>)> {
    // The shard's folder may have moved, so only the last two components of the saved path are used.
    let case_folder = shard_folder.join(saved_path.parent().and_then(Path::file_name).unwrap_or_default());
    let plan_name = Path::new(saved_path.file_name().unwrap_or_default());
    let description_name = plan_name.with_extension("txt");
    let mut files = Vec::new();
    for name in [plan_name, description_name.as_path()] {
        let file = case_folder.join(name);
        let text = FileKind::Plan.read_text(&file).map_err(error_with_path(&file))?;
        files.push((name.display().to_string(), text));
    }
    let (_, plan_json) = &files[0];
    let minimal_plan = Plan::from_json(plan_json)?;
    // The first use of a plan's output folder archives the files that are already in it.
    // Those can be the files being copied, so they had to be read first.
    let output_folder = results.folders.folder_with_prefix(&prefix, original_plan)?;
    // The paths are returned in the order of `files`, so the plan's is the first.
    let plan_path = write_files(&output_folder, &files)?.swap_remove(0);
    Ok((plan_path, Explanation::best_effort(&minimal_plan, invariant, &RunSettings::default())))
}
