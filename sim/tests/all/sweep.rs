//! Tests the crash sweep: a small group commit passes at every crash point, injected bugs are found, and each
//! finding is an ordinary plan.

use crate::support::{burst, quiet_plan};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;
use groundhog_sim::explore::sweep::{
    Job, JobResult, Level, Probe, ProbedIncarnation, Runner, Settings, Survey, SweepError, Tally, explore,
    struck,
};
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::plan::{Action, Death, DiskProfile, Fault, FaultKind, Phase, Plan, Survivors, When};
use groundhog_sim::run::{RunError, RunOptions, run, run_probed};
use groundhog_sim::streams::Act;
use groundhog_sim::units::{FaultId, Life, NodeId};
use groundhog_sim::world::probe::Point;
use std::ops::Range;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);

/// Eight messages of four streams at once, each sent four times, so that copies cross a restart; then one more of each.
fn plan_of(disk: DiskProfile) -> Plan {
    let mut plan = quiet_plan(2);
    plan.profile.disk = disk;
    plan.actions = (0..).zip(Class::ALL).map(|(id, class)| repeated_burst(id, class)).collect();
    plan.actions.extend((4..).zip(Class::ALL).map(|(id, class)| burst(id, 260_000, 0, 1, class, 1)));
    plan.quiesce_us = 230_000;
    plan.end_us = 400_000;
    plan
}

fn repeated_burst(id: u32, class: Class) -> Action {
    let mut action = burst(id, 50_000, SENDER.0, RECEIVER.0, class, 2);
    action.act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            (burst.every_us, burst.copies, burst.copy_every_us) = (0, 4, 40_000);
        }
    });
    action
}

/// A sweep runner that runs jobs sequentially.
struct SequentialRunner {
    invariants: InvariantSelection,
    /// The number of runs left before it is interrupted.
    left: usize,
    /// Whether to stop after the first violation.
    stops_at_first: bool,
    broken: bool,
}

impl SequentialRunner {
    fn all() -> Self {
        Self { invariants: InvariantSelection::All, left: usize::MAX, stops_at_first: false, broken: false }
    }
}

impl Runner for SequentialRunner {
    fn run(&mut self, jobs: Vec<Job>) -> Option<Vec<Result<JobResult, RunError>>> {
        if self.stops_at_first && self.broken {
            return None;
        }
        let mut all = Vec::new();
        for job in jobs {
            if self.left == 0 {
                return None;
            }
            self.left -= 1;
            let mut options = RunOptions::default();
            options.ledger.invariants = self.invariants.clone();
            options.ledger.unhashed = true;
            all.push(job.run(options));
            self.broken |= all.iter().flatten().any(|done| !done.violations.is_empty());
        }
        Some(all)
    }
}

fn settings(depth: u8) -> Settings {
    Settings { depth, ..Settings::default() }
}

/// Explores these crash points of `node` to `depth`, and asserts that all pass.
fn explore_checked(plan: &Plan, node: NodeId, points: Range<u64>, depth: u8) -> Vec<Level> {
    let holds = Survey::default();
    let (tally, stopped) =
        explore(plan, &holds, &settings(depth), node, points, &mut SequentialRunner::all());
    assert_eq!(stopped, None);
    assert!(tally.held() && tally.levels.iter().all(|level| level.beyond == 0), "{tally:#?}");
    tally.levels
}

/// Explores every crash point of both nodes' first incarnations, with every crash image. Returns the numbers
/// of points, images and runs.
fn every_point(disk: DiskProfile) -> (u64, u64, u64) {
    let plan = plan_of(disk);
    let Survey { nodes, broken } =
        Survey::of(&plan, &settings(0), &mut SequentialRunner::all()).expect("it runs");
    assert_eq!(broken, []);
    let mut all = Tally::default();
    for node in &nodes {
        let count = node.at_operations + node.at_steps;
        assert_eq!(count, node.points.end - node.points.start);
        assert!(node.at_operations <= 3 * node.operations);
        let levels = explore_checked(&plan, node.node, node.points.clone(), 0);
        assert_eq!(levels[0].points, count, "N of N");
        assert_eq!(levels[0].images, levels[0].runs, "each image is one run");
        all.add(Tally { levels, ..Tally::default() });
    }
    let Level { points, images, runs, .. } = all.levels[0];
    (points, images, runs)
}

