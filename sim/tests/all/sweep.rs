//! Tests the crash sweep: a small group commit passes at every crash point, injected bugs are found, and each
//! finding is an ordinary plan.

use crate::support::{RECEIVER, SENDER, burst, idle_plan, outcome_of};
use groundhog_core::explore::sweep::{
    Job, JobResult, Level, Probe, ProbedIncarnation, Runner, Settings, Survey, SweepError, Tally, explore,
};
use groundhog_core::plan::crash_model::CrashModel;
use groundhog_core::plan::fault::{Death, Fault, FaultKind, Phase, Survivors, When};
use groundhog_core::world::probe::Point;
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::plan::{Action, DiskProfile, Plan};
use groundhog_sim::run::{RunError, RunOptions, run_probed};
use groundhog_sim::units::{FaultId, Life, NodeId};
use std::ops::Range;

/// Depths of a sweep: how many further crashes strike during the recoveries from the first.
const NO_NESTING: u8 = 0;
const ONE_NESTED_CRASH: u8 = 1;
const TWO_NESTED_CRASHES: u8 = 2;

/// Eight messages of four streams at once, each sent four times, so that copies cross a restart; then one
/// more of each.
fn group_commit_plan(disk: DiskProfile) -> Plan {
    let mut plan = idle_plan(2);
    plan.profile.disk = disk;
    plan.actions = (0..).zip(Class::ALL).map(|(id, class)| repeated_burst(id, class)).collect();
    plan.actions.extend((4..).zip(Class::ALL).map(|(id, class)| burst(1, class).at_us(260_000).with_id(id)));
    plan.quiesce_us = 230_000;
    plan.end_us = 400_000;
    plan
}

fn repeated_burst(id: u32, class: Class) -> Action {
    burst(2, class).at_us(50_000).every_us(0).copies(4).copy_every_us(40_000).with_id(id)
}

struct SequentialRunner {
    invariants: InvariantSelection,
    /// The number of runs left before it is interrupted.
    runs_left: usize,
    stops_at_first: bool,
    found_violation: bool,
}

impl SequentialRunner {
    fn with_all_invariants() -> Self {
        Self {
            invariants: InvariantSelection::All,
            runs_left: usize::MAX,
            stops_at_first: false,
            found_violation: false,
        }
    }
}

impl Runner for SequentialRunner {
    fn run(&mut self, jobs: Vec<Job>) -> Option<Vec<Result<JobResult, RunError>>> {
        if self.stops_at_first && self.found_violation {
            return None;
        }
        let mut results = Vec::new();
        for job in jobs {
            if self.runs_left == 0 {
                return None;
            }
            self.runs_left -= 1;
            let mut options = RunOptions::default();
            options.ledger.invariants = self.invariants.clone();
            options.ledger.unhashed = true;
            results.push(job.run(options));
            self.found_violation |= results.iter().flatten().any(|result| !result.violations.is_empty());
        }
        Some(results)
    }
}

fn settings_with_depth(depth: u8) -> Settings {
    Settings { depth, ..Settings::default() }
}

/// Explores these crash points of `node` to `depth`, and asserts that all pass.
fn explore_checked(plan: &Plan, node: NodeId, points: Range<u64>, depth: u8) -> Tally {
    let mut runner = SequentialRunner::with_all_invariants();
    let settings = settings_with_depth(depth);
    let (tally, stopped) = explore(plan, &Survey::default(), &settings, node, points, &mut runner);
    assert_eq!(stopped, None);
    assert!(tally.has_passed() && tally.levels.iter().all(|level| level.beyond == 0), "{tally:#?}");
    tally
}

/// Explores every crash point of both nodes' first incarnations, with every crash image. Returns the numbers
/// of points, images and runs.
fn explore_every_point(disk: DiskProfile) -> (u64, u64, u64) {
    let plan = group_commit_plan(disk);
    let Survey { nodes, broken } =
        Survey::of(&plan, &settings_with_depth(NO_NESTING), &mut SequentialRunner::with_all_invariants())
            .expect("it runs");
    assert_eq!(broken, []);
    let mut total = Tally::default();
    for node in &nodes {
        let count = node.points.end - node.points.start;
        assert!(node.at_operations + node.at_steps < count, "some points follow results");
        assert!(node.at_operations <= 3 * node.operations);
        let tally = explore_checked(&plan, node.node, node.points.clone(), NO_NESTING);
        assert_eq!(tally.levels[0].points, count, "every point is explored");
        assert_eq!(tally.levels[0].images, tally.levels[0].runs, "each image is one run");
        total.add(tally);
    }
    let Level { points, images, runs, .. } = total.levels[0];
    (points, images, runs)
}

