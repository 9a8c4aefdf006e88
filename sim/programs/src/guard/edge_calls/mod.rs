//! The edge calls of the guard, which are made on behalf of senders that are not in the network.
//! See [`crate::edge_calls`].
//!
//! Each edge call pauses, and then delivers messages, issues sequences, runs a cleanup or reads reputations. The
//! caller only chooses input; the invariants check the results.
//!
//! A *relay* is an imaginary peer whose connection carries the messages of other senders, and which is
//! therefore penalised for the forgeries among them.

mod failed_batches;
mod failed_reads;
mod flood;
mod forgery;
mod senders;

pub(super) use senders::{MAX_SENDERS, inherited_records, sender_names};

use super::Config;
use super::calls::{ObservedGuard, Provenance, Verdict};
use super::limits::GuardLimits;
use super::node::NETWORK;
use crate::edge_calls;
use crate::edge_calls::{numbered_id, one_of};
use futures_util::future::join_all;
use groundhog_core::plan::Dice;
use groundhog_core::program::Peer;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::{Connection, Message, Refusal, Refused};
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::units::{MonotonicNs, Sequence, WallMs};
use senders::Sender;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

/// The most messages that one edge call delivers at once.
pub(super) const MAX_CONCURRENT: u64 = 4;

/// The most records that the floods add to the store: one for each peer of `fill_peer_table`, and one for the
/// sender of `fill_filters`.
pub(super) const FLOOD_RECORDS: u64 = flood::PEERS as u64 + 1;

/// The number of edge calls that one relay carries, which is enough for a few forgeries. A permanent relay would
/// soon be banned.
const CALLS_PER_RELAY: u32 = 25;

/// The number of former relays whose reputation is still read, to check that it recovers.
const OBSERVED_RELAYS: u32 = 32;

const MILLISECOND_NS: u64 = 1_000_000;
const HOUR_MS: u64 = 3_600_000;

/// The shortest time between two cleanups that arriving messages start.
pub(super) const CLEANUP_INTERVAL_MS: u64 = 60_000;

/// Runs the floods, if enabled, and then the configured number of edge calls.
pub(super) async fn run(peer: Peer, config: Config, guard: Arc<ObservedGuard>) {
    if config.probe_floods == 1 {
        flood::fill_filters(&peer, &guard).await;
        failed_batches::run(&peer);
        failed_reads::run(&peer);
        flood::fill_peer_table(&peer, &guard).await;
        flood::fill_reputations(&peer, &guard).await;
    }
    let mut caller = Caller {
        dice: edge_calls::boot_dice(&peer, "guard probes"),
        senders: senders::all(&peer),
        limits: config.limits,
        asks_for_counter: config.checks_counters(peer.id(), peer.life()),
        relay: 0,
        last_issued: None,
        peer,
        guard,
    };
    for number in 0..config.probes {
        caller.relay = number / CALLS_PER_RELAY;
        caller.make_call().await;
    }
}

/// The name of a relay. Relays take ids from `u32::MAX` down, because the peers of a flood take them from 0.
fn relay_name(number: u32) -> Did {
    Did(numbered_id(u32::MAX - number))
}

/// The arguments of one call.
enum Input {
    /// For `Guard::receive`, which verifies the signature.
    Signed(Box<Envelope>, Connection, Provenance),
    /// For `Guard::judge`, which assumes that the message is authentic.
    Verified(Message),
}

struct Caller {
    peer: Peer,
    guard: Arc<ObservedGuard>,
    dice: Dice,
    senders: Vec<Sender>,
    limits: GuardLimits,
    /// Whether connections declare if their sender's counter is durable or kept only in memory (`Unproven`).
    asks_for_counter: bool,
    /// The number of the current relay.
    relay: u32,
    /// The last sequence that the guard has issued to the caller.
    last_issued: Option<u64>,
}

// In these methods, `sender` is an index into `self.senders`.
impl Caller {
    async fn make_call(&mut self) {
        let sender = self.dice.below(self.senders.len() as u64) as usize;
        self.pause(sender).await;
        // Further edge calls would keep their senders from expiring.
        if self.peer.node.alive(|world| world.liveness.is_in_aftermath()) == Some(true) {
            std::future::pending::<()>().await;
        }
        match self.dice.below(20) {
            0..2 => self.issue().await,
            2 => self.guard.clean_up().await,
            // Read the standing of the recent relays.
            3..5 => {
                for relay in self.relay.saturating_sub(OBSERVED_RELAYS)..=self.relay {
                    self.guard.observe_standing(relay_name(relay));
                }
            }
            _ => {
                // Sometimes try again 1 ms before the sender's quarantine ends, and exactly when it ends.
                if let Some(quarantine_end) = self.deliver(sender).await
                    && self.dice.per_mille(200)
                {
                    self.sleep_until(MonotonicNs(quarantine_end.0 - MILLISECOND_NS)).await;
                    self.deliver(sender).await;
                    self.sleep_until(quarantine_end).await;
                    self.deliver(sender).await;
                }
            }
        }
    }

    /// Sometimes sleeps before an edge call.
    async fn pause(&mut self, sender: usize) {
        let expiry =
            self.senders[sender].accepted_at.plus(Duration::from_millis(self.limits.max_peer_age_ms));
        let pause_ms = match self.dice.below(100) {
            // Until the sender expires as idle, or 1 ns earlier.
            0..4 => {
                let instant = MonotonicNs(expiry.0 - self.dice.below(2));
                return self.sleep_until(instant).await;
            }
            4..6 => self.dice.below(6 * HOUR_MS),
            6..12 => self.dice.between(CLEANUP_INTERVAL_MS - 10, CLEANUP_INTERVAL_MS + 10),
            12..40 => self.dice.below(2_000),
            _ => return,
        };
        self.peer.host().sleep(Duration::from_millis(pause_ms)).await;
    }

