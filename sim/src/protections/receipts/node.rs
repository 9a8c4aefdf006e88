//! Runs one boot of a device: the receipts engine, and a simulated application and connections around it.
//!
//! Messages travel as packets, which attackers can replay. A packet is the sender's node id in two big-endian
//! bytes, followed by the frame. Receipts and the notices of openings travel as control messages, which
//! attackers cannot replay.
//!
//! A message has two ids: the workload's [`MessageId`], and the engine's *wire id*. The simulator counts a
//! message's copies from 0 and the engine counts its attempts from 1, so `copy` is `attempt - 1`.
//!
//! The device records only what the application or the wire can observe, as a [`note`] for the invariants.
//! `note::TAKEN` means that the engine accepted a packet, as a new attempt or as a duplicate. `note::COPY` is
//! the reason for refusing a duplicate, and is unrelated to the number `copy`. `note::SIGNALLED` means that
//! the sender of an opening was notified of its arrival.
//!
//! An *introduction* is a message that establishes its sender's identity: an *opening* or a *reply*. An
//! opening gets no receipt, only a notice that it arrived. All other messages are *ordinary*.

use super::calls::{CopyTag, Instance, ObservedReceipts, Observer, SendResult};
use super::faults::FaultInjector;
use super::invariants::note;
use super::{Config, probes, wire};
use crate::ledger::alias::AliasKind;
use crate::program::{Message, Packet, Peer, Work};
use crate::protections::probes::PROBER;
use crate::units::{MessageId, NodeId};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::host::Work as CpuWork;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::deferred::GaveUp;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{self as engine, Attempt, Cause, Handled, Jitter, Kind, Received, Sender};
use rustc_hash::FxHashMap;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The length of the node id at the start of a packet.
const SENDER_BYTES: usize = 2;

/// Runs the device until it crashes.
pub(super) async fn run(peer: Peer) {
    let config: Config = peer.config();
    let faults = Arc::new(FaultInjector::new(peer.clone(), config.faults));
    let device = Device { peer: peer.clone(), config, faults, state: Arc::default() };
    let observer = Observer::new(&peer, Instance::Workload);
    let receipts = Arc::new(ObservedReceipts::new(
        peer.host(),
        observer,
        device.clone(),
        config.engine_config(&peer),
        config.timing.attempts,
    ));
    peer.start("listener", device.clone().receive_control_messages(receipts.clone()));
    // Report that the node is ready, and let the invariants read the engine's counters.
    let published = receipts.clone();
    peer.ready_to_say(move || published.counters());
    let floods_enabled = config.faults.probe_floods == 1;
    if peer.id() == PROBER && (config.faults.probes > 0 || floods_enabled) {
        peer.start("prober", probes::run(peer.clone(), config));
    }
    let mut packet_count = 0;
    loop {
        match peer.next().await {
            Work::Send(message) => {
                peer.start("sender", device.clone().send_message(receipts.clone(), message))
            }
            Work::Packet(packet) => {
                packet_count += 1;
                device.receive(&receipts, packet, CopyTag(packet_count));
            }
        }
    }
}

/// The application and connections of one boot of a device.
#[derive(Clone)]
struct Device {
    peer: Peer,
    config: Config,
    faults: Arc<FaultInjector>,
    state: Arc<Mutex<AppState>>,
}

/// The application's state.
#[derive(Default)]
struct AppState {
    /// Sent messages, by wire id.
    sent: FxHashMap<engine::MessageId, Message>,
    /// Received messages, by sender and wire id.
    arrived: FxHashMap<(Did, engine::MessageId), ArrivedMessage>,
    /// The peers whose introduction has been handled, and whether it succeeded.
    introductions: FxHashMap<Did, bool>,
}

struct ArrivedMessage {
    /// The node that the first packet named as its sender. Receipts go there.
    sender: NodeId,
    workload_id: MessageId,
    /// The packets whose handlers have not started.
    unhandled: VecDeque<Packet>,
}

/// A decision that is sampled once per message and node. Its value is the number of bits by which the
/// message's random number is shifted, so that the decisions differ.
#[derive(Clone, Copy)]
enum Chance {
    HandlerHangs = 0,
    HandlerFails = 20,
    AuditFails = 40,
}

impl Device {
    fn state(&self) -> MutexGuard<'_, AppState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes arriving receipts and notices to the engine.
    async fn receive_control_messages(self, receipts: Arc<ObservedReceipts>) {
        loop {
            // `next_told` waits for the next control message.
            let control = self.peer.next_told().await;
            let from = Sender::Bound(self.peer.account_of(control.from));
            // The application has no use for these verdicts. The reference model checks them.
            if let Some(malformed) = self.faults.malformed_copy(&control.bytes) {
                let _ = receipts.receive(from, &malformed);
            }
            let _ = receipts.receive(from, &control.bytes);
        }
    }

