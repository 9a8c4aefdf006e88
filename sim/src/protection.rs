//! What a replay protection is to the world, to plans, scenarios, shrinking and swarm: all that they know of one.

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
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::any::Any;
use std::ops::Deref;
use std::sync::{Arc, LazyLock, OnceLock};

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

    /// The injected bugs of these ids.
    ///
    /// # Errors
    /// Says which id none has.
    pub fn bugs(&self, ids: &[String]) -> Result<Bugs, String> {
        ids.iter().try_fold(Bugs::NONE, |bugs, id| {
            let bug = self.bugs.iter().find(|bug| bug.id() == id);
            bug.map(|bug| bugs.with(*bug)).ok_or_else(|| format!("no injected bug is called {id:?}"))
        })
    }
}

/// What somebody brought.
static BROUGHT: OnceLock<Vec<Protected>> = OnceLock::new();

/// From now on these are the protections of this process. Called once, before any plan or scenario is read.
///
/// # Panics
/// When it is called again, or too late.
pub fn bring(protections: Vec<Protected>) {
    assert!(!protections.is_empty(), "somebody brings at least one protection");
    assert!(BROUGHT.set(protections).is_ok(), "protections are brought once, before anything is read");
}

/// Every protection of this process: those that were brought, or else those of this build.
pub fn all() -> &'static [Protected] {
    BROUGHT.get_or_init(|| {
        vec![
            #[cfg(feature = "streams")]
            crate::protections::streams::Streams.into(),
            #[cfg(feature = "guard")]
            crate::program::protected(crate::protections::guard::Guard),
            #[cfg(feature = "registry")]
            crate::program::protected(crate::protections::registry::Registry),
            #[cfg(feature = "receipts")]
            crate::program::protected(crate::protections::receipts::Receipts),
        ]
    })
}

/// What the protections of this process say of one thing, in order; what several say stands once.
fn each<T: PartialEq + Copy + 'static>(of: impl Fn(&'static Vocabulary) -> &'static [T]) -> Vec<T> {
    let mut found: Vec<T> = Vec::new();
    for one in all().iter().flat_map(|protection| of(protection.0.vocabulary())) {
        found.extend((!found.contains(one)).then_some(*one));
    }
    found
}

/// The invariants of every protection.
pub fn invariants() -> Vec<About> {
    let mut all = each(|vocabulary| &vocabulary.invariants);
    // The world checks it even for a protection that does not list it.
    if !all.contains(&READY) {
        all.push(READY);
    }
    all
}

/// What the invariants of every protection tolerate.
pub fn deviations() -> Vec<Deviation> {
    each(|vocabulary| &vocabulary.deviations)
}

/// The coverage points of every protection.
pub fn coverage() -> Vec<Point> {
    each(|vocabulary| &vocabulary.coverage)
}

/// What detects an injected bug.
///
/// # Panics
/// When no protection says by what it is detected.
pub fn detected_by(bug: Bug) -> Detectors {
    let vocabulary = all().iter().map(|protection| protection.vocabulary()).find(|of| of.bugs.contains(&bug));
    let detected_by = vocabulary.and_then(|vocabulary| vocabulary.detected_by);
    detected_by.expect("whoever has injected bugs says by what each is detected")(bug)
}

/// The injected bugs of every protection.
pub fn bugs() -> Vec<Bug> {
    each(|vocabulary| &vocabulary.bugs)
}

/// The injected bug of this id.
pub fn bug(id: &str) -> Option<Bug> {
    bugs().into_iter().find(|bug| bug.id() == id)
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

/// One that this build does not have is read too, so that its plan can be told from a damaged one, and checks no plan.
impl<'de> Deserialize<'de> for Protected {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let id = String::deserialize(deserializer)?;
        Ok(all().iter().copied().find(|known| known.id() == id).unwrap_or_else(|| Unknown(id).into()))
    }
}

/// A protection of which only the id is known.
struct Unknown(String);

impl Protection for Unknown {
    fn id(&self) -> &str {
        &self.0
    }

    fn vocabulary(&self) -> &Vocabulary {
        static NONE: LazyLock<Vocabulary> = LazyLock::new(Vocabulary::default);
        &NONE
    }

    fn set_up(&self, plan: &Arc<Plan>, _: &InvariantSelection) -> Result<Setup, PlanError> {
        Err(self.check(plan).expect_err("no plan of it can be"))
    }

    fn live(&self, _: Node) -> BoxFuture<'static, ()> {
        Box::pin(std::future::pending())
    }

    fn act(&self, _: &mut World, _: u32, _: u32) {}

    fn received(&self, _: &mut World, _: Frame, _: bool) {}

    fn check(&self, _: &Plan) -> Result<(), PlanError> {
        let known: Vec<String> = all().iter().map(|known| format!("{:?}", known.id())).collect();
        let what = format!("this build has no protection called {:?}, only {}", self.0, known.join(" and "));
        Err(PlanError::wrong("plan", what))
    }
}
