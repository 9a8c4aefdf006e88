//! Tests that events produce the expected metrics and coverage points.
//!
//! Each test feeds a hand-built list of events to a ledger without invariants, and inspects the outcome. The
//! helpers below build one event each, at [`NODE`]. A batch of the group commit gathers changes, closes,
//! writes temporary files, renames them, flushes the directory, and then releases its callers. A `Life` is
//! the number of a boot, and `outcome.figures` holds the metrics.

use crate::figures::Shape;
use crate::invariants::View;
use crate::ledger::LedgerOptions;
use crate::outcome::Outcome;
use crate::plan::{ClockFault, Death, FaultKind, LinkFault, Plan};
use crate::protections::streams::OwnFault;
use crate::protections::streams::coverage::{COVERAGE_POINTS, DELEGATION_EXPIRED};
use crate::protections::streams::event::transaction::{Answer, Passage, Transaction};
use crate::protections::streams::event::{Event, ObservedKind};
use crate::protections::streams::event::{Observed, Report, World};
use crate::protections::streams::samples::{
    EMPTY_STORE, OTHER_RECORD, RECORD, STREAM, Store, TRANSACTION, TestLedger as Ledger, distinct_events,
    message, plan,
};
use crate::units::{FaultId, FrameNumber, Life, NodeId, SimTime};
use groundhog_engine::host::observe::{BatchNumber, CommitEvent, RecordName, Roles, Step, TransitionNumber};
use groundhog_engine::streams::events::{Decision, EngineEvent};
use groundhog_engine::streams::key::{Class, Table};
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{Sequence, WallMs};

const NODE: NodeId = NodeId(1);
/// How a transaction reached the node: as the first copy from an honest sender.
const PASSAGE: Passage = Passage { honest: true, copy: 0, link: None };

const NO_POINTS: [&str; 0] = [];

/// A plan with two nodes and eight messages.
fn two_node_plan(faults: Vec<FaultKind>) -> Plan {
    plan(2, 8, faults)
}

/// Records each event at its time in microseconds. `view` is what the stores contain.
fn run_timed_events(plan: &Plan, view: &dyn View, events: &[(u64, Event<'_>)]) -> Outcome {
    let mut ledger = Ledger::new(plan, vec![], LedgerOptions::default());
    for (at, event) in events {
        ledger.record(SimTime::from_us(*at), event, view);
    }
    ledger.finish(SimTime::from_us(plan.end_us), view)
}

/// Records all events at the same time, in a plan without faults.
fn run_events(events: &[Event<'_>]) -> Outcome {
    let timed: Vec<_> = events.iter().map(|event| (1, *event)).collect();
    run_timed_events(&two_node_plan(vec![]), &EMPTY_STORE, &timed)
}

fn engine_event(event: Report<'_>) -> Event<'_> {
    Event::Engine { node: NODE, life: Life(0), event }
}

/// A change to a record of `table` joins the gathering batch.
fn change_staged(batch: BatchNumber, table: Table) -> Event<'static> {
    // The batch model ignores the decision.
    let decision = Decision::Refused { reason: "none" };
    engine_event(Report::Own(EngineEvent::Transition {
        transition: TransitionNumber(0),
        stream: STREAM,
        table,
        record: RECORD,
        decision,
        staged: Some(batch),
    }))
}

/// A batch stops gathering. Each record comes with its size in bytes, or `None` if it is removed.
fn batch_closed(batch: BatchNumber, records: &[(RecordName, Option<u32>)]) -> Event<'_> {
    engine_event(Report::Commit(CommitEvent::BatchClosed { batch, records, transitions: 1 }))
}

fn commit_step(batch: BatchNumber, step: Step) -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::Step { step, batch, roles: Roles::default() }))
}

fn batch_durable(batch: BatchNumber) -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::BatchDurable { batch }))
}

fn caller_released() -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::Released { transition: TransitionNumber(0), depends: &[] }))
}

fn batch_failed(batch: BatchNumber) -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::BatchFailed { batch, undone: 2, state_digest: [0; 32] }))
}

fn crashed(death: Death) -> Event<'static> {
    Event::World(World::Died {
        node: NODE,
        life: Life(0),
        death,
        during: None,
        gathering: false,
        fault: None,
    })
}

/// The node boots with its wall clock at `wall`.
fn booted(life: Life, wall: WallMs) -> Event<'static> {
    Event::World(World::Booted { node: NODE, life, wall })
}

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

fn ready() -> Event<'static> {
    Event::World(World::Ready { node: NODE, life: Life(0) })
}

