//! Tests of devices connected by an in-memory wire, on tokio's paused clock.
//!
//! This file holds what the test modules share: a `World` of devices that records their events, and a wire
//! whose policy decides the fate of each frame.

mod answers;
#[cfg(feature = "bugs")]
mod bugs;
mod connections;
mod crashes;
mod deferral;
mod handlers;
mod sends;

use super::bugs::ALL as ALL_BUGS;
use super::deferred::GaveUp;
use super::events::{ReceiptEvent, ReceiptKind};
use super::frame::{Frame, is_receipt_of_reply};
use super::*;
use crate::host::Host;
use crate::host::observe::Reported;
use crate::host::test_machine::TestMachine;
use crate::identity::Did;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

const ALICE: Did = Did([1; 20]);
const BOB: Did = Did([2; 20]);
/// The one-way latency between devices.
const LATENCY_MS: u64 = 30;
const FIRST_ATTEMPT: u32 = 1;
/// Adds no random delay to either of the two retries.
const NO_JITTER: Jitter = Jitter([0; 2]);

/// What the wire does with a frame.
#[derive(Clone, Copy)]
enum Wire {
    Delivers,
    /// The write succeeds, but the frame never arrives.
    Loses,
    /// The write returns an error.
    Fails,
    /// The write never completes.
    Stalls,
}

type WirePolicy = Box<dyn FnMut(&Frame) -> Wire + Send>;
/// A message handler. The number counts the device's handler runs from 1.
type Handler = Box<dyn Fn(Host, u32) -> BoxFuture<'static, Handled> + Send + Sync>;

/// The devices of one test, which share one machine and one wire.
struct World {
    machine: Arc<TestMachine>,
    /// Every event that a device has reported, with its time in milliseconds.
    reports: Arc<Mutex<Vec<(u64, ReceiptEvent)>>>,
    devices: Arc<Mutex<BTreeMap<Did, Receipts>>>,
    wire_policy: Arc<Mutex<WirePolicy>>,
    /// The calls to `Device::opening_arrived` and `Device::audit` on all devices.
    callbacks: Arc<Mutex<Vec<Callback>>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Callback {
    /// A peer claims to have received this opening.
    OpeningArrived(MessageId),
    /// The device abandoned a message after it had sent the receipt, and asked for an audit record.
    GaveUp(GaveUp),
}

/// The transport and application of one device. It shares the `Arc` fields with its `World`.
struct TestDevice {
    did: Did,
    host: Host,
    devices: Arc<Mutex<BTreeMap<Did, Receipts>>>,
    wire_policy: Arc<Mutex<WirePolicy>>,
    callbacks: Arc<Mutex<Vec<Callback>>>,
    handler: Handler,
    handler_runs: Mutex<u32>,
}

impl Device for TestDevice {
    fn send(&self, to: Did, bytes: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        let frame = Frame::decode(&bytes).unwrap();
        match self.wire_policy.lock().unwrap()(&frame) {
            Wire::Delivers => {}
            Wire::Loses => return std::future::ready(Ok(())).boxed(),
            Wire::Fails => return std::future::ready(Err("the connection is closed".into())).boxed(),
            Wire::Stalls => return std::future::pending().boxed(),
        }
        // Only an ordinary message and its receipt are bound to their sender's identity. Every other frame merely
        // claims it, because a device that is being introduced cannot prove its identity yet.
        let is_ordinary = match &frame {
            Frame::Message { message, .. } => message.kind == Kind::Ordinary,
            Frame::Receipt { .. } => !is_receipt_of_reply(&bytes),
            Frame::OpeningArrived { .. } => false,
        };
        let from = if is_ordinary { Sender::Bound(self.did) } else { Sender::Claimed(self.did) };
        let host = self.host.clone();
        let devices = Arc::clone(&self.devices);
        let arrival = async move {
            host.sleep(Duration::from_millis(LATENCY_MS)).await;
            let destination = devices.lock().unwrap().get(&to).cloned();
            let _ = destination.expect("the destination exists").receive(from, &bytes);
        };
        self.host.spawn("wire", arrival).unwrap();
        std::future::ready(Ok(())).boxed()
    }

    fn handle(&self, _: Did, _: Message) -> BoxFuture<'static, Handled> {
        let mut handler_runs = self.handler_runs.lock().unwrap();
        *handler_runs += 1;
        (self.handler)(self.host.clone(), *handler_runs)
    }

    fn opening_arrived(&self, _: Did, message: MessageId) {
        self.callbacks.lock().unwrap().push(Callback::OpeningArrived(message));
    }

    fn audit(&self, _: Attempt, reason: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        let mut callbacks = self.callbacks.lock().unwrap();
        callbacks.push(Callback::GaveUp(reason));
        // The audit log is full after the world's first callback, so that tests can provoke a lost record.
        let written = if callbacks.len() == 1 { Ok(()) } else { Err("the log is full".into()) };
        std::future::ready(written).boxed()
    }
}

