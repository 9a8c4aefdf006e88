//! The search of a crash sweep, which looks for violations by rerunning a plan with added crashes.
//!
//! At *depth* 0, a node crashes at one point of its first incarnation. Each further depth adds a crash during
//! the recovery from the previous one. The search is breadth-first:
//!
//! 1. A run with a [`Probe`] lists the crash points, and the disk states that a crash at each can leave.
//! 2. Each state becomes a `Branch`: the crashes so far, plus one that leaves this state.
//! 3. Each branch is run, and its recovery supplies the points of the next depth.
//!
//! The result for a first crash point depends neither on which others are explored nor on threads.
//!
//! In the field names of the public types, `death` means a crash, `life` an incarnation, `image` a disk state
//! and `broken` violated.

use super::crash::SweptCrash;
use super::history::{Findings, History};
use super::survey::{Survey, first_incarnation, require_complete};
use super::{Job, Probe, ProbedIncarnation, Runner, Settings, SweepError, Tally};
use crate::plan::{Death, Plan, When};
use crate::sorted::SortedSet;
use crate::units::{Life, NodeId};
use crate::world::disk::State;
use crate::world::probe::{CrashImages, Point};
use std::ops::Range;

/// The number of runs in one batch: enough for any number of cores, while bounding memory use.
const JOBS_AT_ONCE: usize = 1_024;

/// A sequence of crashes to run.
#[derive(Clone, Debug)]
struct Branch {
    /// The index of the first crash's point among those explored.
    first_point: usize,
    /// A digest of the externally visible events between the first crash and the last, or 0 if there were
    /// none. Two branches with the same disk state can still differ in what other nodes have seen.
    output_digest: u128,
    history: History,
    /// Whether its recovery is crashed too, if the depth allows that.
    is_extended: bool,
}

/// Branches with equal keys behave alike, so only one of them needs to run. The key includes the first point,
/// because that point determines everything that happened before the first crash.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BranchKey {
    first_point: usize,
    output_digest: u128,
    last_crash_kind: Death,
    disk_state: State,
}

struct Explorer<'a> {
    plan: &'a Plan,
    /// The result of running the plan without added crashes.
    survey: &'a Survey,
    settings: &'a Settings,
    runner: &'a mut dyn Runner,
    visited: SortedSet<BranchKey>,
    /// The counts of all runs.
    tally: Tally,
    findings: Findings,
}

/// Explores a range of the crash points that `survey` found in a node's first incarnation. If the sweep stops
/// early, returns the partial tally and the reason.
pub fn explore(
    plan: &Plan,
    survey: &Survey,
    settings: &Settings,
    node: NodeId,
    points: Range<u64>,
    runner: &mut dyn Runner,
) -> (Tally, Option<SweepError>) {
    let mut explorer = Explorer {
        plan,
        survey,
        settings,
        runner,
        visited: SortedSet::new(),
        tally: Tally::default(),
        findings: Findings::default(),
    };
    let stopped = explorer.run_all_depths(node, points).err();
    let Findings { broken, cut, failed } = explorer.findings;
    (Tally { levels: explorer.tally.levels, broken, cut, failed }, stopped)
}