/// The dispatch of message 0 in the first incarnation, for tests that ignore its latency.
fn dispatched() -> Event<'static> {
    dispatched_with_times(0, 0)
}

fn dispatched_with_times(intended_ns: u64, sent_ns: u64) -> Event<'static> {
    Event::Seen(Observed::Dispatched {
        message: Some(message(0)),
        node: NODE,
        life: Life(0),
        transaction: TRANSACTION,
        verdict: VerdictKind::First,
        intended_ns,
        sent_ns,
    })
}

/// Two records to write. Their size of 92 bytes is arbitrary.
const TWO_RECORDS: &[(RecordName, Option<u32>)] = &[(RECORD, Some(92)), (OTHER_RECORD, Some(92))];

#[test]
fn a_crash_is_counted_by_kind_role_and_phase_of_the_batch_in_flight() {
    let flushed = commit_step(BatchNumber(1), Step::TemporaryFlushed);
    let renamed = commit_step(BatchNumber(1), Step::Renamed);
    // The steps of one batch of two records, each with the phase that a crash after it is counted in. Each
    // record is flushed and renamed, so those steps occur twice. The *role* in a coverage id is the table
    // that the batch changes: sender or receiver.
    let steps = [
        (change_staged(BatchNumber(1), Table::Sender), "gathering"),
        (batch_closed(BatchNumber(1), TWO_RECORDS), "temporaries"),
        (flushed, "temporaries"),
        (flushed, "renames"),
        (renamed, "renames"),
        (renamed, "directory-flush"),
        // This phase lasts until the engine reports the batch as durable, which is after the flush has ended.
        (commit_step(BatchNumber(1), Step::DirectoryFlushed), "directory-flush"),
        // Either of these two events is such a report.
        (commit_step(BatchNumber(1), Step::BeforeRelease), "before-release"),
        (batch_durable(BatchNumber(1)), "before-release"),
    ];
    for (end, (_, phase)) in steps.iter().enumerate() {
        for (death, word) in [(Death::Process, "process"), (Death::Power, "power")] {
            let mut events = vec![booted(Life(0), WallMs(1)), ready()];
            events.extend(steps[..=end].iter().map(|(event, _)| *event));
            events.push(crashed(death));
            let id = format!("death/{word}/sender/{phase}");
            let point = COVERAGE_POINTS.iter().find(|point| point.id == id).expect("the point exists");
            assert_eq!(run_events(&events).coverage, [(point.id, 1)].into(), "{end}");
        }
    }
}

#[test]
fn a_crash_without_a_pending_batch_covers_no_phase() {
    let idle = [booted(Life(0), WallMs(1)), ready(), crashed(Death::Power)];
    assert!(run_events(&idle).coverage.is_empty());
    let after_release = [
        booted(Life(0), WallMs(1)),
        ready(),
        change_staged(BatchNumber(1), Table::Sender),
        batch_closed(BatchNumber(1), &[]),
        batch_durable(BatchNumber(1)),
        caller_released(),
        crashed(Death::Power),
    ];
    assert!(run_events(&after_release).coverage.is_empty());
    // Only the first crash has a pending batch.
    let two_crashes = [
        booted(Life(0), WallMs(1)),
        ready(),
        change_staged(BatchNumber(1), Table::Sender),
        crashed(Death::Power),
        booted(Life(1), WallMs(1)),
        ready(),
        crashed(Death::Power),
    ];
    assert_eq!(run_events(&two_crashes).coverage, [("death/power/sender/gathering", 1)].into());
}

#[test]
fn a_batch_of_both_tables_counts_for_both_roles_and_two_batches_for_both_phases() {
    let both_tables = [
        booted(Life(0), WallMs(1)),
        ready(),
        change_staged(BatchNumber(1), Table::Sender),
        change_staged(BatchNumber(1), Table::Receiver),
        crashed(Death::Process),
    ];
    let coverage = run_events(&both_tables).coverage;
    assert_eq!(
        coverage,
        [("death/process/receiver/gathering", 1), ("death/process/sender/gathering", 1)].into()
    );
    // Batch 1 is durable but not yet released, and batch 2 is being written. Batch 3, which gathers behind
    // them, is not counted.
    let two_batches = [
        booted(Life(0), WallMs(1)),
        ready(),
        change_staged(BatchNumber(1), Table::Sender),
        batch_closed(BatchNumber(1), &[]),
        change_staged(BatchNumber(2), Table::Receiver),
        batch_durable(BatchNumber(1)),
        batch_closed(BatchNumber(2), TWO_RECORDS),
        change_staged(BatchNumber(3), Table::Receiver),
        crashed(Death::Process),
    ];
    let coverage = run_events(&two_batches).coverage;
    assert_eq!(
        coverage,
        [("death/process/receiver/temporaries", 1), ("death/process/sender/before-release", 1)].into()
    );
}

