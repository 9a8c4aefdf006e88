//! Checks `guard/verdict` with a reference model that shares no logic with the engine.
//!
//! The model takes its inputs from the disk, the clocks and the node's calls. The engine's reports give the order of
//! the transitions and the results to compare.

mod commits;
mod filter;
mod peer;
mod restore;
mod running;
mod stored;
mod tables;

use super::coverage::{DEFAULT_TABLE_FULL, ROOM_BESIDE_DORMANT};
use crate::accounts::account;
use crate::invariants::{EffectKind, InvariantKind, View};
use crate::plan::DiskOperation;
use crate::program::prelude::*;
use crate::protections::guard::calls::{Call, Step};
use crate::protections::guard::format::{LEASE_KEY, canonical_key, storage_keys};
use crate::protections::guard::invariants::records::GuardRecord;
use crate::protections::guard::limits::GuardLimits;
use crate::protections::guard::{Config, probes};
use crate::protections::probes::PROBER;
use crate::recovery::stored_state;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::guard::{Refusal, Refused};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::{CommitEvent, RecordName};
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use restore::{RestoredPeer, Startup};
use running::RunningGuard;
use rustc_hash::FxHashMap;
use std::any::Any;
use std::fmt::Display;

/// A difference from the model, as a phrase that follows the node's name.
type Mismatch = String;

fn expect_equal<T: PartialEq>(
    did: impl Display,
    actual: T,
    expected: T,
    describe: impl Fn(T) -> String,
) -> Result<(), Mismatch> {
    if actual == expected {
        return Ok(());
    }
    Err(format!("{did} {}; the model expects {}", describe(actual), describe(expected)))
}

struct RecordNames {
    /// The record of a node's lease.
    own: RecordName,
    peers: FxHashMap<Did, (NodeId, RecordName)>,
    /// Maps the record of each spelling of a peer to its canonical record.
    canonical: FxHashMap<RecordName, RecordName>,
}

impl Default for RecordNames {
    fn default() -> Self {
        Self { own: record_name(LEASE_KEY), peers: FxHashMap::default(), canonical: FxHashMap::default() }
    }
}

impl RecordNames {
    /// Registers the spellings of a peer, and returns its canonical record.
    fn add_spellings(&mut self, peer: Did) -> RecordName {
        let records: Vec<_> = storage_keys(peer).iter().map(|key| record_name(key)).collect();
        self.canonical.extend(records.iter().map(|record| (*record, records[0])));
        records[0]
    }

    /// The canonical record of a node, or of a sender of probes.
    fn record_of(&self, peer: Did) -> RecordName {
        self.peers.get(&peer).map_or_else(|| record_name(&canonical_key(peer)), |(_, record)| *record)
    }

    /// The record that a report is about.
    fn of(&self, report: &GuardEvent) -> Option<RecordName> {
        match report {
            GuardEvent::Judged { from: peer, .. } | GuardEvent::Dropped { peer, .. } => {
                Some(self.peers.get(peer)?.1)
            }
            GuardEvent::Reserved { .. } => Some(self.own),
            _ => None,
        }
    }
}

/// A mismatch, and the record that it concerns if there is one.
type Finding = (Option<RecordName>, Mismatch);

/// The inputs of one node at the time of an event.
struct Context<'a> {
    node: NodeId,
    at: SimTime,
    view: &'a dyn View,
    config: &'a Config,
    names: &'a RecordNames,
}

impl Context<'_> {
    fn wall_ms(&self) -> u64 {
        self.view.wall_clock(self.node, self.at).map_or(0, |now| now.0)
    }

    fn monotonic_ns(&self) -> u64 {
        self.view.monotonic_clock(self.node, self.at).map_or(0, |now| now.0)
    }

    /// The record with this name as the subject of a mismatch, or the whole store if no known record is concerned.
    fn subject(&self, name: Option<RecordName>) -> ViolationSubject {
        let peer = self.names.peers.values().find(|(_, record)| Some(*record) == name);
        let record = match peer {
            Some(&(peer, name)) => GuardRecord::of_peer(self.node, peer, name),
            None if name == Some(self.names.own) => GuardRecord::lease(self.node),
            None => return stored_state(self.view, self.node),
        };
        record.subject(self.view, SimTime(0))
    }

    fn subject_of(&self, step: &Step) -> ViolationSubject {
        match step {
            Step::Decided(call, _) => match call.provenance.message {
                Some(message) => ViolationSubject::message(self.node, message),
                None => self.subject(None),
            },
            Step::Issuing { .. } | Step::Issued { .. } => self.subject(Some(self.names.own)),
            Step::CleanedUp | Step::Rated { .. } => self.subject(None),
        }
    }

    fn call(&self) -> Result<Call, Mismatch> {
        let call = self.view.asked(self.node).and_then(|state| *state.downcast_ref::<Option<Call>>()?);
        call.ok_or_else(|| "reported a verdict without having received a message".to_owned())
    }
}

#[derive(Default)]
enum Phase {
    /// The node has not booted, or has differed from the model since its last boot.
    #[default]
    Unknown,
    Starting(Startup),
    Running(Box<RunningGuard>),
}

