//! The interface between the simulator and a replay protection.
//!
//! [`protected`](crate::program::protected) turns a [`Program`](crate::program::Program) into a [`Protected`]
//! handle. The lower-level `Protection` trait behind the handle is hidden from the rendered documentation.
//!
//! The trait's methods come in three groups. The first describes the protection, and generates and validates
//! its plans. The second prepares a run. The rest are callbacks from the world, which simulates the network,
//! disks and clocks.

#[doc(hidden)]
pub mod limit;
#[doc(hidden)]
pub mod vocabulary;

#[doc(hidden)]
pub use limit::Content;
#[doc(hidden)]
pub use limit::Driver;
#[doc(hidden)]
pub use limit::Filler;
pub use limit::Limit;
#[doc(hidden)]
pub use limit::Tokens;
pub use limit::Usage;
#[doc(hidden)]
pub use limit::Zero;
pub(crate) use vocabulary::Detectors;
#[doc(hidden)]
pub use vocabulary::Vocabulary;

use crate::invariants::InvariantSelection;
use crate::invariants::of_world::REST;
use crate::ledger::Readers;
use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::metrics::Instrument;
use crate::outcome::Violation;
use crate::plan::cycles::{Cycle, Load};
use crate::plan::script::EntryKind;
use crate::plan::{Draft, Entry, Fault, FaultDescription, LinkPlan, Plan, PlanError, Scenario};
use crate::units::{MessageId, NodeId, SimTime};
use crate::world::liveness::{FailedRetry, Reason};
use crate::world::network::{Connection, Frame, Outgoing};
use crate::world::{Node, World};
use futures_util::future::BoxFuture;
use groundhog_engine::host::disk::DiskPath;
use serde::{Serialize, Serializer};
use std::any::Any;
use std::ops::Deref;
use std::sync::Arc;

/// A protection's state and event readers for one run.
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

impl Setup {
    #[doc(hidden)]
    pub fn new(
        protection_state: impl Any + Send,
        store_root: DiskPath,
        exposing_events: EventMask,
        readers: Readers,
    ) -> Self {
        Self { kept: Box::new(protection_state), store_root, gives_out: exposing_events, readers }
    }
}

