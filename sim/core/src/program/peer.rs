//! [`Peer`], a program's handle to its node.
//!
//! It wraps the simulator's [`Node`] and forwards sends and decisions to the `transport` module.

use super::attacks::forgeries::{Forgery, ForgeryStage};
use super::attacks::retries;
use super::event::NodeEvent;
use super::transport::{self, Transport, Verdict};
use super::work::{ControlMessage, Message, Packet, Work};
use crate::accounts::{account, key_pair};
use crate::ledger::actor::Task;
use crate::ledger::alias::{Alias, AliasKind};
use crate::ledger::causes::{Causes, Trail};
use crate::ledger::event::{Event, Observation};
use crate::ledger::loss::LossCause;
use crate::ledger::spans::PeriodId;
use crate::random::{Purpose, RandomSource};
use crate::units::{Life, MessageId, NodeId};
use crate::world::disk::Disk;
use crate::world::{Node, World};
use bytes::Bytes;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::host::Host;
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::identity::{Did, NodeLookup};
use serde::de::DeserializeOwned;
use std::any::Any;
use std::task::{Poll, Waker};

/// Why a message was not sent: the simulator, which assigns sequence numbers for an external program, has
/// none left.
///
/// Its number (6) and precedence (8) equal those of `LossCause::REFUSED`, the cause of a withheld message, so
/// that fingerprints do not distinguish the two.
pub const NUMBERS_USED_UP: LossCause = LossCause::new(6, 8, "numbers-used-up");

/// The refusal reason of a packet that its receiver [challenges](Peer::challenge).
pub const CHALLENGE: &str = "challenge";

/// A program's handle to its node, valid for one boot. Clone it to share it between tasks.
///
/// Load any state through [`host`](Self::host), call [`ready`](Self::ready), and then loop over
/// [`next`](Self::next). Pass each message to [`send`](Self::send) or [`withhold`](Self::withhold), and each
/// packet to [`act`](Self::act), [`refuse`](Self::refuse) or [`challenge`](Self::challenge). Dropping one
/// instead violates `program/explained`.
///
/// A crash drops all tasks of the node, and the messages and packets that they held count as lost.
#[derive(Clone)]
pub struct Peer {
    #[doc(hidden)]
    pub node: Node,
}

impl Peer {
    /// The id of this node. Ids start at 0.
    pub const fn id(&self) -> NodeId {
        self.node.id()
    }

    /// The boot number: 0 at first, and one higher after each restart. A real node would have to store such a
    /// counter.
    pub const fn life(&self) -> Life {
        self.node.life()
    }

    /// The node's simulated clocks, disk and processor. The directory `data` exists from the first boot.
    pub const fn host(&self) -> &Host {
        self.node.host()
    }

    /// Inspects the node's disk without an event, a fault or simulated time. `inspect` must not call back
    /// into the node.
    pub fn inspect_disk<T>(&self, inspect: impl FnOnce(&Disk) -> T) -> T {
        self.node.inspect_disk(inspect)
    }

    /// Deserializes the values of the program's own [keys](super::Program::SECTIONS), which are the same on
    /// every node. Each field is named after its key, without the section.
    ///
    /// # Panics
    /// If `T` does not match those keys.
    pub fn config<T: DeserializeOwned>(&self) -> T {
        self.node.shared().with(|world| world.plan.config.clone()).read_validated()
    }

    /// The [injected bugs](super::Program::BUGS) that are enabled in this run.
    pub fn bugs(&self) -> Bugs {
        let bugs = self.node.shared().with(|world| world.plan.protection.vocabulary().bugs(&world.plan.bugs));
        bugs.expect("the plan was checked before the run")
    }

    #[doc(hidden)]
    pub fn has_journal_fence(&self) -> bool {
        self.node.shared().with(|world| !world.plan.crashes.legacy.unfenced_journal)
    }

    /// This node's signing key, which is the same in every boot.
    pub fn key_pair(&self) -> KeyPair {
        let seed = self.node.shared().with(|world| world.plan.seed);
        key_pair(seed, self.id(), 0)
    }

