//! What the world keeps for streams, and what its nodes do: lanes, mail, ring, adversaries, acts on stores.
//!
//! Promise: all of it happens by the plan, by keyed draws of its seed, and by what nodes do; the world itself knows none of
//! it.

mod adversary;
mod due;
mod faults;
mod mail;
mod mail_expiry;
mod node;
mod queue;
mod receiving;
mod references;
mod ring;
mod tag;
mod traffic;
pub mod transport;
mod workload;

pub(super) use node::SET_UP_BEFORE_MS;

use self::adversary::Recorder;
use self::mail::Letter;
use self::node::Identity;
use self::prelude::*;
use self::queue::Queue;
use self::references::Received;
use self::ring::Member;
use self::traffic::{ConnectionChange, Sending};
use self::workload::{Job, SignedMessage};
use super::checkers::Book;
use super::event::subjects::Subjects;
use super::event::{LANES, kinds};
use super::invariants::{Names, catalogue};
use super::metrics::instrument::StreamsInstrument;
use super::workload::{draft, lost_mail, overtaking, settle_time};
use super::{Act, Own, OwnFault, Streams, VOCABULARY, config};
use crate::invariants::InvariantSelection;
use crate::ledger::mask::EventMask;
use crate::ledger::{self, Readers};
use crate::metrics::Instrument;
use crate::plan::{self, Draft, Entry, Fault, LinkPlan, PlanError, Scenario, Told};
use crate::protection::{Protection, Setup, Vocabulary};
use crate::protections::streams::ring::Order;
use crate::words::time;
use crate::world::Node;
use crate::world::disk::Disk;
use crate::world::slab::Slab;
use futures_util::future::BoxFuture;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::inbox::{Carrier, CarrierConfig};
use groundhog_engine::streams::link_local::Epoch;
use groundhog_engine::streams::window::Digest;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;
use std::collections::{BTreeMap, BTreeSet};

/// What most of the files below need.
mod prelude {
    pub(super) use super::due::Due;
    pub(super) use super::receiving::Inbound;
    pub(super) use super::tag::Tag;
    pub(super) use super::traffic::Notice;
    pub(super) use super::workload::burst_of;
    pub(super) use super::{Kept, OfNode};
    pub(super) use crate::ledger::event::Event;
    pub(super) use crate::ledger::loss::LossCause;
    pub(super) use crate::protections::streams::event::Seen;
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

/// What a life of a node gives out, which binds the node from then on.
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

/// What the world keeps for streams in one run.
pub struct Kept {
    plan: Arc<Plan>,
    bugs: Bugs,
    nodes: Vec<OfNode>,
    /// Who comes after whom on the ring.
    order: Order,
    /// Counts changes of which members can reach which: a pass that has seen the last one has nothing to do.
    changes_of_ring: u64,
    sending: IndexMap<Direction, Sending, FxBuildHasher>,
    /// Delegations that were sent, which only a receiver with an injected bug knows.
    announced: IndexSet<Delegation, FxBuildHasher>,
    /// Messages that may be sent again, or have not left yet.
    signed: IndexMap<MessageId, SignedMessage, FxBuildHasher>,
    recorder: Recorder,
    /// Pairs of messages that a plant has told apart.
    released: BTreeSet<MessageId>,
    /// The book of all mail, by its destination, and whether a carrier kept each when that was last told.
    letters: IndexMap<(NodeId, Digest), (Letter, bool), FxBuildHasher>,
    /// Mails that were handed over to be held.
    mails_handed_over: u64,
    mail_expiry: mail_expiry::ExpiryIndex,
    /// Copies of disks that are to be put back, by the act that does.
    backups: BTreeMap<ActionId, Box<Disk>>,
    due: Slab<Due>,
    /// The key that signs for all accounts of an adversary's party.
    minted_delegatees: BTreeMap<u32, KeyPair>,
}

/// What it keeps of one node.
struct OfNode {
    identity: Identity,
    /// Whether it is up whenever nothing is wrong with it.
    belongs: bool,
    /// The budget that its store is opened with, where that was lowered.
    budget_bytes: Option<u64>,
    /// Whether this life opens, or opened, its store with less than the plan's budget.
    has_low_budget: bool,
    /// How many stalls of each class's handler are on.
    stalls: [u32; 4],
    /// The epoch of the namespace's newest life, as its senders know it.
    epoch: Option<Epoch>,
    member: Member,
    /// The mail that it holds for others.
    carrier: Carrier,
    /// The carriers that it does not reach, and until when.
    unreachable: (SimTime, Vec<NodeId>),
    /// Mails for it that a carrier keeps.
    mails_waiting: u32,
    /// How long its application has mail before it takes it; `None` while it takes none.
    takes_after_us: Option<u64>,
    life: OfLife,
}

/// What a life of a node holds, and loses when it ends.
#[derive(Default)]
struct OfLife {
    /// What happened to its connections, until it takes that in.
    changes: Queue<ConnectionChange>,
    /// Boxed: a frame passes through many hands before its credit goes back.
    lanes: IndexMap<(NodeId, Class), Queue<Box<Inbound>>, FxBuildHasher>,
    /// Lanes that have their first frame, for the life to start their tasks.
    opened: Queue<(NodeId, Class)>,
    /// What it keeps of each peer's newest connection.
    references: BTreeMap<NodeId, Received>,
    /// Frames that lanes have taken and not answered.
    frames_in_hand: IndexMap<FrameNumber, Option<MessageId>, FxBuildHasher>,
    /// What is to be signed and sent in each class.
    jobs: [Queue<Job>; 4],
    /// Messages that the sending tasks have taken and not sent.
    in_hand: IndexSet<MessageId, FxBuildHasher>,
    /// Messages of each class that were dispatched and not handled.
    in_mailbox: [u32; 4],
    /// Mail that was dispatched and is not taken, and since when.
    untaken: Queue<(SimTime, Letter)>,
    /// The same, what is being taken included.
    mail_in_hand: BTreeSet<Digest>,
    /// The drain pass that is due at a member of a ring, if one is.
    drain: Queue<()>,
    /// Whether something waited at the maintenance pass before.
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
        overtaking::quieted(scenario, seed)
    }

