//! Saves the state of a nightly run or shard, with everything needed to resume or merge it.
//!
//! The state is one MessagePack file in the output folder. Its field names are fixed, because later releases
//! read it. Resuming and merging both add such a state to the current [`Results`]. A *part* is the result of
//! a phase other than the seeds, and a *target* is the index of a scenario.
//!
//! `self.tally()` locks the results of the seeds, and `self.extra()` locks all other results.

use super::failures::ShrinkResult;
use super::run_identity::{SAME_RUN_WINDOW, ShardSet};
use super::{Results, State};
use crate::runner::backlog::Backlog;
use crate::runner::campaign::monitor::Reason;
use crate::runner::campaign::tally::TargetResults;
use crate::runner::explanation::Explanation;
use crate::runner::random_settings::RandomTally;
use crate::support::Result;
use crate::support::simulate::RunSettings;
use crate::support::target::error_with_path;
use groundhog_reports::input::{self, read_text};
use groundhog_reports::{Exit, Failure, Part, write_files};
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The name of the state file in a nightly run's output folder.
pub const FILE: &str = "night.msgpack";

/// Minimal cases by cause. The key is two invariants: the one that the run violated first, and the one that
/// shrinking preserved. The value is the target and seed of the original run, and the result of shrinking it.
pub type MinimalCases = BTreeMap<(&'static str, &'static str), (usize, u64, ShrinkResult)>;

/// The content of the state file.
#[derive(Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Saved {
    #[serde(rename = "share")]
    pub shard_set: ShardSet,
    /// Real time that all runs took.
    ran: Duration,
    #[serde(rename = "lanes")]
    by_target: Vec<TargetResults>,
    parts: Vec<Part>,
    /// The failures of the parts, and the reason for a stop.
    failures: Vec<Failure>,
    /// False if the run was killed or interrupted.
    is_over: bool,
    #[serde(rename = "smallest")]
    minimal: MinimalCases,
    /// After how many seeds the self-test detected each injected bug.
    detected_after: BTreeMap<String, u64>,
    /// The results of the random-settings phase.
    #[serde(default)]
    random: RandomTally,
    /// The work that the run had no time for.
    #[serde(default)]
    pub backlog: Backlog,
}

impl Saved {
    /// Reads the state in `folder` if its run was killed or interrupted.
    pub fn unfinished(folder: &Path) -> Option<Self> {
        Self::read(folder).ok().filter(|saved| !saved.is_over)
    }

    /// Whether the state in `folder` was saved too recently to be that of the previous day's run.
    pub fn is_recent(folder: &Path) -> bool {
        let modified = std::fs::metadata(folder.join(FILE)).and_then(|metadata| metadata.modified());
        modified.is_ok_and(|time| time.elapsed().unwrap_or_default() < SAME_RUN_WINDOW)
    }

    /// Reads the state in a nightly run's output folder.
    ///
    /// # Errors
    /// If the file is missing or unreadable.
    pub fn read(folder: &Path) -> Result<Self> {
        let path = folder.join(FILE);
        let (bytes, _) =
            input::open(&input::locate(&path)).and_then(input::decode_all).map_err(error_with_path(&path))?;
        // Metric names are `&'static str` that borrow from the buffer.
        rmp_serde::from_slice(bytes.leak()).map_err(|error| {
            let what = "the file is damaged or was written by an incompatible version of groundhog";
            format!("{}: {error}; {what}", path.display()).into()
        })
    }
}

