//! The server side of a node: its registries, which all connections share, and the application that handles
//! messages.

use super::submission::Submission;
use crate::ledger::alias::AliasKind;
use crate::ledger::event::{MessageSuffix, Observation};
use crate::program::{Packet, Peer};
use crate::protections::registry::Config;
use crate::protections::registry::calls::{self, RegistryId, Verdict, wall_s};
use crate::units::{self, Life, NodeId};
use groundhog_engine::host::Work;
use groundhog_engine::host::observe::{Reported, Whose};
use groundhog_engine::registry::{Certificate, MessageId, Registry, RegistryConfig, Rejection, WhenRejected};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

groundhog_engine::events! {
    /// A server's decisions and answers, as observed outside the engine.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Observed,
    /// The kind of an [`Observed`] event.
    ObservedKind;

    /// A node is about to handle or refuse a submission. `releases` identifies the registry by whether it
    /// releases rejected ids. `authentic` is true if the author signed the message.
    Checked = 44 "check" {
        node: NodeId,
        life: Life,
        id: MessageId,
        releases: bool,
        expires_at_s: u32,
        now_s: u64,
        author: NodeId,
        certificate: u64,
        authentic: bool,
    };
    /// A node answers a submission, after its handler has ended if one ran.
    Answered = 45 "answer" { message: units::MessageId, node: NodeId, life: Life, releases: bool, answer: &'static str, };
}

impl Observation for Observed {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        match *self {
            Self::Checked { node, life, .. } | Self::Answered { node, life, .. } => (Some(node), Some(life)),
        }
    }
}

impl Reported for Observed {
    fn say(&self, out: &mut dyn fmt::Write, _: Whose<'_>) -> fmt::Result {
        match *self {
            Self::Checked { id, expires_at_s, now_s, author, authentic, .. } => {
                let whose = if authentic { "of" } else { "forged in the name of" };
                let left_s = i128::from(expires_at_s) - i128::from(now_s);
                write!(out, "{id} {whose} n{}, ", author.0)?;
                match left_s {
                    ..0 => write!(out, "expired {} s ago", -left_s),
                    0 => out.write_str("in its last second"),
                    _ => write!(out, "valid for {left_s} s more"),
                }
            }
            Self::Answered { message, answer, .. } => {
                write!(out, "{answer} to{}", MessageSuffix(Some(message)))
            }
        }
    }
}

/// Identifies a client connection: the peer, the network connection, and the client's logical connection
/// within it.
type Connection = (NodeId, u32, u64);

pub(crate) struct Server {
    application: Application,
    /// The registries, by whether they release the ids of rejected messages.
    registries: BTreeMap<bool, Registry>,
    /// Each connection has a clone of its registry.
    connections: BTreeMap<(Connection, bool), Arc<Registry>>,
}

/// The application that authenticates, handles and answers submissions.
#[derive(Clone)]
struct Application {
    peer: Peer,
    config: Config,
    /// The number of handler runs for each message and registry.
    handled: Arc<Mutex<BTreeMap<(MessageId, bool), u64>>>,
}

/// One of four pseudo-random words taken from the message's id, so it is the same at every node.
pub(crate) fn id_word(submission: &Submission, index: usize) -> u64 {
    u64::from_be_bytes(submission.message().id.0.as_chunks().0[index])
}

impl Server {
    pub fn new(peer: &Peer, config: Config) -> Self {
        let Config { max_entries, max_lifetime_s, .. } = config;
        let registry = |releases: &bool| {
            let when_rejected = if *releases { WhenRejected::Release } else { WhenRejected::Keep };
            let config = RegistryConfig { max_entries, max_lifetime_s, when_rejected, bugs: peer.bugs() };
            (*releases, Registry::new(peer.host(), config))
        };
        let registries = config.registries().iter().map(registry).collect();
        let application = Application { peer: peer.clone(), config, handled: Arc::default() };
        Self { application, registries, connections: BTreeMap::new() }
    }

