//! One incarnation of a device. It records only what the application or the wire can observe.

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
use groundhog_engine::host::Work as Charge;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::deferred::GaveUp;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{self as engine, Attempt, Cause, Handled, Jitter, Kind, Received, Sender};
use rustc_hash::FxHashMap;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

pub(super) async fn live(peer: Peer) {
    let config: Config = peer.config();
    let faults = Arc::new(FaultInjector::new(peer.clone(), config.faults));
    let device = Device { peer: peer.clone(), config, faults, state: Arc::default() };
    let observer = Observer::new(&peer, Instance::Workload);
    let receipts = Arc::new(ObservedReceipts::new(
        peer.host(),
        observer,
        device.clone(),
        config.limits(&peer),
        config.timing.attempts,
    ));
    peer.start("listener", device.clone().listen(receipts.clone()));
    let observed = receipts.clone();
    peer.ready_to_say(move || observed.counters());
    if peer.id() == PROBER && (config.faults.probes > 0 || config.faults.probe_floods == 1) {
        peer.start("prober", probes::run(peer.clone(), config));
    }
    let mut packets = 0;
    loop {
        match peer.next().await {
            Work::Send(message) => peer.start("sender", device.clone().deliver(receipts.clone(), message)),
            Work::Packet(packet) => {
                packets += 1;
                device.receive(&receipts, packet, CopyTag(packets));
            }
        }
    }
}

/// The application and connections of one incarnation of a device.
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
    /// Received messages, by sender and wire id: the sending node, the workload's id, and the packets whose
    /// handlers have not started.
    arrived: FxHashMap<(Did, engine::MessageId), (NodeId, MessageId, VecDeque<Packet>)>,
    /// The peers whose introduction has been handled, and whether it succeeded.
    introduced: FxHashMap<Did, bool>,
}

impl Device {
    fn state(&self) -> MutexGuard<'_, AppState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes arriving receipts and notices to the engine.
    async fn listen(self, receipts: Arc<ObservedReceipts>) {
        loop {
            let told = self.peer.next_told().await;
            let from = Sender::Bound(self.peer.account_of(told.from));
            // The application has no use for these verdicts. The reference model checks them.
            if let Some(malformed) = self.faults.malformed_copy(&told.bytes) {
                let _ = receipts.receive(from, &malformed);
            }
            let _ = receipts.receive(from, &told.bytes);
        }
    }

    /// Sends a message, and records the result.
    async fn deliver(self, receipts: Arc<ObservedReceipts>, message: Message) {
        let random = self.peer.random(purpose(message.id));
        let jitter = Jitter([random as u16, (random >> 16) as u16]);
        let chance = (random >> 32) % 1_000;
        let Config { openings_per_mille, ordinary_per_mille, .. } = self.config;
        let kind = match chance {
            _ if chance < openings_per_mille => Kind::Opening,
            _ if chance < openings_per_mille + ordinary_per_mille => Kind::Ordinary,
            _ => Kind::Reply,
        };
        let to = self.peer.account_of(message.to);
        let id = self.assign_wire_id(message);
        self.peer.alias(message.id, AliasKind::WireId, |_| id.to_string());
        let body = vec![random as u8; message.bytes as usize].into();
        let outgoing = engine::Message { kind, id, body };
        let awaits_receipt = kind != Kind::Opening && self.config.reads_receipts(self.peer.id());
        let interference = async {
            if awaits_receipt && self.faults.repeats_send() {
                // Boxed, so that this rare case does not double the size of every send's task.
                Box::pin(receipts.send(to, outgoing.clone(), jitter, ready(()))).await;
            }
            self.faults.cancellation(self.config.timing.longest_window_ms()).await;
        };
        let (copy, result) = match receipts.send(to, outgoing.clone(), jitter, interference).await {
            SendResult::Acknowledged { attempt } => (attempt - 1, note::ACKNOWLEDGED),
            SendResult::Sent => (0, note::SENT),
            SendResult::TimedOut { attempts } => (attempts - 1, note::TIMED_OUT),
            SendResult::NotSent => (0, note::NOT_SENT),
            SendResult::Cancelled => (0, note::CANCELLED),
            SendResult::Refused(error) => {
                self.peer.withhold(&message);
                (0, error.id())
            }
        };
        self.peer.note(message.id, copy, result);
    }

    /// Assigns a message its wire id. Each device has its own counter, so different senders use the same ids.
    fn assign_wire_id(&self, message: Message) -> engine::MessageId {
        let mut state = self.state();
        let mut id = [0; 16];
        id[..4].copy_from_slice(&(state.sent.len() as u32).to_be_bytes());
        id[4..8].copy_from_slice(&self.peer.life().0.to_be_bytes());
        state.sent.insert(engine::MessageId(id), message);
        engine::MessageId(id)
    }

