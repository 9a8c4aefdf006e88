//! Submits edge-case messages to registries with edge-case limits. See [`crate::protections::probes`].
//!
//! The prober only chooses input; the reference model checks the results. In a `match` on `dice.below(N)`,
//! the width of an arm's range is its probability out of N.
//!
//! A registry remembers each message id until the message expires. It also remembers the newest *certificate*
//! number of each signer, and refuses a message with an older one. `max_entries` limits both the ids and the
//! signers.

use super::calls::{self, ProbedRegistry, RegistryId, Verdict, wall_s};
use super::{Config, SPECIFIED_ENTRIES, SPECIFIED_LIFETIME_S};
use crate::plan::Dice;
use crate::program::Peer;
use crate::protections::probe_host::probe_host;
use crate::protections::probes::{self, flip_bit, near_integer_limit, numbered_id, one_of};
use groundhog_engine::registry::{
    Certificate, Message, MessageId, Registry, RegistryConfig, Rejection, WhenRejected,
};
use std::time::Duration;

crate::section! {
    /// Direct calls to extra registries.
    PROBES ProbeKeys registry {
        /// Edge-case submissions that node 1 makes to extra registries after each boot.
        probes = 0, 0..=10_000;
        /// If 1, node 1 then fills an extra registry of the default size.
        probe_floods = 0, 0..=1;
    }
}

const PROBES_PER_REGISTRY: u32 = 60;

/// One registry in this many has the engine's default configuration.
const DEFAULT_CONFIG_EVERY: u32 = 3;

/// The prober waits for an expiry only if it is this near.
const MAX_WAIT_MS: u64 = 2_000_000;

/// The value of `releases_rejected` for the default policy, under which the id of a message that the handler
/// rejects stays in the registry.
const KEEPS_REJECTED: bool = false;

// The numbers of the two special registries. The others count up from 0.
const FLOODED_REGISTRY: u32 = u32::MAX;
const SIGNER_LIMIT_REGISTRY: u32 = u32::MAX - 1;

/// Makes the configured number of random probes, spread over several registries, and then the two fixed
/// tests.
pub(super) async fn run(peer: Peer, config: Config) {
    let mut dice = probes::boot_dice(&peer, "registry probes");
    for number in 0..config.probes.div_ceil(PROBES_PER_REGISTRY) {
        let target = if number % DEFAULT_CONFIG_EVERY == 0 {
            Target::with_defaults(&peer, number)
        } else {
            Target::with_random_limits(&peer, number, &mut dice)
        };
        let mut prober = Prober { target, dice: &mut dice, messages: Vec::new(), certificates: Vec::new() };
        let remaining_probes = config.probes - number * PROBES_PER_REGISTRY;
        for _ in 0..PROBES_PER_REGISTRY.min(remaining_probes) {
            prober.probe().await;
        }
    }
    if config.probes > 0 {
        replace_signers(&peer).await;
    }
    if config.probe_floods == 1 {
        flood(Target::with_defaults(&peer, FLOODED_REGISTRY)).await;
    }
}

/// Submits messages of three signers to a registry that remembers two, and then an older certificate of each.
/// Only signer 0's older certificate may be accepted, because that signer has been forgotten.
async fn replace_signers(peer: &Peer) {
    const NEWER: u64 = 5;
    const OLDER: u64 = 4;
    let max_entries = 2;
    let probed = ProbedRegistry { number: SIGNER_LIMIT_REGISTRY, max_entries, ..ProbedRegistry::default() };
    let target = Target::new(
        peer,
        probed,
        KEEPS_REJECTED,
        RegistryConfig { max_entries, ..RegistryConfig::default() },
    );
    // Signer 2 replaces signer 0, whose message expires first.
    let signers_and_certificates = [(0, NEWER), (1, NEWER), (2, NEWER), (1, OLDER), (2, OLDER), (0, OLDER)];
    for (index, (signer, number)) in (0..).zip(signers_and_certificates) {
        let message =
            Message { id: MessageId(numbered_id(index)), expires_at_s: saturating_u32(wall_s(peer)) };
        let certificate = Certificate { signer: numbered_id(signer), number };
        target.submit_acceptable(message, Some(certificate)).await;
        // The id expires, so that the next message finds room.
        peer.host().sleep(Duration::from_secs(2)).await;
    }
}