#[test]
fn a_failed_batch_is_counted_if_another_is_gathering_or_it_reached_the_disk() {
    let alone = [
        change_staged(BatchNumber(4), Table::Sender),
        batch_closed(BatchNumber(4), TWO_RECORDS),
        batch_failed(BatchNumber(4)),
    ];
    let with_next_gathering = [
        change_staged(BatchNumber(4), Table::Sender),
        batch_closed(BatchNumber(4), TWO_RECORDS),
        change_staged(BatchNumber(5), Table::Receiver),
        batch_failed(BatchNumber(4)),
    ];
    // A record's generation is the number of the batch that wrote it.
    let store_with_batch = Store { generation: 4, ..EMPTY_STORE };
    let store_without_batch = Store { generation: 3, ..EMPTY_STORE };
    for (events, view, expected) in [
        (&alone[..], &store_without_batch, vec![]),
        (&with_next_gathering[..], &store_without_batch, vec![("batch/failed-with-another-gathering", 1)]),
        (&alone[..], &store_with_batch, vec![("store/failed-batch-landed", 1)]),
    ] {
        let timed: Vec<_> = events.iter().map(|event| (1, *event)).collect();
        assert_eq!(
            run_timed_events(&two_node_plan(vec![]), view, &timed).coverage,
            expected.into_iter().collect()
        );
    }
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

#[test]
fn windows_leases_and_replays_reach_their_coverage() {
    let with_sequence = |sequence| Transaction { sequence: Sequence(sequence), ..TRANSACTION };
    let low = with_sequence(41);
    let next = with_sequence(42);
    let far = with_sequence(50);
    let exposed = |life, transaction| {
        Event::Seen(Observed::Exposed { message: message(0), node: NodeId(0), life, transaction })
    };
    // Windows: an advance counts only if it skips sequence numbers.
    let first = answered(Life(0), &low, VerdictKind::First);
    assert_eq!(points_reached(&[first, answered(Life(0), &next, VerdictKind::Advance)]), NO_POINTS);
    assert_eq!(
        points_reached(&[first, answered(Life(0), &far, VerdictKind::Advance)]),
        ["window/advance-over-gap"]
    );
    assert_eq!(points_reached(&[first, answered(Life(0), &far, VerdictKind::Late)]), ["window/late"]);
    // Leases: a gap in the signed (exposed) sequence numbers counts only across a restart.
    assert_eq!(points_reached(&[exposed(Life(0), low), exposed(Life(1), next)]), NO_POINTS);
    assert_eq!(points_reached(&[exposed(Life(0), low), exposed(Life(0), far)]), NO_POINTS);
    assert_eq!(points_reached(&[exposed(Life(0), low), exposed(Life(1), far)]), ["lease/gap-after-crash"]);
    // Replays: a refusal counts only in a later incarnation than the dispatch.
    let replay = |life| [dispatched(), answered(life, &low, VerdictKind::Replay)];
    assert_eq!(points_reached(&replay(Life(0))), NO_POINTS);
    assert_eq!(points_reached(&replay(Life(1))), ["replay/refused-after-restart"]);
    // Repairs and crashes while the store opens.
    assert_eq!(
        points_reached(&[commit_step(BatchNumber(1), Step::OpenMarked)]),
        ["open/marked-unmarked-record"]
    );
    assert_eq!(
        points_reached(&[commit_step(BatchNumber(1), Step::OpenTemporaryRemoved)]),
        ["open/removed-temporary"]
    );
    assert_eq!(points_reached(&[booted(Life(0), WallMs(1)), crashed(Death::Power)]), ["death/while-opening"]);
}

#[test]
fn clocks_and_delegations_reach_their_coverage() {
    let clock_set =
        |from, to| Event::World(World::ClockSet { node: NODE, from: WallMs(from), to: WallMs(to) });
    let planned_step = vec![FaultKind::Clock { node: NODE, fault: ClockFault::Step { by_ms: 1 } }];
    assert_eq!(points_reached(&[clock_set(1, 2)]), NO_POINTS);
    assert_eq!(points_reached(&[clock_set(2, 1)]), ["clock/stepped-back"]);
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
    assert_eq!(
        points_reached(&[booted(Life(0), WallMs(5)), booted(Life(1), WallMs(4))]),
        ["clock/boot-before-earlier-life"]
    );
    // The clock boots wrong again, but now it changes at the instant at which a planned step of 1 ms begins.
    // The fault explains that change, so it is not a correction.
    let plan = plan_with_wrong_clock(planned_step);
    let events = [
        (0, booted(Life(0), WallMs(5))),
        (3, Event::World(World::FaultBegan { fault: FaultId(0) })),
        (3, clock_set(5, 6)),
    ];
    assert!(run_timed_events(&plan, &EMPTY_STORE, &events).coverage.is_empty());
    let refused =
        |reason| Event::Seen(Observed::Unverified { message: None, node: NODE, life: Life(0), reason });
    assert_eq!(points_reached(&[refused(DELEGATION_EXPIRED)]), ["delegation/expired-refused"]);
    assert_eq!(points_reached(&[refused("bad-signature")]), NO_POINTS);
}

#[test]
fn a_stall_is_covered_only_if_other_traffic_overtakes_it() {
    let stall = || vec![OwnFault::StallHandler { node: NODE, class: Class::Application }.into()];
    let begin = Event::World(World::FaultBegan { fault: FaultId(0) });
    let end = Event::World(World::FaultEnded { fault: FaultId(0) });
    let handled = |class| Event::Seen(Observed::Handled { message: None, node: NODE, life: Life(0), class });
    // A stalled handler counts if a message waits for it while another class is handled.
    let overtaken = [begin, dispatched(), handled(Class::Control)];
    assert_eq!(points_with_faults(&overtaken, stall()), ["lane/stalled-while-others-moved"]);
    assert_eq!(points_with_faults(&[begin, handled(Class::Control)], stall()), NO_POINTS);
    assert_eq!(points_with_faults(&[begin, dispatched(), end, handled(Class::Control)], stall()), NO_POINTS);

    // A stalled channel counts if a frame arrives on another channel in the stalled direction.
    let fault = LinkFault::StallChannel { channel: 1 };
    let link = |one_way| vec![FaultKind::Link { from: NodeId(0), to: NODE, number: None, one_way, fault }];
    let stall_both_ways = || link(false);
    let stall_towards_node = || link(true);
    let sent = |frame, channel| {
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
    };
    let delivered = |frame| {
        Event::World(World::FrameDelivered {
            frame: FrameNumber(frame),
            message: None,
            to: NodeId(0),
            duplicate: false,
        })
    };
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
        assert_eq!(COVERAGE_POINTS.iter().find(|other| other.id == point.id), Some(point));
    }
    // Pin how many points must be reached in 5% of the seeds, so that lowering one of these targets fails the
    // test. They are the crashes during a batch, and `batch/failed-with-another-gathering`.
    let crash_kinds = 2;
    let roles = 2;
    let phases = 5;
    let failed_batch_points = 1;
    assert_eq!(
        COVERAGE_POINTS.iter().filter(|point| point.per_thousand_seeds == 50).count(),
        crash_kinds * roles * phases + failed_batch_points
    );
}

