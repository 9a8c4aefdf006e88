//! Checks `guard/verdict` with a reference model that shares no logic with the engine.
//!
//! The model's inputs are the disk, the clocks, and the calls that the node makes to its guard. The engine's
//! reports give the order of its state changes and the results to compare with the model.
//!
//! This file routes each node's events to the model of its current [`Phase`]: `restore` while the guard opens
//! its store, and `running` afterwards. After a mismatch, the node is not checked again until its next boot.

mod commits;
mod context;
mod filter;
mod inspection;
mod names;
mod peer;
mod refusals;
mod reservations;
mod restore;
mod running;
mod stored;
mod tables;

use super::coverage::{DEFAULT_TABLE_FULL, ROOM_BESIDE_DORMANT};
use crate::edge_calls::EDGE_CALLER;
use crate::guard::calls::{Step, Verdict};
use crate::guard::limits::GuardLimits;
use crate::guard::opening::StoreStep;
use crate::guard::{Config, edge_calls};
use context::Context;
use groundhog_core::accounts::SigningAccount;
use groundhog_core::invariants::{EffectKind, InvariantKind};
use groundhog_core::plan::DiskOperation;
use groundhog_core::plan::traffic::ExtraAccounts;
use groundhog_core::program::prelude::*;
use groundhog_engine::RecordName;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::guard::{Refusal, Refused};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::commit::CommitEvent;
use names::{KnownPeer, RecordNames};
use restore::{RestoredPeer, Startup};
use running::RunningGuard;
use std::any::Any;
use std::fmt::Display;

/// A difference from the model, as a phrase that follows the node's name.
type Mismatch = String;

/// Returns a mismatch unless the values are equal. `verb` starts its text, such as `reserved`.
fn expect_equal<T: PartialEq>(
    verb: impl Display,
    actual: T,
    expected: T,
    describe: impl Fn(T) -> String,
) -> Result<(), Mismatch> {
    if actual == expected {
        return Ok(());
    }
    Err(format!("{verb} {}; the model expects {}", describe(actual), describe(expected)))
}

/// The record that a mismatch concerns, if there is one, and the mismatch.
type Finding = (Option<RecordName>, Mismatch);

/// The model of one node.
#[derive(Default)]
enum Phase {
    /// The node has not booted, or has differed from the model since its last boot.
    #[default]
    Unknown,
    /// The guard is opening its store.
    Starting(Startup),
    /// The guard is open, and has matched the model so far.
    Running(Box<RunningGuard>),
}

impl Phase {
    /// Applies a disk result, a commit event or a report of the engine to the model.
    fn event(&mut self, event: &Event<'_>, context: &Context<'_>) -> Result<(), Finding> {
        match (&mut *self, *event) {
            (Self::Running(guard), Event::Commit { life, event, .. }) => {
                guard.on_commit_event(event, life, context).map_err(|mismatch| (None, mismatch))?;
            }
            (Self::Running(guard), Event::DiskAnswered { operation, error, .. }) => {
                // The cleanup after a failed batch removes files that may not exist. That error is expected,
                // so it must not count as a disk error that justifies a failed batch.
                let is_expected =
                    matches!((operation, error), (DiskOperation::Remove, Some(DiskErrorKind::NotFound)));
                guard.has_disk_error |= error.is_some() && !is_expected;
            }
            (Self::Running(guard), _) => {
                if let Some((_, report)) = event.reported() {
                    guard
                        .on_report(report, context)
                        .map_err(|mismatch| (context.names.record_in_report(report), mismatch))?;
                }
            }
            (Self::Starting(startup), Event::Commit { life, event: CommitEvent::Opened { .. }, .. }) => {
                *self = Self::finish_startup(std::mem::take(startup), life, context)?;
            }
            // A crash releases the lock, so only an earlier open of this process can hold it.
            (Self::Starting(_), Event::DiskAnswered { error: Some(DiskErrorKind::Locked), .. }) => {
                return Err((None, "found its store still locked by an earlier open".to_owned()));
            }
            (Self::Starting(startup), _) => {
                if let Some((_, &GuardEvent::Restored { record, peer, floor, regime, hold })) =
                    event.reported()
                {
                    startup.reported.insert(record, RestoredPeer { floor: floor.0, regime, hold });
                    if peer.is_none() {
                        startup.nameless.insert(record);
                    }
                }
            }
            (Self::Unknown, _) => {}
        }
        Ok(())
    }

    fn store_step(&mut self, step: &StoreStep) -> Result<(), Mismatch> {
        match step {
            StoreStep::Closed => {
                *self = Self::Starting(Startup::default());
                Ok(())
            }
            StoreStep::Unchecked => {
                *self = Self::Unknown;
                Ok(())
            }
            StoreStep::Merged(merge) => inspection::check_merge(merge),
            StoreStep::Inspected(inspection) => inspection::check(inspection),
            // Only the epoch distinguishes stale blocks of the replaced file from current ones.
            StoreStep::Compacted { from_epoch, to_epoch } if to_epoch <= from_epoch => {
                Err(format!("replaced a journal of epoch {from_epoch} with one of epoch {to_epoch}"))
            }
            StoreStep::Compacted { .. } => Ok(()),
            StoreStep::Mistake(mistake) => Err(mistake.clone()),
        }
    }