#[test]
fn every_point_of_a_group_commit_holds_on_a_strict_disk() {
    let (points, images, runs) = every_point(DiskProfile::Strict);
    println!("{points} points, {images} images, {runs} runs");
    assert!(points >= 280, "points were lost: {points} of 280");
    assert!(images >= 1_459, "images were lost: {images} of 1,459");
}

#[test]
fn every_point_of_a_group_commit_holds_on_an_ordered_disk() {
    let (points, images, runs) = every_point(DiskProfile::Ordered);
    println!("{points} points, {images} images, {runs} runs");
    assert!(points >= 280, "points were lost: {points} of 280");
    assert!(images >= 983, "images were lost: {images} of 983");
}

/// The crash points of a node's first incarnation.
fn points(plan: &Plan, node: NodeId) -> Vec<Point> {
    let life = ProbedIncarnation {
        node,
        life: Life(0),
        opening: false,
        images_of: 0..u64::MAX,
        once: false,
        most_images: 1_000,
    };
    let probe = Probe { life: Some(life) };
    run_probed(plan, RunOptions::default(), probe).expect("the plan runs").1.points
}

fn at_step(point: &Point, wanted: Step, wanted_count: u32) -> bool {
    matches!(point.at, When::Step { step, count, .. } if step == wanted && count == wanted_count)
}

#[test]
fn nested_crashes_during_recovery_pass_and_keep_their_coverage() {
    let mut levels = Tally::default();
    for (disk, step) in [(DiskProfile::Strict, Step::Renamed), (DiskProfile::Ordered, Step::Marked)] {
        let plan = plan_of(disk);
        let all = points(&plan, RECEIVER);
        let number = all.iter().position(|point| at_step(point, step, 2)).expect("two of four") as u64;
        levels.add(Tally {
            levels: explore_checked(&plan, RECEIVER, number..number + 1, 2),
            ..Tally::default()
        });
    }
    println!("{:#?}", levels.levels);
    assert_eq!(levels.levels.len(), 3);
    assert_eq!(levels.levels[0].points, 2);
    for (level, (points, images, runs)) in
        levels.levels.iter().zip([(2, 14, 14), (1_503, 3_321, 63), (7_259, 15_694, 16)])
    {
        assert!(level.points >= points, "points were lost: {level:?}");
        assert!(level.images >= images, "images were lost: {level:?}");
        assert!(level.runs >= runs, "images were lost: {level:?}");
        assert_eq!(level.late, 0, "each recovery is over before quiescence");
    }
}

#[test]
fn probing_does_not_change_the_fingerprint() {
    let plan = plan_of(DiskProfile::Strict);
    let alone = run(&plan, RunOptions::default()).expect("the plan runs");
    for node in [SENDER, RECEIVER] {
        for (life, opening) in [(Life(0), false), (Life(0), true), (Life(1), true)] {
            let life = ProbedIncarnation {
                node,
                life,
                opening,
                images_of: 0..u64::MAX,
                once: opening,
                most_images: 9,
            };
            let probe = Probe { life: Some(life) };
            let (seen, _) = run_probed(&plan, RunOptions::default(), probe).expect("the plan runs");
            assert_eq!(seen.fingerprint, alone.fingerprint);
        }
    }
}

