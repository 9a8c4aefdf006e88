//! Tests the receipts engine with edge-case frames and sends that the workload never produces.
//!
//! The node runs an extra instance of the engine for this, so that the workload's instance is not disturbed.
//!
//! This file sets up that engine and has the basic calls to it. `random` chooses the edge calls, and `flood`
//! exceeds the default limits. The reference model checks the engine's response to both. `introduction` and
//! `backlog` run scripted cases, which bring their own expected results.

mod backlog;
mod device;
mod flood;
mod introduction;
mod random;

use super::Config;
use super::calls::{CopyTag, Instance, ObservedReceipts, Observer};
use super::wire::{self, KINDS};
use crate::plan::Dice;
use crate::program::Peer;
use crate::protections::edge_calls::{self, numbered_id, one_of};
use crate::protections::extra_host::extra_host;
use crate::sorted::SortedSet;
use bytes::Bytes;
use device::{Script, ScriptedDevice};
use futures_util::FutureExt;
use futures_util::future::{FusedFuture, pending};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Attempt, ConnectionId, Jitter, Kind, Message, MessageId, Sender};
use std::sync::Arc;
use std::time::Duration;

/// Lets the tasks of one edge call run before the next begins, so that their order is unambiguous.
const MIN_PAUSE: Duration = Duration::from_micros(10);

/// Long enough for all work to end under the default limits. A send takes up to 37.4 s (three windows of
/// 10 s, and the delays between them), and a message is deferred for up to 60 s.
const UNTIL_IDLE: Duration = Duration::from_secs(100);

/// The attempt number that asks for no receipt.
const NO_RECEIPT: u32 = 0;

/// Whether a frame arrives on a connection that proves its sender.
#[derive(Clone, Copy)]
enum Binding {
    Proven,
    Claimed(ConnectionId),
}

/// The engine's actual result in one scripted case, and the result that the case expects.
/// `receipts/matches-model` reports a violation if they differ.
pub(super) struct CheckedCase {
    pub case: &'static str,
    pub actual: &'static str,
    pub expected: &'static str,
}

/// Runs all edge calls and scripted cases of one boot.
pub(super) async fn run(peer: Peer, config: Config) {
    let observer = Observer::new(&peer, Instance::Extra);
    let device = ScriptedDevice::new(&peer, observer.clone());
    let receipts =
        ObservedReceipts::new(&extra_host(&peer), observer, device.clone(), config.engine_config(&peer));
    let mut caller = Caller {
        dice: edge_calls::boot_dice(&peer, "receipts probes"),
        receipts: Arc::new(receipts),
        earlier_attempts: Vec::new(),
        sends_without_receipt: SortedSet::new(),
        id_count: 0,
        copy_count: 0,
        peer,
        config,
        device,
    };
    for _ in 0..config.faults.probes {
        caller.make_call().await;
    }
    caller.wait_until_idle().await;
    caller.exchange_without_receipts().await;
    introduction::check_replies(&caller.peer);
    introduction::check_invitation_limit(&caller.peer);
    backlog::check_limit(&caller.peer).await;
    caller.resend_acknowledged().await;
    // The flood fills the engine's tables. It comes last, so that an entry which the engine has leaked during
    // the edge calls makes a table fill early.
    let is_flood_enabled = config.faults.probe_floods == 1;
    if is_flood_enabled {
        caller.flood().await;
    }
}

/// The index of the byte of an id that selects its kind.
const KIND_BYTE: usize = 1;

/// The kind of the message with this id. Deriving it from the id gives all copies of a message the same kind.
fn kind_of(id: MessageId) -> Kind {
    KINDS[usize::from(id.0[KIND_BYTE]) % KINDS.len()]
}

/// Makes the calls of one boot to the extra engine. The modules `random` and `flood` add methods to it.
struct Caller {
    /// The simulated node that the caller runs on. In contrast, the `peer` of an `Attempt` is the made-up
    /// identity of a remote device.
    peer: Peer,
    config: Config,
    dice: Dice,
    device: ScriptedDevice,
    receipts: Arc<ObservedReceipts>,
    /// The attempts of earlier edge calls, in both directions.
    earlier_attempts: Vec<Attempt>,
    /// The recipient and id of each send that expected no receipt. The caller never repeats one, because the
    /// model could not distinguish the two.
    sends_without_receipt: SortedSet<(Did, MessageId)>,
    /// The number of fresh message ids so far.
    id_count: u32,
    /// The number of messages delivered so far, which is the [`CopyTag`] of the next.
    copy_count: u64,
}

impl Caller {
    async fn sleep(&self, duration: Duration) {
        self.peer.host().sleep(duration.max(MIN_PAUSE)).await;
    }

    /// Waits for all work to end, and lets the model check that none is left.
    async fn wait_until_idle(&self) {
        self.sleep(UNTIL_IDLE).await;
        self.receipts.report_counters();
    }