/// Overfills a default registry, and lets all its ids expire at once.
async fn flood(target: Target) {
    let lifetime_s = u64::from(SPECIFIED_LIFETIME_S);
    let too_many = SPECIFIED_ENTRIES as u32 + 1;
    let submit = async |number, expires_at_s| {
        let message = Message { id: MessageId(numbered_id(number)), expires_at_s };
        let certificate = None;
        target.submit_acceptable(message, certificate).await;
    };
    let expires_at_s = saturating_u32(wall_s(&target.peer) + lifetime_s);
    // The final 0 is a duplicate, which must be refused as such although the registry is full.
    for number in (0..too_many).chain([0]) {
        submit(number, expires_at_s).await;
    }
    target.peer.host().sleep(Duration::from_secs(lifetime_s + 1)).await;
    // All ids have expired, so a new message must find room.
    submit(too_many, saturating_u32(wall_s(&target.peer))).await;
}

fn saturating_u32(seconds: u64) -> u32 {
    u32::try_from(seconds).unwrap_or(u32::MAX)
}

/// The target of probes: a registry, with what the prober must know about it. Each clone acts as a separate
/// connection.
#[derive(Clone)]
struct Target {
    peer: Peer,
    /// Tells the reference model which registry a call goes to, and what its limits are.
    id: RegistryId,
    /// How far ahead its messages may expire.
    lifetime_s: u64,
    registry: Registry,
}

impl Target {
    fn with_defaults(peer: &Peer, number: u32) -> Self {
        let probed = ProbedRegistry { number, ..ProbedRegistry::default() };
        Self::new(peer, probed, KEEPS_REJECTED, RegistryConfig::default())
    }

    fn with_random_limits(peer: &Peer, number: u32, dice: &mut Dice) -> Self {
        // Negative limits, 0 for the default, and values that a narrower integer type would truncate.
        let extreme = one_of(dice, &[i64::MIN, -2, 0, 1 << 16, 1 << 32, (1 << 32) + 1, i64::MAX]);
        let max_entries = one_of(dice, &[1, 2, 5, extreme, extreme]);
        let max_lifetime_s = one_of(dice, &[0, 1, 3, (1 << 16) + 1, u32::MAX]);
        let releases_rejected = dice.per_mille(500);
        let when_rejected = if releases_rejected { WhenRejected::Release } else { WhenRejected::Keep };
        let config =
            RegistryConfig { max_entries, max_lifetime_s, when_rejected, ..RegistryConfig::default() };
        Self::new(peer, ProbedRegistry { number, max_entries, max_lifetime_s }, releases_rejected, config)
    }

    /// `probed` and `releases_rejected` describe the registry to the reference model, and `config` configures
    /// the engine. They must agree.
    fn new(peer: &Peer, probed: ProbedRegistry, releases_rejected: bool, config: RegistryConfig) -> Self {
        Self {
            peer: peer.clone(),
            id: RegistryId { releases_rejected, probed: Some(probed) },
            // This resolves a limit of 0 to the default.
            lifetime_s: Config::default().with_limits_of(probed).lifetime_limit_s(),
            registry: Registry::new(&probe_host(peer), RegistryConfig { bugs: peer.bugs(), ..config }),
        }
    }

    /// Submits a message. `authenticate` gives its certificate, if it has one, or `Err` for a forgery.
    /// `handle` gives the handler's verdict, or `None` to cancel the submission.
    async fn submit(
        &self,
        message: Message,
        authenticate: impl Future<Output = Result<Option<Certificate>, ()>>,
        handle: impl Future<Output = Option<Verdict>>,
    ) {
        calls::submit(&self.peer, &self.registry, self.id, message, authenticate, handle).await;
    }

    /// Submits a message that passes authentication and that the handler accepts.
    async fn submit_acceptable(&self, message: Message, certificate: Option<Certificate>) {
        self.submit(message, async { Ok(certificate) }, async { Some(Ok(())) }).await;
    }

    /// Returns `result` after a delay.
    async fn delayed<T>(&self, delay_ms: u64, result: T) -> T {
        if delay_ms > 0 {
            self.peer.host().sleep(Duration::from_millis(delay_ms)).await;
        }
        result
    }
}

