//! The state that the world keeps for streams: of the run, of each node, and of each incarnation.

use super::adversary::{AcceptedFrame, Recorder};
use super::hostile::HostilePeer;
use super::mail::Letter;
use super::mail_expiry::ExpiryIndex;
use super::node::Identity;
use super::prelude::*;
use super::queue::Queue;
use super::references::FrameResolver;
use super::ring::Member;
use super::traffic::{ConnectionChange, Sending};
use super::workload::{Job, SignedMessage};
use crate::protections::streams::conformance::Audit;
use crate::protections::streams::conformance::carrier::CheckedCarrier;
use crate::protections::streams::ring::Order;
use crate::world::disk::Disk;
use crate::world::recently_accepted::RecentlyAccepted;
use crate::world::slab::Slab;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::inbox::CarrierConfig;
use groundhog_engine::streams::link_local::Epoch;
use groundhog_engine::streams::window::Digest;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// The state of streams in one run.
pub(super) struct RunState {
    pub plan: Arc<Plan>,
    pub bugs: Bugs,
    pub nodes: Vec<NodeState>,
    /// The order of nodes on the ring.
    pub order: Order,
    /// Counts reachability changes. A maintenance pass that has seen the latest one has nothing to do.
    pub ring_changes: u64,
    pub sending: IndexMap<Direction, Sending, FxBuildHasher>,
    /// Delegations that were sent. Only a receiver with an injected bug asks for them again.
    pub announced: IndexSet<Delegation, FxBuildHasher>,
    /// Messages that may be sent again, or have not left yet.
    pub signed: FxHashMap<MessageId, SignedMessage>,
    pub recorder: Recorder,
    pub accepted: RecentlyAccepted<AcceptedFrame>,
    /// Message pairs that injected nondeterminism has already ordered.
    pub released: BTreeSet<MessageId>,
    /// All mail by destination and digest, and whether the ledger last saw it on a carrier.
    pub letters: IndexMap<(NodeId, Digest), (Letter, bool), FxBuildHasher>,
    /// The number of mails that were handed to a holder. It numbers their frames.
    pub mails_handed_over: u64,
    pub mail_expiry: ExpiryIndex,
    /// Disk backups, by the action that will restore them.
    pub backups: BTreeMap<ActionId, Box<Disk>>,
    pub due: Slab<Due>,
    /// The key that signs for all accounts of an adversary's party.
    pub minted_delegatees: BTreeMap<u32, KeyPair>,
    pub hostile_peers: BTreeMap<ActionId, HostilePeer>,
    pub audit: Arc<Audit>,
    /// The sequence and the start of the digest of each transaction that reached an admission, to check fork evidence.
    pub submitted: FxHashSet<(u64, u64)>,
}

/// The state of one node. All fields except `life` survive a crash.
pub(super) struct NodeState {
    pub identity: Identity,
    /// Whether the node should run. False before it joins and after it leaves.
    pub belongs: bool,
    /// The store budget, if a fault has lowered it.
    pub budget_bytes: Option<u64>,
    /// Whether the current incarnation booted with a lowered budget.
    pub has_low_budget: bool,
    /// The number of active handler stalls per class.
    pub stalls: [u32; 4],
    /// The namespace's latest epoch, which senders address their payloads to.
    pub epoch: Option<Epoch>,
    pub member: Member,
    /// The mail that it holds for others.
    pub carrier: CheckedCarrier,
    /// The time until which some carriers are unreachable for this node, and those carriers.
    pub unreachable: (SimTime, Vec<NodeId>),
    /// The number of mails that carriers hold for this node.
    pub mails_waiting: u32,
    /// The delay before the application takes dispatched mail. `None` while it takes none.
    pub takes_after_us: Option<u64>,
    pub life: VolatileState,
}

/// The state that a node loses when it crashes.
#[derive(Default)]
pub(super) struct VolatileState {
    /// Connection changes that the node has not applied yet.
    pub changes: Queue<ConnectionChange>,
    /// Received frames by peer and class. They are boxed because each is moved many times.
    pub lanes: IndexMap<(NodeId, Class), Queue<Box<Inbound>>, FxBuildHasher>,
    /// Lanes that have received their first frame and need a task.
    pub opened: Queue<(NodeId, Class)>,
    /// The reference tables, created on first use.
    pub references: Option<FrameResolver>,
    /// Frames that the engine has received and not released.
    pub unreleased_frames: FxHashMap<FrameNumber, Option<MessageId>>,
    /// Messages to sign and send, per class.
    pub jobs: [Queue<Job>; 4],
    /// Messages that the sending tasks have taken and not sent.
    pub unsent_messages: FxHashSet<MessageId>,
    /// Messages of each class that were dispatched and not handled.
    pub in_mailbox: [u32; 4],
    /// Dispatched mail that the application has not taken yet, with the time of its dispatch.
    pub untaken: Queue<(SimTime, Letter)>,
    /// One entry for each invalid mail that a hostile action has to offer.
    pub hostile_mail: Queue<ActionId>,
    /// The drain passes and takes that the engine has not finished.
    pub mail_calls: u32,
    /// Signals a ring member to drain its inbox.
    pub drain: Queue<()>,
    /// Whether mail was waiting at the previous maintenance pass.
    pub drained: bool,
}

impl RunState {
    /// The state at the start of a run.
    pub fn new(
        plan: Arc<Plan>,
        bugs: Bugs,
        accepted: RecentlyAccepted<AcceptedFrame>,
        audit: Arc<Audit>,
    ) -> Self {
        let owners = plan.accounts();
        let mail = plan.config.mail;
        let config = CarrierConfig {
            lifetime_ms: mail.map_or(1, |mail| mail.lifetime_ms),
            budget_bytes: mail.map_or(0, |mail| mail.carrier_bytes),
            bugs,
        };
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
        Self {
            bugs,
            order: Order::new(nodes.iter().map(|node| node.identity.did)),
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
            mail_expiry: ExpiryIndex::default(),
            backups: BTreeMap::new(),
            due: Slab::new(),
            minted_delegatees: BTreeMap::new(),
            hostile_peers: BTreeMap::new(),
            audit,
            submitted: FxHashSet::default(),
            plan,
        }
    }
}
