//! The output folder of a command, and the folders of its failing runs.

use crate::error::Result;
use crate::input::targets::Target;
use crate::results::exit::{WriteErrors, folder_timestamp};
use crate::results::file_names::stem_among;
use groundhog_reports::RunFolder;
use groundhog_reports::folder::PLAN;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};

pub struct OutputFolders<'a> {
    pub(super) out: Option<RunFolder>,
    /// Whether the command has a single run, which is written directly to the output folder.
    pub(super) is_single_run: bool,
    targets: &'a [Target],
    /// Take no other lock while holding this one.
    written: Mutex<Written>,
}

#[derive(Default)]
struct Written {
    /// The folders of failing seeds. Keeping them here keeps them locked against other commands.
    locked_folders: BTreeMap<PathBuf, RunFolder>,
    /// Those of them that got a plan before all seeds had finished.
    interim_folders: BTreeSet<PathBuf>,
    /// The HTML report of each failing run, by target and seed.
    report_paths: BTreeMap<(usize, u64), PathBuf>,
    errors: WriteErrors,
}

impl<'a> OutputFolders<'a> {
    pub(super) fn new(out: Option<RunFolder>, targets: &'a [Target], is_single_run: bool) -> Self {
        Self { out, is_single_run, targets, written: Mutex::default() }
    }

    fn written(&self) -> MutexGuard<'_, Written> {
        self.written.lock().expect("the lock's holders do not panic")
    }

    /// Returns the folder for the files of the run of `plan`. A single run uses the output folder itself. Any
    /// other run gets its own folder, which is locked at its first use.
    pub(super) fn folder(&self, plan: &Plan) -> Result<PathBuf> {
        self.folder_with_prefix("", plan)
    }

    /// Like [`Self::folder`], for a run that could have the scenario and seed of another.
    pub(super) fn folder_with_prefix(&self, prefix: &str, plan: &Plan) -> Result<PathBuf> {
        let parent = match &self.out {
            Some(folder) if self.is_single_run => return Ok(folder.path().to_owned()),
            Some(folder) => folder.path(),
            None => Path::new("out"),
        };
        let stem = stem_among(&plan.scenario, self.targets.iter().map(Target::scenario_name));
        let path = parent.join(format!("{prefix}{stem}-{}", plan.seed));
        let locked_folders = &mut self.written().locked_folders;
        if !locked_folders.contains_key(&path) {
            locked_folders.insert(path.clone(), RunFolder::begin(&path, &folder_timestamp(), None)?);
        }
        Ok(path)
    }

    /// Saves the plan of a failing run before all seeds have finished. The final write reports any error.
    pub(super) fn write_interim_plan(&self, plan: &Plan) {
        if let Ok(folder) = self.folder(plan)
            && !folder.join(PLAN).exists()
        {
            let _ = write_files(&folder, &[(PLAN.to_owned(), plan.to_json())]);
            self.written().interim_folders.insert(folder);
        }
    }

    /// Removes the plan of each run that showed a cause only until an earlier seed had finished. Which runs those
    /// are depends on timing.
    pub(super) fn remove_displaced_plans(&self, reported_plans: impl Iterator<Item = Plan>) {
        let interim_folders = std::mem::take(&mut self.written().interim_folders);
        if interim_folders.is_empty() {
            return;
        }
        let current = Vec::from_iter(reported_plans.filter_map(|plan| self.folder(&plan).ok()));
        let mut written = self.written();
        for folder in interim_folders {
            // The other file is the marker. Any further one has been written for another purpose.
            let has_only_plan = std::fs::read_dir(&folder).is_ok_and(|files| files.count() == 2);
            if has_only_plan && !current.contains(&folder) && written.locked_folders.remove(&folder).is_some()
            {
                let _ = std::fs::remove_dir_all(folder);
            }
        }
    }

    pub(super) fn report_path(&self, target: usize, seed: u64) -> Option<PathBuf> {
        self.written().report_paths.get(&(target, seed)).cloned()
    }

    pub(super) fn set_report_path(&self, target: usize, seed: u64, path: PathBuf) {
        self.written().report_paths.insert((target, seed), path);
    }

    /// Returns the value, or keeps the error for the end of the command.
    pub(super) fn record<T>(&self, written: Result<T, impl Display>) -> Option<T> {
        self.written().errors.record(written)
    }

    pub(super) fn take_errors(&self) -> WriteErrors {
        std::mem::take(&mut self.written().errors)
    }
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;

    #[test]
    fn a_plan_that_is_no_longer_reported_is_removed_unless_its_folder_has_more() {
        let out = tempfile::tempdir().unwrap();
        let targets = crate::input::targets::find("handler-rejects", &[]).unwrap();
        let folders = OutputFolders::new(RunFolder::begin(out.path(), "now", None).ok(), &targets, false);
        let plans = [0, 1, 2].map(|seed| targets[0].plan(seed, &[]));
        plans.iter().for_each(|plan| folders.write_interim_plan(plan));
        let paths = plans.each_ref().map(|plan| folders.folder(plan).unwrap());
        std::fs::write(paths[2].join("case.json"), "").unwrap();
        folders.remove_displaced_plans(plans.into_iter().take(1));
        assert_eq!(paths.map(|path| path.join(PLAN).exists()), [true, false, true]);
    }
}
