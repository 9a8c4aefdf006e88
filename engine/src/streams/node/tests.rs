//! The node's public interface, driven by a scripted transport.

use super::*;
use crate::bugs::Bugs;
use crate::host::disk::{DiskErrorKind, DiskPath};
use crate::host::test_machine::TestMachine;
use crate::streams::fixtures::{self, CRYPTO, NETWORK, NOW, receiver, signer};
use crate::streams::inbox::HeldMail;
use crate::streams::key::{Class, Table};
use crate::streams::message::MessageKind;
use crate::streams::payload::Payload;
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, TransactionId};
use crate::streams::verify::Verified;
use crate::streams::window::VerdictKind;
use bytes::Bytes;
use std::collections::VecDeque;
use std::time::Duration;

const THIRD_NODE: Did = Did([9; 20]);

/// A transport and application that logs what happens to each frame. A frame's tag is its index.
#[derive(Default)]
struct Script {
    frames: Mutex<VecDeque<Frame<usize>>>,
    timeout: Option<Duration>,
    log: Mutex<Vec<&'static str>>,
    released: Mutex<Vec<usize>>,
    forwarded: Arc<Mutex<Vec<Bytes>>>,
}

impl Script {
    fn log(&self, entry: &'static str) {
        locked(&self.log).push(entry);
    }

    async fn run(self, node: &Node, route: Route, frames: &[Bytes]) -> Vec<&'static str> {
        for (index, bytes) in frames.iter().enumerate() {
            locked(&self.frames).push_back(Frame::new(bytes.clone(), route, index));
        }
        node.run_lane(signer(1, 2).account(), &self, &self).await;
        let mut released = self.released.into_inner().unwrap();
        released.sort_unstable();
        assert_eq!(released, Vec::from_iter(0..frames.len()), "each frame is released once");
        self.log.into_inner().unwrap()
    }
}

impl Transport for Script {
    type Tag = usize;

    async fn receive(&self) -> Option<Frame<usize>> {
        locked(&self.frames).pop_front()
    }

    fn source(&self, _: &usize) -> Source {
        Source::SLOTLESS
    }

    fn release(&self, index: usize) {
        locked(&self.released).push(index);
    }

    fn forward(&self, _: &usize, payload: Payload) {
        assert_eq!(&payload.seal.delegation, receiver().delegation());
        locked(&self.forwarded).push(payload.encoded().clone());
        self.log("forwarded");
    }

    fn hold(&self, _: &usize, _: &Verified) {
        self.log("held");
    }
}

impl Application<usize> for Script {
    async fn dispatch(&self, _: &usize, _: &Verified, _: VerdictKind) {
        self.log("dispatched");
    }

    fn observe(&self, _: &mut usize, step: Step<'_>) {
        match step {
            Step::Rejected(error) => self.log(error.id()),
            Step::Answered { result: Err(error), .. } => self.log(error.id()),
            Step::TimedOut => self.log("timed-out"),
            _ => {}
        }
    }

    fn admission_timeout(&self, _: &usize) -> Option<Duration> {
        self.timeout
    }
}

/// Crashes whatever runs on the machine, and starts a node on its disk.
async fn boot(machine: &Arc<TestMachine>, signer: Arc<Signer>) -> Node {
    machine.crash();
    machine.set_wall(NOW);
    let config = StreamsConfig { account: signer.account(), ..fixtures::config(Bugs::NONE) };
    let streams = Streams::open(&machine.host(), DiskPath::new("data/store"), config).await.unwrap();
    Node::new(streams, move || Arc::clone(&signer))
}

async fn first_message(destination: Did, length: usize) -> Vec<Bytes> {
    first_of_kind(MessageKind::Custom, destination, length).await
}

async fn first_of_kind(kind: MessageKind, destination: Did, length: usize) -> Vec<Bytes> {
    let sender = boot(&TestMachine::new(), Arc::new(signer(1, 2))).await.with_chunk_bytes(1024);
    let draft = Draft {
        destination,
        id: TransactionId([1; 16]),
        sequence: sender.reserve(destination, kind.class()).await.unwrap().first,
        reply_via: None,
        data: &vec![kind as u8; length],
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    };
    sender.sign(&draft).await.unwrap().frames().to_vec()
}

async fn receive(node: &Node, route: Route, frames: &[Bytes]) -> Vec<&'static str> {
    Script::default().run(node, route, frames).await
}

#[tokio::test]
async fn whole_and_chunked_messages_are_dispatched_once_across_a_crash() {
    for (length, frame_count) in [(10, 1), (3000, 4)] {
        let frames = first_message(receiver().account(), length).await;
        assert_eq!(frames.len(), frame_count);
        let machine = TestMachine::new();
        for expected in ["dispatched", "replay"] {
            let node = boot(&machine, receiver()).await;
            assert_eq!(receive(&node, Route::Local, &frames).await, [expected]);
        }
    }
}

#[tokio::test]
async fn damaged_frames_do_not_stop_the_lane() {
    let intact = first_message(receiver().account(), 10).await.remove(0);
    let mut forged = intact.to_vec();
    *forged.last_mut().unwrap() ^= 1;
    let node = boot(&TestMachine::new(), receiver()).await;
    let log = receive(&node, Route::Local, &[intact.slice(..40), forged.into(), intact]).await;
    assert_eq!(log, ["undecodable", "bad-signature", "dispatched"]);
}

#[tokio::test]
async fn a_lookup_ends_where_its_header_says_whether_whole_or_chunked() {
    for length in [10, 3000] {
        let frames = first_of_kind(MessageKind::SearchEntry, receiver().account(), length).await;
        for (route, expected) in [(Route::Forward, "forwarded"), (Route::Local, "dispatched")] {
            let node = boot(&TestMachine::new(), receiver()).await;
            assert_eq!(receive(&node, route, &frames).await, [expected], "{length} bytes");
        }
    }
}