/// Generates and validates a protection's plans, runs its nodes, and receives the world's callbacks.
pub trait Protection: Send + Sync + 'static {
    // Describing the protection, and generating and validating its plans.

    /// The protection's name in plans and scenarios.
    fn id(&self) -> &str;

    /// Its scenario keys, plan fields, invariants and bugs.
    fn vocabulary(&self) -> &Vocabulary;

    /// Estimates the CPU time behind an event, in packets, for the budget of a survey. Real time would make the
    /// result depend on the machine.
    fn work_of(&self, event: &Event<'_>) -> u64 {
        u64::from(matches!(event, Event::Intended { .. }))
    }

    /// Whether its nodes are real processes. Their runs are slow, and the bytes that they write may differ
    /// between runs. Shrinking therefore tries fewer schedules, and sweeps sample disk images.
    fn is_external(&self) -> bool {
        false
    }

    /// The node that keeps the state of all others, if the plan has one. No action names it, but every run
    /// needs it.
    fn server(&self, _plan: &Plan) -> Option<NodeId> {
        None
    }

    /// The actions and faults that a script can have, besides the faults that all protections share.
    fn entry_kinds(&self) -> Vec<&'static EntryKind> {
        Vec::new()
    }

    /// Lets the protection replace some of a scenario's settings for one seed, before the plan is generated.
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

    /// An upper bound on the time at which the nodes finish their work, in microseconds. A generated plan is
    /// lengthened to end no earlier than this.
    fn at_rest_us(&self, plan: &Plan) -> u64 {
        plan.end_us
    }

    /// The longest time for which a node keeps something that expires, in milliseconds, if that is known.
    fn longest_lifetime_ms(&self, _plan: &Plan) -> Option<u64> {
        None
    }

    /// Validates the protection-specific parts of a plan. The other parts are already validated.
    ///
    /// # Errors
    /// The first problem found.
    fn check(&self, plan: &Plan) -> Result<(), PlanError>;

    /// Whether some seed of the scenario keeps messages for nodes that are away.
    fn has_mail(&self, _scenario: &Scenario) -> bool {
        false
    }

    /// Whether some seed of the scenario has a ring, and therefore no hubs.
    fn has_ring(&self, _scenario: &Scenario) -> bool {
        false
    }

    /// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
    fn conflict(&self, _scenario: &Scenario) -> Option<(&'static str, String)> {
        None
    }

    /// Its limits, in the order in which `size` lists their settings.
    fn limits(&self) -> Vec<Limit> {
        Vec::new()
    }

    /// The slow processes that a run must cover to measure the steady state under this load.
    fn cycles(&self, _load: &Load<'_>) -> Vec<Cycle> {
        Vec::new()
    }

    /// An upper bound on how long after [`Protection::at_rest_us`] a refused or lost message of steady traffic can
    /// still be delivered, in a run without faults. `None` if there is no known bound.
    fn retry_time_s(&self, _load: &Load<'_>) -> Option<f64> {
        None
    }

    /// Why a retry of `recovery/delivers` may fail, if the protection has a reason of its own that is true now.
    fn excuse(&self, _world: &World, _retry: &FailedRetry) -> Option<Reason> {
        None
    }

    /// The refusals from which a saboteur chooses.
    fn refusal_reasons(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Describes an action, such as `node 0 joins the ring`.
    fn describe_action(&self, node: NodeId, action: &Entry) -> String {
        format!("{node}: {}", action.describe_fields())
    }

    /// The kind under which the costs of an action are counted, if it is an attack or a disruption.
    fn fault_kind_of(&self, _action: &Entry) -> Option<&'static str> {
        None
    }

    /// Doubles a resource in those parts of a plan that only the protection can read.
    fn double(&self, _resource: crate::outcome::measurements::Resource, _plan: &mut Plan) {}

    /// Describes a protection-specific fault, whose own fields are `fields`.
    fn describe_fault(&self, _plan: &Plan, _fault: &Fault, fields: &Entry) -> FaultDescription {
        FaultDescription::of_fields(fields)
    }

    /// The link to create on demand between two nodes that the plan does not link, if there is one.
    fn link(&self, _plan: &Plan, _one: NodeId, _other: NodeId) -> Option<LinkPlan> {
        None
    }

    // Preparing a run.

    /// Prepares a run of `plan` that checks the selected invariants.
    ///
    /// # Errors
    /// If the plan is invalid.
    fn set_up(&self, plan: &Arc<Plan>, invariants: &InvariantSelection) -> Result<Setup, PlanError>;

    /// Measures a run of a checked plan. Without an instrument there are no throughput metrics and no steady
    /// traffic.
    fn instrument(&self, _plan: &Plan) -> Option<Box<dyn Instrument>> {
        None
    }

    // Callbacks from the world during a run.

    /// Runs one incarnation of a node, from boot to crash. It must report when the node is ready.
    fn live(&self, node: Node) -> BoxFuture<'static, ()>;

    /// When the action at this index of the plan is first due, in microseconds.
    fn first_due_us(&self, world: &World, action_index: u32) -> u64 {
        world.plan.actions[action_index as usize].at_us
    }

    /// Performs repetition `ordinal` of the action at this index of the plan.
    fn act(&self, world: &mut World, action_index: u32, ordinal: u32);

    /// Sends one more message like those of its action, as a retry or to measure a recovery. Without this,
    /// unserved routes are skipped, and recoveries that the workload does not show stay lower bounds.
    fn send_probe(&self, _world: &mut World, _message: MessageId, _to: NodeId) {}

    /// Called when a timer fires, with the number that the protection passed to [`World::due_at`].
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

    /// Called at the end of the work, to record final events.
    fn over(&self, _world: &mut World) {}

    /// Called last, after any retries, with the violations of the run.
    fn stop_processes(&self, _world: &mut World, _violations: &[Violation]) {}
}

/// A copyable handle to a protection. It is compared and serialized by id, and the protection is never freed.
#[derive(Clone, Copy)]
pub struct Protected(&'static dyn Protection);

impl Protected {
    /// Its id, which outlives the handle.
    #[doc(hidden)]
    pub fn static_id(self) -> &'static str {
        self.0.id()
    }

    /// Whether a node can sign with several accounts. Only the built-in protections, which also check the rest, can.
    #[doc(hidden)]
    pub fn has_extra_accounts(&self) -> bool {
        self.can_check_rest()
    }

    /// Whether its scenarios can set `time.rest`.
    #[doc(hidden)]
    pub fn can_check_rest(&self) -> bool {
        self.vocabulary().invariants.contains(&REST)
    }
}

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
#[doc(hidden)]
pub const EXTERNAL_ID: &str = "exec";
