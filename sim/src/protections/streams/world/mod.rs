//! The simulated environment of streams nodes: transport, workload, mail carriers, ring, adversaries and faults.
//!
//! It uses only the public interface of [`World`], like a third-party [`Protection`].

mod adversary;
mod due;
mod faults;
mod hostile;
mod mail;
mod mail_expiry;
mod node;
mod queue;
mod receiving;
mod references;
mod ring;
mod store_editor;
mod tag;
mod traffic;
pub mod transport;
mod workload;

pub(super) use node::SET_UP_BEFORE_MS;

use self::adversary::{AcceptedFrame, Recorder};
use self::hostile::HostilePeer;
use self::mail::Letter;
use self::node::Identity;
use self::prelude::*;
use self::queue::Queue;
use self::references::FrameResolver;
use self::ring::Member;
use self::traffic::{ConnectionChange, Sending};
use self::workload::{Job, SignedMessage};
use super::checkers::StreamsMonitor;
use super::conformance::carrier::CheckedCarrier;
use super::conformance::{Audit, defaults};
use super::event::subjects::Subjects;
use super::event::{LANES, kinds};
use super::invariants::{Names, catalogue};
use super::metrics::instrument::StreamsInstrument;
use super::workload::hostile::{describe as describe_hostile, is_hostile};
use super::workload::rewrites::Rewrite;
use super::workload::{draft, lost_mail, overtaking, settle_time};
use super::{Act, Own, OwnFault, Streams, VOCABULARY, config};
use crate::invariants::InvariantSelection;
use crate::ledger::mask::EventMask;
use crate::ledger::{self, Readers};
use crate::metrics::Instrument;
use crate::plan::{self, Draft, Entry, Fault, FaultDescription, LinkPlan, PlanError, Scenario};
use crate::protection::{Protection, Setup, Vocabulary};
use crate::protections::streams::ring::Order;
use crate::words::time;
use crate::world::Node;
use crate::world::disk::Disk;
use crate::world::recently_accepted::RecentlyAccepted;
use crate::world::slab::Slab;
use futures_util::future::BoxFuture;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::inbox::CarrierConfig;
use groundhog_engine::streams::link_local::Epoch;
use groundhog_engine::streams::window::Digest;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};

/// Imports that most submodules need.
mod prelude {
    pub(super) use super::due::Due;
    pub(super) use super::receiving::Inbound;
    pub(super) use super::tag::Tag;
    pub(super) use super::traffic::Notice;
    pub(super) use super::workload::burst_of;
    pub(super) use super::{NodeState, RunState, StreamsWorld};
    pub(super) use crate::ledger::event::Event;
    pub(super) use crate::ledger::loss::LossCause;
    pub(super) use crate::protections::streams::conformance::{Auditor, Component};
    pub(super) use crate::protections::streams::event::Observed;
    pub(super) use crate::protections::streams::event::link::LinkEvent;
    pub(super) use crate::protections::streams::metrics::buffer_gauges;
    pub(super) use crate::protections::streams::{Action, Burst, FrameName, Plan, Route};
    pub(super) use crate::units::{ActionId, FrameNumber, Life, MessageId, NodeId, SimTime};
    pub(super) use crate::world::network::{
        Connection, Frame, LinkGeneration, Outgoing, REPLAYED, ReturnPath,
    };
    pub(super) use crate::world::{Direction, World};
    pub(super) use bytes::Bytes;
    pub(super) use groundhog_engine::bugs::{Bug, Bugs};
    pub(super) use groundhog_engine::identity::Did;
    pub(super) use groundhog_engine::identity::delegation::{Delegation, Signer};
    pub(super) use groundhog_engine::streams::key::{Class, NetworkId, StreamKey};
    pub(super) use groundhog_engine::streams::payload::Payload;
    pub(super) use std::sync::Arc;
    pub(super) use std::task::{Poll, Waker};
}

/// Events that expose a node's state to others, which the node must honour after a crash.
const GIVES_OUT: EventMask = kinds![
    Seen::ReserveAnswered,
    Seen::Exposed,
    World::FrameSent,
    Seen::Relayed,
    Seen::Arrived,
    Seen::Answered,
    Seen::Dispatched,
    Seen::Handled,
    Engine::Transition,
    Commit::Released,
    Commit::BatchClosed,
    Commit::BatchDurable
];

