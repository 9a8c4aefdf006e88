//! Tests the metrics of a run, which are in `outcome.figures`, and the time spans of its faults.

use super::*;
use crate::event::ObservedKind;
use crate::samples::{Store, distinct_events};
use groundhog_core::figures::Shape;
use groundhog_core::plan::{ClockFault, LinkFault};
use groundhog_core::units::FaultId;
use groundhog_engine::streams::key::Class;

#[test]
fn latency_is_measured_to_the_first_dispatch_from_intended_and_actual_send() {
    // The message is due at 0.4 ms, sent at 0.9 ms, and dispatched at 1 ms and again at 6 ms. The times of
    // events are in microseconds, and all others in nanoseconds.
    let dispatch = dispatched_with_times(400_000, 900_000);
    let events = [(1_000, dispatch), (6_000, dispatch)];
    let outcome = run_timed_events(&two_node_plan(vec![]), &EMPTY_STORE, &events);
    let Shape::Latency(latencies) = &outcome.figures["latency"].shape else { panic!("unexpected shape") };
    let latency = &latencies[Class::Application.id()];
    assert_eq!((latency.from_intended.len(), latency.from_sent.len()), (1, 1));
    // A histogram rounds its values, so compare their buckets.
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
    // "busiest-store" is the most unfinished batches of one store. Both batches were unfinished at once,
    // which is also the limit: one is being written while the next gathers changes.
    assert_eq!(peak_and_limit(&outcome, "busiest-store"), (2, 2));
}

#[test]
fn the_fullest_store_is_reported_against_its_limits() {
    let store = Store { bytes: 5_000, records: 50, generation: 0 };
    let outcome = run_timed_events(&plan(3, 1, vec![]), &store, &[]);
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
    let outcome = run_timed_events(&plan(2, 1, faults), &EMPTY_STORE, &events);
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
    // The samples' answers to admissions include one stale transaction, two refusals and one failed batch.
    // There is also one reservation of a sequence that is refused as "exhausted".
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