impl World {
    fn new() -> Self {
        let reports = Arc::new(Mutex::new(Vec::new()));
        let listener_reports = Arc::clone(&reports);
        let start = Instant::now();
        let machine = TestMachine::with_listener(move |event: &dyn Reported| {
            let event: &dyn Any = event;
            let event: &ReceiptEvent = event.downcast_ref().expect("receipts report their own events");
            listener_reports.lock().unwrap().push((start.elapsed().as_millis() as u64, *event));
        });
        let wire_policy: WirePolicy = Box::new(|_| Wire::Delivers);
        Self {
            machine,
            reports,
            devices: Arc::default(),
            wire_policy: Arc::new(Mutex::new(wire_policy)),
            callbacks: Arc::default(),
        }
    }

    /// Adds a device. The second argument of `handler` counts the device's handler runs from 1.
    fn add_device<F: Future<Output = Handled> + Send + 'static>(
        &self,
        did: Did,
        config: ReceiptsConfig,
        handler: impl Fn(Host, u32) -> F + Send + Sync + 'static,
    ) -> Receipts {
        let device = TestDevice {
            did,
            host: self.machine.host(),
            devices: Arc::clone(&self.devices),
            wire_policy: Arc::clone(&self.wire_policy),
            callbacks: Arc::clone(&self.callbacks),
            handler: Box::new(move |host, run| handler(host, run).boxed()),
            handler_runs: Mutex::new(0),
        };
        let receipts = Receipts::new(&self.machine.host(), Arc::new(device), config);
        self.devices.lock().unwrap().insert(did, receipts.clone());
        receipts
    }

    /// Sets what the wire does with each later frame.
    fn set_wire_policy(&self, wire_policy: impl FnMut(&Frame) -> Wire + Send + 'static) {
        *self.wire_policy.lock().unwrap() = Box::new(wire_policy);
    }

    async fn advance_ms(&self, ms: u64) {
        self.machine.host().sleep(Duration::from_millis(ms)).await;
    }

    /// The time in milliseconds, kind and attempt number of each event of these kinds.
    fn events(&self, kinds: &[ReceiptKind]) -> Vec<(u64, ReceiptKind, u32)> {
        let reports = self.reports.lock().unwrap();
        let matching = reports.iter().filter(|(_, event)| kinds.contains(&event.kind()));
        matching.map(|(ms, event)| (*ms, event.kind(), attempt_number(event))).collect()
    }

    fn count(&self, kind: ReceiptKind) -> usize {
        self.events(&[kind]).len()
    }

    fn callbacks(&self) -> Vec<Callback> {
        self.callbacks.lock().unwrap().clone()
    }
}

/// The attempt number in an event, or 0 if it has none.
fn attempt_number(event: &ReceiptEvent) -> u32 {
    match event {
        ReceiptEvent::Recorded { attempt, .. }
        | ReceiptEvent::Answered { attempt, .. }
        | ReceiptEvent::HandlerStarted { attempt, .. }
        | ReceiptEvent::HandlerEnded { attempt, .. }
        | ReceiptEvent::GaveUp { attempt, .. }
        | ReceiptEvent::AuditLost { attempt }
        | ReceiptEvent::AttemptBegan { attempt, .. }
        | ReceiptEvent::TimedOut { attempt, .. }
        | ReceiptEvent::Acknowledged { attempt } => attempt.number,
        ReceiptEvent::Dropped { .. }
        | ReceiptEvent::SendRefused { .. }
        | ReceiptEvent::SentUnproven { .. }
        | ReceiptEvent::Abandoned { .. } => 0,
    }
}

fn message(kind: Kind, id: u8) -> Message {
    Message { kind, id: MessageId([id; 16]), body: Bytes::from_static(b"hello") }
}

/// Encodes one attempt of a message.
fn frame(message: Message, attempt: u32) -> Bytes {
    Frame::Message { message, attempt }.encode()
}

/// Hands `device` one attempt of Alice's introduction reply with id 1, bypassing the wire. Her identity is
/// only claimed.
fn deliver_reply(device: &Receipts, attempt: u32) -> Result<Received, Dropped> {
    device.receive(Sender::Claimed(ALICE), &frame(message(Kind::Reply, 1), attempt))
}

const fn is_receipt(frame: &Frame) -> bool {
    matches!(frame, Frame::Receipt { .. })
}

async fn instant_handler(_: Host, _: u32) -> Handled {
    Handled::Done
}

async fn handler_taking_20_s(host: Host, _: u32) -> Handled {
    host.sleep(Duration::from_secs(20)).await;
    Handled::Done
}

#[test]
fn every_event_has_a_timeline_word_and_a_number_below_the_simulators() {
    // The simulator gives this number to its own `Event::Seen`, so the engine's kinds must stay below it.
    const SEEN_EVENT_NUMBER: u8 = 60;
    for kind in ReceiptKind::ALL.iter() {
        assert!(!kind.word().is_empty(), "an event's line in a timeline starts with this word");
        assert!((*kind as u8) < SEEN_EVENT_NUMBER);
    }
}

#[test]
fn every_bug_has_a_unique_id() {
    let mut ids: Vec<_> = ALL_BUGS.iter().map(|bug| bug.id()).collect();
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), ALL_BUGS.len());
}