/// The state of streams in one run.
pub struct RunState {
    plan: Arc<Plan>,
    bugs: Bugs,
    nodes: Vec<NodeState>,
    /// The order of nodes on the ring.
    order: Order,
    /// Counts reachability changes. A maintenance pass that has seen the latest one has nothing to do.
    ring_changes: u64,
    sending: IndexMap<Direction, Sending, FxBuildHasher>,
    /// Delegations that were sent. Only a receiver with an injected bug asks for them again.
    announced: IndexSet<Delegation, FxBuildHasher>,
    /// Messages that may be sent again, or have not left yet.
    signed: FxHashMap<MessageId, SignedMessage>,
    recorder: Recorder,
    accepted: RecentlyAccepted<AcceptedFrame>,
    /// Message pairs that injected nondeterminism has already ordered.
    released: BTreeSet<MessageId>,
    /// All mail by destination and digest, and whether the ledger last saw it on a carrier.
    letters: IndexMap<(NodeId, Digest), (Letter, bool), FxBuildHasher>,
    /// The number of mails that were handed to a holder. It numbers their frames.
    mails_handed_over: u64,
    mail_expiry: mail_expiry::ExpiryIndex,
    /// Disk backups, by the action that will restore them.
    backups: BTreeMap<ActionId, Box<Disk>>,
    due: Slab<Due>,
    /// The key that signs for all accounts of an adversary's party.
    minted_delegatees: BTreeMap<u32, KeyPair>,
    hostile_peers: BTreeMap<ActionId, HostilePeer>,
    audit: Arc<Audit>,
    /// The sequence and the start of the digest of each transaction that reached an admission, to check fork evidence.
    submitted: FxHashSet<(u64, u64)>,
}

/// The state of one node. All fields except `life` survive a crash.
struct NodeState {
    identity: Identity,
    /// Whether the node should run. False before it joins and after it leaves.
    belongs: bool,
    /// The store budget, if a fault has lowered it.
    budget_bytes: Option<u64>,
    /// Whether the current incarnation booted with a lowered budget.
    has_low_budget: bool,
    /// The number of active handler stalls per class.
    stalls: [u32; 4],
    /// The namespace's latest epoch, which senders address their payloads to.
    epoch: Option<Epoch>,
    member: Member,
    /// The mail that it holds for others.
    carrier: CheckedCarrier,
    /// The time until which some carriers are unreachable for this node, and those carriers.
    unreachable: (SimTime, Vec<NodeId>),
    /// The number of mails that carriers hold for this node.
    mails_waiting: u32,
    /// The delay before the application takes dispatched mail. `None` while it takes none.
    takes_after_us: Option<u64>,
    life: VolatileState,
}

/// The state that a node loses when it crashes.
#[derive(Default)]
struct VolatileState {
    /// Connection changes that the node has not applied yet.
    changes: Queue<ConnectionChange>,
    /// Received frames by peer and class. They are boxed because each is moved many times.
    lanes: IndexMap<(NodeId, Class), Queue<Box<Inbound>>, FxBuildHasher>,
    /// Lanes that have received their first frame and need a task.
    opened: Queue<(NodeId, Class)>,
    /// The reference tables, created on first use.
    references: Option<FrameResolver>,
    /// Frames that the engine has received and not released.
    unreleased_frames: FxHashMap<FrameNumber, Option<MessageId>>,
    /// Messages to sign and send, per class.
    jobs: [Queue<Job>; 4],
    /// Messages that the sending tasks have taken and not sent.
    unsent_messages: FxHashSet<MessageId>,
    /// Messages of each class that were dispatched and not handled.
    in_mailbox: [u32; 4],
    /// Dispatched mail that the application has not taken yet, with the time of its dispatch.
    untaken: Queue<(SimTime, Letter)>,
    /// One entry for each invalid mail that a hostile action has to offer.
    hostile_mail: Queue<ActionId>,
    /// The drain passes and takes that the engine has not finished.
    mail_calls: u32,
    /// Signals a ring member to drain its inbox.
    drain: Queue<()>,
    /// Whether mail was waiting at the previous maintenance pass.
    drained: bool,
}

