//! Tests the coverage points for batches that fail or are interrupted by a crash.

use super::*;
use crate::coverage::COVERAGE_POINTS;
use crate::samples::Store;

fn ready() -> Event<'static> {
    Event::World(World::Ready { node: NODE, life: Life(0) })
}

fn caller_released() -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::Released { transition: TransitionNumber(0), depends: &[] }))
}

#[test]
fn a_crash_is_counted_by_kind_role_and_phase_of_the_batch_in_flight() {
    let flushed = commit_step(BatchNumber(1), Step::TemporaryFlushed);
    let renamed = commit_step(BatchNumber(1), Step::Renamed);
    // The steps of one batch of two records, each with the phase that a crash after it is counted in. Each
    // record is flushed and renamed, so those steps occur twice.
    let steps = [
        (change_staged(BatchNumber(1), Table::Sender), "gathering"),
        (batch_closed(BatchNumber(1), TWO_RECORDS), "temporaries"),
        (flushed, "temporaries"),
        (flushed, "renames"),
        (renamed, "renames"),
        (renamed, "directory-flush"),
        // This phase lasts until the engine reports the batch as durable, which is after the flush has ended.
        (commit_step(BatchNumber(1), Step::DirectoryFlushed), "directory-flush"),
        // Either of the next two events reports that the batch is durable.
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
}

#[test]
fn a_batch_is_no_longer_pending_in_the_next_boot() {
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
fn a_batch_of_both_tables_counts_for_both_roles() {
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
}

#[test]
fn two_batches_in_flight_count_for_both_their_phases() {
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
