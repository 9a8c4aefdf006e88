//! Drives a second engine with edge-case frames and sends. See [`crate::protections::probes`].

mod backlog;
mod device;
mod flood;
mod introduction;

use super::Config;
use super::calls::{CopyTag, Instance, ObservedReceipts, Observer};
use super::wire::{self, KINDS};
use crate::plan::Dice;
use crate::program::Peer;
use crate::protections::probe_host::probe_host;
use crate::protections::probes::{self, flip_bit, near_width, numbered_id, one_of};
use bytes::Bytes;
use device::{ProbeDevice, SCRIPTS, Script};
use futures_util::future::pending;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Attempt, Jitter, Kind, Message, MessageId, Sender};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Lets the tasks of one probe run before the next begins, so that the order of their calls is unambiguous.
const MIN_PAUSE: Duration = Duration::from_micros(10);

/// Long enough for every send and every deferral to end under the default limits.
const UNTIL_IDLE: Duration = Duration::from_secs(100);

/// An observation of one scripted call, with the verdict that follows from how it was made.
pub(super) struct CheckedCase {
    pub case: &'static str,
    pub actual: &'static str,
    pub expected: &'static str,
}

pub(super) async fn run(peer: Peer, config: Config) {
    let observer = Observer::new(&peer, Instance::Probed);
    let device = ProbeDevice::new(&peer, observer.clone());
    let receipts = ObservedReceipts::new(
        &probe_host(&peer),
        observer,
        device.clone(),
        config.limits(&peer),
        config.timing.attempts,
    );
    let mut prober = Prober {
        dice: probes::dice(&peer, "receipts probes"),
        receipts: Arc::new(receipts),
        attempts: Vec::new(),
        unproven: BTreeSet::new(),
        ids: 0,
        copies: 0,
        peer,
        config,
        device,
    };
    for _ in 0..config.faults.probes {
        prober.probe().await;
    }
    prober.settle().await;
    prober.exchange_without_receipts().await;
    introduction::check_replies(&prober.peer);
    introduction::fill_invitations(&prober.peer);
    backlog::fill(&prober.peer).await;
    // Last, so that an entry which the probes have leaked makes a table fill early.
    if config.faults.probe_floods == 1 {
        prober.flood().await;
    }
}

/// Every id has one kind, which one of its bytes selects.
fn kind_of(id: MessageId) -> Kind {
    KINDS[usize::from(id.0[1]) % KINDS.len()]
}

struct Prober {
    peer: Peer,
    config: Config,
    dice: Dice,
    device: ProbeDevice,
    receipts: Arc<ObservedReceipts>,
    /// The attempts of earlier probes, in both directions.
    attempts: Vec<Attempt>,
    /// Sends that expected no receipt. The model could not tell two of them with the same key apart.
    unproven: BTreeSet<(Did, MessageId)>,
    ids: u32,
    copies: u64,
}

impl Prober {
    async fn probe(&mut self) {
        match self.dice.below(20) {
            0..8 => {
                let attempt = self.next_attempt();
                let is_bound = self.dice.per_mille(800);
                let script = one_of(&mut self.dice, &SCRIPTS);
                self.deliver(attempt, is_bound, script);
            }
            8..13 => {
                let attempt = self.next_attempt();
                let cancel_after =
                    self.dice.per_mille(150).then(|| Duration::from_millis(self.dice.below(20_000)));
                self.send(attempt.peer, attempt.message, cancel_after);
            }
            13..18 => self.answer().await,
            18 => self.deliver_malformed(),
            _ => self.receipts.show_counters(),
        }
        let pause_ms = one_of(&mut self.dice, &[0, 0, 0, 20, 125, 2_000]);
        self.sleep(Duration::from_millis(pause_ms)).await;
    }

    async fn sleep(&self, duration: Duration) {
        self.peer.host().sleep(duration.max(MIN_PAUSE)).await;
    }

    async fn settle(&self) {
        self.sleep(UNTIL_IDLE).await;
        self.receipts.show_counters();
    }

    fn fresh_attempt(&mut self, kind: Kind) -> Attempt {
        self.ids += 1;
        let mut message = MessageId(numbered_id(self.ids));
        while kind_of(message) != kind {
            message.0[1] += 1;
        }
        Attempt { peer: Did(numbered_id(0)), message, number: 1 }
    }

    /// A new attempt, a recent one, or one that differs from a recent one in a single component.
    fn next_attempt(&mut self) -> Attempt {
        let recent = self.dice.pick(&self.attempts[self.attempts.len().saturating_sub(4)..]).copied();
        let attempt = match (recent, self.dice.below(10)) {
            (Some(recent), 0..3) => recent,
            (Some(recent), 3..8) => self.vary(recent),
            _ => {
                let kind = one_of(&mut self.dice, &KINDS);
                self.fresh_attempt(kind)
            }
        };
        self.attempts.push(attempt);
        attempt
    }