    fn scenario_remedy(&self) -> &str {
        "this is a quiet seed; set scenes.quiet_per_mille to 0"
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
        act.read().map_or_else(|error| error.to_string(), |act: Act| act.words(node))
    }

    fn told_fault(&self, plan: &plan::Plan, fault: &Fault, own: &Entry) -> Told {
        let until = format!(", until {}", time(fault.until_us.unwrap_or(plan.quiesce_us)));
        own.read::<OwnFault>().expect("the plan was checked").told(&until)
    }

    fn link(&self, plan: &plan::Plan, one: NodeId, other: NodeId) -> Option<LinkPlan> {
        let can_be = one != other && one.max(other).index() < plan.nodes.len();
        let Own { ring } = plan.own.read::<Own>().ok().filter(|_| can_be)?;
        Some(ring?.links.link(plan.seed, one, other))
    }

    fn set_up(&self, plan: &Arc<plan::Plan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        let plan = Arc::new(Plan::of(plan)?);
        let bugs = VOCABULARY.bugs(&plan.bugs).map_err(|what| PlanError::wrong("plan", what))?;
        let (owners, mail) = (plan.accounts(), plan.config.mail);
        let config = CarrierConfig {
            lifetime_ms: mail.map_or(1, |mail| mail.lifetime_ms),
            budget_bytes: mail.map_or(0, |mail| mail.carrier_bytes),
            bugs,
        };
        let is_outside = |node| plan.ring.as_ref().is_some_and(|ring| ring.outside.contains(&node));
        let nodes = plan.nodes.iter().map(|node| OfNode {
            identity: Identity::new(&plan, owners.of(node.id)),
            belongs: owners.of(node.id) == node.id && !is_outside(node.id),
            budget_bytes: None,
            has_low_budget: false,
            stalls: [0; 4],
            epoch: None,
            member: Member::default(),
            carrier: Carrier::new(config),
            unreachable: (SimTime(0), Vec::new()),
            mails_waiting: 0,
            takes_after_us: mail.map(|mail| mail.take_after_us),
            life: OfLife::default(),
        });
        let nodes: Vec<OfNode> = nodes.collect();
        let dids = nodes.iter().map(|node| node.identity.did);
        // A second runtime is called by the node whose account it has.
        let accounts = plan.nodes.iter().map(|node| node.id).zip(dids.clone());
        let names = Names::new(accounts.filter(|(node, _)| owners.of(*node) == *node));
        let readers = Readers {
            monitor: Box::new(Book::new(&plan, &names, catalogue::build_all(), selection)),
            names: ledger::names::Names::new(Box::new(move |did| names.node(did)), LANES, &plan),
            subjects: Box::new(Subjects::new(&plan)),
        };
        let kept = Kept {
            bugs,
            order: Order::new(dids),
            changes_of_ring: 1,
            nodes,
            sending: IndexMap::default(),
            announced: IndexSet::default(),
            signed: IndexMap::default(),
            recorder: Recorder::new(&plan.actions),
            released: BTreeSet::new(),
            letters: IndexMap::default(),
            mails_handed_over: 0,
            mail_expiry: mail_expiry::ExpiryIndex::default(),
            backups: BTreeMap::new(),
            due: Slab::new(),
            minted_delegatees: BTreeMap::new(),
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

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        Box::pin(node::live(node))
    }

    /// Of a backup, when the copy is taken.
    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        let action = &world.streams().plan.actions[index as usize];
        if let Act::PutBack { taken_us, .. } = action.act { taken_us } else { action.at_us }
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        world.do_act(index, ordinal);
    }