    /// Sends a message, and records the result.
    async fn send_message(self, receipts: Arc<ObservedReceipts>, message: Message) {
        // The low half of the random number gives the jitter of the two retries, and the high half the kind.
        let random = self.peer.random(random_purpose(message.id));
        let jitter = Jitter([random as u16, (random >> 16) as u16]);
        let kind_sample = (random >> 32) % 1_000;
        let Config { openings_per_mille, ordinary_per_mille, .. } = self.config;
        let kind = if kind_sample < openings_per_mille {
            Kind::Opening
        } else if kind_sample < openings_per_mille + ordinary_per_mille {
            Kind::Ordinary
        } else {
            Kind::Reply
        };
        let to = self.peer.account_of(message.to);
        let id = self.assign_wire_id(message);
        // Lets timelines match the engine's wire id to the workload's message.
        self.peer.alias(message.id, AliasKind::WireId, |_| id.to_string());
        let body = vec![random as u8; message.bytes as usize].into();
        let outgoing = engine::Message { kind, id, body };
        let awaits_receipt = kind != Kind::Opening && self.config.reads_receipts(self.peer.id());
        // `receipts.send` polls its last argument while it waits, and is cancelled if that future completes.
        // The main send below gets `interference`, which injects two faults of the application. It may send
        // the message again, to test a second send while the first is waiting. It may then complete, to test
        // a cancellation. Otherwise it stays pending.
        let interference = async {
            if awaits_receipt && self.faults.repeats_send() {
                let cancel_at_once = ready(());
                // Boxed, so that this rare case does not double the size of every send's task.
                Box::pin(receipts.send(to, outgoing.clone(), jitter, cancel_at_once)).await;
            }
            self.faults.cancellation(self.config.timing.longest_window_ms()).await;
        };
        let (copy, result_note) = match receipts.send(to, outgoing.clone(), jitter, interference).await {
            SendResult::Acknowledged { attempt } => (attempt - 1, note::ACKNOWLEDGED),
            SendResult::Sent => (0, note::SENT),
            SendResult::TimedOut { attempts } => (attempts - 1, note::TIMED_OUT),
            SendResult::NotSent => (0, note::NOT_SENT),
            SendResult::Cancelled => (0, note::CANCELLED),
            SendResult::Refused(error) => {
                // Record that the message is deliberately not sent.
                self.peer.withhold(&message);
                (0, error.id())
            }
        };
        self.peer.note(message.id, copy, result_note);
    }

    /// Assigns a message its wire id. Each device has its own counter, so different senders use the same ids.
    fn assign_wire_id(&self, message: Message) -> engine::MessageId {
        let mut state = self.state();
        // The id holds the counter and then the boot number, so it is not reused after a restart.
        let mut id = [0; 16];
        id[..4].copy_from_slice(&(state.sent.len() as u32).to_be_bytes());
        id[4..8].copy_from_slice(&self.peer.life().0.to_be_bytes());
        state.sent.insert(engine::MessageId(id), message);
        engine::MessageId(id)
    }

    /// Passes a packet to the engine, and keeps it for the handler if the engine records it as a new attempt.
    /// `tag` lets the reference model distinguish it from other copies of its message.
    fn receive(&self, receipts: &ObservedReceipts, packet: Packet, tag: CopyTag) {
        let claimed_node = NodeId(u16::from_be_bytes([packet.bytes[0], packet.bytes[1]]));
        let claimed_account = self.peer.account_of(claimed_node);
        // A message's body extends to the end of its frame, so the tag decodes as a part of the body.
        let frame = tag.appended_to(&packet.bytes[SENDER_BYTES..]);
        let Some(Frame::Message { message, attempt }) = wire::decode(&frame) else {
            return self.peer.refuse(packet, "malformed");
        };
        // The sender is proven only if the packet came over the claimed node's own connection, which an
        // attacker's replay need not do. An introduction is never proven, because it is the first contact.
        let connected_node = packet.from;
        let is_proven = message.kind == Kind::Ordinary && connected_node == claimed_node;
        let sender =
            if is_proven { Sender::Bound(claimed_account) } else { Sender::Claimed(claimed_account) };
        let id = packet.id();
        let key = (claimed_account, message.id);
        self.peer.alias(id, AliasKind::WireId, |_| message.id.to_string());
        self.state().arrived.entry(key).or_insert_with(|| ArrivedMessage {
            sender: claimed_node,
            workload_id: id,
            unhandled: VecDeque::new(),
        });
        match receipts.receive(sender, &frame) {
            Err(dropped) => self.peer.refuse(packet, dropped.id()),
            Ok(received) => {
                self.peer.note(id, attempt - 1, note::TAKEN);
                if received == Received::Recorded {
                    let mut state = self.state();
                    let arrived = state.arrived.get_mut(&key).expect("the entry was just inserted");
                    arrived.unhandled.push_back(packet);
                } else {
                    self.peer.refuse(packet, note::COPY);
                }
            }
        }
    }

