//! The state that the world keeps for streams: of the run ([`RunState`]), of each node ([`NodeState`]), and
//! of a node's current boot ([`VolatileState`]).
//!
//! This file only declares and initialises it. The sibling modules named in the imports implement each part.
//! Arrays of four have one element per class.

use super::adversary::{AcceptedFrame, Recorder};
use super::hostile::HostilePeer;
use super::mail::{KnownMail, MailId, UnreachableCarriers};
use super::mail_expiry::ExpiryIndex;
use super::node::Identity;
use super::prelude::*;
use super::references::FrameResolver;
use super::ring::Member;
use super::sending::{ConnectionChange, SendingSide};
use super::workload::{SendJob, SignedMessage};
use crate::Accounts;
use crate::conformance::Audit;
use crate::conformance::carrier::CheckedCarrier;
use crate::ring::Order;
use groundhog_core::world::disk::Disk;
use groundhog_core::world::queue::Queue;
use groundhog_core::world::recently_accepted::RecentlyAccepted;
use groundhog_core::world::slab::Slab;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::inbox::CarrierConfig;
use groundhog_engine::streams::link_local::Epoch;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

pub(super) struct RunState {
    pub plan: Arc<Plan>,
    pub bugs: Bugs,
    pub nodes: Vec<NodeState>,
    pub account_owners: Accounts,
    /// The order of nodes on the ring.
    pub ring_order: Order,
    /// Counts changes in which nodes can reach each other. A member refreshes its view of the ring only if
    /// this has changed.
    pub ring_changes: u64,
    /// The outbound lanes of each direction of each open connection.
    pub sending: IndexMap<Direction, SendingSide, FxBuildHasher>,
    /// The delegations that were sent, kept only with the injected bug `MissedFrameHeld`. That bug holds a
    /// frame whose delegation the receiver has evicted, and the world then supplies the delegation from here.
    pub sent_delegations: IndexSet<Delegation, FxBuildHasher>,
    /// Messages that may be sent again, or have not left yet.
    pub signed_messages: FxHashMap<MessageId, SignedMessage>,
    /// The frames that the plan's replay actions need.
    pub recorder: Recorder,
    /// The frames that each node dispatched last, which are replayed after it crashes.
    pub recently_accepted: RecentlyAccepted<AcceptedFrame>,
    /// The messages whose order has been chosen by injected nondeterminism, which tests the determinism check
    /// by sometimes swapping two consecutive messages of a burst. Both are added, swapped or not, so that
    /// each pair is decided only once.
    pub ordered_pairs: SortedSet<MessageId>,
    /// All mail that carriers have held, by destination and digest.
    pub known_mail: IndexMap<(NodeId, Digest), KnownMail, FxBuildHasher>,
    /// The number of mails that were handed to a holder. It numbers their frames.
    pub mails_handed_over: u64,
    /// When each carrier must next be checked for expired mail.
    pub mail_expiry: ExpiryIndex,
    /// Disk backups, by the action that will restore them.
    pub backups: SortedMap<ActionId, Box<Disk>>,
    /// The events of pending timers, by the number that the timer carries.
    pub scheduled_events: Slab<ScheduledEvent>,
    /// In a flood, all of one attacker's accounts delegate to the same signing key. This caches that key, by
    /// the attacker's number.
    pub flood_delegatees: SortedMap<u32, KeyPair>,
    /// The peer that produces the invalid input of each hostile action.
    pub hostile_peers: SortedMap<ActionId, HostilePeer>,
    /// Collects the comparisons between engine components and their reference models.
    pub audit: Arc<Audit>,
    /// Each transaction that reached an admission. Fork evidence names a digest that the node claims to have
    /// accepted earlier, and this set shows whether such a transaction really arrived. It is filled only if
    /// fork evidence is checked.
    pub submitted: FxHashSet<SubmittedTransaction>,
}

/// Identifies a transaction that was submitted for admission, in 64 bits.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct SubmittedTransaction(u64);

impl SubmittedTransaction {
    /// `digest_word` is the first 64 bits of its digest. They are random, so the sum is unique too.
    pub const fn new(sequence: u64, digest_word: u64) -> Self {
        Self(sequence.wrapping_add(digest_word))
    }
}

/// The state of one node. All fields except `volatile` survive a crash.
pub(super) struct NodeState {
    pub identity: Identity,
    /// Whether the node should run. False before it joins and after it leaves.
    pub should_run: bool,
    /// The limit on the store's size while a fault lowers it. It applies only from the next boot.
    pub lowered_budget_bytes: Option<u64>,
    /// Whether the current boot started with a lowered budget. If so, the node must restart when the fault
    /// ends, to get its normal budget back.
    pub has_low_budget: bool,
    /// The number of active faults that stall the application's handler, per class.
    pub handler_stalls: [u32; 4],
    /// The latest epoch of its application namespace, which has its own replay protection. The epoch changes
    /// at each boot. Senders address their payloads to it.
    pub epoch: Option<Epoch>,
    /// Its view of the ring and its ring connections.
    pub member: Member,
    /// The mail that it holds for others, beside a reference model that checks it.
    pub carrier: CheckedCarrier,
    /// The carriers from which it cannot fetch its own mail for a while.
    pub unreachable: UnreachableCarriers,
    /// The number of mails that carriers hold for this node.
    pub mails_waiting: u32,
    pub mail_changed_at: SimTime,
    /// The delay before the application takes dispatched mail. `None` while it takes none.
    pub take_delay_us: Option<u64>,
    pub volatile: VolatileState,
}