#[test]
fn latency_is_measured_to_the_first_dispatch_from_intended_and_actual_send() {
    // The message is due at 0.4 ms, sent at 0.9 ms, and dispatched at 1 ms and again at 6 ms.
    let dispatch = dispatched_with_times(400_000, 900_000);
    let events = [(1_000, dispatch), (6_000, dispatch)];
    let outcome = run_timed_events(&two_node_plan(vec![]), &EMPTY_STORE, &events);
    let Shape::Latency(latencies) = &outcome.figures["latency"].shape else { panic!("unexpected shape") };
    let latency = &latencies[Class::Application.id()];
    assert_eq!((latency.from_intended.len(), latency.from_sent.len()), (1, 1));
    assert!(latency.from_intended.equivalent(latency.from_intended.max(), 600_000));
    assert!(latency.from_sent.equivalent(latency.from_sent.max(), 100_000));
    assert!(latencies.values().all(|other| std::ptr::eq(other, latency) || other.from_sent.is_empty()));
}

/// Returns the peak use of a limit, and the limit.
fn peak_and_limit(outcome: &Outcome, figure: &str) -> (u64, u64) {
    let Shape::Limit { used, .. } = outcome.figures[figure].shape else { panic!("unexpected shape") };
    (used.most, used.limit)
}