    fn due(&self, world: &mut World, number: u32) {
        world.streams_due(number);
    }

    fn boots(&self, world: &World, node: NodeId) -> bool {
        world.streams().nodes[node.index()].belongs
    }

    fn ready(&self, world: &mut World, node: NodeId) {
        world.enter_ring(node);
    }

    /// What the life held is lost, and told once.
    fn died(&self, world: &mut World, node: NodeId) {
        let mut life = std::mem::take(world.of_life(node));
        life.frames_in_hand.sort_unstable_keys();
        let waiting = life.lanes.values().flat_map(|lane| &lane.waiting).filter(|inbound| !inbound.duplicate);
        let waiting = waiting.map(|inbound| (inbound.frame, inbound.message));
        let cause = LossCause::RECEIVER_CRASH;
        for (frame, message) in waiting.chain(life.frames_in_hand) {
            world.record(&Event::FrameLost { frame, message, cause });
        }
        world.fall_off_ring(node);
        // The bytes of what it signed and showed to nobody are lost, too: no later life has them to send again.
        world.streams_mut().signed.retain(|_, signed| signed.from != node || signed.exposed);
        life.in_hand.sort_unstable();
        let waiting = life.jobs.iter().flat_map(|queue| &queue.waiting).map(|job| job.message);
        for message in waiting.chain(life.in_hand) {
            world.record(&Event::NotSent { message, node, cause: LossCause::SENDER_CRASH });
        }
    }

    fn connected(&self, world: &mut World, node: NodeId, connection: Connection) {
        world.open_lanes(node, connection);
    }

    fn disconnected(&self, world: &mut World, node: NodeId, connection: Connection, under_way: [u32; 2]) {
        let Connection { peer, generation, .. } = connection;
        for ((from, to), on_the_link) in [(node, peer), (peer, node)].into_iter().zip(under_way) {
            let cause = world.network.disconnection_cause(from, to);
            let in_lanes = world.close_lanes(Direction { from, to }, cause);
            let retired = Some(on_the_link + in_lanes);
            world.of_life(from).changes.push(ConnectionChange { peer: to, generation, retired });
        }
        world.members_disconnected(node, peer);
    }

    fn peer_died(&self, world: &mut World, node: NodeId, connection: Connection) {
        let Connection { peer, generation, .. } = connection;
        world.close_lanes(Direction { from: node, to: peer }, LossCause::SENDER_CRASH);
        world.close_lanes(Direction { from: peer, to: node }, LossCause::RECEIVER_CRASH);
        world.of_life(peer).changes.push(ConnectionChange { peer: node, generation, retired: Some(0) });
    }

    /// Its sender is told, and its references are resolved before it waits.
    fn arrives(&self, world: &mut World, frame: Frame, duplicate: bool) {
        let Tag { transfer, ends, .. } = *Tag::of(&frame.sent);
        if let Some(transfer) = transfer.filter(|_| ends && !duplicate) {
            world.signal(&frame.return_path(), Notice::Arrived(transfer));
        }
        if let Some(frame) = world.resolved(frame, duplicate) {
            world.hand_on(frame, duplicate);
        }
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        world.hand_to_lane(frame.sent.from, frame.sent.to, Box::new(Inbound::of(&frame, duplicate)));
    }

    fn lost(&self, world: &mut World, sent: &Outgoing, given_up_at: SimTime) {
        world.frame_lost(sent, given_up_at);
    }

    fn reachability_changed(&self, world: &mut World) {
        world.streams_mut().changes_of_ring += 1;
    }

    fn begin_fault(&self, world: &mut World, index: usize) -> bool {
        world.begin_own_fault(index)
    }

    fn end_fault(&self, world: &mut World, index: usize) {
        world.end_own_fault(index);
    }

    fn over(&self, world: &mut World) {
        world.tell_of_stored_mail();
    }
}

impl World {
    /// What it keeps for streams.
    #[inline]
    fn streams(&self) -> &Kept {
        self.kept()
    }

    /// The same, to change it.
    #[inline]
    fn streams_mut(&mut self) -> &mut Kept {
        self.kept_mut()
    }

    /// What it keeps of a node.
    #[inline]
    fn of_node(&mut self, node: NodeId) -> &mut OfNode {
        &mut self.streams_mut().nodes[node.index()]
    }

    /// What the node's present life holds.
    #[inline]
    fn of_life(&mut self, node: NodeId) -> &mut OfLife {
        &mut self.of_node(node).life
    }

    /// The account of a node.
    fn did(&self, node: NodeId) -> Did {
        self.streams().nodes[node.index()].identity.did
    }

    /// Who signs for a node now.
    fn signer(&self, node: NodeId) -> Arc<Signer> {
        Arc::clone(&self.streams().nodes[node.index()].identity.signer)
    }
}