    fn receive(&self, receipts: &ObservedReceipts, packet: Packet, tag: CopyTag) {
        let claimed = NodeId(u16::from_be_bytes([packet.bytes[0], packet.bytes[1]]));
        let from = self.peer.account_of(claimed);
        let frame = tag.appended_to(&packet.bytes[2..]);
        let Some(Frame::Message { message, attempt }) = wire::decode(&frame) else {
            return self.peer.refuse(packet, "malformed");
        };
        // Neither an introduction nor an attacker's replay can prove its sender.
        let sender = match message.kind == Kind::Ordinary && packet.from == claimed {
            true => Sender::Bound(from),
            false => Sender::Claimed(from),
        };
        let id = packet.id();
        let key = (from, message.id);
        self.peer.alias(id, AliasKind::WireId, |_| message.id.to_string());
        self.state().arrived.entry(key).or_insert_with(|| (claimed, id, VecDeque::new()));
        match receipts.receive(sender, &frame) {
            Err(dropped) => self.peer.refuse(packet, dropped.id()),
            Ok(received) => {
                self.peer.note(id, attempt - 1, note::TAKEN);
                if received == Received::Recorded {
                    self.state()
                        .arrived
                        .get_mut(&key)
                        .expect("the entry was just inserted")
                        .2
                        .push_back(packet);
                } else {
                    self.peer.refuse(packet, note::COPY);
                }
            }
        }
    }

    /// Takes the message's next packet whose handler has not started.
    fn take_packet(&self, from: Did, message: engine::MessageId) -> Option<Packet> {
        self.state().arrived.get_mut(&(from, message))?.2.pop_front()
    }

    /// Samples a chance that is fixed for this message at this node. Different values of `shift` give
    /// different samples.
    fn sample_chance(&self, per_mille: u64, message: MessageId, shift: u32) -> bool {
        (self.peer.random(purpose(message)) >> shift) % 1_000 < per_mille
    }
}

/// The purpose for [`Peer::random`] that is unique to a message.
fn purpose(MessageId { action, ordinal }: MessageId) -> u64 {
    u64::from(action.0) << 32 | u64::from(ordinal)
}

impl engine::Device for Device {
    fn send(&self, to: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        let (id, copy) = match Frame::decode(&frame) {
            Ok(Frame::Message { message, attempt }) => {
                let mut sent = self.state().sent[&message.id];
                sent.copy = attempt - 1;
                if let Some(failure) = self.faults.failed_write() {
                    self.peer.withhold(&sent);
                    return failure;
                }
                let bytes = [&self.peer.id().0.to_be_bytes(), &frame[..]].concat();
                self.peer.send(&sent, bytes.into());
                return ready(Ok(())).boxed();
            }
            Ok(Frame::Receipt { id, attempt }) => (id, attempt - 1),
            Ok(Frame::OpeningArrived { id }) => (id, 0),
            Err(malformed) => return ready(Err(malformed.into())).boxed(),
        };
        let (to, answered, _) = self.state().arrived[&(to, id)];
        if let Some(failure) = self.faults.failed_write() {
            self.peer.note(answered, copy, note::ANSWER_FAILED);
            return failure;
        }
        let peer = self.peer.clone();
        async move {
            peer.host().charge(Charge { signatures: 1, ..Charge::default() }).await;
            peer.note(answered, copy, note::ANSWERED);
            peer.tell(to, frame);
            Ok(())
        }
        .boxed()
    }

    fn handle(&self, from: Did, message: engine::Message) -> BoxFuture<'static, Handled> {
        let is_introduction = message.kind.is_introduction();
        let introduced = self.state().introduced.get(&from).copied();
        match introduced {
            None if !is_introduction => return ready(Handled::NotYet).boxed(),
            Some(false) if !is_introduction => return ready(Handled::Abandoned).boxed(),
            _ => {}
        }
        let Some(packet) = self.take_packet(from, message.id) else { return ready(Handled::Failed).boxed() };
        let device = self.clone();
        async move {
            let Config { handler_ms, handlers, failing_per_mille, hanging_per_mille, .. } = device.config;
            let (id, copy) = (packet.id(), packet.copy);
            device.peer.act(packet);
            if handlers == 0 && device.sample_chance(hanging_per_mille, id, 0) {
                device.peer.hang().await;
            }
            device.peer.host().sleep(Duration::from_millis(handler_ms)).await;
            let is_done = !device.sample_chance(failing_per_mille, id, 20);
            if is_introduction {
                *device.state().introduced.entry(from).or_default() |= is_done;
            }
            device.peer.note(id, copy, if is_done { note::DONE } else { note::FAILED });
            if is_done { Handled::Done } else { Handled::Failed }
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

    fn audit(&self, given_up: Attempt, why: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        let Some(packet) = self.take_packet(given_up.peer, given_up.message) else {
            return ready(Ok(())).boxed();
        };
        let is_written = !self.sample_chance(self.config.failing_per_mille, packet.id(), 40);
        self.peer.refuse(packet, why.id());
        ready(if is_written { Ok(()) } else { Err("the log took no record".into()) }).boxed()
    }
}
