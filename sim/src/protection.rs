//! The interface between the simulator and a replay protection.
//!
//! [`protected`](crate::program::protected) turns a [`Program`](crate::program::Program) into a [`Protected`]
//! handle. The lower-level `Protection` trait behind the handle is documented in this module's source.

#[doc(hidden)]
pub use crate::compat::modules::protection::*;

use crate::invariants::{About, Deviation, InvariantSelection, Point};
use crate::ledger::Readers;
use crate::ledger::mask::EventMask;
use crate::metrics::Instrument;
use crate::plan::generator::crash_replays::CrashReplayKeys;
use crate::plan::generator::disk_model::DiskModelKeys;
use crate::plan::{Draft, Entry, Fault, FaultDescription, Key, LinkPlan, Plan, PlanError, Scenario, Section};
use crate::recovery::READY;
use crate::units::{NodeId, SimTime};
use crate::world::network::{Connection, Frame, Outgoing};
use crate::world::{Node, World};
use futures_util::future::BoxFuture;
use groundhog_engine::bugs::{Bug, Bugs};
use groundhog_engine::host::disk::DiskPath;
use serde::{Serialize, Serializer};
use std::any::Any;
use std::ops::Deref;
use std::sync::Arc;

/// A protection's state and event readers for one run.
#[doc(hidden)]
pub struct Setup {
    /// State that outlives node crashes. [`World::kept`] returns it.
    pub kept: Box<dyn Any + Send>,
    /// The store's directory on each node's disk, below [`DATA_DIRECTORY`](crate::world::DATA_DIRECTORY).
    pub store_root: DiskPath,
    /// The kinds of events that expose a result, which the node must still honour after a crash.
    pub gives_out: EventMask,
    /// The consumers of the run's events.
    pub readers: Readers,
}

