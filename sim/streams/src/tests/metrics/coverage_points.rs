//! Tests the coverage points for windows, leases, clocks and stalls, and the list of all points. Most tests
//! show events that reach a point, and similar events that do not.
//!
//! `NODE` is the receiver, and node 0 is its peer.

use super::*;
use crate::OwnFault;
use crate::coverage::{COVERAGE_POINTS, DELEGATION_EXPIRED};
use crate::event::transaction::{Answer, Passage, Transaction};
use groundhog_core::plan::{ClockFault, LinkFault};
use groundhog_core::units::{FaultId, FrameNumber};
use groundhog_engine::streams::key::Class;
use groundhog_engine::units::Sequence;

/// How a transaction reached the node: as the first copy from an honest sender.
const PASSAGE: Passage = Passage { honest: true, copy: 0, link: None };

const NO_POINTS: [&str; 0] = [];

fn answered(life: Life, transaction: &Transaction, verdict: VerdictKind) -> Event<'_> {
    let answer = Answer::Verdict(verdict);
    let message = Some(message(0));
    Event::Seen(Observed::Answered {
        message,
        node: NODE,
        life,
        transaction: *transaction,
        record: RECORD,
        passage: PASSAGE,
        answer,
    })
}

/// The ids of the coverage points that the events reach in a plan without faults.
fn points_reached(events: &[Event<'_>]) -> Vec<&'static str> {
    points_with_faults(events, vec![])
}

fn points_with_faults(events: &[Event<'_>], faults: Vec<FaultKind>) -> Vec<&'static str> {
    points_in_plan(events, &two_node_plan(faults))
}

/// Records the events 1 us apart, and returns the ids of the coverage points that they reach.
fn points_in_plan(events: &[Event<'_>], plan: &Plan) -> Vec<&'static str> {
    let timed: Vec<_> = (0..).zip(events).map(|(at_us, event)| (at_us, *event)).collect();
    run_timed_events(plan, &EMPTY_STORE, &timed).coverage.into_keys().collect()
}

/// A plan in which the clock of [`NODE`] is 4 ms behind when it boots.
fn plan_with_wrong_clock(faults: Vec<FaultKind>) -> Plan {
    let mut plan = two_node_plan(faults);
    plan.nodes[NODE.index()].clock.wrong_at_boot_ms = -4;
    plan
}

fn with_sequence(sequence: u64) -> Transaction {
    Transaction { sequence: Sequence(sequence), ..TRANSACTION }
}

#[test]
fn an_advance_is_covered_only_over_a_gap_and_a_late_verdict_always() {
    let [low, next, far] = [41, 42, 50].map(with_sequence);
    let first = answered(Life(0), &low, VerdictKind::First);
    assert_eq!(points_reached(&[first, answered(Life(0), &next, VerdictKind::Advance)]), NO_POINTS);
    assert_eq!(
        points_reached(&[first, answered(Life(0), &far, VerdictKind::Advance)]),
        ["window/advance-over-gap"]
    );
    assert_eq!(points_reached(&[first, answered(Life(0), &far, VerdictKind::Late)]), ["window/late"]);
}

#[test]
fn a_gap_in_signed_sequences_is_covered_only_across_a_restart() {
    let [low, next, far] = [41, 42, 50].map(with_sequence);
    let exposed = |life, transaction| {
        Event::Seen(Observed::Exposed { message: message(0), node: NodeId(0), life, transaction })
    };
    assert_eq!(points_reached(&[exposed(Life(0), low), exposed(Life(1), next)]), NO_POINTS);
    assert_eq!(points_reached(&[exposed(Life(0), low), exposed(Life(0), far)]), NO_POINTS);
    assert_eq!(points_reached(&[exposed(Life(0), low), exposed(Life(1), far)]), ["lease/gap-after-crash"]);
}

#[test]
fn a_refused_replay_is_covered_only_in_a_later_boot_than_the_dispatch() {
    let replay = |life| [dispatched(), answered(life, &TRANSACTION, VerdictKind::Replay)];
    assert_eq!(points_reached(&replay(Life(0))), NO_POINTS);
    assert_eq!(points_reached(&replay(Life(1))), ["replay/refused-after-restart"]);
}

#[test]
fn repairs_and_crashes_while_the_store_opens_are_covered() {
    assert_eq!(
        points_reached(&[commit_step(BatchNumber(1), Step::OpenMarked)]),
        ["open/marked-unmarked-record"]
    );
    assert_eq!(
        points_reached(&[commit_step(BatchNumber(1), Step::OpenTemporaryRemoved)]),
        ["open/removed-temporary"]
    );
    // The node crashes before it is ready, so its store is still opening.
    assert_eq!(points_reached(&[booted(Life(0), WallMs(1)), crashed(Death::Power)]), ["death/while-opening"]);
}

/// The wall clock of the node jumps between two times in milliseconds.
fn clock_set(from: u64, to: u64) -> Event<'static> {
    Event::World(World::ClockSet { node: NODE, from: WallMs(from), to: WallMs(to) })
}

#[test]
fn a_clock_step_is_covered_only_if_it_goes_back() {
    assert_eq!(points_reached(&[clock_set(1, 2)]), NO_POINTS);
    assert_eq!(points_reached(&[clock_set(2, 1)]), ["clock/stepped-back"]);
}

#[test]
fn a_clock_that_boots_wrong_is_corrected_once() {
    // The clock boots 4 ms behind. The first change that no fault explains counts as its correction. A
    // further forward change must reach no other point.
    let correction = clock_set(5, 9);
    let further_change = clock_set(9, 10);
    assert_eq!(
        points_in_plan(
            &[booted(Life(0), WallMs(5)), correction, further_change],
            &plan_with_wrong_clock(vec![])
        ),
        ["clock/wrong-at-boot-corrected"]
    );
}

#[test]
fn a_boot_at_an_earlier_time_than_the_previous_boot_is_covered() {
    assert_eq!(
        points_reached(&[booted(Life(0), WallMs(5)), booted(Life(1), WallMs(4))]),
        ["clock/boot-before-earlier-life"]
    );
}

#[test]
fn a_planned_step_does_not_count_as_the_correction_of_a_wrong_clock() {
    let planned_step = vec![FaultKind::Clock { node: NODE, fault: ClockFault::Step { by_ms: 1 } }];
    // The numbers are times in microseconds. The clock changes at the instant when the fault begins, so the
    // fault explains the change.
    let plan = plan_with_wrong_clock(planned_step);
    let events = [
        (0, booted(Life(0), WallMs(5))),
        (3, Event::World(World::FaultBegan { fault: FaultId(0) })),
        (3, clock_set(5, 6)),
    ];
    assert!(run_timed_events(&plan, &EMPTY_STORE, &events).coverage.is_empty());
}

#[test]
fn a_failed_verification_is_covered_only_for_an_expired_delegation() {
    let refused =
        |reason| Event::Seen(Observed::Unverified { message: None, node: NODE, life: Life(0), reason });
    assert_eq!(points_reached(&[refused(DELEGATION_EXPIRED)]), ["delegation/expired-refused"]);
    assert_eq!(points_reached(&[refused("bad-signature")]), NO_POINTS);
}

/// The node sends a control frame to node 0.
fn sent(frame: u64, channel: u8) -> Event<'static> {
    Event::World(World::FrameSent {
        frame: FrameNumber(frame),
        message: Some(message(0)),
        copy: 0,
        from: NODE,
        to: NodeId(0),
        lane: Class::Control.into(),
        channel,
        bytes: 1,
    })
}

/// A frame reaches node 0.
fn delivered(frame: u64) -> Event<'static> {
    Event::World(World::FrameDelivered {
        frame: FrameNumber(frame),
        message: None,
        to: NodeId(0),
        duplicate: false,
    })
}

#[test]
fn a_stalled_handler_is_covered_only_if_a_message_waits_while_another_class_is_handled() {
    let stall = || vec![OwnFault::StallHandler { node: NODE, class: Class::Application }.into()];
    let begin = Event::World(World::FaultBegan { fault: FaultId(0) });
    let end = Event::World(World::FaultEnded { fault: FaultId(0) });
    let handled = |class| Event::Seen(Observed::Handled { message: None, node: NODE, life: Life(0), class });
    let overtaken = [begin, dispatched(), handled(Class::Control)];
    assert_eq!(points_with_faults(&overtaken, stall()), ["lane/stalled-while-others-moved"]);
    assert_eq!(points_with_faults(&[begin, handled(Class::Control)], stall()), NO_POINTS);
    assert_eq!(points_with_faults(&[begin, dispatched(), end, handled(Class::Control)], stall()), NO_POINTS);
}

#[test]
fn a_stalled_channel_is_covered_only_if_another_channel_delivers_in_its_direction() {
    let begin = Event::World(World::FaultBegan { fault: FaultId(0) });
    let fault = LinkFault::StallChannel { channel: 1 };
    let link = |one_way| vec![FaultKind::Link { from: NodeId(0), to: NODE, number: None, one_way, fault }];
    let stall_both_ways = || link(false);
    let stall_towards_node = || link(true);
    let on_other_channel = [begin, sent(0, 0), delivered(0)];
    assert_eq!(
        points_with_faults(&on_other_channel, stall_both_ways()),
        ["channel/stalled-while-others-moved"]
    );
    assert_eq!(
        points_with_faults(&on_other_channel, stall_towards_node()),
        NO_POINTS,
        "the other direction is not stalled"
    );
    assert_eq!(points_with_faults(&[begin, sent(0, 1), delivered(0)], stall_both_ways()), NO_POINTS);
}

#[test]
fn frames_of_one_class_that_arrive_out_of_order_are_covered() {
    let reordered = [sent(0, 0), sent(1, 0), delivered(1), delivered(0)];
    assert_eq!(points_reached(&reordered), ["frame/reordered-within-class"]);
}

#[test]
fn every_coverage_point_has_a_unique_id_a_description_and_a_scenario() {
    for (index, point) in COVERAGE_POINTS.iter().enumerate() {
        assert_eq!(
            COVERAGE_POINTS.iter().position(|other| other.id == point.id),
            Some(index),
            "{}",
            point.id
        );
        let description = point.says;
        assert!(
            description.ends_with('.') && !point.scenarios.is_empty() && point.per_thousand_seeds > 0,
            "{}",
            point.id
        );
        // Because the id is unique, a lookup by id finds this point.
        assert_eq!(COVERAGE_POINTS.iter().find(|other| other.id == point.id), Some(point));
    }
}

#[test]
fn the_points_for_batches_must_be_reached_in_five_percent_of_the_seeds() {
    // There is one point for each kind of crash (process or power), each table that a batch can write to
    // (sender or receiver) and each `BatchPhase`. The last point is `batch/failed-with-another-gathering`.
    // The test counts the points with this minimum rate, so it fails if the rate of one of them is lowered.
    let crash_kinds = 2;
    let tables = 2;
    let phases = 5;
    let failed_batch_points = 1;
    let five_percent_per_thousand = 50;
    let without_retries = COVERAGE_POINTS.iter().filter(|point| !point.id.starts_with("retry/"));
    assert_eq!(
        without_retries.filter(|point| point.per_thousand_seeds == five_percent_per_thousand).count(),
        crash_kinds * tables * phases + failed_batch_points
    );
}
