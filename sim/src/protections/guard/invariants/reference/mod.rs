//! Checks `guard/verdict` with a reference model that shares no logic with the engine.
//!
//! The model takes its inputs from the disk, the clocks and the node's calls. The engine's reports give the order of
//! the transitions and the results to compare.

mod commits;
mod peer;
mod restore;
mod running;
mod tables;

use crate::accounts::account;
use crate::invariants::{InvariantKind, View};
use crate::plan::DiskOperation;
use crate::program::prelude::*;
use crate::protections::guard::Config;
use crate::protections::guard::inherited::storage_keys;
use crate::protections::guard::invariants::records::GuardRecord;
use crate::protections::guard::node::Call;
use crate::recovery::stored_state;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::guard::record::OWN_KEY;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::{CommitEvent, RecordName};
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use restore::{RestoredPeer, Startup};
use running::RunningGuard;
use rustc_hash::FxHashMap;
use std::fmt::Display;

/// What a node did wrong, as text to follow its name.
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
        Self { own: record_name(OWN_KEY), peers: FxHashMap::default(), canonical: FxHashMap::default() }
    }
}

impl RecordNames {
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
            (Self::Running(guard), Event::Commit { event, .. }) => {
                guard.commit(event, context.names.own).map_err(|mismatch| (None, mismatch))?;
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
        Ok(Self::Running(Box::new(RunningGuard::new(tables))))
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
    fn decided(&mut self, seen: Seen, found: &mut Found<'_>) -> Result<(), Mismatch> {
        let (node, message, refusal) = match seen {
            Seen::Acted { node, message, .. } => (node, message, None),
            Seen::Refused { node, message, why, .. } => (node, message, Some(why)),
            Seen::Blamed { .. } | Seen::Noted { .. } => return Ok(()),
        };
        let Phase::Running(guard) = &mut self.nodes[node.index()] else {
            found.skipped();
            return Ok(());
        };
        found.checked();
        guard.decided(message, refusal)
    }
}

impl Judge for Verdicts {
    const ID: &'static str = "guard/verdict";
    const STATES: &'static str = "Every verdict, reserved sequence, restored peer and removal of an idle peer matches a \
        reference model. A batch writes exactly the changed records, and a failed batch restores the previous state.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };
    const COUNTS_CASES: bool = true;

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.said();
        self.nodes.resize_with(plan.nodes.len(), Phase::default);
        for node in (0..self.config.inherited_peers.max(plan.nodes.len() as u16)).map(NodeId) {
            let did = account(plan.seed, node);
            let records: Vec<_> = storage_keys(did).iter().map(|key| record_name(key)).collect();
            self.names.peers.insert(did, (node, records[0]));
            self.names.canonical.extend(records.iter().map(|record| (*record, records[0])));
        }
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let result = match *event {
            Event::Booted { node, .. } => {
                self.nodes[node.index()] = Phase::Starting(Startup::default());
                return;
            }
            Event::DiskAnswered { node, .. } | Event::Commit { node, .. } | Event::Engine { node, .. } => {
                let context = Context {
                    node,
                    at: found.at,
                    view: found.view,
                    config: &self.config,
                    names: &self.names,
                };
                let result = self.nodes[node.index()].event(event, &context);
                result.map_err(|(record, mismatch)| (context.subject(record), mismatch))
            }
            _ => {
                let Some(seen) = event.seen::<Seen>() else { return };
                let (message, node, ..) = seen.subjects();
                self.decided(seen, found)
                    .map_err(|mismatch| (ViolationSubject::message(node, message), mismatch))
            }
        };
        if let Err((subject, mismatch)) = result {
            self.nodes[subject.node.index()] = Phase::Unknown;
            found.violated(subject, mismatch);
        }
    }
}
