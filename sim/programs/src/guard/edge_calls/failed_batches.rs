//! Checks that a failed batch undoes changes that are too rare for random disk faults to hit. Each check runs
//! its own guards on other machines, and fails their batches at the right moment.

use super::flood::{MESSAGES_PER_BATCH, filter_messages};
use crate::edge_calls::numbered_id;
use crate::guard::calls::Verdict;
use crate::guard::format::canonical_key;
use crate::guard::node::NETWORK;
use crate::guard::opening::report_mistake;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::maybe_done;
use groundhog_core::program::Peer;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::guard::{Guard, GuardConfig, Message, Refusal, Refused};
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::{record_name, record_path};
use groundhog_engine::units::{Sequence, WallMs};
use std::sync::Arc;
use std::time::Duration;

pub(super) fn run(node: &Peer) {
    let config = GuardConfig::new(NETWORK, node.account_of(node.id()));
    // Two guards must decide alike, although one has failed batches.
    if filter_verdicts(config, true) != filter_verdicts(config, false) {
        report_mistake(node, "judged messages differently after a failed batch had rotated a filter");
    }
    if stores_refused_peer(config) != Some(false) {
        report_mistake(node, "replaced a damaged record, although its peer's only message had failed");
    }
    if fails_calls_without_writer(config) != Some(true) {
        report_mistake(node, "did not fail every call after the task that writes its batches had ended");
    }
}

/// Whether a call that waits for a batch fails when the writer ends, and so does a later replay, which needs none.
fn fails_calls_without_writer(config: GuardConfig) -> Option<bool> {
    let message =
        Message { from: Did(numbered_id(0)), sequence: Sequence(1), stamped: WallMs(0), shown: None };
    let mut verdicts = Vec::new();
    for is_replay in [false, true] {
        let machine = MemoryMachine::new();
        let guard = open(&machine, config)?;
        let mut call = Box::pin(guard.judge(message));
        if is_replay {
            judge_all(&machine, &guard, &[(message.from, message.sequence.0)])?;
        } else {
            call.as_mut().now_or_never();
        }
        machine.crash();
        verdicts.push(call.now_or_never()?);
    }
    Some(
        verdicts.iter().all(|verdict| matches!(verdict, Err(Refused { reason: Refusal::NotDurable(_), .. }))),
    )
}

/// The verdicts on messages that rotate the filters, which the first acceptance of a batch does. With
/// `has_failures`, some messages of each batch fail once before it.
fn filter_verdicts(config: GuardConfig, has_failures: bool) -> Option<Vec<Verdict>> {
    const FAILING_EVERY: usize = 32;
    let machine = MemoryMachine::new();
    let guard = open(&machine, config)?;
    let mut verdicts = Vec::new();
    let mut replays = Vec::new();
    for batch in filter_messages().chunks(MESSAGES_PER_BATCH) {
        if has_failures {
            machine.fail("create", "", DiskErrorKind::Io);
            let failing = Vec::from_iter(batch.iter().step_by(FAILING_EVERY).copied());
            judge_all(&machine, &guard, &failing)?;
        }
        // An immediate retry would redo whatever the rollback failed to undo. Replays therefore come first, and
        // the first failed message last.
        let (first, others) = batch.split_at(1);
        verdicts.extend(judge_all(&machine, &guard, &[&replays, others, first].concat())?);
        replays.extend_from_slice(first);
    }
    close(&machine, guard);
    Some(verdicts)
}

/// Whether a guard replaces an illegible record, although its peer's only message was in a failed batch.
fn stores_refused_peer(config: GuardConfig) -> Option<bool> {
    let [refused, other] = [0, 1].map(|number| Did(numbered_id(number)));
    let path = record_path(&DiskPath::new(DATA_DIRECTORY), record_name(&canonical_key(refused)));
    let damaged = Bytes::from_static(b"damaged");
    let machine = MemoryMachine::new();
    machine.put(&path, Some(damaged.clone()));
    let guard = open(&machine, config)?;
    machine.pass(Duration::from_millis(config.limits.wait_ms()));
    // After this failure the record is uncertain, so the next batch writes it again from memory.
    machine.fail("flush directory", "", DiskErrorKind::Io);
    judge_all(&machine, &guard, &[(refused, 1)])?;
    judge_all(&machine, &guard, &[(other, 1)])?;
    close(&machine, guard);
    Some(machine.content(&path).is_some_and(|content| content != damaged))
}

pub(super) fn open(machine: &Arc<MemoryMachine>, config: GuardConfig) -> Option<Guard> {
    Guard::open(&machine.host(), DiskPath::new(DATA_DIRECTORY), config).now_or_never()?.ok()
}

/// Ends the guard's task, which refers to the machine.
pub(super) fn close(machine: &MemoryMachine, guard: Guard) {
    drop(guard);
    machine.settle();
}

/// Delivers messages, each a sender and a sequence, in one batch. Returns `None` if a call does not end.
pub(super) fn judge_all(
    machine: &Arc<MemoryMachine>,
    guard: &Guard,
    messages: &[(Did, u64)],
) -> Option<Vec<Verdict>> {
    let stamped = machine.host().wall_now();
    let judge =
        |&(from, sequence)| guard.judge(Message { from, sequence: Sequence(sequence), stamped, shown: None });
    let mut calls: Vec<_> = messages.iter().map(|message| Box::pin(maybe_done(judge(message)))).collect();
    calls.iter_mut().for_each(|call| _ = call.now_or_never());
    machine.settle();
    calls.iter_mut().for_each(|call| _ = call.now_or_never());
    calls.iter_mut().map(|call| call.as_mut().take_output()).collect()
}