impl Phase {
    fn event(&mut self, event: &Event<'_>, context: &Context<'_>) -> Result<(), Finding> {
        match (&mut *self, *event) {
            (Self::Running(guard), Event::Commit { life, event, .. }) => {
                guard.commit(event, life, context).map_err(|mismatch| (None, mismatch))?;
            }
            // The cleanup after a failed batch removes files that may not exist, which does not explain the failure.
            (
                _,
                Event::DiskAnswered {
                    operation: DiskOperation::Remove,
                    error: Some(DiskErrorKind::NotFound),
                    ..
                },
            ) => {}
            (Self::Running(guard), Event::DiskAnswered { error, .. }) => {
                guard.has_disk_error |= error.is_some()
            }
            (Self::Running(guard), _) => {
                if let Some((_, report)) = event.reported() {
                    guard.report(report, context).map_err(|mismatch| (context.names.of(report), mismatch))?;
                }
            }
            (Self::Starting(startup), Event::Commit { life, event: CommitEvent::Opened { .. }, .. }) => {
                *self = Self::opened(std::mem::take(startup), life, context)?;
            }
            (Self::Starting(startup), _) => {
                if let Some((_, &GuardEvent::Restored { record, floor, regime, hold, .. })) = event.reported()
                {
                    startup.reported.insert(record, RestoredPeer { floor: floor.0, regime, hold });
                }
            }
            (Self::Unknown, _) => {}
        }
        Ok(())
    }

    fn opened(startup: Startup, life: Life, context: &Context<'_>) -> Result<Self, Finding> {
        let config = context.config;
        if config.is_misconfigured(life) {
            return Err((
                None,
                "opened with limits that remove peers while their messages are fresh".to_owned(),
            ));
        }
        let version = config.record_version(context.node, life).into();
        let loaded = context.view.loaded_records(context.node);
        let tables = startup
            .finish(loaded, context.names, version, config.limits, context.monotonic_ns())
            .map_err(|(record, mismatch)| (Some(record), mismatch))?;
        let lease = context.view.loaded_record(context.node, context.names.own);
        let is_lease_unread = lease.damage.iter().any(|effect| effect.kind == EffectKind::Unreadable);
        Ok(Self::Running(Box::new(RunningGuard::new(tables, is_lease_unread))))
    }
}

/// Runs the reference model of each node.
#[derive(Default)]
pub(super) struct Verdicts {
    config: Config,
    names: RecordNames,
    nodes: Vec<Phase>,
}

impl Verdicts {
    /// Applies `step` to the model of a node, and reports a mismatch.
    fn advance(
        &mut self,
        node: NodeId,
        found: &mut Found<'_>,
        step: impl FnOnce(&mut Phase, &Context<'_>) -> Result<(), (ViolationSubject, Mismatch)>,
    ) {
        let context =
            Context { node, at: found.at, view: found.view, config: &self.config, names: &self.names };
        let phase = &mut self.nodes[node.index()];
        if let Err((subject, mismatch)) = step(phase, &context) {
            *phase = Phase::Unknown;
            found.violated(subject, mismatch);
        }
    }
}

impl Judge for Verdicts {
    const ID: &'static str = "guard/verdict";
    const STATES: &'static str = "Every verdict, reserved sequence, restored peer and removal of an idle peer matches a \
        reference model. A batch writes exactly the changed records with their current values, and a failed batch restores the previous state.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };
    const COUNTS_CASES: bool = true;

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
        self.nodes.resize_with(plan.nodes.len(), Phase::default);
        for node in (0..self.config.inherited_peers.max(plan.nodes.len() as u16)).map(NodeId) {
            let did = account(plan.seed, node);
            let record = self.names.add_spellings(did);
            self.names.peers.insert(did, (node, record));
        }
        if self.config.is_probed(PROBER) {
            for sender in probes::sender_names() {
                self.names.add_spellings(sender);
            }
        }
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        match *event {
            Event::Booted { node, .. } => self.nodes[node.index()] = Phase::Starting(Startup::default()),
            Event::DiskAnswered { node, .. } | Event::Commit { node, .. } | Event::Engine { node, .. } => {
                self.advance(node, found, |phase, context| {
                    phase
                        .event(event, context)
                        .map_err(|(record, mismatch)| (context.subject(record), mismatch))
                });
            }
            _ => {}
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        let Some(step) = value.downcast_ref::<Step>() else { return };
        if let Step::Decided(_, verdict) = step {
            if let Err(Refused { reason: Refusal::Full { peers }, .. }) = verdict
                && *peers == GuardLimits::default().max_peers
            {
                found.reached(DEFAULT_TABLE_FULL);
            }
            if let Phase::Running(guard) = &self.nodes[node.index()]
                && verdict.is_ok()
                && guard.exceeds_peer_limit()
            {
                found.reached(ROOM_BESIDE_DORMANT);
            }
            found.checked_if(matches!(self.nodes[node.index()], Phase::Running(_)));
        }
        self.advance(node, found, |phase, context| {
            let Phase::Running(guard) = phase else { return Ok(()) };
            guard.step(step, context).map_err(|mismatch| (context.subject_of(step), mismatch))
        });
    }
}