    /// Sends one attempt of a message as a packet, unless the write is made to fail.
    fn write_attempt(
        &self,
        id: engine::MessageId,
        copy: u32,
        frame: &[u8],
    ) -> BoxFuture<'static, Result<(), Cause>> {
        let mut sent = self.state().sent[&id];
        sent.copy = copy;
        if let Some(failure) = self.faults.failed_write() {
            // Record why this copy never arrives.
            self.peer.withhold(&sent);
            return failure;
        }
        let bytes = [&self.peer.id().0.to_be_bytes()[..], frame].concat();
        self.peer.send(&sent, bytes.into());
        ready(Ok(())).boxed()
    }

    /// Sends a receipt or a notice after the time that its signature takes, unless the write is made to fail.
    fn write_answer(
        &self,
        to: Did,
        id: engine::MessageId,
        copy: u32,
        frame: Bytes,
    ) -> BoxFuture<'static, Result<(), Cause>> {
        let ArrivedMessage { sender, workload_id, .. } = self.state().arrived[&(to, id)];
        if let Some(failure) = self.faults.failed_write() {
            self.peer.note(workload_id, copy, note::ANSWER_FAILED);
            return failure;
        }
        let peer = self.peer.clone();
        async move {
            peer.host().charge(CpuWork { signatures: 1, ..CpuWork::default() }).await;
            peer.note(workload_id, copy, note::ANSWERED);
            // `tell` sends a control message.
            peer.tell(sender, frame);
            Ok(())
        }
        .boxed()
    }

    /// Takes the message's next packet whose handler has not started.
    fn take_packet(&self, from: Did, message: engine::MessageId) -> Option<Packet> {
        self.state().arrived.get_mut(&(from, message))?.unhandled.pop_front()
    }

    /// Whether something with a probability of `per_mille` happens. The result is fixed for this message at
    /// this node.
    fn sample_chance(&self, chance: Chance, per_mille: u64, message: MessageId) -> bool {
        let random = self.peer.random(random_purpose(message)) >> (chance as u32);
        random % 1_000 < per_mille
    }
}

/// The argument of [`Peer::random`] that is unique to a message.
fn random_purpose(MessageId { action, ordinal }: MessageId) -> u64 {
    (u64::from(action.0) << 32) | u64::from(ordinal)
}

impl engine::Device for Device {
    fn send(&self, to: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        match Frame::decode(&frame) {
            Ok(Frame::Message { message, attempt }) => self.write_attempt(message.id, attempt - 1, &frame),
            Ok(Frame::Receipt { id, attempt }) => self.write_answer(to, id, attempt - 1, frame),
            Ok(Frame::OpeningArrived { id }) => self.write_answer(to, id, 0, frame),
            Err(malformed) => ready(Err(malformed.into())).boxed(),
        }
    }

    fn handle(&self, from: Did, message: engine::Message) -> BoxFuture<'static, Handled> {
        let is_introduction = message.kind.is_introduction();
        let introduction_succeeded = self.state().introductions.get(&from).copied();
        // An ordinary message is deferred until its sender is introduced, and abandoned if that has failed.
        match introduction_succeeded {
            None if !is_introduction => return ready(Handled::NotYet).boxed(),
            Some(false) if !is_introduction => return ready(Handled::Abandoned).boxed(),
            _ => {}
        }
        let Some(packet) = self.take_packet(from, message.id) else { return ready(Handled::Failed).boxed() };
        let device = self.clone();
        async move {
            let Config { handler_ms, handlers, failing_per_mille, hanging_per_mille, .. } = device.config;
            let id = packet.id();
            let copy = packet.copy;
            device.peer.act(packet);
            // A handler hangs only if `handlers` is 0, which means unlimited. Under a limit, hanging handlers
            // would eventually block all others.
            if handlers == 0 && device.sample_chance(Chance::HandlerHangs, hanging_per_mille, id) {
                device.peer.hang().await;
            }
            device.peer.host().sleep(Duration::from_millis(handler_ms)).await;
            let succeeded = !device.sample_chance(Chance::HandlerFails, failing_per_mille, id);
            if is_introduction {
                *device.state().introductions.entry(from).or_default() |= succeeded;
            }
            device.peer.note(id, copy, if succeeded { note::DONE } else { note::FAILED });
            if succeeded { Handled::Done } else { Handled::Failed }
        }
        .boxed()
    }

    fn opening_arrived(&self, _: Did, message: engine::MessageId) {
        let sent = self.state().sent.get(&message).copied();
        // After a restart, a device no longer knows the messages that it sent before.
        if let Some(sent) = sent {
            self.peer.note(sent.id, 0, note::SIGNALLED);
        }
    }

    /// Logs that the engine has abandoned a message. Writing the log fails with the same probability as a
    /// handler.
    fn audit(&self, attempt: Attempt, reason: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        let Some(packet) = self.take_packet(attempt.peer, attempt.message) else {
            return ready(Ok(())).boxed();
        };
        let is_written = !self.sample_chance(Chance::AuditFails, self.config.failing_per_mille, packet.id());
        self.peer.refuse(packet, reason.id());
        ready(if is_written { Ok(()) } else { Err("the log took no record".into()) }).boxed()
    }
}