    /// The public identity (DID) that belongs to a node's [`key_pair`](Self::key_pair).
    pub fn account_of(&self, node: NodeId) -> Did {
        self.node.shared().with(|world| {
            let seed = world.plan.seed;
            let cache = &mut world.protection_state_mut::<Transport>().accounts;
            *cache.entry(node).or_insert_with(|| account(seed, node))
        })
    }

    /// The key with which this node signs a message, if that is not its own.
    #[doc(hidden)]
    pub fn extra_key_pair(&self, message: MessageId) -> Option<KeyPair> {
        self.node.shared().with(|world| {
            let account = world.protection_state::<Transport>().extra_accounts.get(message)?;
            Some(account.key_pair(world.plan.seed))
        })
    }

    /// The account that `node` shows when it delivers `message`. A node that stands for several senders has
    /// the identity of each for its messages.
    #[doc(hidden)]
    pub fn account_for(&self, node: NodeId, message: MessageId) -> Did {
        let extra = self.node.shared().with(|world| {
            let account = world.protection_state::<Transport>().extra_accounts.get(message)?;
            (account.node == node).then(|| account.did(world.plan.seed))
        });
        extra.unwrap_or_else(|| self.account_of(node))
    }

    /// The signature scheme that the scenario selects: Ed25519, or a faster keyed hash.
    pub fn crypto(&self) -> Crypto {
        self.node.shared().with(|world| world.plan.crypto)
    }

    /// A pseudorandom number determined by the seed, the node, the boot and `purpose`. Repeating a call
    /// returns the same number, so pass a counter or use the result to seed a generator.
    pub fn random(&self, purpose: u64) -> u64 {
        let node_and_boot = u64::from(self.id().0) << 32 | u64::from(self.life().0);
        let seed = self.node.shared().with(|world| world.plan.seed);
        RandomSource::new(seed).draw(Purpose::Program, [node_and_boot, purpose]).below(u64::MAX)
    }

    /// Reports that the node has started, and connects it to its linked nodes. Messages to or from it are
    /// lost until then.
    pub fn ready(&self) {
        self.node.ready(None);
    }

    /// Like [`ready`](Self::ready), and lets invariants inspect the node's state:
    /// [`View::published_state`](crate::invariants::View::published_state) returns the result of `snapshot`.
    ///
    /// `snapshot` can run during any call to this peer or its host. It must not call either, or take a lock
    /// that is held across such a call.
    pub fn ready_with_state<T: Any>(&self, snapshot: impl Fn() -> T + Send + 'static) {
        self.node.ready(Some(Box::new(move || Some(Box::new(snapshot())))));
    }

    /// Exits the process, for example after a disk error. The node restarts after a short delay. `reason` is
    /// a kebab-case label.
    pub fn exit_and_restart(&self, reason: &'static str) {
        self.node.open_failed(reason);
    }

    /// Spawns a task on this node, which runs until it finishes or the node crashes. Reports call it `name`.
    pub fn start(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.node.start(Task::Program { does: name, of: "", peer: None }, Box::pin(task));
    }

    /// Waits for the next message to send or packet to decide, in arrival order. It is cancel safe. Only one
    /// task may wait at a time.
    pub async fn next(&self) -> Work {
        self.wait_for(|world, waker| transport::next_work(world, self.id(), waker)).await
    }

    /// Waits for the next control message from [`send_control_message`](Self::send_control_message). It is
    /// cancel safe. Only one task may wait at a time.
    pub async fn next_control_message(&self) -> ControlMessage {
        self.wait_for(|world, waker| transport::inbox(world, self.id()).control_messages.pop(waker)).await
    }

