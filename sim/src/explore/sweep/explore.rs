//! Crashes a node at a range of points in its first incarnation, and sweeps the recoveries that follow.
//!
//! The result for a point depends neither on the other points explored with it nor on threads. A plan with
//! added crashes is an ordinary plan, which can be run, shrunk and stored without the sweep.

use super::survey::{Survey, first_life, require_complete};
use super::{Job, JobResult, Probe, ProbedIncarnation, Runner, Settings, SweepError, SweepFinding, Tally};
use crate::outcome::Cut;
use crate::plan::{Death, Fault, FaultKind, Phase, Plan, Survivors, When};
use crate::run::RunError;
use crate::units::{FaultId, Life, NodeId};
use crate::world::disk::State;
use crate::world::probe::{CrashImages, ObservedCrash, Point};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

/// The number of runs in one batch: enough for any number of cores, while bounding memory use.
const JOBS_AT_ONCE: usize = 1_024;

/// How long a node stays down after a crash that a sweep adds, in microseconds.
pub const DOWN_US: u64 = 20_000;

/// A crash that a sweep adds to a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SweptCrash {
    /// Where it strikes.
    pub at: When,
    /// The kind of crash.
    pub death: Death,
    /// The disk changes that survive.
    pub survivors: Survivors,
    /// The disk state that the probe predicted.
    pub state: State,
    /// The plan's own crashes at the same point, which this one replaces.
    pub instead_of: Vec<FaultId>,
}

impl SweptCrash {
    /// The node and incarnation that it ends.
    fn life(&self) -> (NodeId, Life) {
        self.at.life().expect("a swept crash has a trigger in an incarnation")
    }
}

impl fmt::Display for SweptCrash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, Life(life)) = self.life();
        let death = self.death.id().replace('-', " ");
        write!(f, "{death} of {node} in boot {life} ")?;
        match self.at {
            When::Operation { operation, phase, .. } => {
                let phase = match phase {
                    Phase::Before => "before",
                    Phase::Partly => "within",
                    Phase::After => "after",
                };
                write!(f, "{phase} operation {operation}")?;
            }
            When::Step { step, count, .. } => write!(f, "at step {} {count}", step.id())?,
            When::Time { .. } | When::Poll { .. } => unreachable!("a sweep strikes at operations and steps"),
        }
        match self.survivors.of {
            0 => Ok(()),
            of => write!(f, ", keeping {} of {of} changes", self.survivors.kept.len()),
        }
    }
}

/// Returns the plan with these crashes added.
pub fn struck(plan: &Plan, deaths: &[SweptCrash]) -> Plan {
    let ids = first_free_id(plan)..;
    let mut plan = plan.clone();
    plan.faults.retain(|fault| !deaths.iter().any(|death| death.instead_of.contains(&fault.id)));
    for (death, id) in deaths.iter().zip(ids) {
        let survivors = Some(death.survivors.clone());
        let kind = FaultKind::Crash { node: death.life().0, death: death.death, down_us: DOWN_US, survivors };
        plan.faults.push(Fault { id: FaultId(id), at: death.at, until_us: None, kind });
    }
    plan
}

/// An id above those of all faults in the plan.
fn first_free_id(plan: &Plan) -> u32 {
    plan.faults.iter().map(|fault| fault.id.0.saturating_add(1)).max().unwrap_or(0)
}

/// A sequence of crashes to run.
#[derive(Clone, Debug)]
struct Branch {
    /// The index of the first crash's point among those explored.
    first: usize,
    /// A digest of the externally visible events of the later incarnations, or 0 if there were none.
    given_out: u128,
    deaths: Vec<SweptCrash>,
}

struct Explorer<'a> {
    plan: &'a Plan,
    survey: &'a Survey,
    settings: &'a Settings,
    runner: &'a mut dyn Runner,
    /// The branches taken so far, by first point, digest of visible events, kind of the last crash and disk
    /// state.
    visited: BTreeSet<(usize, u128, Death, State)>,
    tally: Tally,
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
    let mut explorer =
        Explorer { plan, survey, settings, runner, visited: BTreeSet::new(), tally: Tally::default() };
    let stopped = explorer.all(node, points).err();
    (explorer.tally, stopped)
}

