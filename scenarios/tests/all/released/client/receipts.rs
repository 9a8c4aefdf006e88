//! Devices with slow handlers, at the limits of their backlog, waits, seen table and introductions.

use super::{Results, tally};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::host::Host;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    Attempt, Cause, Device, GaveUp, Handled, Jitter, Kind, Message, MessageId, Receipts, ReceiptsConfig,
    Received, Sender,
};
use std::sync::{Arc, mpsc};
use std::time::Duration;

const ALICE: Did = Did([1; 20]);
const BOB: Did = Did([2; 20]);
const MAX_BACKLOG: usize = 256;

struct SlowDevice {
    host: Host,
    written: mpsc::Sender<Bytes>,
}

impl Device for SlowDevice {
    fn send(&self, _: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        ready(self.written.send(frame).map_err(Cause::from)).boxed()
    }

    fn handle(&self, _: Did, _: Message) -> BoxFuture<'static, Handled> {
        self.host.sleep(Duration::from_secs(20)).map(|()| Handled::Done).boxed()
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        ready(Ok(())).boxed()
    }
}

/// Returns a device and the frames that it writes.
fn start(machine: &Arc<MemoryMachine>, max_backlog: usize) -> (Receipts, mpsc::Receiver<Bytes>) {
    let (written, frames) = mpsc::channel();
    let device = SlowDevice { host: machine.host(), written };
    (
        Receipts::new(
            &machine.host(),
            Arc::new(device),
            ReceiptsConfig { max_backlog, ..ReceiptsConfig::DEFAULT },
        ),
        frames,
    )
}

fn message(kind: Kind, number: u32) -> Message {
    Message { kind, id: MessageId(u128::from(number).to_be_bytes()), body: Bytes::new() }
}

/// Alice starts `count` sends at once. Each device passes the other's frames as coming from `sender`.
fn exchange(count: u32, kind: Kind, sender: fn(Did) -> Sender) -> String {
    let machine = MemoryMachine::new();
    let (alice, from_alice) = start(&machine, MAX_BACKLOG);
    let (bob, from_bob) = start(&machine, MAX_BACKLOG);
    let (report, outcomes) = mpsc::channel();
    for number in 0..count {
        let alice = alice.clone();
        let report = report.clone();
        let send = async move {
            let result = alice.send(BOB, message(kind, number), Jitter::default()).await;
            report.send(result.map_or_else(|error| error.id(), |_| "acknowledged")).unwrap();
        };
        machine.host().spawn("send", send).unwrap();
    }
    loop {
        for (frames, from, to) in [(&from_alice, ALICE, &bob), (&from_bob, BOB, &alice)] {
            machine.settle();
            for frame in frames.try_iter() {
                _ = to.receive(sender(from), &frame);
            }
        }
        machine.settle();
        if !machine.pass_to_next() {
            return tally(outcomes.try_iter());
        }
    }
}

/// Passes ordinary messages to a new device while no time passes. Each is a sender and a message's number.
fn verdicts(max_backlog: usize, messages: impl IntoIterator<Item = (u8, u32)>) -> Vec<&'static str> {
    let (device, _frames) = start(&MemoryMachine::new(), max_backlog);
    let receive = |(sender, number)| {
        let frame = Frame::Message { message: message(Kind::Ordinary, number), attempt: 1 }.encode();
        match device.receive(Sender::Bound(Did([sender; 20])), &frame) {
            Ok(Received::Recorded) => "recorded",
            Ok(_) => "duplicate",
            Err(reason) => reason.id(),
        }
    };
    messages.into_iter().map(receive).collect()
}

pub fn results() -> Results {
    let flood = |count| (0..count).map(|number| (1, number));
    let after_flood = verdicts(MAX_BACKLOG, flood(300).chain([(2, 0)]));
    let copies = verdicts(usize::MAX, flood(1_025).chain([(1, 1), (1, 0)]));
    vec![
        ("200 sends to a slow handler", exchange(200, Kind::Ordinary, Sender::Bound)),
        ("300 sends to a slow handler", exchange(300, Kind::Ordinary, Sender::Bound)),
        ("120 replies between unproven devices", exchange(120, Kind::Reply, Sender::Claimed)),
        ("5 senders for a backlog of 4", tally(verdicts(4, (1..=5).map(|sender| (sender, 0))))),
        ("another sender after a flood", after_flood[300].to_owned()),
        ("copies of the second and the first of 1,025 messages", copies[1_025..].join(", ")),
    ]
}