impl Protection for Streams {
    fn id(&self) -> &str {
        "streams"
    }

    fn vocabulary(&self) -> &Vocabulary {
        &VOCABULARY
    }

    fn scenario(&self, scenario: &Scenario, seed: u64) -> Scenario {
        overtaking::scenario_for_seed(scenario, seed)
    }

    fn scenario_remedy(&self) -> &str {
        "this is a quiet seed; set scenes.quiet_per_mille to 0"
    }

    fn swarm_coverage_targets(&self) -> &[(&'static str, u64)] {
        super::coverage::SWARM_TARGETS
    }

    fn draw(&self, draft: &mut Draft) {
        draft::draw(draft);
    }

    fn at_rest_us(&self, plan: &plan::Plan) -> u64 {
        Plan::of(&Arc::new(plan.clone())).map_or(plan.end_us, |plan| settle_time::at_rest_us(&plan))
    }

    fn check(&self, plan: &plan::Plan) -> Result<(), PlanError> {
        Plan::of(&Arc::new(plan.clone()))?.check()
    }

    fn told(&self, node: NodeId, act: &Entry) -> String {
        if let Some(description) = describe_hostile(node, act) {
            return description;
        }
        act.read().map_or_else(|error| error.to_string(), |act: Act| act.words(node))
    }

    fn told_fault(&self, plan: &plan::Plan, fault: &Fault, own: &Entry) -> FaultDescription {
        let until = format!(", until {}", time(fault.until_us.unwrap_or(plan.quiesce_us)));
        let description = own.read::<OwnFault>().expect("the plan was checked").told(&until);
        match Rewrite::of(&fault.kind) {
            Ok(Some((rewrite, record))) => rewrite.describe(record, description),
            _ => description,
        }
    }

    fn link(&self, plan: &plan::Plan, one: NodeId, other: NodeId) -> Option<LinkPlan> {
        let is_valid_pair = one != other && one.max(other).index() < plan.nodes.len();
        if !is_valid_pair {
            return None;
        }
        let Own { ring } = plan.own.read::<Own>().ok()?;
        Some(ring?.links.link(plan.seed, one, other))
    }

    fn set_up(&self, plan: &Arc<plan::Plan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        let accepted = RecentlyAccepted::new(plan);
        let plan = Arc::new(Plan::of(plan)?);
        let bugs = VOCABULARY.bugs(&plan.bugs).map_err(|what| PlanError::wrong("plan", what))?;
        let owners = plan.accounts();
        let mail = plan.config.mail;
        let config = CarrierConfig {
            lifetime_ms: mail.map_or(1, |mail| mail.lifetime_ms),
            budget_bytes: mail.map_or(0, |mail| mail.carrier_bytes),
            bugs,
        };
        let audit = Audit::new(selection);
        defaults::check(&audit.auditor(Component::Defaults, NodeId(0)));
        let is_outside = |node| plan.ring.as_ref().is_some_and(|ring| ring.outside.contains(&node));
        let nodes = plan.nodes.iter().map(|node| NodeState {
            identity: Identity::new(&plan, owners.of(node.id)),
            belongs: owners.of(node.id) == node.id && !is_outside(node.id),
            budget_bytes: None,
            has_low_budget: false,
            stalls: [0; 4],
            epoch: None,
            member: Member::default(),
            carrier: CheckedCarrier::new(config, audit.auditor(Component::RelayInbox, node.id)),
            unreachable: (SimTime(0), Vec::new()),
            mails_waiting: 0,
            takes_after_us: mail.map(|mail| mail.take_after_us),
            life: VolatileState::default(),
        });
        let nodes: Vec<NodeState> = nodes.collect();
        let dids = nodes.iter().map(|node| node.identity.did);
        // A second runtime shares an account, which is named after the original node.
        let accounts = plan.nodes.iter().map(|node| node.id).zip(dids.clone());
        let names = Names::new(accounts.filter(|(node, _)| owners.of(*node) == *node));
        let readers = Readers {
            monitor: Box::new(
                StreamsMonitor::new(&plan, &names, catalogue::build_all(), selection).with_audit(&audit),
            ),
            names: ledger::names::Names::new(Box::new(move |did| names.node(did)), LANES, &plan),
            subjects: Box::new(Subjects::new(&plan)),
        };
        let kept = RunState {
            bugs,
            order: Order::new(dids),
            ring_changes: 1,
            nodes,
            sending: IndexMap::default(),
            announced: IndexSet::default(),
            signed: FxHashMap::default(),
            recorder: Recorder::new(&plan.actions),
            accepted,
            released: BTreeSet::new(),
            letters: IndexMap::default(),
            mails_handed_over: 0,
            mail_expiry: mail_expiry::ExpiryIndex::default(),
            backups: BTreeMap::new(),
            due: Slab::new(),
            minted_delegatees: BTreeMap::new(),
            hostile_peers: BTreeMap::new(),
            audit,
            submitted: FxHashSet::default(),
            plan,
        };
        Ok(Setup { kept: Box::new(kept), store_root: node::store_root(), gives_out: GIVES_OUT, readers })
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        lost_mail::conflict(scenario)
    }

    fn instrument(&self, plan: &plan::Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(StreamsInstrument::new(plan.config.read().ok()?, config::tuning_of(plan).ok()?)))
    }