struct Prober<'a> {
    target: Target,
    dice: &'a mut Dice,
    /// The messages generated so far. An id always has the same expiry, as it would if it were a digest.
    messages: Vec<Message>,
    certificates: Vec<Certificate>,
}

impl Prober<'_> {
    /// Starts one submission with a random message, authentication result and handler result. It runs
    /// concurrently with later ones.
    async fn probe(&mut self) {
        let message = self.generate_message();
        self.pause(message).await;
        let authentication = match self.dice.below(10) {
            0 => Err(()),
            // Authentic, without a certificate.
            1..4 => Ok(None),
            _ => Ok(Some(self.generate_certificate())),
        };
        let handler_result = match self.dice.below(10) {
            // The submission is cancelled in its handler.
            0 => None,
            1 => Some(Err(Rejection::Panicked)),
            2..4 => Some(Err(Rejection::Rejected(()))),
            _ => Some(Ok(())),
        };
        let authentication_ms = one_of(self.dice, &[0, 0, 1, 1_000]);
        let handler_ms = one_of(self.dice, &[0, 0, 1, 1_000, 5_000, MAX_WAIT_MS]);
        let connection = self.target.clone();
        self.target.peer.start("probe", async move {
            let authenticate = connection.delayed(authentication_ms, authentication);
            connection.submit(message, authenticate, connection.delayed(handler_ms, handler_result)).await;
        });
    }

    /// An earlier message, or one whose id differs from an earlier one in a single bit.
    fn generate_message(&mut self) -> Message {
        let recent = &self.messages[self.messages.len().saturating_sub(4)..];
        let mut id = self.dice.pick(recent).map_or(MessageId([0; 32]), |earlier| earlier.id);
        if self.dice.per_mille(600) {
            flip_bit(self.dice, &mut id.0);
        }
        if let Some(earlier) = self.messages.iter().find(|earlier| earlier.id == id) {
            return *earlier;
        }
        let now_s = wall_s(&self.target.peer);
        let expires_at_s = match self.dice.below(10) {
            // Already expired, or extremely far away.
            0 => one_of(self.dice, &[0, now_s.saturating_sub(1), now_s ^ (1 << 31), u32::MAX.into()]),
            // At the longest allowed lifetime, or one second beyond it.
            1..4 => now_s + self.target.lifetime_s + self.dice.below(2),
            _ => now_s + self.dice.below(4),
        };
        let message = Message { id, expires_at_s: saturating_u32(expires_at_s) };
        self.messages.push(message);
        message
    }

    /// Differs from an earlier certificate in one bit of its signer, or in its number.
    fn generate_certificate(&mut self) -> Certificate {
        let recent = &self.certificates[self.certificates.len().saturating_sub(3)..];
        let mut certificate =
            self.dice.pick(recent).copied().unwrap_or(Certificate { signer: [0; 32], number: 1 });
        match self.dice.below(8) {
            // Another signer, who starts with a low number.
            0..2 => {
                flip_bit(self.dice, &mut certificate.signer);
                certificate.number = self.dice.below(2);
            }
            // An older certificate, a newer one, or one at the edge of an integer width.
            2 => certificate.number = certificate.number.wrapping_sub(1),
            3..5 => certificate.number = certificate.number.wrapping_add(2),
            5 => certificate.number = near_integer_limit(self.dice, u64::BITS).wrapping_add(1),
            _ => {}
        }
        self.certificates.push(certificate);
        certificate
    }

    /// Waits before a submission. One time in five, it waits for an edge of the message's expiry: the first
    /// or the last millisecond of its last valid second, or the millisecond after that.
    async fn pause(&mut self, message: Message) {
        let edge_ms = u64::from(message.expires_at_s) * 1_000 + one_of(self.dice, &[0, 999, 1_000]);
        let until_edge_ms = edge_ms.saturating_sub(self.target.peer.host().wall_now().0);
        let pause_ms = match self.dice.below(10) {
            0..2 if until_edge_ms <= MAX_WAIT_MS => until_edge_ms,
            // This arm also takes the cases above if the edge is too far away.
            0..6 => self.dice.below(300),
            _ => 0,
        };
        self.target.delayed(pause_ms, ()).await;
    }
}