#[test]
fn every_point_of_a_group_commit_holds_on_a_strict_disk() {
    let (points, images, runs) = explore_every_point(DiskProfile::Strict);
    println!("{points} points, {images} images, {runs} runs");
    // The lower bounds detect a sweep that silently covers less than it used to.
    assert!(points >= 280, "points were lost: {points} of 280");
    assert!(images >= 1_459, "images were lost: {images} of 1,459");
}

#[test]
#[ignore = "exhaustive: repeats the sweep above on a disk with fewer crash states"]
fn exhaustive_every_point_of_a_group_commit_holds_on_an_ordered_disk() {
    let (points, images, runs) = explore_every_point(DiskProfile::Ordered);
    println!("{points} points, {images} images, {runs} runs");
    assert!(points >= 280, "points were lost: {points} of 280");
    assert!(images >= 983, "images were lost: {images} of 983");
}

/// The crash points of a node's first incarnation.
fn crash_points(plan: &Plan, node: NodeId) -> Vec<Point> {
    let life = ProbedIncarnation {
        node,
        life: Life(0),
        opening: false,
        images_of: 0..u64::MAX,
        once: false,
        most_images: 1_000,
    };
    let probe = Probe { life: Some(life) };
    let (_, probed) = run_probed(plan, RunOptions::default(), probe).expect("the plan runs");
    probed.points
}

fn is_at_step(point: &Point, wanted: Step, wanted_count: u32) -> bool {
    matches!(point.at, When::Step { step, count, .. } if step == wanted && count == wanted_count)
}

#[test]
fn nested_crashes_during_recovery_pass_and_keep_their_coverage() {
    let mut total = Tally::default();
    for (disk, step) in [(DiskProfile::Strict, Step::Renamed), (DiskProfile::Ordered, Step::Marked)] {
        let plan = Plan { crashes: CrashModel::oldest(), ..group_commit_plan(disk) };
        let points = crash_points(&plan, RECEIVER);
        let index =
            points.iter().position(|point| is_at_step(point, step, 2)).expect("the step is reached twice")
                as u64;
        total.add(explore_checked(&plan, RECEIVER, index..index + 1, TWO_NESTED_CRASHES));
    }
    println!("{:#?}", total.levels);
    assert_eq!(total.levels.len(), 3);
    assert_eq!(total.levels[0].points, 2);
    // The least that each depth must cover.
    struct Minimum {
        points: u64,
        images: u64,
        runs: u64,
    }
    let minimums = [
        Minimum { points: 2, images: 14, runs: 14 },
        Minimum { points: 1_503, images: 3_321, runs: 63 },
        Minimum { points: 7_259, images: 15_694, runs: 16 },
    ];
    for (level, Minimum { points, images, runs }) in total.levels.iter().zip(minimums) {
        assert!(level.points >= points, "points were lost: {level:?}");
        assert!(level.images >= images, "images were lost: {level:?}");
        assert!(level.runs >= runs, "runs were lost: {level:?}");
        assert_eq!(level.late, 0, "each recovery is over before quiescence");
    }
}

#[test]
fn probing_does_not_change_the_fingerprint() {
    let plan = group_commit_plan(DiskProfile::Strict);
    let unprobed = outcome_of(&plan);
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
            let (probed_outcome, _) = run_probed(&plan, RunOptions::default(), probe).expect("the plan runs");
            assert_eq!(probed_outcome.fingerprint, unprobed.fingerprint);
        }
    }
}

#[test]
fn crash_points_record_output_only_after_the_store_has_opened() {
    let points = crash_points(&group_commit_plan(DiskProfile::Strict), SENDER);
    let opened_index = points.iter().position(|point| is_at_step(point, Step::Opened, 1)).expect("it opens");
    assert!(points[..=opened_index].iter().all(|point| point.given_out == 0));
    let final_output = points.last().expect("points").given_out;
    assert!(
        final_output != 0
            && points.iter().filter(|point| point.given_out != final_output).count() > opened_index
    );
}

