//! The code that a node runs during one boot. It signs and sends the workload's messages, and passes arriving
//! ones to its guard. It records an [`Observed`] event for each, so that the invariants need not trust the
//! engine.

use super::calls::{ObservedGuard, Provenance};
use super::causes::{of_issue_error, of_refusal};
use super::format::LEGACY_VERSION;
use super::tampering::Tampering;
use super::{Config, Observed, edge_calls, inherited, opening, restart, visit};
use bytes::Bytes;
use groundhog_core::ledger::alias::AliasKind;
use groundhog_core::plan::traffic;
use groundhog_core::program::{Message, Packet, Peer, Work};
use groundhog_core::units::{Life, REPLAYED};
use groundhog_core::world::liveness::ROLLBACK_REFUSED;
use groundhog_engine::bugs::Bug;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::{Connection, GuardConfig, IssueError, OpenError};
use groundhog_engine::host;
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::identity::{Did, NetworkId, NodeLookup};
use groundhog_engine::units::Sequence;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

pub(super) const NETWORK: NetworkId = NetworkId(1);

/// The engine's production configuration, with only those changes that the plan asks for.
fn guard_config(peer: &Peer, settings: &Config) -> GuardConfig {
    let mut config = GuardConfig::new(NETWORK, peer.account_of(peer.id()));
    config.bugs = peer.bugs();
    if settings.limits.serial_flush == 1 {
        // The engine offers serial flushes only as an injected bug. Because the scenario asks for them here,
        // the invariants tolerate the delays that they cause.
        config.bugs = config.bugs.with(Bug::OneFlushAtATime);
    }
    if settings.is_rolled_back(peer.life()) {
        config.bugs = config.bugs.with(Bug::JournalUnknown);
    }
    if !peer.has_journal_fence() {
        config.bugs = config.bugs.with(Bug::JournalUnfenced).with(Bug::JournalMarkerTrusted);
    }
    // Ed25519 is the engine's default. Leaving it unset tests that default too.
    if peer.crypto() != Crypto::Ed25519 {
        config.crypto = peer.crypto();
    }
    if settings.is_legacy(peer.id(), peer.life()) {
        config.semantics = LEGACY_VERSION;
    }
    config.limits = settings.limits.engine_limits();
    if settings.is_misconfigured(peer.life()) {
        // The peer age must exceed this sum, so the guard must refuse to open.
        config.limits.max_peer_age_ms = settings.limits.max_age_ms + settings.limits.max_skew_ms;
    }
    config
}

/// Opens the guard, and then starts a task for each message to send and each arriving packet. If the guard
/// does not open, the process exits and restarts.
pub(super) async fn run(peer: Peer) {
    let settings: Config = peer.config();
    let is_first_boot = peer.life() == Life(0);
    if is_first_boot && settings.reopens == 1 {
        // This comes first, so that an open finds a directory that holds nothing else.
        opening::add_foreign_file(peer.host()).await;
    }
    if is_first_boot && let Err(reason) = inherited::write_records(&peer, &settings).await {
        return peer.exit_and_restart(reason);
    }
    let config = guard_config(&peer, &settings);
    if settings.is_rolled_back(peer.life()) && !opening::may_roll_back(&peer, config).await {
        return peer.exit_and_restart(ROLLBACK_REFUSED);
    }
    let guard = match opening::open(&peer, &settings, config).await {
        Ok(guard) => Arc::new(ObservedGuard::start(&peer, guard)),
        Err(error) => return peer.exit_and_restart(exit_reason(&error)),
    };
    peer.node.on_visit(&guard, visit::run);
    peer.node.on_snapshot(&guard, |observed, now| observed.guard.snapshot(now));
    let has_journal = settings.has_journal(peer.id(), peer.life());
    let opening = restart::Opening { limits: settings.limits, config, has_journal };
    peer.node
        .on_restart_check(&guard, move |observed, copy| restart::compare(&observed.guard, opening, copy));
    if settings.makes_edge_calls(peer.id()) {
        peer.start("prober", edge_calls::run(peer.clone(), settings, Arc::clone(&guard)));
    }
    let legacy_counter = settings.is_legacy(peer.id(), peer.life()).then(AtomicU64::default);
    if is_first_boot && legacy_counter.is_none() {
        use_part_of_lease(&peer, &settings, &guard).await;
    }
    let node = Arc::new(Node { settings, keys: peer.key_pair(), guard, legacy_counter, peer });
    loop {
        match node.peer.next().await {
            Work::Send(message) => node.peer.start("sender", Arc::clone(&node).send(message)),
            Work::Packet(packet) => node.peer.start("receiver", Arc::clone(&node).receive(packet)),
        }
    }
}

/// Puts a sender of steady traffic at its planned position in a lease.
async fn use_part_of_lease(peer: &Peer, settings: &Config, guard: &ObservedGuard) {
    let plan = peer.node.shared().with(|world| Arc::clone(&world.plan));
    if let Some((_, used)) = traffic::used_lease(&plan, peer.id(), settings.limits.lease_length) {
        // If a fault prevents this, the first message takes a new lease.
        _ = guard.issue(used).await;
    }
}

const fn exit_reason(error: &OpenError) -> &'static str {
    match error {
        OpenError::Limits(_) => "peer-age-too-short",
        OpenError::Store(error) => error.id(),
        OpenError::Unscheduled(_) => "unscheduled",
    }
}