impl Explorer<'_> {
    fn run_all_depths(&mut self, node: NodeId, points: Range<u64>) -> Result<(), SweepError> {
        let mut branches = self.first_crashes(node, points)?;
        for depth in 0..=usize::from(self.settings.depth) {
            branches = self.run_depth(depth, branches)?;
        }
        Ok(())
    }

    /// One branch for each disk state that either kind of crash can leave at each of the points.
    fn first_crashes(&mut self, node: NodeId, points: Range<u64>) -> Result<Vec<Branch>, SweepError> {
        // One run without added crashes lists all points, and computes the disk states of the selected ones.
        let incarnation =
            ProbedIncarnation { images_of: points.clone(), ..first_incarnation(node, self.settings) };
        let job = Job { plan: self.plan.clone(), probe: Probe { life: Some(incarnation) } };
        let mut results = self.runner.run(vec![job]).ok_or(SweepError::Interrupted)?;
        let result = results.pop().expect("a job has a result")?;
        let all_points = require_complete(result)?.probed.points;
        let point_count = (points.end - points.start) as usize;
        let points_in_interval = all_points.partition_point(|point| point.time < self.settings.within.end);
        let selected = all_points.into_iter().skip(points.start as usize).take(point_count);
        let mut branches = Vec::new();
        for (first_point, point) in selected.enumerate() {
            // The disk does not change between a result and the next point, whose recoveries are therefore the same.
            let is_last = points.start as usize + first_point + 1 >= points_in_interval;
            let is_extended = is_last || !matches!(point.at, When::Result { .. });
            let root = Branch { first_point, output_digest: 0, history: History::default(), is_extended };
            self.add_branches(0, &root, point, &mut branches);
        }
        Ok(branches)
    }

    /// Runs the branches of one depth, and returns those of the next.
    fn run_depth(&mut self, depth: usize, branches: Vec<Branch>) -> Result<Vec<Branch>, SweepError> {
        let mut next = Vec::new();
        for batch in branches.chunks(JOBS_AT_ONCE) {
            let jobs = batch.iter().map(|branch| self.job(depth, branch)).collect();
            let results = self.runner.run(jobs).ok_or(SweepError::Interrupted)?;
            for (branch, result) in batch.iter().zip(results) {
                self.tally.level_mut(depth).runs += 1;
                let Some(result) = self.findings.add_run(self.plan, self.survey, &branch.history, result)
                else {
                    continue;
                };
                self.tally.level_mut(depth).late += u64::from(result.probed.late);
                for point in result.probed.points {
                    self.add_branches(depth + 1, branch, point, &mut next);
                }
            }
        }
        Ok(next)
    }

    /// The run of a branch. Unless it is at the last depth, it lists the points of the recovery from its last crash.
    fn job(&self, depth: usize, branch: &Branch) -> Job {
        let (node, Life(first_boot)) = branch.history.crashes[0].incarnation();
        let recovery = ProbedIncarnation {
            // Each added crash starts one more incarnation.
            life: Life(first_boot + branch.history.crashes.len() as u32),
            // List crash points only until the node has recovered.
            opening: true,
            // Report each disk state only at the first point that can leave it.
            once: true,
            ..first_incarnation(node, self.settings)
        };
        let has_next_depth = branch.is_extended && depth < usize::from(self.settings.depth);
        let probe = Probe { life: has_next_depth.then_some(recovery) };
        Job { plan: branch.history.added_to(self.plan), probe }
    }

    /// Adds a branch to `next` for each disk state that a crash at `point` can leave. Every first crash gets
    /// a branch. A crash during a recovery is skipped if an earlier branch has the same key, because the node
    /// would only repeat that branch's recovery.
    fn add_branches(&mut self, depth: usize, parent: &Branch, point: Point, next: &mut Vec<Branch>) {
        let depth_counts = self.tally.level_mut(depth);
        depth_counts.points += 1;
        let first_point = parent.first_point;
        // This is a digest of the externally visible events of the incarnation up to the point.
        let output_before_point = point.given_out;
        // At depth 0, `first_point` already determines the output. At later depths, the output of each
        // recovery is added. The rotation makes the digest depend on which recovery produced it.
        let output_digest =
            if depth == 0 { 0 } else { parent.output_digest.rotate_left(1) ^ output_before_point };
        for (kind, crash_images) in [(Death::Process, point.process), (Death::Power, point.power)] {
            let CrashImages { seen: image_count, images, more: exceeds_limit } = crash_images;
            depth_counts.images += image_count;
            depth_counts.beyond += u64::from(exceeds_limit);
            for (state, survivors) in images {
                let key = BranchKey { first_point, output_digest, last_crash_kind: kind, disk_state: state };
                // Keys of depth 0 are stored too, so that a recovery crash that changes nothing is skipped.
                let is_new = self.visited.insert(key);
                if depth == 0 || is_new {
                    let mut history = parent.history.clone();
                    // The added crash replaces any crash that the plan itself has at this point.
                    let instead_of = point.own.clone();
                    history.crashes.push(SweptCrash {
                        at: point.at,
                        death: kind,
                        survivors,
                        state,
                        instead_of,
                    });
                    next.push(Branch {
                        first_point,
                        output_digest,
                        history,
                        is_extended: parent.is_extended,
                    });
                }
            }
        }
    }
}