fn receiver_crash(id: FaultId, at: When, death: Death, survivors: Option<Survivors>) -> Fault {
    let kind = FaultKind::Crash { node: RECEIVER, death, down_us: 20_000, survivors };
    Fault::new(id, at, kind, None)
}

#[test]
fn a_plans_survivors_determine_the_crash_image() {
    let mut plan = group_commit_plan(DiskProfile::Strict);
    let points = crash_points(&plan, RECEIVER);
    let point = points.iter().max_by_key(|point| point.power.images.len()).expect("points");
    assert!(point.power.images.len() >= 8 && !point.power.more);
    for (state, survivors) in &point.power.images {
        plan.faults = vec![receiver_crash(FaultId(4), point.at, Death::Power, Some(survivors.clone()))];
        let read_back = Plan::from_json(&plan.to_json()).expect("the plan is read back");
        assert_eq!(read_back, plan);
        let (outcome, probed) =
            run_probed(&read_back, RunOptions::default(), Probe::default()).expect("it runs");
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        let [crash] = probed.deaths[..] else { panic!("one crash: {:?}", probed.deaths) };
        assert_eq!((crash.fault, crash.of, crash.state), (FaultId(4), survivors.of, *state));
    }
}

#[test]
fn a_crash_without_survivors_omits_the_field_and_is_not_probed() {
    let mut plan = group_commit_plan(DiskProfile::Strict);
    plan.faults = vec![receiver_crash(FaultId(0), When::Time { us: 56_000 }, Death::Power, None)];
    assert!(!plan.to_json().contains("survivors"));
    let (outcome, probed) = run_probed(&plan, RunOptions::default(), Probe::default()).expect("it runs");
    assert_eq!((outcome.counted("deaths", "power-failure"), probed.deaths), (1, Vec::new()));
}

#[test]
fn invalid_survivors_are_rejected() {
    for (survivors, expected_error) in [
        (Some(Survivors { of: 3, kept: vec![1, 0] }), "not in order"),
        (Some(Survivors { of: 3, kept: vec![1, 1] }), "listed twice"),
        (Some(Survivors { of: 3, kept: vec![3] }), "not below the number of changes, 3"),
        (Some(Survivors { of: u32::MAX, kept: vec![] }), "more than"),
    ] {
        let mut plan = group_commit_plan(DiskProfile::Strict);
        plan.faults = vec![receiver_crash(FaultId(0), When::Time { us: 1 }, Death::Power, survivors)];
        let error = plan.check().expect_err(expected_error).to_string();
        assert!(error.contains("fault 0") && error.contains(expected_error), "{error}");
    }
}

#[test]
fn a_sweep_replaces_a_planned_crash_only_at_the_same_point() {
    let mut plan = group_commit_plan(DiskProfile::Strict);
    let operation = |operation, phase| When::Operation { node: RECEIVER, life: Life(0), operation, phase };
    plan.faults = vec![receiver_crash(FaultId(3), operation(30, Phase::After), Death::Process, None)];
    let points = crash_points(&plan, RECEIVER);
    let last = points.last().expect("points");
    // The planned crash ends the boot, so it is at the last point.
    assert_eq!((last.at, &last.own[..]), (operation(30, Phase::After), &[FaultId(3)][..]));
    let first_index = points.len() as u64 - 4;
    let levels = explore_checked(&plan, RECEIVER, first_index..points.len() as u64, NO_NESTING).levels;
    assert_eq!(levels[0].points, 4);
    assert!(levels[0].runs >= 8);
}

#[test]
fn a_sweep_can_be_interrupted_and_its_parts_add_up() {
    let plan = group_commit_plan(DiskProfile::Strict);
    let whole = explore_checked(&plan, RECEIVER, 60..66, ONE_NESTED_CRASH);
    let mut interrupted = SequentialRunner { runs_left: 9, ..SequentialRunner::with_all_invariants() };
    let settings = settings_with_depth(ONE_NESTED_CRASH);
    let (_, stopped) = explore(&plan, &Survey::default(), &settings, RECEIVER, 60..66, &mut interrupted);
    assert_eq!(stopped, Some(SweepError::Interrupted));
    let mut sum = Tally::default();
    for part in [60..62, 62..65, 65..66] {
        sum.add(explore_checked(&plan, RECEIVER, part, ONE_NESTED_CRASH));
    }
    assert_eq!(sum.levels, whole.levels);
}

