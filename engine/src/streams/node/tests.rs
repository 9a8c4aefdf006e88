//! Tests of the node's public interface, driven by a scripted transport.
//!
//! A test signs frames on a sending node, and feeds them to the node under test, which normally signs as
//! `receiver()`. The test then checks the [`Script`]'s log, which has one entry per outcome: `dispatched`,
//! `forwarded`, `held`, `timed-out` or the id of an error.

use super::*;
use crate::bugs::Bugs;
use crate::host::Host;
use crate::host::disk::{DiskErrorKind, DiskPath};
use crate::host::native::cancellation_tests::drop_at_each_poll;
use crate::host::test_machine::TestMachine;
use crate::locked;
use crate::streams::fixtures::{self, CRYPTO, NETWORK, NOW, receiver, signer};
use crate::streams::inbox::HeldMail;
use crate::streams::key::{Class, Table};
use crate::streams::link_local::next_incarnation;
use crate::streams::message::MessageKind;
use crate::streams::payload::Payload;
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, TransactionId};
use crate::streams::verify::{Verified, Verifier};
use crate::streams::window::VerdictKind;
use crate::units::Sequence;
use bytes::Bytes;
use futures_util::FutureExt;
use std::collections::VecDeque;
use std::time::Duration;

const OTHER_DESTINATION: Did = Did([9; 20]);

const CHUNK_BYTES: usize = 1024;

/// A kind of message that is a lookup.
const LOOKUP: MessageKind = MessageKind::SearchEntry;

/// The data length of a message that fits one frame.
const SHORT_BYTES: usize = 10;

/// The data length of a message that, with its signatures, needs four chunks.
const LONG_BYTES: usize = 3000;

/// The memory in which one long message can be reassembled, but not beside another chunk.
const ROOM_FOR_ONE_BYTES: usize = 4_500;

/// Mail needs a tag, but these tests do not read it.
const MAIL_TAG: usize = 0;

/// The byte of data in each mail. Its value does not matter.
const CONTENT: u8 = 0;

/// The sender of all messages. The arguments are the seeds of its account key and its delegated key.
fn origin() -> Signer {
    signer(1, 2)
}

/// A node that is neither the origin nor the receiver. It holds mail, or is the last hop of a lookup.
fn third_party() -> Signer {
    signer(5, 6)
}

/// A transport and application that logs what happens to each frame. A frame's tag is its index.
#[derive(Default)]
struct Script {
    frames: Mutex<VecDeque<Frame<usize>>>,
    /// How long the node waits for the admission of a frame.
    timeout: Option<Duration>,
    /// The handler stalls while this is locked.
    handler: tokio::sync::Mutex<()>,
    log: Mutex<Vec<&'static str>>,
    /// The tags of the frames that the node has finished with.
    released: Mutex<Vec<usize>>,
    forwarded: Arc<Mutex<Vec<Bytes>>>,
}

impl Script {
    fn log(&self, entry: &'static str) {
        locked(&self.log).push(entry);
    }

    /// Runs a lane over `frames`, checks that each is released, and returns the log.
    async fn run(self, node: &Node, route: Route, frames: &[Bytes]) -> Vec<&'static str> {
        self.run_from(origin().account(), node, route, frames).await
    }

    async fn run_from(self, peer: Did, node: &Node, route: Route, frames: &[Bytes]) -> Vec<&'static str> {
        for (index, bytes) in frames.iter().enumerate() {
            locked(&self.frames).push_back(Frame::new(bytes.clone(), route, index));
        }
        node.run_lane(peer, &self, &self).await;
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
        // The peer has no connection slot, so its streams are charged to the shared pool.
        Source::SLOTLESS
    }

    fn release(&self, index: usize) {
        locked(&self.released).push(index);
    }

    fn forward(&self, _: &usize, payload: Payload) {
        assert_eq!(&payload.seal.delegation, receiver().delegation(), "the relay signs as the last hop");
        locked(&self.forwarded).push(payload.encoded().clone());
        self.log("forwarded");
    }

    fn hold(&self, _: &usize, _: &Verified) {
        self.log("held");
    }
}