/// Generates and validates a protection's plans, runs its nodes, and receives the world's callbacks.
#[doc(hidden)]
pub trait Protection: Send + Sync + 'static {
    /// The protection's name in plans and scenarios.
    fn id(&self) -> &str;

    /// Its scenario keys, plan fields, invariants and bugs.
    fn vocabulary(&self) -> &Vocabulary;

    /// Whether its nodes are real processes. Their runs are slow, and the bytes that they write may differ between runs.
    /// Shrinking therefore tries fewer schedules, and sweeps sample disk images.
    #[doc(hidden)]
    fn is_external(&self) -> bool {
        false
    }

    /// The node that keeps the state of all others, if the plan has one. No action names it, but every run needs it.
    #[doc(hidden)]
    fn server(&self, _plan: &Plan) -> Option<NodeId> {
        None
    }

    /// Adapts a scenario for one seed, before the plan is generated.
    fn scenario(&self, scenario: &Scenario, _seed: u64) -> Scenario {
        scenario.clone()
    }

    /// Tells users how to keep [`Protection::scenario`] from replacing a setting.
    fn scenario_remedy(&self) -> &str {
        "the protection replaces this setting for some seeds"
    }

    /// The targets per 1,000 seeds that replace those of its coverage points under swarm testing, by point id.
    fn swarm_coverage_targets(&self) -> &[(&'static str, u64)] {
        &[]
    }

    /// Generates the configuration, actions and protection-specific faults of a plan. An implementation also
    /// calls `draw_links` and `draw_faults`, at the point that suits it.
    fn draw(&self, draft: &mut Draft) {
        draft.draw_links();
        draft.draw_faults();
    }

    /// An upper bound on the time at which the nodes finish their work, in microseconds.
    fn at_rest_us(&self, plan: &Plan) -> u64 {
        plan.end_us
    }

    /// Validates the protection-specific parts of a plan. The other parts are already validated.
    ///
    /// # Errors
    /// The first problem found.
    fn check(&self, plan: &Plan) -> Result<(), PlanError>;

    /// Describes an action, such as `node 0 joins the ring`.
    fn told(&self, node: NodeId, act: &Entry) -> String {
        format!("{node}: {act:?}")
    }

    /// Describes a protection-specific fault.
    fn told_fault(&self, _plan: &Plan, _fault: &Fault, own: &Entry) -> FaultDescription {
        FaultDescription::lasting("fault", NodeId(own.number("node") as u16), format!("{own:?}"))
    }

    /// The link to create on demand between two nodes that the plan does not link, if there is one.
    fn link(&self, _plan: &Plan, _one: NodeId, _other: NodeId) -> Option<LinkPlan> {
        None
    }

    /// Prepares a run of `plan` that checks the selected invariants.
    ///
    /// # Errors
    /// If the plan is invalid.
    fn set_up(&self, plan: &Arc<Plan>, invariants: &InvariantSelection) -> Result<Setup, PlanError>;

    /// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
    fn conflict(&self, _scenario: &Scenario) -> Option<(&'static str, String)> {
        None
    }

    /// Measures a run of a checked plan. Without an instrument there are no throughput metrics and no steady traffic.
    fn instrument(&self, _plan: &Plan) -> Option<Box<dyn Instrument>> {
        None
    }

    /// Whether the protection reads and validates this action's `options` itself. Otherwise, in a protection with an
    /// instrument, they must be a traffic schedule.
    fn reads_options(&self, _act: &Entry) -> bool {
        false
    }

    /// Runs one incarnation of a node, from boot to crash. It must report when the node is ready.
    fn live(&self, node: Node) -> BoxFuture<'static, ()>;

    /// When the action at this index of the plan is first due, in microseconds.
    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        world.plan.actions[index as usize].at_us
    }

    /// Performs repetition `ordinal` of the action at this index of the plan.
    fn act(&self, world: &mut World, index: u32, ordinal: u32);

    /// Called when a timer set with [`World::due_at`] fires.
    fn due(&self, _world: &mut World, _number: u32) {}

    /// The amount of work, other than the backlog of messages, for which a run continues past its planned end.
    fn unfinished(&self, _world: &World) -> u64 {
        0
    }

    /// Whether the disk operations of a node that is not ready yet take no simulated time.
    fn has_instant_boots(&self, _plan: &Plan) -> bool {
        false
    }

    /// Whether a node that is down may boot now.
    fn boots(&self, _world: &World, _node: NodeId) -> bool {
        true
    }

    /// Called when a node is ready and its links are connected.
    fn ready(&self, _world: &mut World, _node: NodeId) {}

    /// Called after a node has crashed and lost its connections.
    fn died(&self, _world: &mut World, _node: NodeId) {}

    /// Called for each end of a new connection.
    fn connected(&self, _world: &mut World, _node: NodeId, _connection: Connection) {}

    /// Called when a node notices a closed connection: at once if it closed the connection itself, otherwise
    /// when the peer's notification arrives or a timeout expires.
    fn closed(&self, _world: &mut World, _node: NodeId, _connection: Connection) {}

    /// Called when a node closes a connection to a running peer. `under_way` counts the lost frames of the
    /// node and of the peer. By default the peer notices later.
    fn disconnected(&self, world: &mut World, node: NodeId, connection: Connection, _under_way: [u32; 2]) {
        self.closed(world, node, connection);
        world.other_end_notices(node, connection);
    }

    /// Called for each connection of a crashed `node`. By default the peer notices later.
    fn peer_died(&self, world: &mut World, node: NodeId, connection: Connection) {
        world.other_end_notices(node, connection);
    }

    /// Called when a frame reaches the receiver's transport. By default it is delivered immediately.
    fn arrives(&self, world: &mut World, frame: Frame, duplicate: bool) {
        world.hand_on(frame, duplicate);
    }

    /// Delivers a frame to its receiver.
    fn received(&self, world: &mut World, frame: Frame, duplicate: bool);

    /// Called when a frame is lost in flight. The sender's transport abandons it at `given_up_at`.
    fn lost(&self, _world: &mut World, _sent: &Outgoing, _given_up_at: SimTime) {}

    /// Called when the set of nodes that can reach each other changes.
    fn reachability_changed(&self, _world: &mut World) {}

    /// Starts a protection-specific fault and records its start. Returns whether the world should end it.
    fn begin_fault(&self, _world: &mut World, _index: usize) -> bool {
        true
    }

    /// Ends a protection-specific fault.
    fn end_fault(&self, _world: &mut World, _index: usize) {}

    /// Called at the end of the run, to record final events.
    fn over(&self, _world: &mut World) {}
}