    fn vary(&mut self, mut attempt: Attempt) -> Attempt {
        let dice = &mut self.dice;
        match dice.below(7) {
            0..2 => flip_bit(dice, &mut attempt.peer.0),
            2..4 => flip_bit(dice, &mut attempt.message.0),
            4 => attempt.number = attempt.number.wrapping_add(one_of(dice, &[1, u32::MAX])),
            5 => attempt.number ^= 1 << one_of(dice, &[8, 16, 31]),
            _ => attempt.number = near_width(dice, u32::BITS) as u32,
        }
        attempt
    }

    fn deliver(&mut self, attempt: Attempt, is_bound: bool, script: Script) {
        // The first copy has an empty payload, which reads as tag 0.
        let body =
            if self.copies == 0 { Bytes::new() } else { CopyTag(self.copies).appended_to(&[script as u8]) };
        self.copies += 1;
        let message = Message { kind: kind_of(attempt.message), id: attempt.message, body };
        self.receive(
            attempt.peer,
            is_bound,
            &wire::encode(&Frame::Message { message, attempt: attempt.number }),
        );
    }

    /// The reference model checks the verdict.
    fn receive(&self, from: Did, is_bound: bool, bytes: &Bytes) {
        let from = if is_bound { Sender::Bound(from) } else { Sender::Claimed(from) };
        let _ = self.receipts.receive(from, bytes);
    }

    fn send(&mut self, to: Did, id: MessageId, cancel_after: Option<Duration>) {
        let kind = kind_of(id);
        let awaits_receipt = kind != Kind::Opening && self.config.reads_receipts(self.peer.id());
        if !awaits_receipt && !self.unproven.insert((to, id)) {
            return;
        }
        let body = vec![self.dice.bits() as u8; one_of(&mut self.dice, &[0, 1, 300])].into();
        let random = self.dice.bits() as u16;
        let jitter = Jitter([(); 2].map(|()| one_of(&mut self.dice, &[0, u16::MAX, random])));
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

    /// Sends a message of each kind without a receipt, and receives two copies of one.
    async fn exchange_without_receipts(&mut self) {
        for kind in KINDS {
            let attempt = Attempt { peer: Did([0xee; 20]), number: 0, ..self.fresh_attempt(kind) };
            let message = Message { kind, id: attempt.message, body: Bytes::new() };
            self.receipts.send_without_receipt(attempt.peer, message).await;
            for _ in 0..2 {
                self.deliver(attempt, true, Script::Succeed);
                self.sleep(MIN_PAUSE).await;
            }
        }
        self.settle().await;
    }

    /// Answers a recent attempt, sometimes as its window closes, and often first with a receipt that is almost right.
    async fn answer(&mut self) {
        let Some((attempt, written)) = self.device.recent_attempt(&mut self.dice) else { return };
        if self.dice.per_mille(200) {
            let margin = Duration::from_nanos(self.dice.below(2));
            let due = written.plus(self.config.timing.window(kind_of(attempt.message)) - margin);
            self.sleep(due.since(self.peer.host().monotonic_now())).await;
        }
        let almost = self.vary(attempt);
        for Attempt { peer, message: id, number } in [almost, attempt, attempt] {
            let frame = match self.dice.below(10) {
                0..4 => continue,
                4 => Frame::OpeningArrived { id },
                _ => Frame::Receipt { id, attempt: number },
            };
            let is_bound = self.dice.per_mille(800);
            self.receive(peer, is_bound, &wire::encode(&frame));
        }
    }

    fn deliver_malformed(&mut self) {
        let Attempt { peer, message: id, number } = self.next_attempt();
        let message = Message { kind: kind_of(id), id, body: Bytes::new() };
        let frames = [
            Frame::Message { message, attempt: number },
            Frame::Receipt { id, attempt: number },
            Frame::OpeningArrived { id },
        ];
        let frame = &frames[self.dice.below(frames.len() as u64) as usize];
        let mut bytes = wire::encode(frame).to_vec();
        // The first number that is neither a type nor a kind.
        let unknown = 3;
        match (self.dice.below(3), frame) {
            (0, _) => bytes.truncate(self.dice.below(bytes.len() as u64) as usize),
            (1, _) => bytes[0] = unknown,
            (_, Frame::Message { .. }) => bytes[1] = unknown,
            _ => bytes.push(0),
        }
        self.receive(peer, true, &bytes.into());
    }
}
