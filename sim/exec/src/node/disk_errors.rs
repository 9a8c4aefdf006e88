//! Lets the plan's disk errors strike the program's own calls, and records those that did.
//!
//! The simulated disk repeats an operation only after the program has seen it succeed, so the preloaded library
//! fails the call instead. A boot is spared, because a program that cannot start shows nothing.

use super::ProgramNode;
use crate::boot::event::{Excuse, Step, printable};
use crate::boot::with_world;
use crate::preload::disk_errors::{DiskCall, ErrorOrder, ErrorReport};
use groundhog_core::plan::DiskFault;
use groundhog_core::program::ServerAccess;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::MessageId;
use groundhog_core::untested::Topic;
use groundhog_core::world::CallErrors;
use groundhog_core::world::disk::State;
use rustix::io::Errno;

/// The state of the library in one boot.
#[derive(Default)]
pub struct DiskErrors {
    /// The fault that it applies.
    ordered: Option<CallErrors>,
    /// Its latest report.
    seen: ErrorReport,
    /// The node's files before each message whose first try began during a fault.
    files_before: SortedMap<MessageId, State>,
}

/// The call that a fault fails, with its error and their names.
const fn failed_call(fault: DiskFault) -> (DiskCall, Errno, &'static str, &'static str) {
    match fault {
        DiskFault::NoSpace => (DiskCall::Write, Errno::NOSPC, "write", "ENOSPC"),
        DiskFault::FailedFlush => (DiskCall::FileFlush, Errno::IO, "fsync", "EIO"),
        DiskFault::FailedDirectoryFlush { .. } => (DiskCall::DirectoryFlush, Errno::IO, "fsync", "EIO"),
        _ => (DiskCall::Write, Errno::IO, "write", "EIO"),
    }
}

impl ProgramNode {
    /// Records the failures since the previous call, and orders those of the fault that is active now. Call this
    /// before and after each turn.
    pub(super) fn update_disk_errors(&mut self) -> Result<(), String> {
        if let Some(ordered) = self.disk_errors.ordered {
            self.record_failures(ordered)?;
        }
        let active = with_world(&self.peer, |world| world.call_errors(self.peer.id()));
        let active = active.filter(|_| self.boot.is_ready);
        let previous = self.disk_errors.ordered;
        if active.map(|errors| errors.index) == previous.map(|errors| errors.index) {
            return Ok(());
        }
        self.disk_errors.ordered = active;
        let order = active.map(|CallErrors { fault, skip, remaining, .. }| {
            let (call, error, ..) = failed_call(fault);
            let first = self.disk_errors.seen.calls.saturating_add(skip.into());
            let end = first.saturating_add(remaining.unwrap_or(u32::MAX).into());
            ErrorOrder { error, call, numbers: first..end, traces_flush: self.drops_failed_pages() }
        });
        self.boot
            .with_process(|process| process.with_library(|library| library.order_disk_errors(order.as_ref())))
    }

    /// Call this before a request for the message, so that its retries can be judged by what a failure has left.
    pub(super) fn remember_files(&mut self, message: MessageId) {
        // With a server, the message may be stored elsewhere.
        let is_judged = self.declarations.retries && self.replica.is_none();
        if is_judged
            && self.disk_errors.ordered.is_some()
            && !self.disk_errors.files_before.contains_key(&message)
        {
            let files = self.visible_files();
            self.disk_errors.files_before.insert(message, files);
        }
    }

    /// Call this before refusing a retry.
    pub(super) fn compare_files(&self, message: MessageId) {
        if self.disk_errors.files_before.get(&message).is_some_and(|before| *before == self.visible_files()) {
            self.peer.observe(&ServerAccess::FilesUnchanged(message));
        }
    }

    fn visible_files(&self) -> State {
        with_world(&self.peer, |world| world.disk(self.peer.id()).visible_state(&|_| false))
    }

    fn drops_failed_pages(&self) -> bool {
        with_world(&self.peer, |world| PlanFields::of(&world.plan).drops_failed_pages)
    }

    fn record_failures(&mut self, ordered: CallErrors) -> Result<(), String> {
        let report =
            self.boot.with_process(|process| process.with_library(|library| library.read_disk_errors()))?;
        let failures = report.failures.saturating_sub(self.disk_errors.seen.failures);
        if failures > 0 {
            let (_, _, call, error) = failed_call(ordered.fault);
            self.boot
                .report(Step::DiskError(format!("`{call} {}` fails with {error}", printable(&report.path))));
            self.boot.excuse = Some(Excuse::DiskError);
            self.peer.observe(&ServerAccess::DiskError);
            self.peer.observe(&TopicReport::Tried(Topic::DiskErrors));
            if ordered.fault == DiskFault::FailedFlush && self.drops_failed_pages() {
                self.peer.observe(&TopicReport::Tried(Topic::DroppedPages));
            }
            with_world(&self.peer, |world| {
                world.record_failed_calls(self.peer.id(), ordered.index, failures)
            });
        }
        self.disk_errors.seen = report;
        Ok(())
    }
}