    /// Checks what the guard has restored, and returns the model of the open guard.
    fn finish_startup(startup: Startup, life: Life, context: &Context<'_>) -> Result<Self, Finding> {
        let config = context.config;
        // A scenario can give one boot invalid limits on purpose. The guard must then refuse to open.
        if config.is_misconfigured(life) {
            return Err((
                None,
                "opened with limits that remove peers while their messages are fresh".to_owned(),
            ));
        }
        let version = config.record_version(context.node, life).into();
        let loaded = context.view.loaded_records(context.node);
        let mut tables = startup
            .finish(loaded, context.names, version, config.limits, context.monotonic_ns())
            .map_err(|(record, mismatch)| (Some(record), mismatch))?;
        tables.watermark = context.view.watermarks(context.node).unwrap_or_default().loaded.issued.0;
        if context.view.has_loaded_incomplete_journal(context.node) {
            tables.all_quarantined_until_ns = context.monotonic_ns() + config.limits.quarantine_ns();
        }
        // A guard that could not read its lease still opens, and reads it again when it has to send.
        let lease = context.view.loaded_record(context.node, context.names.lease);
        let is_lease_unread = lease.damage.iter().any(|effect| effect.kind == EffectKind::Unreadable);
        Ok(Self::Running(Box::new(RunningGuard::new(tables, is_lease_unread))))
    }
}

/// Runs the reference model of each node.
#[derive(Default)]
pub(super) struct Verdicts {
    config: Config,
    names: RecordNames,
    /// By node index.
    phases: Vec<Phase>,
}

impl Verdicts {
    /// Counts a verdict as a case, and records the coverage points that it reaches.
    fn count_verdict(&self, node: NodeId, verdict: &Verdict, found: &mut Found<'_>) {
        if let Err(Refused { reason: Refusal::Full { peers }, .. }) = verdict
            && *peers == GuardLimits::default().max_peers
        {
            found.reached(DEFAULT_TABLE_FULL);
        }
        let phase = &self.phases[node.index()];
        // Dormant peers do not count against `max_peers`, so a table that exceeds it can still accept.
        if let Phase::Running(guard) = phase
            && verdict.is_ok()
            && guard.tables.exceeds_peer_limit()
        {
            found.reached(ROOM_BESIDE_DORMANT);
        }
        // The case counts as skipped if the node has no running model.
        found.checked_if(matches!(phase, Phase::Running(_)));
    }

    /// Applies `update` to the model of a node, and reports a mismatch.
    fn update_model(
        &mut self,
        node: NodeId,
        found: &mut Found<'_>,
        update: impl FnOnce(&mut Phase, &Context<'_>) -> Result<(), (ViolationSubject, Mismatch)>,
    ) {
        let context =
            Context { node, at: found.at, view: found.view, config: &self.config, names: &self.names };
        let phase = &mut self.phases[node.index()];
        if let Err((subject, mismatch)) = update(phase, &context) {
            *phase = Phase::Unknown;
            found.violation_about(subject, mismatch);
        }
    }
}

impl Judge for Verdicts {
    const ID: &'static str = "guard/verdict";
    const EVENT_KINDS: EventMask = event_kinds![Booted, DiskAnswered, Commit, Engine];
    const STATES: &'static str = "Every verdict, reserved sequence, restored peer and removal of an idle peer matches a \
        reference model. A batch writes exactly the changed records with their current values, and a failed batch restores the previous state.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };
    const COUNTS_CASES: bool = true;

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
        self.phases.resize_with(plan.nodes.len(), Phase::default);
        // Register the record names of each possible peer, under every spelling of its name. A store can
        // start with records of `inherited_peers` peers, which may be more than the network has nodes.
        let named_nodes = self.config.inherited_peers.max(plan.nodes.len() as u16);
        for account in
            (0..named_nodes).map(NodeId).map(SigningAccount::own).chain(ExtraAccounts::of(plan).all())
        {
            let did = account.did(plan.seed);
            let record = self.names.add_spellings(did);
            self.names.peers.insert(did, KnownPeer { account, record });
        }
        // The senders of edge calls are not nodes, but still get records.
        if self.config.makes_edge_calls(EDGE_CALLER) {
            for sender in edge_calls::sender_names() {
                self.names.add_spellings(sender);
            }
        }
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        match *event {
            Event::Booted { node, .. } => self.phases[node.index()] = Phase::Starting(Startup::default()),
            Event::DiskAnswered { node, .. } | Event::Commit { node, .. } | Event::Engine { node, .. } => {
                self.update_model(node, found, |phase, context| {
                    phase
                        .event(event, context)
                        .map_err(|(record, mismatch)| (context.subject(record), mismatch))
                });
            }
            _ => {}
        }
    }

    /// Checks one step of a call that the node makes to its guard.
    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if let Some(step) = value.downcast_ref::<StoreStep>() {
            return self.update_model(node, found, |phase, context| {
                phase.store_step(step).map_err(|mismatch| (context.subject(None), mismatch))
            });
        }
        let Some(step) = value.downcast_ref::<Step>() else { return };
        if let Step::Decided(_, verdict) = step {
            self.count_verdict(node, verdict, found);
        }
        self.update_model(node, found, |phase, context| {
            let Phase::Running(guard) = phase else { return Ok(()) };
            guard.on_step(step, context).map_err(|mismatch| (context.subject_of_step(step), mismatch))
        });
    }
}