/// The state that a node loses when it crashes.
#[derive(Default)]
pub(super) struct VolatileState {
    /// The budget with which this boot has opened its store.
    pub(super) budget_bytes: u64,
    /// Connection changes that the node has not applied yet.
    pub connection_changes: Queue<ConnectionChange>,
    /// Received frames by peer and class. They are boxed because each is moved many times.
    pub lanes: IndexMap<(NodeId, Class), Queue<Box<Inbound>>, FxBuildHasher>,
    /// Lanes that have received their first frame and need a task.
    pub new_lanes: Queue<(NodeId, Class)>,
    /// The tables that resolve delegation references, created on first use.
    pub references: Option<FrameResolver>,
    /// Frames that the engine has received and is still processing, each with its message if it has one. A
    /// crash records them as lost.
    pub unreleased_frames: FxHashMap<FrameNumber, Option<MessageId>>,
    pub frames_in_work: super::flood_work::FramesInWork,
    /// Messages to sign and send, per class.
    pub jobs: [Queue<SendJob>; 4],
    /// Messages that the sending tasks have taken and not sent.
    pub unsent_messages: FxHashSet<MessageId>,
    /// The number of messages of each class that were dispatched and not handled. The plan can limit it with
    /// `mailbox_messages`.
    pub in_mailbox: [u32; 4],
    /// Dispatched mail that the application has not taken yet, with the time of its dispatch.
    pub untaken: Queue<(SimTime, MailId)>,
    /// The hostile actions that are due to attack this node with mail. A task of the node removes each entry,
    /// generates the mail and passes it to the engine.
    pub hostile_mail: Queue<ActionId>,
    /// The number of unfinished calls of the engine's `drain_inbox` and `take_mail`. The end of the run uses it
    /// to detect a call that hangs.
    pub unfinished_mail_calls: u32,
    /// Signals a ring member to drain its inbox, and any other node to resume its regular passes.
    pub drain_requests: Queue<()>,
    /// Whether mail was waiting at the node's previous periodic maintenance of the ring. If so, the node
    /// drains its inbox once more, so that the engine is also tested with an empty inbox.
    pub had_mail_at_maintenance: bool,
    /// The plan index of the fault for which the node is shutting down.
    pub shutdown: Option<usize>,
}

impl RunState {
    /// The state at the start of a run.
    pub fn new(
        plan: Arc<Plan>,
        bugs: Bugs,
        recently_accepted: RecentlyAccepted<AcceptedFrame>,
        audit: Arc<Audit>,
    ) -> Self {
        // A second runtime runs under another node's account, and stays down until an action boots it.
        let account_owners = plan.accounts();
        let mail = plan.config.mail;
        // If the plan has no mail, the carriers have no room and the lifetime is a placeholder.
        let config = CarrierConfig {
            lifetime_ms: mail.map_or(1, |mail| mail.lifetime_ms),
            budget_bytes: mail.map_or(0, |mail| mail.carrier_bytes),
            bugs,
        };
        let starts_outside_ring = |node| plan.ring.as_ref().is_some_and(|ring| ring.outside.contains(&node));
        let nodes = plan.nodes.iter().map(|node| NodeState {
            identity: Identity::new(&plan, account_owners.of(node.id)),
            should_run: account_owners.of(node.id) == node.id && !starts_outside_ring(node.id),
            lowered_budget_bytes: None,
            has_low_budget: false,
            handler_stalls: [0; 4],
            epoch: None,
            member: Member::default(),
            carrier: CheckedCarrier::new(config, audit.auditor(Component::RelayInbox, node.id)),
            unreachable: UnreachableCarriers { until: SimTime(0), carriers: Vec::new() },
            mails_waiting: 0,
            mail_changed_at: SimTime(0),
            take_delay_us: mail.map(|mail| mail.take_after_us),
            volatile: VolatileState::default(),
        });
        let nodes: Vec<NodeState> = nodes.collect();
        Self {
            bugs,
            ring_order: Order::new(nodes.iter().map(|node| node.identity.did)),
            // Each member's copy of this count starts at 0, so its first view counts as outdated.
            ring_changes: 1,
            nodes,
            account_owners,
            sending: IndexMap::default(),
            sent_delegations: IndexSet::default(),
            signed_messages: FxHashMap::default(),
            recorder: Recorder::new(&plan.actions),
            recently_accepted,
            ordered_pairs: SortedSet::new(),
            known_mail: IndexMap::default(),
            mails_handed_over: 0,
            mail_expiry: ExpiryIndex::default(),
            backups: SortedMap::new(),
            scheduled_events: Slab::new(),
            flood_delegatees: SortedMap::new(),
            hostile_peers: SortedMap::new(),
            audit,
            submitted: FxHashSet::default(),
            plan,
        }
    }
}