impl Application<usize> for Script {
    async fn dispatch(&self, _: &usize, _: &Verified, _: VerdictKind) {
        let _running = self.handler.lock().await;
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

/// [`signed_frames`] for an ordinary application message.
async fn application_frames(destination: Did, length: usize) -> Vec<Bytes> {
    signed_frames(MessageKind::Custom, destination, length).await
}

/// The frames of the first message that a new [`origin`] node sends, with `length` bytes of data.
async fn signed_frames(kind: MessageKind, destination: Did, length: usize) -> Vec<Bytes> {
    numbered_frames(0, kind, destination, length).await
}

async fn numbered_frames(sequence: u64, kind: MessageKind, destination: Did, length: usize) -> Vec<Bytes> {
    let sender = boot(&TestMachine::new(), Arc::new(origin())).await.with_chunk_bytes(CHUNK_BYTES);
    let draft = Draft {
        destination,
        id: TransactionId(u128::from(sequence).to_be_bytes()),
        sequence: Sequence(sequence),
        reply_via: None,
        // The first byte of the data specifies the kind of message.
        data: &vec![kind as u8; length],
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    };
    sender.sign(&draft).await.unwrap().frames().to_vec()
}

/// Passes `frames` to `node`, and returns the log of their outcomes.
async fn receive(node: &Node, route: Route, frames: &[Bytes]) -> Vec<&'static str> {
    Script::default().run(node, route, frames).await
}

#[tokio::test]
async fn whole_and_chunked_messages_are_dispatched_once_across_a_crash() {
    for (length, frame_count) in [(SHORT_BYTES, 1), (LONG_BYTES, 4)] {
        let frames = application_frames(receiver().account(), length).await;
        assert_eq!(frames.len(), frame_count);
        let machine = TestMachine::new();
        // The second `boot` crashes the first node, and keeps its disk.
        for expected in ["dispatched", "replay"] {
            let node = boot(&machine, receiver()).await;
            assert_eq!(receive(&node, Route::Local, &frames).await, [expected]);
        }
    }
}

#[tokio::test]
async fn any_frame_frees_expired_chunks() {
    let frames = application_frames(receiver().account(), LONG_BYTES).await;
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    receive(&node, Route::Local, &frames[..1]).await;
    for (age_ms, kept) in [(DEFAULT_LIFETIME_MS, 1), (DEFAULT_LIFETIME_MS + 1, 0)] {
        machine.set_wall(NOW.plus_ms(age_ms));
        assert_eq!(receive(&node, Route::Local, &[Bytes::new()]).await, ["undecodable"]);
        assert_eq!(node.read_reassembly(|buffers| buffers.expiries().count()), kept);
    }
}

#[tokio::test]
async fn damaged_frames_do_not_stop_the_lane() {
    let intact = application_frames(receiver().account(), SHORT_BYTES).await.remove(0);
    let mut forged = intact.to_vec();
    *forged.last_mut().unwrap() ^= 1;
    let node = boot(&TestMachine::new(), receiver()).await;
    let undecodable_length = 40;
    let truncated = intact.slice(..undecodable_length);
    let log = receive(&node, Route::Local, &[truncated, forged.into(), intact]).await;
    assert_eq!(log, ["undecodable", "bad-signature", "dispatched"]);
}

#[tokio::test]
async fn a_lookup_ends_where_its_header_specifies_whether_whole_or_chunked() {
    for length in [SHORT_BYTES, LONG_BYTES] {
        let frames = signed_frames(LOOKUP, receiver().account(), length).await;
        for (route, expected) in [(Route::Forward, "forwarded"), (Route::Local, "dispatched")] {
            let node = boot(&TestMachine::new(), receiver()).await;
            assert_eq!(receive(&node, route, &frames).await, [expected], "{length} bytes");
        }
    }
}

#[tokio::test]
async fn a_relay_splits_a_long_lookup_and_its_last_hop_dispatches_it_once() {
    let frames = signed_frames(LOOKUP, receiver().account(), 2 * LONG_BYTES).await;
    // The relay is the lookup's signed destination, but the header sends the lookup further.
    let relay = boot(&TestMachine::new(), receiver()).await.with_chunk_bytes(CHUNK_BYTES);
    let script = Script::default();
    let forwarded = Arc::clone(&script.forwarded);
    script.run(&relay, Route::Forward, &frames).await;
    let chunks = locked(&forwarded).clone();
    // The relay forwards chunks again, and not one large frame. Signatures add to the size of each chunk.
    assert_eq!(chunks.len(), frames.len());
    assert!(chunks.iter().all(|chunk| chunk.len() < 2 * CHUNK_BYTES));
    // The origin's chunks were addressed to the relay, so it reassembled them. Chunks that a relay has signed
    // are routed by their header instead, so later relays forward them one by one. The same node plays such a
    // later relay here.
    assert_eq!(receive(&relay, Route::Forward, &chunks).await, vec!["forwarded"; chunks.len()]);

    // The last hop reassembles the lookup and dispatches it. After a restart, it refuses the same chunks.
    let machine = TestMachine::new();
    for expected in ["dispatched", "replay"] {
        let last_hop = boot(&machine, Arc::new(third_party())).await;
        assert_eq!(receive(&last_hop, Route::Local, &chunks).await, [expected]);
    }
}

#[tokio::test]
async fn chunks_that_look_relay_split_are_rejected_unless_they_form_a_lookup() {
    // A relay signs the chunks of a lookup with itself as their destination. A message from the origin to
    // itself looks the same until it is reassembled.
    let frames = application_frames(origin().account(), LONG_BYTES).await;
    let node = boot(&TestMachine::new(), receiver()).await;
    assert_eq!(receive(&node, Route::Local, &frames).await, ["other-destination"]);
}

#[tokio::test]
async fn no_route_dispatches_a_message_for_another_node() {
    let frames = application_frames(OTHER_DESTINATION, SHORT_BYTES).await;
    let node = boot(&TestMachine::new(), receiver()).await;
    assert_eq!(receive(&node, Route::Local, &frames).await, ["other-destination"]);
    assert_eq!(receive(&node, Route::Forward, &frames).await, ["forwarded"]);
    let stream_count = node.streams().streams(Table::Receiver);
    assert_eq!(stream_count, 0, "neither rejecting nor forwarding admits a message");
    // A holder does admit the mail, so it stores it only once.
    assert_eq!(receive(&node, Route::Hold, &frames).await, ["held"]);
    assert_eq!(receive(&node, Route::Hold, &frames).await, ["replay"]);
}

#[tokio::test]
async fn only_an_application_message_for_another_node_is_held() {
    for length in [SHORT_BYTES, LONG_BYTES] {
        for (kind, destination, expected) in [
            (MessageKind::Custom, receiver().account(), "dispatched"),
            (MessageKind::ProbeRequest, OTHER_DESTINATION, "not-mail"),
            (LOOKUP, OTHER_DESTINATION, "not-mail"),
        ] {
            let frames = signed_frames(kind, destination, length).await;
            let node = boot(&TestMachine::new(), receiver()).await;
            assert_eq!(receive(&node, Route::Hold, &frames).await, [expected], "{kind:?}, {length} bytes");
        }
    }
}

#[tokio::test]
async fn chunked_mail_is_held_once_across_a_crash() {
    let frames = application_frames(OTHER_DESTINATION, LONG_BYTES).await;
    let machine = TestMachine::new();
    for expected in ["held", "replay"] {
        let node = boot(&machine, receiver()).await;
        assert_eq!(receive(&node, Route::Hold, &frames).await, [expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_prevents_dispatch() {
    for length in [SHORT_BYTES, LONG_BYTES] {
        let frames = application_frames(receiver().account(), length).await;
        let machine = TestMachine::new();
        let node = boot(&machine, receiver()).await;
        // Only the next write fails. Its admission is rolled back, so the same frames are then not a replay.
        machine.fail("write", "", DiskErrorKind::NoSpace);
        assert_eq!(receive(&node, Route::Local, &frames).await, ["persistence"]);
        assert_eq!(receive(&node, Route::Local, &frames).await, ["dispatched"], "{length} bytes");
    }
}

#[tokio::test]
async fn an_admission_frees_the_chunks_of_later_copies_and_drops_the_rest() {
    let frames = application_frames(receiver().account(), LONG_BYTES).await;
    let node = boot(&TestMachine::new(), receiver()).await;
    assert_eq!(receive(&node, Route::Local, &[&frames, &frames[..1]].concat()).await, ["dispatched"]);
    assert!(receive(&node, Route::Local, &frames).await.is_empty());
    assert_eq!(node.read_reassembly(Reassembly::cost_bytes), 0);
}

#[tokio::test]
async fn a_relay_forwards_the_retry_of_a_long_lookup() {
    let frames = signed_frames(LOOKUP, receiver().account(), LONG_BYTES).await;
    let relay = boot(&TestMachine::new(), receiver()).await;
    for _ in 0..2 {
        assert_eq!(receive(&relay, Route::Forward, &frames).await, ["forwarded"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_late_chunks_of_unadmitted_messages_keep_out_no_message_or_retry() {
    let default = ReassemblyLimits::DEFAULT;
    for limits in [
        ReassemblyLimits { pending_messages: 1, ..default },
        ReassemblyLimits { peer_cost_bytes: ROOM_FOR_ONE_BYTES, ..default },
        ReassemblyLimits { cost_bytes: ROOM_FOR_ONE_BYTES, ..default },
    ] {
        for (kind, destination, route, expected) in [
            (LOOKUP, receiver().account(), Route::Forward, "forwarded"),
            (LOOKUP, OTHER_DESTINATION, Route::Hold, "not-mail"),
            (MessageKind::Custom, receiver().account(), Route::Local, "timed-out"),
        ] {
            let machine = TestMachine::new();
            let node = boot(&machine, receiver()).await.with_reassembly_limits(limits);
            machine.block_operation("flush");
            for sequence in [0, 1, 2, 0] {
                let frames = numbered_frames(sequence, kind, destination, LONG_BYTES).await;
                let impatient = Script { timeout: Some(Duration::from_secs(1)), ..Script::default() };
                let log = impatient.run(&node, route, &[&frames, &frames[..1]].concat()).await;
                assert_eq!(log, [expected], "message {sequence} with {limits:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_late_chunk_keeps_out_no_other_peer() {
    let frames = signed_frames(LOOKUP, receiver().account(), LONG_BYTES).await;
    let limits = ReassemblyLimits { cost_bytes: ROOM_FOR_ONE_BYTES, ..ReassemblyLimits::DEFAULT };
    let relay = boot(&TestMachine::new(), receiver()).await.with_reassembly_limits(limits);
    receive(&relay, Route::Forward, &[&frames, &frames[..1]].concat()).await;
    let log = Script::default().run_from(third_party().account(), &relay, Route::Forward, &frames).await;
    assert_eq!(log, ["forwarded"]);
}

#[tokio::test(start_paused = true)]
async fn the_chunks_of_departed_peers_are_evicted_before_a_retry() {
    let machine = TestMachine::new();
    let limits = ReassemblyLimits { cost_bytes: 2 * ROOM_FOR_ONE_BYTES, ..ReassemblyLimits::DEFAULT };
    let node = boot(&machine, receiver()).await.with_reassembly_limits(limits);
    let receive_from = async |peer, frames: &[Bytes]| {
        Script::default().run_from(Did([peer; 20]), &node, Route::Local, frames).await
    };
    let mut senders = Vec::new();
    for peer in [1, 2] {
        let frames =
            numbered_frames(peer.into(), MessageKind::Custom, receiver().account(), LONG_BYTES).await;
        let connection = node.connect(Did([peer; 20])).unwrap();
        machine.fail("rename", "", DiskErrorKind::Io);
        assert_eq!(receive_from(peer, &frames).await, ["persistence"]);
        senders.push((peer, frames, connection));
    }
    for stranger in 10..17 {
        assert!(receive_from(stranger, &senders[0].1[..1]).await.is_empty());
    }
    let mut log = Vec::new();
    for position in 0..4 {
        for (peer, frames, _) in &senders {
            log.extend(receive_from(*peer, &frames[position..=position]).await);
        }
    }
    assert_eq!(log, ["dispatched"; 2]);
}

/// Sends messages of these lengths to a stalled handler, and then a frame to forward. Returns the number of
/// messages that were reassembled during the stall, and whether the frame was forwarded during it.
async fn behind_a_stalled_handler(lengths: &[usize]) -> (u64, bool) {
    let script = Script::default();
    for (sequence, length) in (0..).zip(lengths) {
        let frames = numbered_frames(sequence, MessageKind::Custom, receiver().account(), *length).await;
        locked(&script.frames).extend(frames.into_iter().map(|bytes| Frame::new(bytes, Route::Local, 0)));
    }
    let relayed = application_frames(OTHER_DESTINATION, SHORT_BYTES).await.remove(0);
    locked(&script.frames).push_back(Frame::new(relayed, Route::Forward, 0));
    let node = boot(&TestMachine::new(), receiver()).await;
    let stall = script.handler.lock().await;
    let end_stall = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let completed = node.read_reassembly(|buffers| buffers.counters().completed);
        let is_forwarded = !locked(&script.forwarded).is_empty();
        drop(stall);
        (completed, is_forwarded)
    };
    let ((), during_stall) = tokio::join!(node.run_lane(origin().account(), &script, &script), end_stall);
    assert_eq!(locked(&script.log).iter().filter(|entry| **entry == "dispatched").count(), lengths.len());
    during_stall
}

#[tokio::test(start_paused = true)]
async fn long_messages_do_not_pile_up_behind_a_stalled_handler() {
    assert_eq!(behind_a_stalled_handler(&[2 << 20; 4]).await, (3, false));
}

#[tokio::test(start_paused = true)]
async fn no_single_long_message_keeps_a_lane_from_forwarding() {
    let huge = 4 << 20;
    assert_eq!(behind_a_stalled_handler(&[huge, huge]).await, (2, true));
    assert_eq!(behind_a_stalled_handler(&[LONG_BYTES, huge, LONG_BYTES, LONG_BYTES]).await, (4, true));
}

#[tokio::test(start_paused = true)]
async fn a_timeout_does_not_undo_the_admission() {
    let frames = application_frames(receiver().account(), SHORT_BYTES).await;
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    // Blocks the commit until `unblock`.
    machine.block_operation("flush");
    let impatient = Script { timeout: Some(Duration::from_secs(1)), ..Script::default() };
    assert_eq!(impatient.run(&node, Route::Local, &frames).await, ["timed-out"]);
    // The commit now completes, although its caller has stopped waiting.
    machine.unblock();
    assert_eq!(receive(&node, Route::Local, &frames).await, ["replay"]);
}

/// Runs one pass over a relay inbox that contains only `message`, which its carrier has stored under
/// `stored_digest`. Returns the log, in which "discarded" means that the carrier may delete the mail.
async fn drain(node: &Node, message: &Verified, stored_digest: [u8; 32]) -> Vec<&'static str> {
    let hold_time = message.transaction().issued;
    let held = HeldMail::sign(message.payload().clone(), hold_time, &third_party(), NETWORK, CRYPTO);
    let inbox = vec![Mail::new(stored_digest, held.encoded().clone(), MAIL_TAG)];
    let script = Script::default();
    node.drain_inbox(inbox, &script, |_| script.log("discarded")).await;
    script.log.into_inner().unwrap()
}

#[tokio::test]
async fn mail_is_dispatched_once_per_incarnation_until_it_is_taken() {
    let message = fixtures::verified(fixtures::transaction(&origin(), 0, CONTENT), Bugs::NONE);
    let digest = *message.digest();
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    assert_eq!(drain(&node, &message, digest).await, ["dispatched"]);
    // The node remembers that it has dispatched the mail in this boot, so it skips it.
    assert!(drain(&node, &message, digest).await.is_empty());
    let wrong_digest = [0; 32];
    assert!(
        drain(&node, &message, wrong_digest).await.is_empty(),
        "a carrier's wrong digest causes no second dispatch"
    );

    // A restart dispatches it again. Once it is taken, it is a replay and the carrier may delete it.
    let node = boot(&machine, receiver()).await;
    assert_eq!(drain(&node, &message, digest).await, ["dispatched"]);
    node.take_mail(message.stream(), message.transaction().sequence, &digest).await.unwrap();
    assert_eq!(drain(&node, &message, digest).await, ["replay", "discarded"]);
}

#[tokio::test]
async fn untaken_mail_is_forgotten_once_it_is_spent_and_is_not_dispatched_again() {
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    let deliver = async |message: &Verified| drain(&node, message, *message.digest()).await;
    let mail_issued_at = |sequence, issued| {
        let sender = origin();
        let validity = (issued, DEFAULT_LIFETIME_MS);
        let transaction =
            fixtures::sign(&sender, receiver().account(), Class::Application, sequence, CONTENT, validity);
        let payload = Payload::sign(transaction, &sender, NETWORK, CRYPTO);
        Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, issued).unwrap()
    };
    let first = mail_issued_at(0, NOW);
    assert_eq!(deliver(&first).await, ["dispatched"]);

    // At its spent time, the first mail is still remembered as untaken.
    let spent_at = crate::streams::spent(first.transaction());
    machine.set_wall(spent_at);
    assert_eq!(deliver(&mail_issued_at(1, spent_at)).await, ["dispatched"]);
    assert!(deliver(&first).await.is_empty());

    // A millisecond later, the next delivery forgets it, and admission refuses it instead.
    machine.set_wall(spent_at.plus_ms(1));
    assert_eq!(deliver(&mail_issued_at(2, spent_at)).await, ["dispatched"]);
    // Only the mails with the sequences 1 and 2 are still remembered.
    assert_eq!(locked(&node.untaken_mail).len(), 2);
    assert_eq!(deliver(&first).await, ["spent"]);
}

#[tokio::test(start_paused = true)]
async fn mail_is_dispatched_again_if_a_cancelled_take_fails() {
    let message = fixtures::verified(fixtures::transaction(&origin(), 0, CONTENT), Bugs::NONE);
    let digest = *message.digest();
    let machine = TestMachine::new();
    let node = boot(&machine, receiver()).await;
    drain(&node, &message, digest).await;
    machine.fail("flush", "", DiskErrorKind::Io);
    assert!(node.take_mail(message.stream(), Sequence(0), &digest).now_or_never().is_none());
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(drain(&node, &message, digest).await, ["dispatched"]);
}

#[derive(Default)]
struct NodeResults {
    incarnation: u64,
    reserved: Option<Sequence>,
    dispatched: Vec<Bytes>,
}

#[test]
fn a_node_can_be_dropped_at_any_poll() {
    let open = async |host: &Host| {
        let incarnation = next_incarnation(host, &DiskPath::new("boots"), Bugs::NONE).await.unwrap();
        let streams = Streams::open(host, DiskPath::new("data/store"), fixtures::config(Bugs::NONE)).await;
        (incarnation, Node::new(streams.unwrap(), receiver))
    };
    let payload = |host: &Host, sequence| {
        let validity = (host.wall_now(), DEFAULT_LIFETIME_MS);
        let signed =
            fixtures::sign(&origin(), receiver().account(), Class::Application, sequence, CONTENT, validity);
        Payload::sign(signed, &origin(), NETWORK, CRYPTO)
    };
    let work = async |host: &Host, results: &mut NodeResults| {
        let (incarnation, node) = open(host).await;
        results.incarnation = incarnation;
        results.reserved = Some(node.reserve(OTHER_DESTINATION, Class::E2e).await.unwrap().first);
        let frames = [payload(host, 0).encoded().clone()];
        assert_eq!(receive(&node, Route::Local, &frames).await, ["dispatched"]);
        results.dispatched.extend(frames);
        let mail =
            Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload(host, 1), host.wall_now()).unwrap();
        drain(&node, &mail, *mail.digest()).await;
        node.take_mail(mail.stream(), Sequence(1), mail.digest()).await.unwrap();
        results.dispatched.push(mail.payload().encoded().clone());
        drop(node);
        open(host).await;
    };
    drop_at_each_poll(work, async |host, results| {
        let (incarnation, node) = open(host).await;
        assert!(incarnation > results.incarnation);
        assert!(Some(node.reserve(OTHER_DESTINATION, Class::E2e).await.unwrap().first) > results.reserved);
        for frame in results.dispatched {
            assert_eq!(receive(&node, Route::Local, &[frame]).await, ["replay"]);
        }
        assert_eq!(receive(&node, Route::Local, &[payload(host, 2).encoded().clone()]).await, ["dispatched"]);
    });
}
