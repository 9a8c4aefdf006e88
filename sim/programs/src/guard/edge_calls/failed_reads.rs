//! Checks sequences of failed reads that are too rare for random disk faults to produce. Each check runs its own
//! guards on another machine.

use super::failed_batches::{close, judge_all, open};
use crate::edge_calls::numbered_id;
use crate::guard::format::canonical_key;
use crate::guard::node::NETWORK;
use crate::guard::opening::report_mistake;
use futures_util::FutureExt;
use groundhog_core::program::Peer;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::guard::record::OWN_KEY;
use groundhog_engine::guard::{Guard, GuardConfig, JournalOptions};
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use groundhog_engine::units::Sequence;
use std::num::NonZeroU64;
use std::pin::pin;

/// Enough for the open and for several calls after it.
const FAILED_READS: usize = 4;

pub(super) fn run(node: &Peer) {
    let config = GuardConfig::new(NETWORK, node.account_of(node.id()));
    if continues_after_unread_lease(config) != Some(true) {
        report_mistake(node, "did not continue its sequences after several failed reads of its lease");
    }
    if refuses_replay_after_import(config) != Some(true) {
        report_mistake(node, "did not open and refuse a replay after an import had failed to read a record");
    }
}

fn fail_reads(machine: &MemoryMachine, storage_key: &str) {
    for _ in 0..FAILED_READS {
        machine.fail("read", &record_name(storage_key).to_string(), DiskErrorKind::Io);
    }
}

fn issue(machine: &MemoryMachine, guard: &Guard) -> Option<Sequence> {
    let mut call = pin!(guard.issue(NonZeroU64::MIN));
    let result = call.as_mut().now_or_never().or_else(|| {
        machine.settle();
        call.now_or_never()
    });
    Some(result?.ok()?.first)
}

fn continues_after_unread_lease(config: GuardConfig) -> Option<bool> {
    let machine = MemoryMachine::new();
    let guard = open(&machine, config)?;
    let before = issue(&machine, &guard)?;
    close(&machine, guard);
    fail_reads(&machine, OWN_KEY);
    let guard = open(&machine, config)?;
    let after = (0..=FAILED_READS).find_map(|_| issue(&machine, &guard));
    close(&machine, guard);
    Some(after? > before)
}

fn refuses_replay_after_import(config: GuardConfig) -> Option<bool> {
    let sender = Did(numbered_id(0));
    let machine = MemoryMachine::new();
    let guard = open(&machine, config)?;
    judge_all(&machine, &guard, &[(sender, 1)])?.pop()?.ok()?;
    close(&machine, guard);
    fail_reads(&machine, &canonical_key(sender));
    let host = machine.host();
    let import = |_| {
        let root = DiskPath::new(DATA_DIRECTORY);
        Guard::open_journal(&host, root, config, JournalOptions::default()).now_or_never()?.ok()
    };
    let guard = (0..=FAILED_READS).find_map(import)?;
    let verdict = judge_all(&machine, &guard, &[(sender, 1)])?.pop()?;
    close(&machine, guard);
    Some(verdict.is_err())
}
