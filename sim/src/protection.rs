//! What a replay protection is to the world, to plans, scenarios, shrinking and swarm: all that they know of one.

#[doc(hidden)]
pub use crate::compat::modules::protection::*;

use crate::invariants::{About, Deviation, InvariantSelection, Point};
use crate::ledger::Readers;
use crate::ledger::mask::EventMask;
use crate::metrics::Instrument;
use crate::plan::draw::disk_model::DiskModelKeys;
use crate::plan::{Draft, Entry, Fault, Key, LinkPlan, Plan, PlanError, Scenario, Section, Told};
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

/// What a protection brings to one run.
pub struct Setup {
    /// What the world keeps for it outside nodes, for [`World::kept`].
    pub kept: Box<dyn Any + Send>,
    /// Where its store lies on each node's disk, below [`DATA_DIRECTORY`](crate::world::DATA_DIRECTORY).
    pub store_root: DiskPath,
    /// The kinds of events by which a life gives something out that binds its node from then on.
    pub gives_out: EventMask,
    /// Who reads its events.
    pub readers: Readers,
}

/// A replay protection, as a value: its words, how its plans are drawn and checked, and what its nodes do.
pub trait Protection: Send + Sync + 'static {
    /// The word for it, in plans and scenarios.
    fn id(&self) -> &str;

    /// What the world may know of its words.
    fn vocabulary(&self) -> &Vocabulary;

    /// What one seed makes of a scenario before anything is drawn.
    fn scenario(&self, scenario: &Scenario, _seed: u64) -> Scenario {
        scenario.clone()
    }

    /// Tells users how to keep [`Protection::scenario`] from replacing a setting.
    fn scenario_remedy(&self) -> &str {
        "the protection replaces this setting for some seeds"
    }

    /// Draws a plan: its limits, what is done, its own faults, and in the place that suits it the world's links and faults.
    fn draw(&self, draft: &mut Draft) {
        draft.draw_links();
        draft.draw_faults();
    }

    /// When the nodes of a plan are at rest at the latest, in microseconds, however slow its machines are.
    fn at_rest_us(&self, plan: &Plan) -> u64 {
        plan.end_us
    }

    /// Checks what a plan says in the protection's words. What is the world's holds already.
    ///
    /// # Errors
    /// [`PlanError`] at the first thing that is wrong.
    fn check(&self, plan: &Plan) -> Result<(), PlanError>;

    /// What a node does by an action, as in `node 0 joins the ring`.
    fn told(&self, node: NodeId, act: &Entry) -> String {
        format!("{node}: {act:?}")
    }

    /// One of its own faults, in words.
    fn told_fault(&self, _plan: &Plan, _fault: &Fault, own: &Entry) -> Told {
        Told::lasting("fault", NodeId(own.number("node") as u16), format!("{own:?}"))
    }

    /// What the link between two nodes is like that a plan does not list and that is made when it is needed; `None` where
    /// there is no such link.
    fn link(&self, _plan: &Plan, _one: NodeId, _other: NodeId) -> Option<LinkPlan> {
        None
    }

    /// What a run of `plan` begins with, which checks these invariants.
    ///
    /// # Errors
    /// [`PlanError`] where the plan says something that cannot be.
    fn set_up(&self, plan: &Arc<Plan>, invariants: &InvariantSelection) -> Result<Setup, PlanError>;

    /// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
    fn conflict(&self, _scenario: &Scenario) -> Option<(&'static str, String)> {
        None
    }

    /// Measures a run of a checked plan. Without an instrument there are no throughput metrics and no steady traffic.
    fn instrument(&self, _plan: &Plan) -> Option<Box<dyn Instrument>> {
        None
    }

    /// One life of one node, from boot to death. It says when the node is ready.
    fn live(&self, node: Node) -> BoxFuture<'static, ()>;

    /// When the action at this place of the plan is due for the first time, in microseconds.
    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        world.plan.actions[index as usize].at_us
    }

    /// The action at this place of the plan is due, for the `ordinal`-th time.
    fn act(&self, world: &mut World, index: u32, ordinal: u32);

    /// Something is due that the protection scheduled, with [`World::due_at`], under this number.
    fn due(&self, _world: &mut World, _number: u32) {}

    /// Whether a node that is down may boot now.
    fn boots(&self, _world: &World, _node: NodeId) -> bool {
        true
    }

    /// A node is ready, and connected to whom it is linked.
    fn ready(&self, _world: &mut World, _node: NodeId) {}

    /// A life of a node has ended, and its connections with it.
    fn died(&self, _world: &mut World, _node: NodeId) {}

    /// A node has a connection from now on. Its other end is told as well.
    fn connected(&self, _world: &mut World, _node: NodeId, _connection: Connection) {}

    /// A node notices that a connection of its has closed: at once where it closed it, or else when the other end's word
    /// reaches it, or after that was silent for too long.
    fn closed(&self, _world: &mut World, _node: NodeId, _connection: Connection) {}

    /// A node has closed a connection while both ends live, and so many frames of its own and of the other end were lost with
    /// it. Each end learns of it by itself, unless the protection has both see it here.
    fn disconnected(&self, world: &mut World, node: NodeId, connection: Connection, _under_way: [u32; 2]) {
        self.closed(world, node, connection);
        world.other_end_notices(node, connection);
    }

    /// A node has died, and this connection with it, as it saw it. The same holds of its peer.
    fn peer_died(&self, world: &mut World, node: NodeId, connection: Connection) {
        world.other_end_notices(node, connection);
    }

    /// The transport of a frame's receiver has it. Who has nothing to do before the receiver hands it on does that.
    fn arrives(&self, world: &mut World, frame: Frame, duplicate: bool) {
        world.hand_on(frame, duplicate);
    }

    /// A frame's receiver has it.
    fn received(&self, world: &mut World, frame: Frame, duplicate: bool);

    /// A frame was lost on its way. Its sender's transport gives it up at this time.
    fn lost(&self, _world: &mut World, _sent: &Outgoing, _given_up_at: SimTime) {}

    /// Which nodes can reach each other has changed.
    fn reachability_changed(&self, _world: &mut World) {}

    /// A fault that only the protection knows begins, and is told; whether the world is to end it.
    fn begin_fault(&self, _world: &mut World, _index: usize) -> bool {
        true
    }

    /// A fault that only the protection knows ends.
    fn end_fault(&self, _world: &mut World, _index: usize) {}

    /// The run is over: what is still to be told.
    fn over(&self, _world: &mut World) {}
}