impl Results<'_> {
    /// Saves the state in `folder`, if this is a nightly run.
    pub(super) fn save(&self, folder: &Path, state: State<'_>) -> Result<()> {
        let Some(shard_set) = self.shard_set.clone() else { return Ok(()) };
        let tally = self.tally();
        let extra = self.extra();
        // A signal says nothing about the code under test, so the run can resume. An exceeded limit is a
        // finding.
        let is_over = !matches!(state, State::Running | State::Stopped(Reason::Interrupted));
        let stopped = match state {
            State::Stopped(reason) if is_over => Some(self.stopped_failure(reason, &tally)),
            _ => None,
        };
        let saved = Saved {
            shard_set,
            ran: self.run_time(&extra),
            by_target: tally.by_target.clone(),
            parts: extra.parts.clone(),
            failures: extra.failures.iter().cloned().chain(stopped).collect(),
            is_over,
            minimal: extra.minimal.clone(),
            detected_after: extra.detected_after.clone(),
            random: extra.random.clone(),
            backlog: extra.backlog.clone(),
        };
        drop((tally, extra));
        let bytes = rmp_serde::to_vec_named(&saved).expect("the state serialises to MessagePack");
        write_files(folder, &[(FILE.to_owned(), bytes)])?;
        Ok(())
    }

    /// Resumes from the state that was saved in `folder`.
    ///
    /// A part with fewer passed checks than its total may only have run out of time. So if any part is
    /// incomplete or has failed, all parts and their failures are discarded, and the resumed run repeats
    /// those phases. The results of the seeds are always kept.
    pub fn resume(&self, mut saved: Saved, folder: &Path) {
        // `of` is a part's total number of checks.
        let passed_fully = |part: &Part| part.passed >= part.of && part.verdict == Exit::Passed;
        if !saved.parts.iter().all(passed_fully) {
            saved.parts.clear();
            saved.failures.clear();
        }
        let saved_run_time = saved.ran;
        // Marking it as over keeps it from being reported as a killed shard.
        self.add_saved(Saved { is_over: true, ..saved }, folder);
        // `add_saved` has set `run_time` to a final value, which suits a merge. This run continues, so clear
        // it. The run time is then the saved time plus the time since this process started.
        let mut extra = self.extra();
        extra.run_time = None;
        extra.run_time_before_resume = saved_run_time;
    }

    /// Adds what another process saved in `folder`.
    pub fn add_saved(&self, saved: Saved, folder: &Path) {
        self.tally()
            .by_target
            .iter_mut()
            .zip(saved.by_target)
            .for_each(|(target_results, other)| target_results.add(other));
        let mut extra = self.extra();
        // Shards run in parallel, so the whole run takes as long as the slowest.
        extra.run_time = extra.run_time.max(Some(saved.ran));
        // Add up the parts that have the same name (`what`).
        for part in saved.parts {
            match extra.parts.iter_mut().find(|existing| existing.what == part.what) {
                None => extra.parts.push(part),
                Some(existing) => {
                    existing.passed += part.passed;
                    existing.of += part.of;
                    existing.verdict = existing.verdict.max(part.verdict);
                }
            }
        }
        extra.add_failures(saved.failures);
        extra.detected_after.extend(saved.detected_after);
        extra.random.merge(saved.random);
        extra.backlog.merge(saved.backlog);
        drop(extra);
        if !saved.is_over {
            self.add_unfinished(
                saved.shard_set.shards.iter().copied(),
                saved.shard_set.shard_count,
                "was killed",
            );
        }
        self.add_minimal_cases(saved.minimal, folder);
    }

    /// Adds the minimal cases that another process saved in `folder`.
    fn add_minimal_cases(&self, cases: MinimalCases, folder: &Path) {
        for (key, (target, seed, saved_case)) in cases {
            // Keep the case with the lowest target and seed, which an unsharded run would have shrunk.
            let existing = self.extra().minimal.get(&key).map(|(target, seed, _)| (*target, *seed));
            if existing.is_none_or(|existing| (target, seed) < existing) {
                let plan = self.targets[target].plan(seed, self.bugs);
                let (_, preserved_invariant) = key;
                let imported_case = self.import_case(saved_case, &plan, preserved_invariant, folder);
                self.extra().minimal.insert(key, (target, seed, imported_case));
            }
        }
    }

    /// Reports a shard folder that cannot be read.
    pub fn add_unreadable(&self, error: String) {
        self.extra().add_failures(vec![Failure::new(Exit::Wrong, "files", error)]);
    }

    /// Reports missing or incomplete shards, each with the command that repeats it.
    pub fn add_unfinished(&self, shards: impl Iterator<Item = u32>, shard_count: u32, why: &str) {
        // `--shard` must come before the arguments that name an external program, which end the command line.
        let program = self.shard_set.as_ref().map_or("", |shard_set| &shard_set.program);
        let options = self.repeat_all_command.strip_suffix(program).unwrap_or(&self.repeat_all_command);
        let failure = |number| {
            let description = format!("shard {number} of {shard_count} {why}");
            let repeat = format!("{options} --shard {number}/{shard_count}{program}");
            Failure::new(Exit::Incomplete, "night", description).repeat(repeat)
        };
        self.extra().add_failures(shards.map(failure).collect());
    }

    /// Copies a minimal case from a shard's folder to this output folder, and rebuilds its explanation, which
    /// is not saved. `plan` is the original plan.
    fn import_case(
        &self,
        minimal: ShrinkResult,
        plan: &Plan,
        invariant: &str,
        shard_folder: &Path,
    ) -> ShrinkResult {
        let ShrinkResult::Case { words: summary, violation, path: Some(path), .. } = minimal else {
            return minimal;
        };
        let copy = || -> Result<(PathBuf, Option<Explanation>)> {
            // The shard's folder may have moved, so only the last two components of the saved path are used.
            let case_folder = shard_folder.join(path.parent().and_then(Path::file_name).unwrap_or_default());
            let name = path.file_name().unwrap_or_default();
            // A case has two files: its plan, and its description as text.
            let mut files = Vec::new();
            for name in [Path::new(name).to_owned(), Path::new(name).with_extension("txt")] {
                let file = case_folder.join(&name);
                files.push((name.display().to_string(), read_text(&file).map_err(error_with_path(&file))?));
            }
            let (_, plan_json) = &files[0];
            let minimal_plan = Plan::from_json(plan_json)?;
            // The first call of `self.folder` for a plan archives the files that are already in that plan's
            // output folder. Those can be the files being copied, so they had to be read first.
            let output_folder = self.folder(plan)?;
            // The paths are returned in the order of `files`, so the plan's is the first.
            let plan_path = write_files(&output_folder, &files)?.swap_remove(0);
            Ok((plan_path, Explanation::best_effort(&minimal_plan, invariant, &RunSettings::default())))
        };
        let (path, explanation, copy_note) = match copy() {
            Ok((path, explanation)) => (Some(path), explanation.map(Box::new), String::new()),
            Err(error) => (None, None, format!(", not copied: {error}")),
        };
        ShrinkResult::Case { words: summary + &copy_note, violation, path, explanation }
    }
}