    fn reads_options(&self, act: &Entry) -> bool {
        is_hostile(act)
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        Box::pin(node::live(node))
    }

    /// A restore action first runs when its backup is taken.
    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        let action = &world.protection_state::<RunState>().plan.actions[index as usize];
        if let Act::PutBack { taken_us, .. } = action.act { taken_us } else { action.at_us }
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        StreamsWorld(world).run_action(index, ordinal);
    }

    fn due(&self, world: &mut World, number: u32) {
        StreamsWorld(world).run_scheduled(number);
    }

    fn boots(&self, world: &World, node: NodeId) -> bool {
        world.protection_state::<RunState>().nodes[node.index()].belongs
    }

    fn ready(&self, world: &mut World, node: NodeId) {
        StreamsWorld(world).enter_ring(node);
        StreamsWorld(world).replay_recent(node);
    }

    /// Records the loss of every frame and message that the incarnation held.
    fn died(&self, world: &mut World, node: NodeId) {
        let mut world = StreamsWorld(world);
        let life = std::mem::take(world.volatile(node));
        let mut unreleased_frames = Vec::from_iter(life.unreleased_frames);
        unreleased_frames.sort_unstable();
        let waiting = life.lanes.values().flat_map(|lane| &lane.waiting).filter(|inbound| !inbound.duplicate);
        let waiting = waiting.map(|inbound| (inbound.frame, inbound.message));
        let cause = LossCause::RECEIVER_CRASH;
        for (frame, message) in waiting.chain(unreleased_frames) {
            world.record(&Event::FrameLost { frame, message, cause });
        }
        world.remove_from_ring(node);
        // A later incarnation cannot resend a message that never left this one.
        world.streams_mut().signed.retain(|_, signed| signed.from != node || signed.exposed);
        let mut unsent_messages = Vec::from_iter(life.unsent_messages);
        unsent_messages.sort_unstable();
        let waiting = life.jobs.iter().flat_map(|queue| &queue.waiting).map(|job| job.message);
        for message in waiting.chain(unsent_messages) {
            world.record(&Event::NotSent { message, node, cause: LossCause::SENDER_CRASH });
        }
    }

    fn connected(&self, world: &mut World, node: NodeId, connection: Connection) {
        StreamsWorld(world).open_lanes(node, connection);
    }

    fn disconnected(&self, world: &mut World, node: NodeId, connection: Connection, under_way: [u32; 2]) {
        let mut world = StreamsWorld(world);
        let Connection { peer, generation, .. } = connection;
        for ((from, to), in_flight) in [(node, peer), (peer, node)].into_iter().zip(under_way) {
            let cause = world.network().disconnection_cause(from, to);
            let in_lanes = world.close_lanes(Direction { from, to }, cause);
            let retired = Some(in_flight + in_lanes);
            world.volatile(from).changes.push(ConnectionChange { peer: to, generation, retired });
        }
        world.members_disconnected(node, peer);
    }

    fn peer_died(&self, world: &mut World, node: NodeId, connection: Connection) {
        let mut world = StreamsWorld(world);
        let Connection { peer, generation, .. } = connection;
        world.close_lanes(Direction { from: node, to: peer }, LossCause::SENDER_CRASH);
        world.close_lanes(Direction { from: peer, to: node }, LossCause::RECEIVER_CRASH);
        world.volatile(peer).changes.push(ConnectionChange { peer: node, generation, retired: Some(0) });
    }

    /// Notifies the sender and resolves the frame's references before it is queued.
    fn arrives(&self, world: &mut World, frame: Frame, duplicate: bool) {
        let mut world = StreamsWorld(world);
        let Tag { transfer, ends, .. } = *Tag::of(&frame.sent);
        if let Some(transfer) = transfer
            && ends
            && !duplicate
        {
            world.signal(&frame.return_path(), Notice::Arrived(transfer));
        }
        if let Some(frame) = world.resolve_on_arrival(frame, duplicate) {
            world.hand_on(frame, duplicate);
        }
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        StreamsWorld(world).hand_to_lane(
            frame.sent.from,
            frame.sent.to,
            Box::new(Inbound::of(&frame, duplicate)),
        );
    }

    fn lost(&self, world: &mut World, sent: &Outgoing, given_up_at: SimTime) {
        StreamsWorld(world).frame_lost(sent, given_up_at);
    }

    fn reachability_changed(&self, world: &mut World) {
        StreamsWorld(world).streams_mut().ring_changes += 1;
    }

    fn begin_fault(&self, world: &mut World, index: usize) -> bool {
        StreamsWorld(world).begin_own_fault(index)
    }

    fn end_fault(&self, world: &mut World, index: usize) {
        StreamsWorld(world).end_own_fault(index);
    }

    fn over(&self, world: &mut World) {
        let mut world = StreamsWorld(world);
        world.record_stored_mail();
        world.free_reference_tables();
        world.check_idle_nodes();
    }
}