impl Explorer<'_> {
    fn all(&mut self, node: NodeId, points: Range<u64>) -> Result<(), SweepError> {
        let mut branches = self.first_crashes(node, points)?;
        for depth in 0..=usize::from(self.settings.depth) {
            branches = self.run_depth(depth, branches)?;
        }
        Ok(())
    }

    /// One branch for each disk state that either kind of crash can leave at each of the points.
    fn first_crashes(&mut self, node: NodeId, points: Range<u64>) -> Result<Vec<Branch>, SweepError> {
        let life = ProbedIncarnation { images_of: points.clone(), ..first_life(node, self.settings) };
        let job = Job { plan: self.plan.clone(), probe: Probe { life: Some(life) } };
        let done = self.runner.run(vec![job]).ok_or(SweepError::Interrupted)?.pop();
        let seen = require_complete(done.expect("a job has a result")?)?.probed.points;
        let mut branches = Vec::new();
        let struck = seen.into_iter().skip(points.start as usize).take((points.end - points.start) as usize);
        for (first, point) in struck.enumerate() {
            self.branch(0, &Branch { first, given_out: 0, deaths: Vec::new() }, point, &mut branches);
        }
        Ok(branches)
    }

    /// Runs the branches of one depth, and returns those of the next.
    fn run_depth(&mut self, depth: usize, branches: Vec<Branch>) -> Result<Vec<Branch>, SweepError> {
        let mut next = Vec::new();
        for batch in branches.chunks(JOBS_AT_ONCE) {
            let jobs = batch.iter().map(|branch| self.job(depth, branch)).collect();
            let done = self.runner.run(jobs).ok_or(SweepError::Interrupted)?;
            for (branch, done) in batch.iter().zip(done) {
                self.tally.level(depth).runs += 1;
                for point in self.tally_run(depth, branch, done) {
                    self.branch(depth + 1, branch, point, &mut next);
                }
            }
        }
        Ok(next)
    }

    fn job(&self, depth: usize, branch: &Branch) -> Job {
        let (node, Life(life)) = branch.deaths[0].life();
        let life = Life(life + branch.deaths.len() as u32);
        let recovery =
            ProbedIncarnation { life, opening: true, once: true, ..first_life(node, self.settings) };
        let life = (depth < usize::from(self.settings.depth)).then_some(recovery);
        Job { plan: struck(self.plan, &branch.deaths), probe: Probe { life } }
    }

    /// Adds a run's result to the tally. Returns the crash points of its recovery, or none if the run failed.
    fn tally_run(&mut self, depth: usize, branch: &Branch, done: Result<JobResult, RunError>) -> Vec<Point> {
        let is_mispredicted =
            done.as_ref().is_ok_and(|done| !self.crashes_match_prediction(branch, &done.probed.deaths));
        let tally = &mut self.tally;
        let finding = |saw: String| SweepFinding { runs: 0, deaths: branch.deaths.clone(), saw };
        let JobResult { violations, cut, probed } = match done {
            Ok(done) => done,
            Err(error) => {
                tally.failed.get_or_insert_with(|| finding(error.to_string())).runs += 1;
                return Vec::new();
            }
        };
        let mut invariants = BTreeSet::new();
        let new_violations = violations.iter().filter(|violation| !self.survey.breaks(violation.invariant));
        for violation in new_violations.filter(|violation| invariants.insert(violation.invariant)) {
            let known = tally.broken.entry(violation.invariant.to_owned());
            let saw = || format!("{} at {}", violation.saw, violation.at);
            known.or_insert_with(|| finding(saw())).runs += 1;
        }
        if let Some(cut) = cut {
            tally.cut.get_or_insert_with(|| finding(describe_cut(&cut))).runs += 1;
        } else if is_mispredicted {
            let saw = "a planned crash did not occur, or left an unexpected disk image".to_owned();
            tally.failed.get_or_insert_with(|| finding(saw)).runs += 1;
        } else if invariants.is_empty() {
            tally.level(depth).late += u64::from(probed.late);
            return probed.points;
        }
        Vec::new()
    }

    /// Whether every crash occurred and left the predicted state.
    fn crashes_match_prediction(&self, branch: &Branch, seen: &[ObservedCrash]) -> bool {
        let ids = (first_free_id(self.plan)..).map(FaultId);
        let predicted = branch.deaths.iter().zip(ids).map(|(death, fault)| {
            let SweptCrash { survivors, state, .. } = death;
            ObservedCrash { fault, of: survivors.of, state: *state }
        });
        if self.plan.protection.is_external() {
            // Its files may contain random bytes, so states cannot be compared between runs.
            return predicted
                .map(|crash| (crash.fault, crash.of))
                .eq(seen.iter().map(|crash| (crash.fault, crash.of)));
        }
        predicted.eq(seen.iter().copied())
    }

    /// Adds the branches for one crash point. Below depth 0, those that were already visited are skipped.
    fn branch(&mut self, depth: usize, from: &Branch, point: Point, next: &mut Vec<Branch>) {
        let level = self.tally.level(depth);
        level.points += 1;
        let given_out = if depth == 0 { 0 } else { from.given_out.rotate_left(1) ^ point.given_out };
        for (death, left) in [(Death::Process, point.process), (Death::Power, point.power)] {
            let CrashImages { seen, images, more } = left;
            level.images += seen;
            level.beyond += u64::from(more);
            for (state, survivors) in images {
                let is_new = self.visited.insert((from.first, given_out, death, state));
                if depth == 0 || is_new {
                    let mut deaths = from.deaths.clone();
                    let instead_of = point.own.clone();
                    deaths.push(SweptCrash { at: point.at, death, survivors, state, instead_of });
                    next.push(Branch { first: from.first, given_out, deaths });
                }
            }
        }
    }
}

fn describe_cut(cut: &Cut) -> String {
    match cut {
        Cut::Polls { limit, .. } => format!("a run used more than {limit} polls"),
        Cut::Livelock { limit, .. } => format!("a run used more than {limit} polls at one instant"),
        Cut::Memory { limit_bytes } => format!("the process held more than {limit_bytes} bytes"),
        Cut::Watchdog { limit_ms } => format!("a run took more than {limit_ms} ms of real time"),
        Cut::Interrupted => "it was interrupted".to_owned(),
    }
}