    /// The first attempt of a new message of this kind, always with the same remote device.
    fn fresh_attempt(&mut self, kind: Kind) -> Attempt {
        self.id_count += 1;
        let mut message = MessageId(numbered_id(self.id_count));
        // Adjust the id until it selects the requested kind.
        while kind_of(message) != kind {
            message.0[KIND_BYTE] += 1;
        }
        Attempt { peer: Did(numbered_id(0)), message, number: 1 }
    }

    /// Passes a copy of a message to the engine. Its payload makes the handler follow `script`.
    fn deliver_message(&mut self, attempt: Attempt, binding: Binding, script: Script) {
        // The payload is the script, and a tag by which the model recognises this copy. Copy 0 tests an empty
        // payload instead. It needs no tag, because a missing tag reads as 0.
        let body = if self.copy_count == 0 {
            Bytes::new()
        } else {
            CopyTag(self.copy_count).appended_to(&[script as u8])
        };
        self.copy_count += 1;
        let message = Message { kind: kind_of(attempt.message), id: attempt.message, body };
        self.receive(
            attempt.peer,
            binding,
            &wire::encode(&Frame::Message { message, attempt: attempt.number }),
        );
    }

    /// Passes a frame to the engine. The verdict is ignored here because the reference model checks it.
    fn receive(&self, from: Did, binding: Binding, bytes: &Bytes) {
        let from = match binding {
            Binding::Proven => Sender::Bound(from),
            Binding::Claimed(connection) => Sender::ClaimedOn(from, connection),
        };
        let _ = self.receipts.receive(from, bytes);
    }

    /// Starts a send in a task of its own, and cancels it after `cancel_after` if that is given.
    fn send(&mut self, to: Did, id: MessageId, cancel_after: Option<Duration>) {
        let kind = kind_of(id);
        // The protocol expects no receipt for an opening, or on a device that cannot read receipts.
        let awaits_receipt = kind != Kind::Opening && self.config.reads_receipts(self.peer.id());
        // Skip a repeated send without a receipt, which the model could not tell from the first.
        if !awaits_receipt && !self.sends_without_receipt.insert((to, id)) {
            return;
        }
        let filler = self.dice.bits() as u8;
        let body_bytes = one_of(&mut self.dice, &[0, 1, 300]);
        let body = vec![filler; body_bytes].into();
        let random = self.dice.bits() as u16;
        // Each of the two retries gets no jitter, the maximum, or a random amount.
        let jitter_choices = [0, u16::MAX, random];
        let jitter =
            Jitter([one_of(&mut self.dice, &jitter_choices), one_of(&mut self.dice, &jitter_choices)]);
        let receipts = Arc::clone(&self.receipts);
        let host = self.peer.host().clone();
        self.peer.start("probe", async move {
            let cancellation = async {
                match cancel_after {
                    Some(delay) => host.sleep(delay).await,
                    None => pending().await,
                }
            };
            receipts.send(to, Message { kind, id, body }, jitter, cancellation).await;
        });
    }

    /// Sends a message again after its receipt has arrived, but before the first send has returned. The first
    /// send is then dropped or awaited, and neither may affect the second.
    async fn resend_acknowledged(&mut self) {
        if !self.config.reads_receipts(self.peer.id()) {
            return;
        }
        for is_first_dropped in [true, false] {
            let Attempt { peer: to, message: id, number } = self.fresh_attempt(Kind::Ordinary);
            let receipt = wire::encode(&Frame::Receipt { id, attempt: number });
            let start_send = || {
                let message = Message { kind: Kind::Ordinary, id, body: Bytes::new() };
                let mut send = Box::pin(self.receipts.send(to, message, Jitter::default(), pending()).fuse());
                // The model checks the result, even if the send ends at once.
                send.as_mut().now_or_never();
                send
            };
            let first = start_send();
            self.receive(to, Binding::Proven, &receipt);
            let second = start_send();
            if first.is_terminated() || second.is_terminated() {
                return;
            }
            if is_first_dropped {
                self.receipts.drop_send(to, id, first);
            } else {
                first.await;
            }
            self.receive(to, Binding::Proven, &receipt);
            second.await;
        }
    }

    /// Tests messages that ask for no receipt. For each kind, the engine sends one such message, and then
    /// receives one twice, so that the model also checks how it treats the duplicate.
    async fn exchange_without_receipts(&mut self) {
        // The random edge calls use another identity, so their sends cannot be confused with these.
        let remote = Did([0xee; 20]);
        for kind in KINDS {
            let attempt = Attempt { peer: remote, number: NO_RECEIPT, ..self.fresh_attempt(kind) };
            let message = Message { kind, id: attempt.message, body: Bytes::new() };
            self.receipts.send_without_receipt(attempt.peer, message).await;
            for _ in 0..2 {
                self.deliver_message(attempt, Binding::Proven, Script::Succeed);
                self.sleep(MIN_PAUSE).await;
            }
        }
        self.wait_until_idle().await;
    }
}
