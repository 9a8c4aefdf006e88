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
use crate::plan::{DiskFault, DiskOperation};
use crate::program::prelude::*;
use crate::protections::guard::Config;
use crate::protections::guard::inherited::storage_keys;
use crate::protections::guard::invariants::model::Since;
use crate::protections::guard::node::Call;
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

    fn call(&self) -> Result<Call, Mismatch> {
        let call = self.view.asked(self.node).and_then(|state| *state.downcast_ref::<Option<Call>>()?);
        call.ok_or_else(|| "reported a verdict without having received a message".to_owned())
    }
}

#[derive(Default)]
enum Phase {
    /// The node has not booted, or the model has lost track of it until its next boot.
    #[default]
    Unknown,
    Starting(Startup),
    Running(Box<RunningGuard>),
}

impl Phase {
    fn event(&mut self, event: &Event<'_>, context: &Context<'_>) -> Result<(), Mismatch> {
        match (&mut *self, *event) {
            (Self::Running(guard), Event::Commit { event, .. }) => guard.commit(event, context.names.own)?,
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
                    guard.report(report, context)?;
                }
            }
            (Self::Starting(startup), Event::DiskAnswered { operation, error, injected, .. }) => {
                match operation {
                    DiskOperation::List => startup.read_disk(context.view, context.node),
                    DiskOperation::Open | DiskOperation::Read => {
                        startup.is_uncertain |= injected && error.is_some()
                    }
                    _ => {}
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

    fn opened(startup: Startup, life: Life, context: &Context<'_>) -> Result<Self, Mismatch> {
        let config = context.config;
        if config.is_misconfigured(life) {
            return Err("opened with limits that remove peers while their messages are fresh".to_owned());
        }
        if startup.is_uncertain {
            return Ok(Self::Unknown);
        }
        let version = config.record_version(context.node, life).into();
        let tables = startup.finish(context.names, version, config.limits, context.monotonic_ns())?;
        Ok(Self::Running(Box::new(RunningGuard::new(tables))))
    }
}

/// Runs the reference model of each node.
#[derive(Default)]
pub(super) struct Verdicts {
    config: Config,
    names: RecordNames,
    /// A misdirected write can leave an intact record in the wrong file, which a [`View`] does not reveal.
    misdirected: Since,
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
        self.misdirected = Since::struck(plan, |fault| fault == DiskFault::MisdirectedWrite);
        self.nodes.resize_with(plan.nodes.len(), Phase::default);
        for node in (0..self.config.inherited_peers.max(plan.nodes.len() as u16)).map(NodeId) {
            let did = account(plan.seed, node);
            let records: Vec<_> = storage_keys(did).iter().map(|key| record_name(key)).collect();
            self.names.peers.insert(did, (node, records[0]));
            self.names.canonical.extend(records.iter().map(|record| (*record, records[0])));
        }
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let (node, result) = match *event {
            Event::Booted { node, .. } => {
                self.nodes[node.index()] = Phase::Starting(Startup::default());
                return;
            }
            Event::DiskAnswered { node, .. } | Event::Commit { node, .. } | Event::Engine { node, .. } => {
                let phase = &mut self.nodes[node.index()];
                if let Phase::Starting(startup) = phase {
                    startup.is_uncertain |= self.misdirected.holds(node, found.at);
                }
                let context = Context {
                    node,
                    at: found.at,
                    view: found.view,
                    config: &self.config,
                    names: &self.names,
                };
                (node, phase.event(event, &context))
            }
            _ => {
                let Some(seen) = event.seen::<Seen>() else { return };
                (seen.subjects().1, self.decided(seen, found))
            }
        };
        if let Err(mismatch) = result {
            self.nodes[node.index()] = Phase::Unknown;
            found.did_wrong(node, mismatch);
        }
    }
}
