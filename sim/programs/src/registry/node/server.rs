//! The server side of a node: its registries, which all connections share, and the application that handles
//! messages.
//!
//! The application's delays and rejections are pseudo-random, and derive from the message's id.

use super::observed::Observed;
use super::submission::{IdWord, Submission};
use super::visit::Visited;
use crate::registry::Config;
use crate::registry::calls;
use crate::registry::calls::{RegistryId, Verdict, wall_s};
use futures_util::future::OptionFuture;
use groundhog_core::ledger::alias::AliasKind;
use groundhog_core::ledger::causes::{Causes, Trail};
use groundhog_core::ledger::spans::PeriodId;
use groundhog_core::program::{Packet, Peer};
use groundhog_core::sorted::SortedMap;
use groundhog_core::units;
use groundhog_core::units::NodeId;
use groundhog_engine::host::Work;
use groundhog_engine::registry::{
    Certificate, MessageId, NotReserved, Registry, RegistryConfig, Rejection, WhenRejected,
};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Identifies a client's connection to one registry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ConnectionId {
    client: NodeId,
    network_connection: u32,
    /// The number that the client wrote into the submission. It lets one network connection stand for several
    /// connections of the client.
    logical_connection: u64,
    releases_rejected: bool,
}

pub(crate) struct Server {
    application: Application,
    /// The registries, by whether they release the ids of rejected messages.
    registries: SortedMap<bool, Registry>,
    /// Each connection has a clone of its registry. The clones share their ids.
    connections: SortedMap<ConnectionId, Arc<Registry>>,
}

/// The application that authenticates, handles and answers submissions.
#[derive(Clone)]
struct Application {
    peer: Peer,
    config: Config,
    /// The number of handler runs for each message that is rejected at first, by its id and `releases_rejected`.
    handler_runs: Arc<Mutex<SortedMap<(MessageId, bool), u64>>>,
}

impl Server {
    pub fn new(peer: &Peer, config: Config) -> Self {
        let Config { max_entries, max_lifetime_s, .. } = config;
        let mut registries = SortedMap::new();
        for &releases_rejected in config.release_policies() {
            let when_rejected = if releases_rejected { WhenRejected::Release } else { WhenRejected::Keep };
            let config = RegistryConfig { max_entries, max_lifetime_s, when_rejected, bugs: peer.bugs() };
            registries.insert(releases_rejected, Registry::new(peer.host(), config));
        }
        let application = Application { peer: peer.clone(), config, handler_runs: Arc::default() };
        Self { application, registries, connections: SortedMap::new() }
    }

    pub fn visited(&self) -> Visited {
        Visited {
            peer: self.application.peer.clone(),
            registries: self.registries.values().cloned().collect(),
        }
    }

    /// Starts a task that processes an arrived packet concurrently with all others.
    pub fn receive(&mut self, packet: Packet) {
        let submission = Submission::decode(&packet.bytes).expect("nodes send only well-formed packets");
        let releases_rejected = submission.releases_rejected;
        let connection = ConnectionId {
            client: packet.from,
            network_connection: packet.connection,
            logical_connection: submission.connection,
            releases_rejected,
        };
        let clone_registry = || Arc::new(self.registries[&releases_rejected].clone());
        let registry = self.connections.entry(connection).or_insert_with(clone_registry);
        let answer = self.application.clone().answer(submission, Arc::clone(registry), packet);
        self.application.peer.start("server", answer);
    }
}

impl Application {
    /// Passes a submission through the registry, and sends the result to the client.
    async fn answer(self, submission: Submission, registry: Arc<Registry>, packet: Packet) {
        let from = packet.from;
        // A message has two ids. This is the simulator's, and `message.id` is the one in the registry.
        let workload_id = packet.id();
        // The handler takes the packet to act on it. If the packet is still here afterwards, the registry has
        // refused it.
        let packet = Mutex::new(Some(packet));
        let take_packet = || packet.lock().expect("no task panics while holding the lock").take();
        let message = submission.message();
        // Logs refer to the message by its id in the registry.
        self.peer.alias(workload_id, AliasKind::WireId, |_| message.id.to_string());
        // The registry also allows messages without a certificate, but every submission here has one.
        let authenticate = async { self.authenticate(&submission).await.map(Some) };
        let handle = async {
            self.record_check(&submission, message.id);
            self.peer.act(take_packet().expect("a handler runs once"));
            let result = self.handle(&submission).await;
            // Returning `None` makes `calls::submit` cancel the submission while it is still in its handler.
            if self.should_cancel(&submission) { None } else { Some(result) }
        };
        let workload_registry = RegistryId { releases_rejected: submission.releases_rejected, extra: None };
        let returned =
            calls::submit(&self.peer, &registry, workload_registry, message, authenticate, handle).await;
        let answer = match &returned {
            Some(Ok(())) => "accept",
            Some(Err(why)) => why.id(),
            None => "cancelled",
        };
        if let Some(packet) = take_packet() {
            self.record_check(&submission, message.id);
            if packet.copy != units::REPLAYED
                && let Some(Err(Rejection::NotReserved(refusal))) = returned
            {
                self.peer.trace(workload_id, |causes, trail| self.cause_of(refusal, causes, trail));
            }
            self.peer.refuse(packet, answer);
        }
        self.send_answer(from, workload_id, &submission, answer);
    }

