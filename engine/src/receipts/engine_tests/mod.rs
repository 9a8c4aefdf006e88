//! Tests of devices connected by an in-memory wire, on tokio's paused clock.

mod answers;
#[cfg(feature = "bugs")]
mod bugs;
mod crashes;
mod deferral;
mod handlers;
mod sends;

use super::bugs::ALL;
use super::deferred::GaveUp;
use super::events::{ReceiptEvent, ReceiptKind};
use super::frame::Frame;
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

/// What the wire does with a frame.
#[derive(Clone, Copy)]
enum Wire {
    Delivers,
    Loses,
    Fails,
    Stalls,
}

type WirePolicy = Box<dyn FnMut(&Frame) -> Wire + Send>;
type Work = Box<dyn Fn(Host, u32) -> BoxFuture<'static, Handled> + Send + Sync>;

struct World {
    machine: Arc<TestMachine>,
    reports: Arc<Mutex<Vec<(u64, ReceiptEvent)>>>,
    devices: Arc<Mutex<BTreeMap<Did, Receipts>>>,
    wire_policy: Arc<Mutex<WirePolicy>>,
    /// The calls to `Device::opening_arrived` and `Device::audit` on all devices.
    callbacks: Arc<Mutex<Vec<Callback>>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Callback {
    OpeningArrived(MessageId),
    GaveUp(GaveUp),
}

struct TestDevice {
    own: Did,
    host: Host,
    devices: Arc<Mutex<BTreeMap<Did, Receipts>>>,
    wire_policy: Arc<Mutex<WirePolicy>>,
    callbacks: Arc<Mutex<Vec<Callback>>>,
    work: Work,
    runs: Mutex<u32>,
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
        // A device that is being introduced cannot prove its identity yet.
        let is_ordinary = matches!(&frame, Frame::Message { message, .. } if message.kind == Kind::Ordinary);
        let from = if is_ordinary { Sender::Bound(self.own) } else { Sender::Claimed(self.own) };
        let (host, devices) = (self.host.clone(), Arc::clone(&self.devices));
        let arrival = async move {
            host.sleep(Duration::from_millis(LATENCY_MS)).await;
            let there = devices.lock().unwrap().get(&to).cloned();
            let _ = there.expect("the destination exists").take_frame(from, &bytes);
        };
        self.host.spawn("wire", arrival).unwrap();
        std::future::ready(Ok(())).boxed()
    }

    fn handle(&self, _: Did, _: Message) -> BoxFuture<'static, Handled> {
        let mut runs = self.runs.lock().unwrap();
        *runs += 1;
        (self.work)(self.host.clone(), *runs)
    }

    fn opening_arrived(&self, _: Did, message: MessageId) {
        self.callbacks.lock().unwrap().push(Callback::OpeningArrived(message));
    }

    fn audit(&self, _: Attempt, why: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        let mut callbacks = self.callbacks.lock().unwrap();
        callbacks.push(Callback::GaveUp(why));
        let written = if callbacks.len() == 1 { Ok(()) } else { Err("the log is full".into()) };
        std::future::ready(written).boxed()
    }
}

impl World {
    fn new() -> Self {
        let reports = Arc::new(Mutex::new(Vec::new()));
        let (kept, start) = (Arc::clone(&reports), Instant::now());
        let machine = TestMachine::listening(move |event: &dyn Reported| {
            let event: &dyn Any = event;
            let event: &ReceiptEvent = event.downcast_ref().expect("receipts report their own events");
            kept.lock().unwrap().push((start.elapsed().as_millis() as u64, *event));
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

    /// Adds a device whose handler is `work`. Its second argument counts the device's handler runs from 1.
    fn device<F: Future<Output = Handled> + Send + 'static>(
        &self,
        own: Did,
        config: ReceiptsConfig,
        work: impl Fn(Host, u32) -> F + Send + Sync + 'static,
    ) -> Receipts {
        let device = TestDevice {
            own,
            host: self.machine.host(),
            devices: Arc::clone(&self.devices),
            wire_policy: Arc::clone(&self.wire_policy),
            callbacks: Arc::clone(&self.callbacks),
            work: Box::new(move |host, run| work(host, run).boxed()),
            runs: Mutex::new(0),
        };
        let receipts = Receipts::new(&self.machine.host(), Arc::new(device), config);
        self.devices.lock().unwrap().insert(own, receipts.clone());
        receipts
    }

    /// Sets what the wire does with each later frame.
    fn wire(&self, wire_policy: impl FnMut(&Frame) -> Wire + Send + 'static) {
        *self.wire_policy.lock().unwrap() = Box::new(wire_policy);
    }

    async fn pass(&self, ms: u64) {
        self.machine.host().sleep(Duration::from_millis(ms)).await;
    }

    /// The time in milliseconds, kind and attempt number of each event of these kinds.
    fn reported(&self, kinds: &[ReceiptKind]) -> Vec<(u64, ReceiptKind, u32)> {
        let reports = self.reports.lock().unwrap();
        let of_kinds = reports.iter().filter(|(_, event)| kinds.contains(&event.kind()));
        of_kinds.map(|(ms, event)| (*ms, event.kind(), number(event))).collect()
    }

    fn count(&self, kind: ReceiptKind) -> usize {
        self.reported(&[kind]).len()
    }

    fn callbacks(&self) -> Vec<Callback> {
        self.callbacks.lock().unwrap().clone()
    }
}

/// The attempt number in an event, or 0 if it has none.
fn number(event: &ReceiptEvent) -> u32 {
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

fn frame(kind: Kind, id: u8, attempt: u32) -> Bytes {
    Frame::Message { message: message(kind, id), attempt }.encode()
}

async fn at_once(_: Host, _: u32) -> Handled {
    Handled::Done
}

async fn in_20_s(host: Host, _: u32) -> Handled {
    host.sleep(Duration::from_secs(20)).await;
    Handled::Done
}

#[test]
fn every_event_has_a_word_and_every_bug_a_unique_id() {
    assert!(ReceiptKind::ALL.iter().all(|kind| !kind.word().is_empty() && (*kind as u8) < 60));
    let mut ids: Vec<_> = ALL.iter().map(|bug| bug.id()).collect();
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), ALL.len());
}