#[test]
fn crash_points_record_output_only_after_the_store_has_opened() {
    let all = points(&plan_of(DiskProfile::Strict), SENDER);
    let opened = all.iter().position(|point| at_step(point, Step::Opened, 1)).expect("it opens");
    assert!(all[..=opened].iter().all(|point| point.given_out == 0));
    let last = all.last().expect("points").given_out;
    assert!(last != 0 && all.iter().filter(|point| point.given_out != last).count() > opened);
}

fn crash(id: u32, at: When, death: Death, survivors: Option<Survivors>) -> Fault {
    let kind = FaultKind::Crash { node: RECEIVER, death, down_us: 20_000, survivors };
    Fault { id: FaultId(id), at, until_us: None, kind }
}

#[test]
fn a_plans_survivors_determine_the_crash_image() {
    let mut plan = plan_of(DiskProfile::Strict);
    let all = points(&plan, RECEIVER);
    let point = all.iter().max_by_key(|point| point.power.images.len()).expect("points");
    assert!(point.power.images.len() >= 8 && !point.power.more);
    for (state, survivors) in &point.power.images {
        plan.faults = vec![crash(4, point.at, Death::Power, Some(survivors.clone()))];
        let again = Plan::from_json(&plan.to_json()).expect("the plan is read back");
        assert_eq!(again, plan);
        let (outcome, probed) = run_probed(&again, RunOptions::default(), Probe::default()).expect("it runs");
        assert!(outcome.held(), "{:?}", outcome.violations);
        let [death] = probed.deaths[..] else { panic!("one crash: {:?}", probed.deaths) };
        assert_eq!((death.fault, death.of, death.state), (FaultId(4), survivors.of, *state));
    }
}

#[test]
fn a_crash_without_survivors_omits_the_field_and_is_not_probed() {
    let mut plan = plan_of(DiskProfile::Strict);
    plan.faults = vec![crash(0, When::Time { us: 56_000 }, Death::Power, None)];
    assert!(!plan.to_json().contains("survivors"));
    let (outcome, probed) = run_probed(&plan, RunOptions::default(), Probe::default()).expect("it runs");
    assert_eq!((outcome.counted("deaths", "power-failure"), probed.deaths), (1, Vec::new()));
}

#[test]
fn invalid_survivors_are_rejected() {
    let survivors = |of, kept| Some(Survivors { of, kept });
    for (survivors, why) in [
        (survivors(3, vec![1, 0]), "not in order"),
        (survivors(3, vec![1, 1]), "listed twice"),
        (survivors(3, vec![3]), "not below the number of changes, 3"),
        (survivors(u32::MAX, vec![]), "more than"),
    ] {
        let mut plan = plan_of(DiskProfile::Strict);
        plan.faults = vec![crash(0, When::Time { us: 1 }, Death::Power, survivors)];
        let error = plan.check().expect_err(why).to_string();
        assert!(error.contains("fault 0") && error.contains(why), "{error}");
    }
}

#[test]
fn a_sweep_replaces_a_planned_crash_only_at_the_same_point() {
    let mut plan = plan_of(DiskProfile::Strict);
    let operation = |operation, phase| When::Operation { node: RECEIVER, life: Life(0), operation, phase };
    plan.faults = vec![crash(3, operation(30, Phase::After), Death::Process, None)];
    let all = points(&plan, RECEIVER);
    let last = all.last().expect("points");
    assert_eq!((last.at, &last.own[..]), (operation(30, Phase::After), &[FaultId(3)][..]));
    let from = all.len() as u64 - 4;
    let levels = explore_checked(&plan, RECEIVER, from..all.len() as u64, 0);
    assert_eq!(levels[0].points, 4);
    assert!(levels[0].runs >= 8);
}

