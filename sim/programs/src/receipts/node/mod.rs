//! Runs one boot of a device: the receipts engine, and a simulated application and connections around it.
//!
//! Messages travel as packets, which attackers can replay. A packet is the sender's node id in two big-endian
//! bytes, followed by the frame. Receipts and arrival notices travel as control messages, which attackers
//! cannot replay.
//!
//! A message has two ids: the workload's [`MessageId`], and the engine's *wire id*. The simulator counts a
//! message's copies from 0 and the engine counts its attempts from 1, so `copy` is `attempt - 1`.
//!
//! This file starts the device and routes the engine's callbacks. `sending`, `receiving` and `handling`
//! implement the stages of a message, and record each step as a [`note`] for the invariants.

mod handling;
mod receiving;
mod sending;
mod visit;

use super::calls::{CopyTag, FailureCounts, Instance, ObservedReceipts, Observer};
use super::faults::FaultInjector;
use super::invariants::note;
use super::{Config, edge_calls};
use crate::edge_calls::EDGE_CALLER;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use futures_util::future::{BoxFuture, ready};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::{Message, Packet, Peer, Work};
use groundhog_core::units::{MessageId, NodeId};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{self as engine, Attempt, Cause, GaveUp, Handled};
use groundhog_engine::units::MonotonicNs;
use rustc_hash::FxHashMap;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Runs the device until it crashes.
pub(super) async fn run(peer: Peer) {
    let config: Config = peer.config();
    let faults = Arc::new(FaultInjector::new(peer.clone(), config.faults));
    let device = Device { peer: peer.clone(), config, faults, state: Arc::default() };
    let observer = Observer::new(&peer, Instance::Workload, config);
    let receipts =
        Arc::new(ObservedReceipts::new(peer.host(), observer, device.clone(), config.engine_config(&peer)));
    peer.start("listener", device.clone().receive_control_messages(receipts.clone()));
    let visited = Arc::new((device.clone(), receipts.clone()));
    peer.node.on_visit(&visited, visit::run);
    peer.node.on_snapshot(&receipts, |receipts, _| receipts.snapshot());
    let for_invariants = receipts.clone();
    peer.ready_with_state(move || FailureCounts::from(for_invariants.counters()));
    let floods_enabled = config.faults.probe_floods == 1;
    if peer.id() == EDGE_CALLER && (config.faults.probes > 0 || floods_enabled) {
        peer.start("prober", edge_calls::run(peer.clone(), config.faults));
    }
    let mut packet_count = 0;
    loop {
        match peer.next().await {
            Work::Send(message) => {
                peer.start("sender", device.clone().send_message(receipts.clone(), message))
            }
            Work::Packet(packet) => {
                packet_count += 1;
                OptionFuture::from(peer.host().charge_admission()).await;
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
    /// The workload's id of each message that this boot has begun to send.
    sent: PagedMap<WireKey, MessageId>,
    /// The messages whose sends have not ended.
    sending: FxHashMap<engine::MessageId, Message>,
    /// Received messages, by sender and wire id.
    arrived: PagedMap<(Did, WireKey), ArrivedMessage>,
    /// The packets whose handlers have not started, by sender and wire id. No queue is empty.
    unhandled: FxHashMap<(Did, engine::MessageId), VecDeque<Packet>>,
    /// The peers whose introduction has been handled, and whether it succeeded.
    introductions: FxHashMap<Did, bool>,
    hanging_handlers: usize,
    /// When the handler that started last ends.
    busy_until: Option<MonotonicNs>,
    visit: visit::Progress,
}

#[derive(Clone, Copy)]
struct ArrivedMessage {
    /// The node that the first packet named as its sender. Receipts go there.
    sender: NodeId,
    workload_id: MessageId,
}

/// A wire id with its counter last, so that consecutive ids share a page.
type WireKey = ([u8; 12], u64);

fn wire_key(id: engine::MessageId) -> WireKey {
    let [first, second, third, fourth, rest @ ..] = id.0;
    (rest, u32::from_be_bytes([first, second, third, fourth]).into())
}

impl Device {
    fn state(&self) -> MutexGuard<'_, AppState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The argument of [`Peer::random`] that gives each message a random number of its own.
fn random_purpose(MessageId { action, ordinal }: MessageId) -> u64 {
    (u64::from(action.0) << 32) | u64::from(ordinal)
}

impl engine::Device for Device {
    fn send(&self, to: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        if to == visit::SENDER {
            self.state().visit.is_answered = true;
            return ready(Ok(())).boxed();
        }
        match Frame::decode(&frame) {
            Ok(Frame::Message { message, attempt }) => self.write_attempt(message.id, attempt - 1, &frame),
            Ok(Frame::Receipt { id, attempt }) => self.write_answer(to, id, attempt - 1, frame),
            Ok(Frame::OpeningArrived { id }) => self.write_answer(to, id, 0, frame),
            Err(malformed) => ready(Err(malformed.into())).boxed(),
        }
    }

    fn handle(&self, from: Did, message: engine::Message) -> BoxFuture<'static, Handled> {
        if from == visit::SENDER {
            self.state().visit.is_handled = true;
            return ready(Handled::Done).boxed();
        }
        self.start_handler(from, message)
    }

    fn opening_arrived(&self, _: Did, message: engine::MessageId) {
        let sent = self.state().sent.get(wire_key(message)).copied();
        // After a restart, a device no longer knows the messages that it sent before.
        if let Some(sent) = sent {
            self.peer.note(sent, 0, note::SIGNALLED);
        }
    }

    fn audit(&self, attempt: Attempt, reason: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        self.log_abandoned(attempt, reason)
    }
}
