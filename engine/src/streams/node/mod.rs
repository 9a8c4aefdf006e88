//! A complete streams node, without the network.
//!
//! [`Node`] reserves sequence numbers for outgoing messages and signs them. It decodes, verifies, admits and
//! dispatches incoming ones. The caller supplies a [`Transport`] that moves frames and an [`Application`]
//! that handles messages. The simulator implements the same two traits, so it tests the code that a real node
//! runs.
//!
//! `examples/tcp_node` in this crate is a node that runs over TCP.

mod application;
mod connection;
mod drain;
mod lane;
mod mail;
mod mail_gate;
#[cfg(test)]
mod mail_gate_tests;
mod mail_order;
#[cfg(test)]
mod mail_order_tests;
mod send;
#[cfg(test)]
mod tests;
mod transport;

pub use application::{Application, ReceiveError, Step};
pub use connection::{Connection, Source};
pub use mail::Mail;
pub use send::{SignError, Signed};
pub use transport::{Frame, Route, Transport};

use super::chunks::{Reassembly, ReassemblyLimits};
use super::link_local::Link;
use super::verify::Verifier;
use super::window::Digest;
use super::{Streams, StreamsConfig};
use crate::bugs::Bug;
use crate::host::Work;
use crate::identity::Did;
use crate::identity::delegation::Signer;
use crate::locked;
use crate::units::WallMs;
use mail_gate::MailGate;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, Mutex};

/// One incarnation of a streams node. Wrap it in an [`Arc`] to share it between tasks.
pub struct Node {
    streams: Streams,
    /// Returns the account's current delegated key.
    signer: Box<dyn Fn() -> Arc<Signer> + Send + Sync>,
    verifier: Verifier,
    /// Outgoing payloads that are longer than this are split into chunks. `None` splits nothing.
    chunk_bytes: Option<usize>,
    reassembly: Mutex<Reassembly>,
    /// Mail that this incarnation has dispatched and the application has not taken yet, with its spent time.
    /// A later pass over the relay inbox skips this mail instead of dispatching it again.
    untaken_mail: Mutex<BTreeMap<Digest, WallMs>>,
    mail_gate: MailGate,
    /// The drain passes that were cancelled before their first dispatch finished, since one last finished with mail.
    cancelled_groups: AtomicU32,
    /// Each peer's first connection. Only [`Bug::VolatileWindowOutlivesLink`] uses this.
    first_links: Mutex<BTreeMap<Did, Arc<Link>>>,
}

impl Node {
    /// Creates a node on top of opened streams.
    ///
    /// `signer` returns the current delegated key of the account that `streams` was opened with. It is called
    /// whenever the node needs the key, so the key can be rotated while the node runs.
    pub fn new(streams: Streams, signer: impl Fn() -> Arc<Signer> + Send + Sync + 'static) -> Self {
        let StreamsConfig { network_id, crypto, bugs, .. } = streams.config;
        let reassembly = Reassembly::for_node(ReassemblyLimits::DEFAULT, streams.occupancy.clone(), bugs);
        Self {
            streams,
            signer: Box::new(signer),
            verifier: Verifier::new(network_id, crypto, bugs),
            chunk_bytes: None,
            reassembly: Mutex::new(reassembly),
            untaken_mail: Mutex::default(),
            mail_gate: MailGate::default(),
            cancelled_groups: AtomicU32::new(0),
            first_links: Mutex::default(),
        }
    }

    /// Splits outgoing payloads and relayed lookups that are longer than `chunk_bytes`. By default, every
    /// message is one frame.
    ///
    /// If [`cut`](super::chunks::cut) does not allow this size, [`Node::sign`] fails for those payloads.
    #[must_use]
    pub fn with_chunk_bytes(self, chunk_bytes: usize) -> Self {
        Self { chunk_bytes: Some(chunk_bytes), ..self }
    }

    /// Limits the memory used for incomplete incoming messages. The default is [`ReassemblyLimits::DEFAULT`].
    #[must_use]
    pub fn with_reassembly_limits(self, limits: ReassemblyLimits) -> Self {
        let reassembly =
            Reassembly::for_node(limits, self.streams.occupancy.clone(), self.streams.config.bugs);
        Self { reassembly: Mutex::new(reassembly), ..self }
    }

    /// Reads the buffers of incomplete incoming messages. Chunks wait while `read` runs.
    pub fn read_reassembly<T>(&self, read: impl FnOnce(&Reassembly) -> T) -> T {
        read(&locked(&self.reassembly))
    }

    fn free_expired_chunks(&self) {
        // Another lane may be joining a long message. It has just swept, so there is no need to wait for it.
        if let Ok(mut reassembly) = self.reassembly.try_lock()
            && reassembly.peers() > 0
            && !self.is_injected(Bug::DepartedChunksKept)
        {
            reassembly.sweep(self.streams.host.wall_now());
        }
    }

    /// The node's stream tables, for reading their counters.
    pub const fn streams(&self) -> &Streams {
        &self.streams
    }

    /// Whether `bug` is injected.
    const fn is_injected(&self, bug: Bug) -> bool {
        self.streams.config.bugs.has(bug)
    }

    /// Runs `check`, in parallel with the checks of other tasks. Then charges the host for `work` plus the
    /// verifier's work, which lets a simulated host account for the processor time.
    async fn with_verifier<T>(&self, mut work: Work, check: impl FnOnce(&mut Verifier) -> T) -> T {
        let mut verifier = self.verifier.share();
        let result = check(&mut verifier);
        add_work(&mut work, verifier.take_work());
        self.streams.host.charge(work).await;
        result
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").field("account", &self.streams.config.account).finish_non_exhaustive()
    }
}

const fn add_work(total: &mut Work, work: Work) {
    total.signatures += work.signatures;
    total.verifications += work.verifications;
    total.hashed_bytes += work.hashed_bytes;
    total.coded_bytes += work.coded_bytes;
}