    /// The fault behind a refusal.
    fn cause_of(&self, refusal: NotReserved, causes: &Causes, trail: &Trail) -> Option<PeriodId> {
        const NS_PER_S: u64 = 1_000_000_000;
        let valid_for_s = self.config.valid_for_s;
        match refusal {
            NotReserved::Expired { .. } => {
                // A message is valid until the end of its last second.
                let expiry_s = trail.handed_over_at(causes).0 / NS_PER_S + valid_for_s + 1;
                causes.too_old(
                    trail,
                    trail.stamp(causes),
                    units::SimTime(expiry_s.saturating_mul(NS_PER_S)),
                    trail.receiver,
                )
            }
            NotReserved::TooFarAhead { .. } if valid_for_s <= self.config.lifetime_limit_s() => {
                causes.too_new(trail.stamp(causes), trail.receiver)
            }
            NotReserved::Forgotten { .. } => causes.forgot_early(trail.receiver),
            NotReserved::OldCertificate { .. } => causes.delay(trail),
            NotReserved::TooFarAhead { .. }
            | NotReserved::AlreadyReceived { .. }
            | NotReserved::Full { .. } => None,
        }
    }

    /// Records the answer to a submission for the invariants, and sends it to the client.
    fn send_answer(
        &self,
        client: NodeId,
        workload_id: units::MessageId,
        submission: &Submission,
        answer: &'static str,
    ) {
        let node = self.peer.id();
        let life = self.peer.life();
        let releases = submission.releases_rejected;
        self.peer.record_event(&Observed::Answered { message: workload_id, node, life, releases, answer });
        let number = submission.number.to_be_bytes();
        // The answer travels as a control message, which the client reads in `read_answers`.
        let encoded_answer = [&number[..], &[releases.into()], answer.as_bytes()].concat();
        self.peer.send_answer(client, workload_id, encoded_answer.into());
    }

    /// Whether this submission is one of the pseudo-random share that are cancelled while their handler runs.
    fn should_cancel(&self, submission: &Submission) -> bool {
        let per_mille = self.config.cancelled_per_mille;
        per_mille > 0 && self.peer.random(submission.number) % 1_000 < per_mille
    }

    /// Records the facts that the invariants need to check the decision about a submission.
    fn record_check(&self, submission: &Submission, id: MessageId) {
        let Submission { expires_at_s, certificate, releases_rejected, .. } = *submission;
        self.peer.record_event(&Observed::Checked {
            node: self.peer.id(),
            life: self.peer.life(),
            id,
            releases: releases_rejected,
            expires_at_s,
            now_s: wall_s(&self.peer),
            author: submission.author(),
            certificate,
            authentic: submission.is_authentic(self.peer.crypto()),
        });
    }

    /// Verifies the signature, after its simulated CPU time and a pseudo-random delay.
    async fn authenticate(&self, submission: &Submission) -> Result<Certificate, ()> {
        let host = self.peer.host();
        host.charge(Work { verifications: 1, ..Work::default() }).await;
        OptionFuture::from(host.charge_admission()).await;
        let delay_ms = submission.id_word(IdWord::AuthenticationTime) % (self.config.authentication_ms + 1);
        host.sleep(Duration::from_millis(delay_ms)).await;
        let certificate = Certificate { signer: submission.key.0, number: submission.certificate };
        let is_authentic = submission.is_authentic(self.peer.crypto());
        if is_authentic { Ok(certificate) } else { Err(()) }
    }

    /// The handler. It sleeps, and rejects some messages on their first one or two runs.
    async fn handle(&self, submission: &Submission) -> Verdict {
        let Config { handler_ms, rejected_per_mille, panics_per_mille, .. } = self.config;
        let delay_ms = submission.id_word(IdWord::HandlerTime) % (handler_ms + 1);
        self.peer.host().sleep(Duration::from_millis(delay_ms)).await;
        // Separate parts of this word decide whether to reject, how often, and whether to panic.
        let random = submission.id_word(IdWord::Rejection);
        let is_rejected = random % 1_000 < rejected_per_mille;
        let one_or_two = 1 + (random / 1_000) % 2;
        let rejections = if is_rejected { one_or_two } else { 0 };
        let panics = (random / 2_000) % 1_000 < panics_per_mille;
        if rejections == 0 || self.count_handler_run(submission) >= rejections {
            return Ok(());
        }
        if panics {
            return Err(Rejection::Panicked);
        }
        Err(Rejection::Rejected(()))
    }

    /// Counts a run of the handler, and returns the number of earlier ones for the same message and registry.
    fn count_handler_run(&self, submission: &Submission) -> u64 {
        let key = (submission.message().id, submission.releases_rejected);
        let mut handler_runs = self.handler_runs.lock().expect("no task panics while holding the lock");
        let runs = handler_runs.entry(key).or_default();
        *runs += 1;
        *runs - 1
    }
}