    async fn sleep_until(&self, instant: MonotonicNs) {
        let host = self.peer.host();
        host.sleep(instant.since(host.monotonic_now())).await;
    }

    /// Asks the guard for sequences to send with: a few, about one lease, two leases, or one more than
    /// remain.
    async fn issue(&mut self) {
        let lease = self.limits.lease_length.get();
        // One more than the number of sequences that are left up to `u64::MAX`.
        let one_too_many = self.last_issued.map_or(1, |last| (u64::MAX - last).saturating_add(1));
        let count = one_of(&mut self.dice, &[1, 2, 3, lease - 1, lease, lease + 1, 2 * lease, one_too_many]);
        if let Ok(issued) = self.guard.issue(NonZeroU64::new(count).unwrap_or(NonZeroU64::MIN)).await {
            self.last_issued = Some(issued.last.0);
        }
    }

    /// Delivers a few messages at once. Returns the end of the sender's quarantine, if the guard names one.
    async fn deliver(&mut self, sender: usize) -> Option<MonotonicNs> {
        let count = one_of(&mut self.dice, &[1, 1, 2, MAX_CONCURRENT]);
        let (sequences, inputs): (Vec<u64>, Vec<Input>) =
            (0..count).map(|_| self.generate_input(sender)).unzip();
        let now = self.peer.host().monotonic_now();
        let verdicts = join_all(inputs.into_iter().map(|input| call_guard(&self.guard, input))).await;
        let mut quarantine_end = None;
        for (sequence, verdict) in sequences.into_iter().zip(verdicts) {
            self.senders[sender].record_verdict(sequence, &verdict, now);
            if let Err(Refused { reason: Refusal::Quarantined { left_ms }, .. }) = verdict
                && left_ms > 0
            {
                quarantine_end = Some(now.plus(Duration::from_millis(left_ms)));
            }
        }
        quarantine_end
    }

    /// Generates a message of `sender`, and returns its sequence and the arguments that deliver it.
    fn generate_input(&mut self, sender: usize) -> (u64, Input) {
        let sequence = Sequence(self.senders[sender].next_sequence(&mut self.dice));
        let stamped = self.generate_timestamp();
        let Sender { name, is_durable, .. } = self.senders[sender];
        // A sender occasionally declares the other kind of counter, which is a downgrade or an upgrade.
        let declares_durable = self.dice.per_mille(if is_durable { 900 } else { 5 });
        let declared_counter = if declares_durable { Shown::Durable } else { Shown::Unproven };
        let shown = self.asks_for_counter.then_some(declared_counter);
        let message = Message { from: name, sequence, stamped, shown };
        // Some senders are only names without keys, so their messages skip verification.
        let input = match self.senders[sender].keys.clone() {
            Some(keys) => self.sign(&keys, message),
            None => Input::Verified(message),
        };
        (sequence.0, input)
    }

    /// Usually the current time. Otherwise a time at a freshness limit, just past it, or extreme.
    fn generate_timestamp(&mut self) -> WallMs {
        let now = self.peer.host().wall_now().0;
        let past_limit_ms = self.dice.below(2);
        // An offset that would vanish or change its sign in a narrower or signed integer.
        let wraparound_ms = 1 << one_of(&mut self.dice, &[31, 32, 63]);
        WallMs(match self.dice.below(20) {
            0..2 => now.saturating_sub(self.limits.max_age_ms + past_limit_ms),
            2..4 => now + self.limits.max_skew_ms + past_limit_ms,
            4 => {
                one_of(&mut self.dice, &[0, u64::MAX, now + wraparound_ms, now.saturating_sub(wraparound_ms)])
            }
            _ => now,
        })
    }

    /// Signs a message, varies the spelling of its sender, sometimes forges it, and chooses its connection.
    fn sign(&mut self, keys: &KeyPair, message: Message) -> Input {
        let Message { from: signer, sequence, stamped, shown } = message;
        let dice = &mut self.dice;
        let fill_byte = dice.bits() as u8;
        let payload_length = one_of(dice, &[0, 1, 33, 65, 1_000]);
        let payload = vec![fill_byte; payload_length];
        let kind = dice.bits() as u8;
        let content = (kind, payload.into());
        let crypto = self.peer.crypto();
        let mut envelope = Envelope::sign(keys, (sequence, stamped), content, NETWORK, crypto);
        // A name is "0x" and 40 hex digits. Upper-case and lower-case digits name the same peer.
        let upper_case_digits = one_of(dice, &[0, 0, 7, 40]);
        envelope.from["0x".len()..][..upper_case_digits].make_ascii_uppercase();
        let is_forged = dice.per_mille(300);
        if is_forged {
            forgery::forge(dice, &mut envelope, keys, crypto);
        }
        let connected_peer = match dice.below(20) {
            // A connection from the node to itself.
            0 => self.peer.account_of(self.peer.id()),
            1..4 => relay_name(self.relay),
            // Most forgeries come through a relay, so that the signer is not soon banned for them.
            4..16 if is_forged => relay_name(self.relay),
            _ => signer,
        };
        Input::Signed(
            Box::new(envelope),
            Connection { peer: connected_peer, shown },
            Provenance { message: None, signer, is_forged },
        )
    }
}

async fn call_guard(guard: &ObservedGuard, input: Input) -> Verdict {
    match input {
        Input::Signed(envelope, connection, provenance) => {
            guard.receive(&envelope, connection, provenance).await
        }
        Input::Verified(message) => guard.judge(message).await,
    }
}