    /// Polls `try_take` until it returns an item. After a crash, this never returns.
    async fn wait_for<T>(&self, try_take: impl Fn(&mut World, &Waker) -> Option<T>) -> T {
        std::future::poll_fn(|context| {
            let item = self.node.alive(|world| try_take(world, context.waker()));
            item.flatten().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Sends `bytes` to [`Message::to`] as the packet for `message`. Attackers can record and replay it. It
    /// is lost if the nodes are not connected.
    pub fn send(&self, message: &Message, bytes: Bytes) {
        self.node.alive(|world| transport::send_packet(world, self.id(), message, bytes));
    }

    /// Declines to send a message, for example because a counter is exhausted. It counts as refused with the
    /// reason [`WITHHELD`](super::WITHHELD).
    pub fn withhold(&self, message: &Message) {
        self.discard(message, LossCause::REFUSED);
    }

    /// Records that a message is not sent.
    #[doc(hidden)]
    pub fn discard(&self, message: &Message, cause: LossCause) {
        self.node.alive(|world| {
            transport::inbox(world, self.id()).unsent_messages.remove(&message.id);
            world.record(&Event::NotSent { message: message.id, node: self.id(), cause });
        });
    }

    /// Sends a control message, such as a receipt, which the receiver reads with
    /// [`next_control_message`](Self::next_control_message). Link faults apply, but attackers do not replay
    /// it. It is dropped if the nodes are not connected.
    pub fn send_control_message(&self, to: NodeId, bytes: Bytes) {
        self.node.alive(|world| transport::send_control_message(world, (self.id(), to), None, bytes));
    }

    /// Like [`send_control_message`](Self::send_control_message). A fault that drops it has met `message`.
    #[doc(hidden)]
    pub fn send_answer(&self, to: NodeId, message: MessageId, bytes: Bytes) {
        let answer = Some(crate::world::AnswerTo(message));
        self.node.alive(|world| transport::send_control_message(world, (self.id(), to), answer, bytes));
    }

    /// Accepts a packet: the application acts on it now. Whatever prevents a second act after a crash must
    /// already be durable.
    pub fn act(&self, packet: Packet) {
        self.node.alive(|world| {
            self.record_act(world, &packet);
            // The sender may retry even an accepted message, if the program declares `retries`.
            retries::after_decision(world, &packet, Verdict::Accepted);
            transport::packet_decided(world, self.id(), packet, Verdict::Accepted);
        });
    }

    /// Refuses a packet. `why` is a kebab-case label, such as `replay`, by which reports count refusals.
    pub fn refuse(&self, packet: Packet, why: &'static str) {
        self.node.alive(|world| {
            self.record_refusal(world, &packet, why);
            retries::after_decision(world, &packet, Verdict::Refused);
            transport::packet_decided(world, self.id(), packet, Verdict::Refused);
        });
    }

    /// Refuses a packet as [`CHALLENGE`] and sends `token` to its sender, to be echoed as proof of freshness.
    ///
    /// If the challenge arrives, the sender gets the same message again as [`Work::Send`], with the token in
    /// [`Message::challenge`]. A message is retried at most eight times. Challenging a replay or a network
    /// duplicate causes no retry. The scenario must permit challenges with `guarantee.new_packets`.
    pub fn challenge(&self, packet: Packet, token: u64) {
        self.node.alive(|world| {
            self.record_refusal(world, &packet, CHALLENGE);
            transport::request_retry(world, self.id(), &packet, token);
            transport::packet_decided(world, self.id(), packet, Verdict::Refused);
        });
    }

    /// Attaches a reply to the decision that follows. If the program declares
    /// [`retries`](super::Abilities::retries), the sender is then likely to retry the message, and can
    /// [read the reply](Self::take_reply). A reply to an attacker's packet or to a network duplicate is
    /// dropped.
    pub fn reply(&self, packet: &Packet, reply: Bytes) {
        self.node.alive(|world| retries::store_reply(world, packet, reply));
    }

    /// The receiver's [`reply`](Self::reply) to the previous copy of a message that is being retried.
    pub fn take_reply(&self, message: &Message) -> Option<Bytes> {
        self.node
            .alive(|world| world.protection_state_mut::<Transport>().retries.take_reply(message.id))
            .flatten()
    }

    /// Records [`NodeEvent::Blamed`] for custom invariants: the node penalizes a peer because of this packet,
    /// which must still be decided. `what` is a kebab-case label.
    pub fn blame(&self, packet: &Packet, what: &'static str) {
        let message = packet.id();
        let copy = packet.copy;
        self.record_event(&NodeEvent::Blamed { message, node: self.id(), life: self.life(), copy, what });
    }

    /// Records [`NodeEvent::Noted`] about one copy of a message, for custom invariants and the timeline.
    /// `what` is a kebab-case label.
    pub fn note(&self, message: MessageId, copy: u32, what: &'static str) {
        self.record_event(&NodeEvent::Noted { message, node: self.id(), life: self.life(), copy, what });
    }

    /// Records a custom event, which invariants read with [`Event::seen`]. Outcome invariants trust it, so
    /// report what the application did, not what the protection believes.
    pub fn record_event(&self, event: &dyn Observation) {
        self.node.alive(|world| world.record_event(event));
    }

    /// Declares the name that this node's engine uses for a message. `name` builds it, and is called only if
    /// the run captures logs.
    #[doc(hidden)]
    pub fn alias(&self, message: MessageId, kind: AliasKind, name: impl FnOnce(NodeLookup<'_>) -> String) {
        self.node.alive(|world| world.alias(|node_of| Alias::new(self.id(), message, name(node_of), kind)));
    }

    /// Names the fault behind the next refusal or loss of a message.
    #[doc(hidden)]
    pub fn trace(&self, message: MessageId, find: impl FnOnce(&Causes, &Trail) -> Option<PeriodId>) {
        self.node.alive(|world| world.trace(Some(message), find));
    }

    /// Keeps the run from ending before `work` has, which takes up to `limit_ms` on the node's clock.
    #[doc(hidden)]
    pub async fn due<T>(&self, limit_ms: u64, work: impl Future<Output = T>) -> T {
        /// Allows for a clock that runs at half speed.
        const TRUE_NS_PER_MS: u64 = 2_000_000;
        if self.node.alive(|world| world.plan.ending.awaits_work) != Some(true) {
            return work.await;
        }
        self.node.alive(|world| {
            world.protection_state_mut::<Transport>().reports_due_work = true;
            transport::inbox(world, self.id()).due_work += 1;
            world.await_until(world.now().plus_ns(limit_ms.saturating_mul(TRUE_NS_PER_MS)));
        });
        let result = work.await;
        self.node.alive(|world| transport::inbox(world, self.id()).due_work -= 1);
        result
    }

    /// Simulates a handler that never returns. The engine's task that called the handler can then never end,
    /// so it is not counted as leaked.
    #[doc(hidden)]
    pub async fn hang(&self) {
        self.node.alive(|world| world.engine_task_hangs(self.id()));
        std::future::pending().await
    }

    /// Passes a value to [`Judge::observation`](super::Judge::observation), such as the arguments and result
    /// of a call for a reference model. Unlike an event, it appears in neither the timeline nor the
    /// fingerprint.
    pub fn observe(&self, value: &dyn Any) {
        self.node.alive(|world| world.observe(self.id(), value));
    }

    pub(super) fn record_act(&self, world: &mut World, packet: &Packet) {
        if !packet.is_authentic() {
            return self.record_forgery(world, packet, ForgeryStage::Accepted);
        }
        super::metrics::count_duplicate(world, self.id(), packet);
        world.record_event(&packet.acted_by(self.id(), self.life()));
    }

    fn record_refusal(&self, world: &mut World, packet: &Packet, why: &'static str) {
        if !packet.is_authentic() {
            return self.record_forgery(world, packet, ForgeryStage::Refused(why));
        }
        let refusal = transport::arrivals::refuse(world, self.id(), packet, why);
        world.record_event(&refusal);
    }

    /// Records the decision about a forged packet, which has its own event because it holds no message.
    fn record_forgery(&self, world: &mut World, packet: &Packet, stage: ForgeryStage) {
        world.record_event(&Forgery { from: packet.sent.sender, to: self.id(), stage });
    }
}

impl Peer {
    /// Declares this node's abilities before it becomes ready. Those of an external program are not known
    /// earlier.
    #[doc(hidden)]
    pub fn declare_abilities(&self, abilities: super::Abilities) {
        self.node.alive(|world| {
            world.protection_state_mut::<Transport>().abilities[self.id().index()] = abilities
        });
    }

    /// Makes violations and timelines call a message by the name that the program knows.
    #[doc(hidden)]
    pub fn name_message(&self, message: MessageId, name: &str) {
        self.observe(&super::invariants::MessageName { message, name: name.to_owned() });
        self.alias(message, AliasKind::Preferred, |_| name.to_owned());
    }
}