#[test]
fn batches_are_counted_when_durable_with_their_records_and_sizes_when_closed() {
    let events = [
        change_staged(BatchNumber(1), Table::Sender),
        batch_closed(BatchNumber(1), TWO_RECORDS),
        change_staged(BatchNumber(2), Table::Sender),
        batch_durable(BatchNumber(1)),
        batch_closed(BatchNumber(2), TWO_RECORDS),
        batch_failed(BatchNumber(2)),
    ];
    let outcome = run_events(&events);
    assert_eq!((outcome.counted("durable", "batches"), outcome.counted("durable", "records")), (1, 2));
    // The histogram of sizes includes the batch that failed.
    let records_per_batch = 2;
    let closed_batches = 2;
    assert_eq!(outcome.figures["batches"].shape, Shape::Sizes([(records_per_batch, closed_batches)].into()));
    // Both batches were pending at once, which is also the limit.
    assert_eq!(peak_and_limit(&outcome, "busiest-store"), (2, 2));
}

#[test]
fn the_fullest_store_is_reported_against_its_limits() {
    let store = Store { bytes: 5_000, records: 50, generation: 0 };
    let nodes = 3;
    let messages = 1;
    let outcome = run_timed_events(&plan(nodes, messages, vec![]), &store, &[]);
    let uses = ["largest-store", "fullest-store"].map(|figure| peak_and_limit(&outcome, figure));
    // The fake view adds a node's id to its bytes and records, so node 2 has the fullest store. The sample
    // plan allows 1,000,000 bytes, and 100 streams in each of the two tables.
    assert_eq!(uses, [(5_002, 1_000_000), (52, 200)]);
}

#[test]
fn a_fault_span_lasts_until_the_fault_ends_or_its_node_reboots() {
    let node = NODE;
    let faults = vec![
        FaultKind::Crash { node, death: Death::Power, down_us: 5, survivors: None },
        FaultKind::Clock { node, fault: ClockFault::Step { by_ms: 1 } },
        FaultKind::Link {
            from: NodeId(0),
            to: node,
            number: None,
            one_way: false,
            fault: LinkFault::Partition,
        },
        FaultKind::SlowProcessor { node, factor: 2 },
    ];
    // Each fault is identified by its index above. Times are in microseconds.
    let began = |fault| Event::World(World::FaultBegan { fault: FaultId(fault) });
    let events = [
        (10, began(0)),
        (10, crashed(Death::Power)),
        (11, began(1)),
        (12, began(2)),
        (13, began(3)),
        (14, Event::World(World::FaultEnded { fault: FaultId(2) })),
        (15, booted(Life(1), WallMs(1))),
        (20, Event::World(World::Quiesced)),
    ];
    let nodes = 2;
    let messages = 1;
    let outcome = run_timed_events(&plan(nodes, messages, faults), &EMPTY_STORE, &events);
    let spans: Vec<_> = outcome
        .fault_spans
        .iter()
        .map(|span| (span.label.as_str(), span.from.as_us(), span.until.as_us()))
        .collect();
    let expected = [
        // A clock step takes no time. The slow processor lasts until all faults end (`Quiesced`).
        ("power failure, node 1", 10, 15),
        ("clock step, node 1", 11, 11),
        ("partition, node 0<->1", 12, 14),
        ("slow processor x2, node 1", 13, 20),
    ];
    assert_eq!(spans, expected);
    let kinds: Vec<_> = outcome.fault_spans.iter().map(|span| span.kind).collect();
    assert_eq!(kinds, ["power-failure", "clock-step", "partition", "slow-processor"]);
    assert_eq!(outcome.figures["deaths"].shape, Shape::Counts([("power-failure", 1)].into()));
}

#[test]
fn verdicts_refusals_and_messages_are_counted() {
    // `distinct_events` is a fixed list of sample events. Its answers to admissions include one stale
    // transaction, two refusals and one failed batch. It also has one reservation of a sequence that is
    // refused as "exhausted".
    let outcome = run_events(&distinct_events());
    assert_eq!(outcome.events, distinct_events().len() as u64);
    let answers =
        distinct_events().iter().filter(|event| event.number() == ObservedKind::Answered as u8).count()
            as u64;
    // The metric "verdicts" counts each answer to an admission, and puts all refusals under "refused".
    let Shape::Counts(verdicts) = &outcome.figures["verdicts"].shape else { panic!("unexpected shape") };
    assert_eq!(verdicts.values().sum::<u64>(), answers);
    assert_eq!((verdicts["stale"], verdicts["refused"], verdicts["failed-batch"]), (1, 2, 1));
    // The metric "refusals" counts refusals by reason, and includes those of reservations.
    assert_eq!(outcome.counted("refusals", "exhausted"), 1);
    // The samples dispatch one message, and lose two whose callers cancelled their reservations.
    let accounted = outcome.dispatched + outcome.losses.values().sum::<u64>();
    assert_eq!((accounted, outcome.dispatched), (3, 1));
}