/// The outcome invariant that an injected bug breaks, and the mechanism invariant where there is one.
pub type Detectors = (&'static str, Option<&'static str>);

/// What the world knows of a protection's words, so that it can make plans of them smaller. By convention `do` says what an
/// action does, `count` how often, and `every_us` how long it is from one time to the next; fields that end with `_us` are
/// microseconds. `clock_tolerance_ms` of the limits says how far clocks may differ. Any of these fields may be missing.
#[derive(Clone, Debug, Default)]
pub struct Vocabulary {
    /// The sections of a scenario, the world's among them.
    pub sections: Vec<Section>,
    /// Fields that name nodes.
    pub nodes: &'static [&'static str],
    /// Fields that name instants of a run; all other times are spans.
    pub instants: &'static [&'static str],
    /// What numbers are where nothing is special about them, unless that is 0.
    pub usual: &'static [(&'static str, u64)],
    /// The limits where nothing is special about them.
    pub config: Entry,
    /// Fields of `config` that are no limits, of which less would be simpler: a smaller plan has them as they are, or as usual.
    pub settings: Vec<&'static str>,
    /// The bugs that can be injected into its engine.
    pub bugs: Vec<Bug>,
    /// What detects each of them.
    pub detected_by: Option<fn(Bug) -> Detectors>,
    /// Its invariants, the worst to break first.
    pub invariants: Vec<About>,
    /// What these tolerate.
    pub deviations: Vec<Deviation>,
    /// What many seeds must reach.
    pub coverage: Vec<Point>,
}

impl Vocabulary {
    /// Every key of its sections, in order. `[machines]` includes the keys of the disk model.
    pub fn keys(&self) -> impl Iterator<Item = &'static Key> {
        self.sections.iter().flat_map(|section| {
            let disk_model = DiskModelKeys::SECTION;
            let added = if section.name == disk_model.name { disk_model.keys } else { &[] };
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

    /// The injected bugs of these ids.
    ///
    /// # Errors
    /// Says which id none has.
    pub fn bugs(&self, ids: &[String]) -> Result<Bugs, String> {
        ids.iter().try_fold(Bugs::NONE, |bugs, id| {
            self.bug(id).map(|bug| bugs.with(bug)).ok_or_else(|| format!("no injected bug is called {id:?}"))
        })
    }
}

/// The protection that the nodes of a plan run. As text it is its id. It lives as long as the process, so that the world may
/// ask it at every event.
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
