//! The interface between the simulator and a replay protection.
//!
//! [`protected`](crate::program::protected) turns a [`Program`](crate::program::Program) into a [`Protected`]
//! handle. The lower-level `Protection` trait behind the handle is documented in this module's source.
//!
//! The trait's methods come in three groups. The first describes the protection, and generates and validates
//! its plans. The second prepares a run. The rest are callbacks from the world, which simulates the network,
//! disks and clocks.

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
    /// State that outlives node crashes. [`World::protection_state`] returns it.
    pub kept: Box<dyn Any + Send>,
    /// The store's directory on each node's disk, below [`DATA_DIRECTORY`](crate::world::DATA_DIRECTORY).
    pub store_root: DiskPath,
    /// The kinds of events that expose a result which the node must still honour after a crash, such as
    /// passing a message to the application. Crash sweeps use them.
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

    /// The advice that reports show when [`Protection::scenario`] has replaced a setting of the user.
    fn scenario_remedy(&self) -> &str {
        "the protection replaces this setting for some seeds"
    }

    /// Coverage targets for swarm testing, which makes some points rarer. Each entry is the id of a point,
    /// and how often 1,000 seeds must reach it.
    fn swarm_coverage_targets(&self) -> &[(&'static str, u64)] {
        &[]
    }

    /// Generates the configuration, actions and protection-specific faults of a plan. An override must also
    /// call `draw_links` and `draw_faults`, which generate the links and the common faults.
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
    fn told(&self, node: NodeId, action: &Entry) -> String {
        format!("{node}: {action:?}")
    }

    /// Describes a protection-specific fault, whose own fields are `fields`.
    fn told_fault(&self, _plan: &Plan, _fault: &Fault, fields: &Entry) -> FaultDescription {
        let node = NodeId(fields.number("node") as u16);
        FaultDescription::lasting("fault", node, format!("{fields:?}"))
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
    fn reads_options(&self, _action: &Entry) -> bool {
        false
    }

    /// Runs one incarnation of a node, from boot to crash. It must report when the node is ready.
    fn live(&self, node: Node) -> BoxFuture<'static, ()>;

    /// When the action at this index of the plan is first due, in microseconds.
    fn first_due_us(&self, world: &World, action_index: u32) -> u64 {
        world.plan.actions[action_index as usize].at_us
    }

    /// Performs repetition `ordinal` of the action at this index of the plan.
    fn act(&self, world: &mut World, action_index: u32, ordinal: u32);

    /// Called when a timer set with [`World::due_at`] fires.
    fn due(&self, _world: &mut World, _timer_number: u32) {}

    /// The amount of unfinished work other than the backlog of messages. A run continues past its planned end
    /// while the sum of the two keeps shrinking.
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

    /// Called when a node closes a connection to a running peer. `_lost_frames` counts the frames in flight
    /// from the node and from the peer. By default the node notices at once, and the peer later.
    fn disconnected(&self, world: &mut World, node: NodeId, connection: Connection, _lost_frames: [u32; 2]) {
        self.closed(world, node, connection);
        world.other_end_notices(node, connection);
    }

    /// Called for each connection of a crashed `node`. By default the peer notices later.
    fn peer_died(&self, world: &mut World, node: NodeId, connection: Connection) {
        world.other_end_notices(node, connection);
    }

    /// Called when a frame reaches the receiver's transport. By default it is passed on to
    /// [`Protection::received`] immediately.
    fn arrives(&self, world: &mut World, frame: Frame, duplicate: bool) {
        world.hand_on(frame, duplicate);
    }

    /// Delivers a frame to its receiver. `duplicate` is true for an extra copy that the network made.
    fn received(&self, world: &mut World, frame: Frame, duplicate: bool);

    /// Called when a frame is lost in flight. The sender's transport abandons it at `given_up_at`.
    fn lost(&self, _world: &mut World, _sent: &Outgoing, _given_up_at: SimTime) {}

    /// Called when the set of nodes that can reach each other changes.
    fn reachability_changed(&self, _world: &mut World) {}

    /// Starts a protection-specific fault and records its start. Returns whether the world should call
    /// [`Protection::end_fault`] when its time is up.
    fn begin_fault(&self, _world: &mut World, _fault_index: usize) -> bool {
        true
    }

    /// Ends a protection-specific fault.
    fn end_fault(&self, _world: &mut World, _fault_index: usize) {}

    /// Called at the end of the run, to record final events.
    fn over(&self, _world: &mut World) {}
}

/// The ids of the invariants that detect an injected bug: an outcome invariant, which reads only observed
/// events and the disk, and optionally a mechanism invariant, which also reads the engine's reports.
#[doc(hidden)]
pub type Detectors = (&'static str, Option<&'static str>);

/// Describes a protection to scenario readers, the shrinker and reports.
///
/// The simulator sees a protection's actions and configuration only as JSON objects. These optional fields
/// have fixed meanings. In an action, `do` is its kind, `count` its repetitions and `every_us` their
/// interval. Any field ending in `_us` holds microseconds. In the configuration, `clock_tolerance_ms` is the
/// maximum clock skew.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Vocabulary {
    /// All scenario sections, including the common ones.
    pub sections: Vec<Section>,
    /// The JSON fields that hold node ids.
    pub nodes: &'static [&'static str],
    /// The JSON fields that hold instants. All other times are durations.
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
        // A released section cannot gain fields, so its newer keys are in a second section with the same
        // name.
        self.sections.iter().flat_map(|section| {
            let extensions = [DiskModelKeys::SECTION, CrashReplayKeys::SECTION].into_iter();
            let own_extensions = extensions.filter(|extension| extension.name == section.name);
            let added_keys = own_extensions.flat_map(|extension| extension.keys);
            section.keys.iter().chain(added_keys).copied()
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
        let mut bugs = Bugs::NONE;
        for id in ids {
            let bug = self.bug(id).ok_or_else(|| format!("no injected bug is called {id:?}"))?;
            bugs = bugs.with(bug);
        }
        Ok(bugs)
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