#[tokio::test]
async fn a_relay_splits_a_long_lookup_and_its_last_hop_dispatches_it_once() {
    let frames = first_of_kind(MessageKind::SearchEntry, receiver().account(), 6000).await;
    let relay = boot(&TestMachine::new(), receiver()).await.with_chunk_bytes(1024);
    let script = Script::default();
    let forwarded = Arc::clone(&script.forwarded);
    script.run(&relay, Route::Forward, &frames).await;
    let chunks = locked(&forwarded).clone();
    assert_eq!(chunks.len(), frames.len());
    assert!(chunks.iter().all(|chunk| chunk.len() < 2048));
    assert_eq!(receive(&relay, Route::Forward, &chunks).await, vec!["forwarded"; chunks.len()]);

    let machine = TestMachine::new();
    for expected in ["dispatched", "replay"] {
        let last_hop = boot(&machine, Arc::new(signer(5, 6))).await;
        assert_eq!(receive(&last_hop, Route::Local, &chunks).await, [expected]);
    }
}

#[tokio::test]
async fn only_a_lookup_may_end_elsewhere_in_chunks_that_are_signed_for_their_sender() {
    let frames = first_message(signer(1, 2).account(), 3000).await;
    let node = boot(&TestMachine::new(), receiver()).await;
    assert_eq!(receive(&node, Route::Local, &frames).await, ["other-destination"]);
}

#[tokio::test]
async fn no_route_dispatches_a_message_for_another_node() {
    let frames = first_message(THIRD_NODE, 10).await;
    let node = boot(&TestMachine::new(), receiver()).await;
    assert_eq!(receive(&node, Route::Local, &frames).await, ["other-destination"]);
    assert_eq!(receive(&node, Route::Forward, &frames).await, ["forwarded"]);
    assert_eq!(node.streams().streams(Table::Receiver), 0);
    assert_eq!(receive(&node, Route::Hold, &frames).await, ["held"]);
    assert_eq!(receive(&node, Route::Hold, &frames).await, ["replay"]);
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_prevents_dispatch() {
    let frames = first_message(receiver().account(), 10).await;
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    machine.fail("write", "", DiskErrorKind::NoSpace);
    assert_eq!(receive(&node, Route::Local, &frames).await, ["persistence"]);
    assert_eq!(receive(&node, Route::Local, &frames).await, ["dispatched"]);
}

#[tokio::test(start_paused = true)]
async fn a_timeout_does_not_undo_the_admission() {
    let frames = first_message(receiver().account(), 10).await;
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    machine.hold("flush");
    let impatient = Script { timeout: Some(Duration::from_secs(1)), ..Script::default() };
    assert_eq!(impatient.run(&node, Route::Local, &frames).await, ["timed-out"]);
    machine.release_held();
    assert_eq!(receive(&node, Route::Local, &frames).await, ["replay"]);
}

#[tokio::test]
async fn mail_is_dispatched_once_per_incarnation_until_it_is_taken() {
    let message = fixtures::verified(fixtures::transaction(&signer(1, 2), 0, 0), Bugs::NONE);
    let held = HeldMail::sign(message.payload().clone(), NOW, &signer(5, 6), NETWORK, CRYPTO);
    let drain = async |node: &Node, digest| {
        let script = Script::default();
        let inbox = vec![Mail::new(digest, held.encoded().clone(), 0)];
        node.drain_inbox(inbox, &script, |_| script.log("discarded")).await;
        script.log.into_inner().unwrap()
    };
    let digest = *message.digest();
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    assert_eq!(drain(&node, digest).await, ["dispatched"]);
    assert!(drain(&node, digest).await.is_empty());
    assert!(drain(&node, [0; 32]).await.is_empty(), "a carrier's wrong digest causes no second dispatch");

    let node = boot(&machine, receiver()).await;
    assert_eq!(drain(&node, digest).await, ["dispatched"]);
    node.take_mail(message.stream(), message.transaction().sequence, &digest).await.unwrap();
    assert_eq!(drain(&node, digest).await, ["replay", "discarded"]);
}

#[tokio::test]
async fn untaken_mail_is_forgotten_once_it_is_spent_and_is_not_dispatched_again() {
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    let drain = async |message: &Verified| {
        let at = message.transaction().issued;
        let held = HeldMail::sign(message.payload().clone(), at, &signer(5, 6), NETWORK, CRYPTO);
        let script = Script::default();
        node.drain_inbox(vec![Mail::new(*message.digest(), held.encoded().clone(), 0)], &script, |_| {})
            .await;
        script.log.into_inner().unwrap()
    };
    let mail = |sequence, issued| {
        let sender = signer(1, 2);
        let validity = (issued, DEFAULT_LIFETIME_MS);
        let transaction =
            fixtures::sign(&sender, receiver().account(), Class::Application, sequence, 0, validity);
        let payload = Payload::sign(transaction, &sender, NETWORK, CRYPTO);
        Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, issued).unwrap()
    };
    let first = mail(0, NOW);
    assert_eq!(drain(&first).await, ["dispatched"]);
    let last_instant = crate::streams::spent(first.transaction());
    machine.set_wall(last_instant);
    assert_eq!(drain(&mail(1, last_instant)).await, ["dispatched"]);
    assert!(drain(&first).await.is_empty());

    machine.set_wall(last_instant.plus_ms(1));
    assert_eq!(drain(&mail(2, last_instant)).await, ["dispatched"]);
    assert_eq!(locked(&node.untaken_mail).len(), 2);
    assert_eq!(drain(&first).await, ["spent"]);
}