/// Sweeps a plan with this injected bug, and returns the plan for the first crash point that violates
/// `invariant`.
fn first_failing_plan(bug: &str, invariant: &str, node: NodeId, depth: u8) -> Plan {
    let mut plan = group_commit_plan(DiskProfile::Strict);
    plan.bugs = vec![bug.to_owned()];
    // A few images per crash are enough to find an injected bug, although there are thousands of torn ones.
    let settings = Settings { most_images: 40, ..settings_with_depth(depth) };
    let invariants = InvariantSelection::Ids([invariant.to_owned()].into());
    let mut runner =
        SequentialRunner { invariants, stops_at_first: true, ..SequentialRunner::with_all_invariants() };
    let survey = Survey::of(&plan, &settings, &mut runner).expect("it runs");
    assert_eq!(survey.broken, [], "there is no violation without a crash");
    let points = survey.nodes.iter().find(|swept| swept.node == node).expect("it has points").points.clone();
    for index in points {
        let (tally, _) = explore(&plan, &survey, &settings, node, index..index + 1, &mut runner);
        assert_eq!(tally.failed, None);
        if let Some(finding) = tally.broken.get(invariant) {
            return finding.history.added_to(&plan);
        }
    }
    panic!("{bug} is not found");
}

#[test]
fn a_bug_is_found_by_a_crash_point_and_the_plan_written_for_it_fails_again() {
    assert_found(&[
        ("no-directory-flush", "streams/old-or-new", RECEIVER, NO_NESTING),
        ("lease-written-after-exposure", "streams/one-digest", SENDER, NO_NESTING),
    ]);
}

#[test]
#[ignore = "exhaustive: runs six sweeps, one with nested crashes"]
fn exhaustive_the_other_bugs_of_a_group_commit_are_found_by_a_crash_point() {
    assert_found(&[
        ("no-flush-before-rename", "streams/old-or-new", RECEIVER, NO_NESTING),
        ("early-release", "streams/at-most-once", RECEIVER, NO_NESTING),
        ("one-flush-for-marker-and-record", "store/markers", RECEIVER, NO_NESTING),
        ("memory-store-after-restart", "streams/at-most-once", RECEIVER, NO_NESTING),
        ("ancestors-not-flushed", "streams/old-or-new", RECEIVER, NO_NESTING),
        ("mark-before-flush-at-open", "store/markers", RECEIVER, ONE_NESTED_CRASH),
    ]);
}

/// Asserts that a sweep finds each bug, with a plan that violates the invariant and passes without the bug.
fn assert_found(cases: &[(&str, &str, NodeId, u8)]) {
    for &(bug, invariant, node, depth) in cases {
        let plan = first_failing_plan(bug, invariant, node, depth);
        let plan = Plan::from_json(&plan.to_json()).expect("an ordinary plan");
        let outcome = outcome_of(&plan);
        assert!(
            outcome.violations.iter().any(|violation| violation.invariant == invariant),
            "{bug}: {:?}",
            plan.faults
        );
        let without_bug = Plan { bugs: Vec::new(), ..plan };
        assert!(outcome_of(&without_bug).has_passed(), "{bug}");
    }
}

#[test]
fn a_violation_without_a_crash_is_reported_once_and_not_at_every_point() {
    let mut plan = group_commit_plan(DiskProfile::Strict);
    let settings = settings_with_depth(NO_NESTING);
    let mut runner = SequentialRunner::with_all_invariants();
    let missing_node = Settings { nodes: vec![NodeId(2)], ..settings.clone() };
    assert_eq!(Survey::of(&plan, &missing_node, &mut runner), Err(SweepError::NoNode(NodeId(2))));
    plan.bugs = vec!["early-release".to_owned()];
    let survey = Survey::of(&plan, &settings, &mut runner).expect("it runs");
    assert!(survey.breaks("commit/release"));
    let (tally, _) = explore(&plan, &survey, &settings, RECEIVER, 80..90, &mut runner);
    assert!(!tally.broken.is_empty() && !tally.broken.contains_key("commit/release"), "{tally:?}");
}
