//! A node as a server: one registry over all its connections, and the application behind it.

use super::submission::Submission;
use crate::ledger::alias::AliasKind;
use crate::ledger::event::{OfMessage, Seen};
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
    /// What is known when a node decides about a submission, and what it answers.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Observed,
    /// The kinds of these.
    ObservedKind;

    /// A node is about to handle or refuse a submission. `releases` tells its registries apart: whether this one frees the ids
    /// of rejected messages. `authentic` whether its author signed it.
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
    /// What the node answers to a submission, once its handler has ended, if one ran.
    Answered = 45 "answer" { message: units::MessageId, node: NodeId, life: Life, releases: bool, answer: &'static str, };
}

impl Seen for Observed {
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
            Self::Answered { message, answer, .. } => write!(out, "{answer} to{}", OfMessage(Some(message))),
        }
    }
}

/// Who submits over which connection: the peer, which connection with it, and which of those that the client has over that.
type Connection = (NodeId, u32, u64);

pub(crate) struct Server {
    application: Application,
    /// Each by whether it releases the ids of rejected messages.
    registries: BTreeMap<bool, Registry>,
    /// Each connection has a clone of its registry.
    connections: BTreeMap<(Connection, bool), Arc<Registry>>,
}

/// What is behind the registries.
#[derive(Clone)]
struct Application {
    peer: Peer,
    config: Config,
    /// How often it has handled each message, for each registry.
    handled: Arc<Mutex<BTreeMap<(MessageId, bool), u64>>>,
}

/// One of four numbers that a message is dealt, whoever handles it.
pub(crate) fn word(submission: &Submission, place: usize) -> u64 {
    u64::from_be_bytes(submission.message().id.0.as_chunks().0[place])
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

    /// A packet has arrived: its handler runs beside all others.
    pub fn receives(&mut self, packet: Packet) {
        let submission = Submission::decode(&packet.bytes).expect("nodes send nothing else");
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
        let (from, of) = (packet.from, packet.id());
        let packet = Mutex::new(Some(packet));
        let taken = || packet.lock().expect("nothing panics here").take();
        let message = submission.message();
        self.peer.alias(of, AliasKind::WireId, |_| message.id.to_string());
        let authenticate = async { self.authenticate(&submission).await.map(Some) };
        let handle = async {
            self.checked(&submission, message.id);
            self.peer.act(taken().expect("a handler runs once"));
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
        if let Some(packet) = taken() {
            self.checked(&submission, message.id);
            self.peer.refuse(packet, answer);
        }
        let (node, life, releases) = (self.peer.id(), self.peer.life(), submission.releases);
        self.peer.see(&Observed::Answered { message: of, node, life, releases, answer });
        let number = submission.number.to_be_bytes();
        self.peer.tell(from, [&number[..], &[releases.into()], answer.as_bytes()].concat().into());
    }

    fn cancels(&self, submission: &Submission) -> bool {
        let per_mille = self.config.cancelled_per_mille;
        per_mille > 0 && self.peer.random(submission.number) % 1_000 < per_mille
    }

    /// What is known of a submission when it is decided about.
    fn checked(&self, submission: &Submission, id: MessageId) {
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
        host.sleep(Duration::from_millis(word(submission, 1) % (self.config.authentication_ms + 1))).await;
        let certificate = Certificate { signer: submission.key.0, number: submission.certificate };
        let is_authentic = submission.is_authentic(self.peer.crypto());
        if is_authentic { Ok(certificate) } else { Err(()) }
    }

    /// The application: it takes its time, and rejects some messages at first.
    async fn handle(&self, submission: &Submission) -> Verdict {
        let Config { handler_ms, rejected_per_mille, panics_per_mille, .. } = self.config;
        self.peer.host().sleep(Duration::from_millis(word(submission, 2) % (handler_ms + 1))).await;
        let dealt = word(submission, 3);
        let rejects = if dealt % 1_000 < rejected_per_mille { 1 + dealt / 1_000 % 2 } else { 0 };
        let message = (submission.message().id, submission.releases);
        let before = {
            let mut handled = self.handled.lock().expect("nothing panics here");
            let handled = handled.entry(message).or_default();
            *handled += 1;
            *handled - 1
        };
        if before >= rejects {
            return Ok(());
        }
        if dealt / 2_000 % 1_000 < panics_per_mille {
            return Err(Rejection::Panicked);
        }
        Err(Rejection::Rejected(()))
    }
}