struct Node {
    peer: Peer,
    settings: Config,
    keys: KeyPair,
    guard: Arc<ObservedGuard>,
    /// The last sequence that a legacy node has issued. Its sequences start from 1 again at each boot.
    legacy_counter: Option<AtomicU64>,
}

impl Node {
    /// Numbers and signs a message, and sends the configured number of copies. If no sequence is available,
    /// it reports the message as withheld instead.
    async fn send(self: Arc<Self>, mut message: Message) {
        let sequence = match self.next_sequence().await {
            Ok(issued) => self
                .peer
                .node
                .shared()
                .with(|world| world.liveness.number_to_sign(message.id, self.peer.life(), issued)),
            Err(error) => {
                self.peer.trace(message.id, |causes, trail| of_issue_error(causes, trail.sender, &error));
                return self.peer.withhold(&message);
            }
        };
        let host = self.peer.host();
        host.charge(host::Work { signatures: 1, ..host::Work::default() }).await;
        let timestamp = host.wall_now();
        // Any message kind and payload will do, because the guard only verifies their signature.
        let content = (1, vec![0; message.bytes as usize].into());
        let sign = |keys: &KeyPair| {
            Envelope::sign(keys, (sequence, timestamp), content, NETWORK, self.peer.crypto())
        };
        // A node's accounts share its counter, as its receivers do.
        let signed = sign(self.peer.extra_key_pair(message.id).as_ref().unwrap_or(&self.keys));
        let node = self.peer.id();
        let life = self.peer.life();
        self.peer.record_event(&Observed::Signed {
            message: message.id,
            node,
            life,
            sequence,
            stamped: timestamp,
        });
        let bytes = signed.encode();
        for copy in 0..self.settings.copies {
            if copy > 0 {
                host.sleep(Duration::from_millis(self.settings.again_ms)).await;
            }
            message.copy = copy;
            self.peer.send(&message, bytes.clone());
        }
    }

    async fn next_sequence(&self) -> Result<Sequence, IssueError> {
        match &self.legacy_counter {
            Some(last) => Ok(Sequence(last.fetch_add(1, Ordering::SeqCst) + 1)),
            None => Ok(self.guard.issue(NonZeroU64::MIN).await?.first),
        }
    }

    /// The connection on which a packet arrived. If this node checks counters, it includes the kind of
    /// counter that the other end declares.
    fn connection_of(&self, packet: &Packet) -> Connection {
        let declared_counter = self.settings.checks_counters(self.peer.id(), self.peer.life()).then(|| {
            let is_legacy = self.settings.is_legacy(packet.from, packet.from_life);
            if is_legacy { Shown::Unproven } else { Shown::Durable }
        });
        Connection { peer: self.peer.account_for(packet.from, packet.id()), shown: declared_counter }
    }

    /// Applies an attacker's tampering, if any, and then acts on the packet or refuses it as the guard
    /// decides.
    async fn receive(self: Arc<Self>, packet: Packet) {
        let message = packet.id();
        let copy = packet.copy;
        let now = self.peer.host().wall_now();
        let node = self.peer.id();
        let life = self.peer.life();
        self.peer.record_event(&Observed::Arrived { message, node, life, copy, now });
        let mut envelope = Envelope::decode(&packet.bytes).expect("nodes send only well-formed packets");
        let signer = Did::parse(&envelope.from).expect("nodes send their own name");
        let mut connection = self.connection_of(&packet);
        let tampering = self.settings.tampering(message, copy);
        if let Some(tampering) = tampering {
            tampering.apply(&mut envelope, &mut connection, self.peer.account_of(node));
        }
        let sequence = envelope.sequence;
        // Logs refer to a message by its signer and sequence.
        let name = |node_of: NodeLookup<'_>| format!("{}#{sequence}", signer.named(node_of));
        self.peer.alias(message, AliasKind::Sequence(sequence.0), name);
        // A loopback makes the connection appear to come from this node itself. It leaves the envelope
        // intact, so it is no forgery.
        let is_forged = tampering.is_some_and(|tampering| tampering != Tampering::Loopback);
        let provenance = Provenance { message: Some(message), signer, is_forged };
        match self.guard.receive(&envelope, connection, provenance).await {
            Ok(_) => self.peer.act(packet),
            Err(refused) => {
                // This is misbehaviour for which the guard penalises the peer, not a violated invariant.
                if let Some(violation) = refused.violation {
                    self.peer.blame(&packet, violation.id());
                }
                if copy != REPLAYED {
                    self.peer
                        .trace(message, |causes, trail| of_refusal(causes, trail, &refused, &self.settings));
                }
                self.peer.refuse(packet, refused.reason.id());
            }
        }
    }
}

/// The length of a DID as text: `0x` and 40 digits.
const NAME_BYTES: usize = 42;

/// Alters an attacker's replay by writing its sender's name in upper case. No signature covers the spelling,
/// so the envelope stays valid, and the guard must still recognise it as a replay.
pub(super) fn respell_sender(bytes: &Bytes) -> Bytes {
    let mut bytes = bytes.to_vec();
    // An encoded envelope starts with the name of its sender.
    bytes["0x".len()..NAME_BYTES].make_ascii_uppercase();
    bytes.into()
}