#[test]
fn a_sweep_can_be_interrupted_and_its_parts_add_up() {
    let plan = plan_of(DiskProfile::Strict);
    let whole = explore_checked(&plan, RECEIVER, 60..66, 1);
    let mut interrupted = SequentialRunner { left: 9, ..SequentialRunner::all() };
    let (_, stopped) = explore(&plan, &Survey::default(), &settings(1), RECEIVER, 60..66, &mut interrupted);
    assert_eq!(stopped, Some(SweepError::Interrupted));
    let mut sum = Tally::default();
    for part in [60..62, 62..65, 65..66] {
        sum.add(Tally { levels: explore_checked(&plan, RECEIVER, part, 1), ..Tally::default() });
    }
    assert_eq!(sum.levels, whole);
}

/// Sweeps a plan with this injected bug, and returns the plan for the first crash point that violates
/// `invariant`.
fn first_failing_plan(bug: &str, invariant: &str, node: NodeId, depth: u8) -> Plan {
    let mut plan = plan_of(DiskProfile::Strict);
    plan.bugs = vec![bug.to_owned()];
    // A few images per crash are enough to find an injected bug, although there are thousands of torn ones.
    let settings = Settings { most_images: 40, ..settings(depth) };
    let invariants = InvariantSelection::Ids([invariant.to_owned()].into());
    let mut runner = SequentialRunner { invariants, stops_at_first: true, ..SequentialRunner::all() };
    let survey = Survey::of(&plan, &settings, &mut runner).expect("it runs");
    assert_eq!(survey.broken, [], "there is no violation without a crash");
    let points = survey.nodes.iter().find(|swept| swept.node == node).expect("it has points").points.clone();
    for number in points {
        let (tally, _) = explore(&plan, &survey, &settings, node, number..number + 1, &mut runner);
        assert_eq!(tally.failed, None);
        if let Some(broken) = tally.broken.get(invariant) {
            return struck(&plan, &broken.deaths);
        }
    }
    panic!("{bug} is not found");
}

#[test]
fn a_bug_is_found_by_a_crash_point_and_the_plan_written_for_it_fails_again() {
    for (bug, invariant, node, depth) in [
        ("no-flush-before-rename", "streams/old-or-new", RECEIVER, 0),
        ("no-directory-flush", "streams/old-or-new", RECEIVER, 0),
        ("early-release", "streams/at-most-once", RECEIVER, 0),
        ("lease-written-after-exposure", "streams/one-digest", SENDER, 0),
        ("one-flush-for-marker-and-record", "store/markers", RECEIVER, 0),
        ("memory-store-after-restart", "streams/at-most-once", RECEIVER, 0),
        ("ancestors-not-flushed", "streams/old-or-new", RECEIVER, 0),
        ("mark-before-flush-at-open", "store/markers", RECEIVER, 1),
    ] {
        let plan = first_failing_plan(bug, invariant, node, depth);
        let plan = Plan::from_json(&plan.to_json()).expect("an ordinary plan");
        let outcome = run(&plan, RunOptions::default()).expect("the plan runs");
        assert!(
            outcome.violations.iter().any(|violation| violation.invariant == invariant),
            "{bug}: {:?}",
            plan.faults
        );
        let without_bug = Plan { bugs: Vec::new(), ..plan };
        assert!(run(&without_bug, RunOptions::default()).expect("the plan runs").held(), "{bug}");
    }
}

#[test]
fn a_violation_without_a_crash_is_reported_once_and_not_at_every_point() {
    let mut plan = plan_of(DiskProfile::Strict);
    let nobody = Settings { nodes: vec![NodeId(2)], ..settings(0) };
    let refused = Survey::of(&plan, &nobody, &mut SequentialRunner::all());
    assert_eq!(refused, Err(SweepError::NoNode(NodeId(2))));
    plan.bugs = vec!["early-release".to_owned()];
    let survey = Survey::of(&plan, &settings(0), &mut SequentialRunner::all()).expect("it runs");
    assert!(survey.breaks("commit/release"));
    let (tally, _) = explore(&plan, &survey, &settings(0), RECEIVER, 80..90, &mut SequentialRunner::all());
    assert!(!tally.broken.is_empty() && !tally.broken.contains_key("commit/release"), "{tally:?}");
}