    /// Starts a task that processes an arrived packet concurrently with all others.
    pub fn receive(&mut self, packet: Packet) {
        let submission = Submission::decode(&packet.bytes).expect("nodes send only well-formed packets");
        let releases = submission.releases;
        let connection = (packet.from, packet.connection, submission.connection);
        let registry = self.connections.entry((connection, releases));
        let registry = registry.or_insert_with(|| Arc::new(self.registries[&releases].clone()));
        let answer = self.application.clone().answer(submission, Arc::clone(registry), packet);
        self.application.peer.start("server", answer);
    }
}

impl Application {
    async fn answer(self, submission: Submission, registry: Arc<Registry>, packet: Packet) {
        let from = packet.from;
        let workload_id = packet.id();
        let packet = Mutex::new(Some(packet));
        let take_packet = || packet.lock().expect("no task panics while holding the lock").take();
        let message = submission.message();
        self.peer.alias(workload_id, AliasKind::WireId, |_| message.id.to_string());
        let authenticate = async { self.authenticate(&submission).await.map(Some) };
        let handle = async {
            self.record_check(&submission, message.id);
            self.peer.act(take_packet().expect("a handler runs once"));
            let result = self.handle(&submission).await;
            if self.cancels(&submission) { None } else { Some(result) }
        };
        let id = RegistryId { releases: submission.releases, probed: None };
        let returned = calls::submit(&self.peer, &registry, id, message, authenticate, handle).await;
        let answer = match &returned {
            Some(Ok(())) => "accept",
            Some(Err(why)) => why.id(),
            None => "cancelled",
        };
        if let Some(packet) = take_packet() {
            self.record_check(&submission, message.id);
            self.peer.refuse(packet, answer);
        }
        let (node, life, releases) = (self.peer.id(), self.peer.life(), submission.releases);
        self.peer.see(&Observed::Answered { message: workload_id, node, life, releases, answer });
        let number = submission.number.to_be_bytes();
        self.peer.tell(from, [&number[..], &[releases.into()], answer.as_bytes()].concat().into());
    }

    fn cancels(&self, submission: &Submission) -> bool {
        let per_mille = self.config.cancelled_per_mille;
        per_mille > 0 && self.peer.random(submission.number) % 1_000 < per_mille
    }

    /// Records the facts that the invariants need to check the decision about a submission.
    fn record_check(&self, submission: &Submission, id: MessageId) {
        let Submission { expires_at_s, certificate, releases, .. } = *submission;
        self.peer.see(&Observed::Checked {
            node: self.peer.id(),
            life: self.peer.life(),
            id,
            releases,
            expires_at_s,
            now_s: wall_s(&self.peer),
            author: submission.author(),
            certificate,
            authentic: submission.is_authentic(self.peer.crypto()),
        });
    }

    async fn authenticate(&self, submission: &Submission) -> Result<Certificate, ()> {
        let host = self.peer.host();
        host.charge(Work { verifications: 1, ..Work::default() }).await;
        host.sleep(Duration::from_millis(id_word(submission, 1) % (self.config.authentication_ms + 1))).await;
        let certificate = Certificate { signer: submission.key.0, number: submission.certificate };
        let is_authentic = submission.is_authentic(self.peer.crypto());
        if is_authentic { Ok(certificate) } else { Err(()) }
    }

    /// The handler. It sleeps, and rejects some messages on their first one or two runs.
    async fn handle(&self, submission: &Submission) -> Verdict {
        let Config { handler_ms, rejected_per_mille, panics_per_mille, .. } = self.config;
        self.peer.host().sleep(Duration::from_millis(id_word(submission, 2) % (handler_ms + 1))).await;
        let random = id_word(submission, 3);
        let rejects = if random % 1_000 < rejected_per_mille { 1 + random / 1_000 % 2 } else { 0 };
        let message = (submission.message().id, submission.releases);
        let before = {
            let mut handled = self.handled.lock().expect("no task panics while holding the lock");
            let handled = handled.entry(message).or_default();
            *handled += 1;
            *handled - 1
        };
        if before >= rejects {
            return Ok(());
        }
        if random / 2_000 % 1_000 < panics_per_mille {
            return Err(Rejection::Panicked);
        }
        Err(Rejection::Rejected(()))
    }
}