/// The outcome invariant that an injected bug violates, and the mechanism invariant if there is one.
#[doc(hidden)]
pub type Detectors = (&'static str, Option<&'static str>);

/// Describes a protection to scenario readers, the shrinker and reports.
///
/// These optional fields have fixed meanings. In an action, `do` is its kind, `count` its repetitions and
/// `every_us` their interval. Any field ending in `_us` holds microseconds. In the configuration,
/// `clock_tolerance_ms` is the maximum clock skew.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Vocabulary {
    /// All scenario sections, including the common ones.
    pub sections: Vec<Section>,
    /// Fields that name nodes.
    pub nodes: &'static [&'static str],
    /// Fields that hold instants. All other times are durations.
    pub instants: &'static [&'static str],
    /// The value that the shrinker aims at for each field, if it is not 0.
    pub usual: &'static [(&'static str, u64)],
    /// The default configuration.
    pub config: Entry,
    /// Fields of `config` that the shrinker may reset to their defaults but must not reduce.
    pub settings: Vec<&'static str>,
    /// The bugs that can be injected into its engine.
    pub bugs: Vec<Bug>,
    /// Returns the invariants that detect a bug.
    pub detected_by: Option<fn(Bug) -> Detectors>,
    /// Its invariants, most severe first.
    pub invariants: Vec<About>,
    /// The deviations that its invariants tolerate.
    pub deviations: Vec<Deviation>,
    /// Its coverage points.
    pub coverage: Vec<Point>,
}

impl Vocabulary {
    /// Every key of its sections, in order. `[machines]` and `[crashes]` include the keys that extend them.
    pub fn keys(&self) -> impl Iterator<Item = &'static Key> {
        self.sections.iter().flat_map(|section| {
            let extensions = [DiskModelKeys::SECTION, CrashReplayKeys::SECTION].into_iter();
            let added = extensions.filter(|added| added.name == section.name).flat_map(|added| added.keys);
            section.keys.iter().chain(added).copied()
        })
    }

    /// Every invariant that a run checks: the listed ones, and `recovery/ready` even if it is not listed.
    pub fn all_invariants(&self) -> Vec<About> {
        let mut all = self.invariants.clone();
        if !all.contains(&READY) {
            all.push(READY);
        }
        all
    }

    /// Finds an injected bug by id.
    pub fn bug(&self, id: &str) -> Option<Bug> {
        self.bugs.iter().copied().find(|bug| bug.id() == id)
    }

    /// The invariants that detect `bug`, if it belongs to this protection and they are declared.
    pub fn detectors(&self, bug: Bug) -> Option<Detectors> {
        let detected_by = self.detected_by?;
        self.bugs.contains(&bug).then(|| detected_by(bug))
    }

    /// Converts bug ids to a set.
    ///
    /// # Errors
    /// A message naming the first unknown id.
    pub fn bugs(&self, ids: &[String]) -> Result<Bugs, String> {
        ids.iter().try_fold(Bugs::NONE, |bugs, id| {
            self.bug(id).map(|bug| bugs.with(bug)).ok_or_else(|| format!("no injected bug is called {id:?}"))
        })
    }
}

/// A copyable handle to a protection. It is compared and serialized by id, and the protection is never freed.
#[derive(Clone, Copy)]
pub struct Protected(&'static dyn Protection);

impl<P: Protection> From<P> for Protected {
    fn from(protection: P) -> Self {
        Self(Box::leak(Box::new(protection)))
    }
}

impl Deref for Protected {
    type Target = dyn Protection;

    fn deref(&self) -> &Self::Target {
        self.0
    }
}

impl PartialEq for Protected {
    fn eq(&self, other: &Self) -> bool {
        self.id() == other.id()
    }
}

impl Eq for Protected {}

impl std::fmt::Debug for Protected {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.id())
    }
}

impl Serialize for Protected {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.id())
    }
}

/// The id of the protection that runs an external program.
pub(crate) const EXTERNAL_ID: &str = "exec";