/// Extends the world with the operations of streams.
struct StreamsWorld<'a>(&'a mut World);

impl Deref for StreamsWorld<'_> {
    type Target = World;

    #[inline]
    fn deref(&self) -> &World {
        self.0
    }
}

impl DerefMut for StreamsWorld<'_> {
    #[inline]
    fn deref_mut(&mut self) -> &mut World {
        self.0
    }
}

impl StreamsWorld<'_> {
    #[inline]
    fn streams(&self) -> &RunState {
        self.protection_state()
    }

    #[inline]
    fn streams_mut(&mut self) -> &mut RunState {
        self.protection_state_mut()
    }

    #[inline]
    fn node_state(&mut self, node: NodeId) -> &mut NodeState {
        &mut self.streams_mut().nodes[node.index()]
    }

    #[inline]
    fn volatile(&mut self, node: NodeId) -> &mut VolatileState {
        &mut self.node_state(node).life
    }

    fn auditor(&self, component: Component, node: NodeId) -> Auditor {
        self.streams().audit.auditor(component, node)
    }

    /// Checks that no node is stuck with work that nothing will wake it for.
    fn check_idle_nodes(&mut self) {
        for node in self.idle_nodes() {
            let life = self.volatile(node);
            let mail_calls = life.mail_calls;
            let frames = life.unreleased_frames.len();
            let subject = "the number of unfinished drain passes and takes of an idle node";
            self.auditor(Component::MailDrain, node).compare(subject, mail_calls, 0);
            let subject = "the number of unreleased frames of an idle node";
            self.auditor(Component::Pipeline, node).compare(subject, frames, 0);
        }
    }

    /// The account of a node.
    fn did(&self, node: NodeId) -> Did {
        self.streams().nodes[node.index()].identity.did
    }

    /// The node's current delegated key.
    fn signer(&self, node: NodeId) -> Arc<Signer> {
        Arc::clone(&self.streams().nodes[node.index()].identity.signer)
    }
}
