//! Tests that a reply and its receipt use one connection.

use super::{ALICE, BOB, NO_JITTER, message};
use crate::host::memory::MemoryMachine;
use crate::identity::Did;
use crate::locked;
use crate::receipts::frame::{Frame, encode_answer};
use crate::receipts::{
    Attempt, Cause, ConnectionId, Device, Dropped, GaveUp, Handled, Kind, Message, MessageId, Receipts,
    ReceiptsConfig, Received, Sender,
};
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const ANY_CONNECTION: u64 = 0;

/// Each frame that the engine sends makes it reconnect, so connection N carries the N-th frame.
#[derive(Default)]
struct Reconnecting {
    used: Mutex<Vec<u64>>,
}

impl Device for Reconnecting {
    fn send(&self, _: Did, _: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        locked(&self.used).push(ANY_CONNECTION);
        Box::pin(ready(Ok(())))
    }

    fn connection_to(&self, _: Did) -> Option<ConnectionId> {
        Some(ConnectionId(locked(&self.used).len() as u64 + 1))
    }

    fn send_on(&self, connection: ConnectionId, _: Did, _: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        locked(&self.used).push(connection.0);
        Box::pin(ready(Ok(())))
    }

    fn handle(&self, _: Did, _: Message) -> BoxFuture<'static, Handled> {
        Box::pin(ready(Handled::Done))
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        Box::pin(ready(Ok(())))
    }
}

fn start() -> (Arc<MemoryMachine>, Arc<Reconnecting>, Receipts) {
    let machine = MemoryMachine::new();
    let device = Arc::new(Reconnecting::default());
    let receipts = Receipts::new(&machine.host(), device.clone(), ReceiptsConfig::DEFAULT);
    (machine, device, receipts)
}

#[test]
fn the_receipt_of_a_reply_needs_proof_or_the_connection_of_its_attempt() {
    let on = |connection| Sender::ClaimedOn(BOB, ConnectionId(connection));
    for (kind, attempt, from, is_accepted) in [
        (Kind::Reply, 1, on(1), true),
        (Kind::Reply, 1, on(2), false),
        (Kind::Reply, 1, Sender::Claimed(BOB), false),
        (Kind::Reply, 1, Sender::Bound(BOB), true),
        (Kind::Reply, 2, on(1), false),
        (Kind::Reply, 2, on(2), true),
        (Kind::Ordinary, 1, on(1), false),
    ] {
        let (machine, device, alice) = start();
        let sender = alice.clone();
        let send = async move { drop(sender.send(BOB, message(kind, 1), NO_JITTER).await) };
        machine.host().spawn("send", send).unwrap();
        machine.settle();
        while locked(&device.used).len() < attempt as usize {
            machine.pass(Duration::from_secs(1));
        }
        let verdict = alice.receive(from, &encode_answer(kind, message(kind, 1).id, attempt));
        let expected = if is_accepted { Ok(Received::Acknowledged) } else { Err(Dropped::NotBound) };
        assert_eq!(verdict, expected, "{kind:?}, attempt {attempt}, {from:?}");
        let used =
            if kind == Kind::Reply { Vec::from_iter(1..=u64::from(attempt)) } else { vec![ANY_CONNECTION] };
        assert_eq!(*locked(&device.used), used);
    }
}

#[test]
fn each_copy_of_a_reply_is_answered_on_its_own_connection() {
    let (machine, device, bob) = start();
    let reply = Frame::Message { message: message(Kind::Reply, 1), attempt: 1 }.encode();
    for connection in [7, 5] {
        bob.receive(Sender::ClaimedOn(ALICE, ConnectionId(connection)), &reply).unwrap();
        machine.settle();
    }
    assert_eq!(*locked(&device.used), [7, 5]);
}
