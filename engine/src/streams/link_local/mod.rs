//! Link-local transactions, for which the application provides the replay protection.
//!
//! An application declares a [`Namespace`], a prefix of transaction data. The namespace can take over
//! some of the engine's checks, which are then *delegated*. This is unrelated to delegating a signing key.
//!
//! A transaction is link-local if its namespace takes over replay protection and it arrives directly from its
//! origin. [`Namespaces::treatment`] decides this from the transaction and its connection alone; the
//! application is not consulted.
//!
//! Each connection has a [`Link`] with one volatile window, which is never written to disk and ends with the
//! connection. All other transactions, including relayed copies, use their stream's durable window. A
//! transaction can therefore pass once through each window, so a namespace that takes over replay protection
//! must deduplicate payloads by its own key, as [`ReferenceNamespace`] does.

mod incarnation;
mod reference_namespace;
#[cfg(test)]
mod tests;

pub use incarnation::next_incarnation;
pub use reference_namespace::{Epoch, NotActed, ReferenceNamespace, ReferenceSender};

use super::key::{Class, StreamKey};
use super::message::MessageKind;
use super::quota::MessageLimit;
use super::window::{Digest, Verdict, Window, WindowUndo, observe};
use crate::bugs::{Bug, Bugs};
use crate::identity::Did;
use crate::locked;
use crate::units::Sequence;
use std::sync::{Arc, Mutex};

/// Where the name starts in a namespace's prefix: after one byte each for the kind and the name's length.
const NAME_OFFSET: usize = 2;

/// The checks that a namespace takes over from the engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Delegates {
    /// The namespace acts on each payload at most once, even if copies arrive on different connections, in
    /// different transactions or after a restart.
    pub replay: bool,
    /// The namespace limits its own message rate, so the origin's quota limits only its bytes.
    pub message_limit: bool,
}

/// Why a namespace cannot be declared.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum NamespaceError {
    /// The name is empty or too long.
    #[error("a namespace name must have 1 to 255 bytes, but {name:?} has {}", name.len())]
    Name { name: String },
    /// It was declared before.
    #[error("the namespace {name:?} is declared twice")]
    Twice { name: String },
}

/// A subset of application traffic, identified by a data prefix: the message kind, the name's length and the
/// name. The length ensures that no prefix is a prefix of another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Namespace {
    prefix: Vec<u8>,
    delegates: Delegates,
}

impl Namespace {
    /// Creates a namespace.
    pub fn new(name: &str, delegates: Delegates) -> Result<Self, NamespaceError> {
        let Ok(length @ 1..) = u8::try_from(name.len()) else {
            return Err(NamespaceError::Name { name: name.to_owned() });
        };
        let mut prefix = vec![MessageKind::Custom as u8, length];
        prefix.extend_from_slice(name.as_bytes());
        Ok(Self { prefix, delegates })
    }

    /// Its name.
    pub fn name(&self) -> String {
        String::from_utf8_lossy(&self.prefix[NAME_OFFSET..]).into_owned()
    }

    /// The prefix of its transactions' data.
    pub fn prefix(&self) -> &[u8] {
        &self.prefix
    }
}

/// A node's namespaces, which must be declared before it receives anything.
#[derive(Clone, Debug, Default)]
pub struct Namespaces(Vec<Namespace>);

impl Namespaces {
    /// Adds a namespace.
    pub fn declare(&mut self, namespace: Namespace) -> Result<(), NamespaceError> {
        if self.0.iter().any(|declared| declared.prefix == namespace.prefix) {
            return Err(NamespaceError::Twice { name: namespace.name() });
        }
        self.0.push(namespace);
        Ok(())
    }

    /// Decides how to admit a transaction of `stream` with this `data`. `link` is the authenticated
    /// connection that delivered it, or `None` if that has closed or there was none, as for mail from the
    /// relay inbox.
    pub fn treatment<'a>(
        &self,
        stream: &StreamKey,
        data: &[u8],
        link: Option<&'a Link>,
        bugs: Bugs,
    ) -> Treatment<'a> {
        // This injected bug treats all direct application traffic as link-local.
        if bugs.has(Bug::VolatileWindowForUndeclared) && stream.class == Class::Application {
            let link_local = link.filter(|link| link.peer == stream.origin);
            return Treatment { link_local, limit: MessageLimit::Enforced };
        }

        // Checks are delegated only if the transaction comes directly from its origin. The injected bug
        // delegates them for relayed copies too.
        let bug_accepts_relays = bugs.has(Bug::VolatileWindowForRelayedCopies);
        let direct_link = link.filter(|link| link.peer == stream.origin || bug_accepts_relays);
        let delegates =
            if direct_link.is_some() { self.delegated_checks(data) } else { Delegates::default() };

        // This injected bug exempts all relayed application traffic from the message limit.
        let is_relayed =
            stream.class == Class::Application && link.is_some_and(|link| link.peer != stream.origin);
        let bug_lifts_limit = is_relayed && bugs.has(Bug::RelayedLimitDelegated);
        let is_limit_delegated = delegates.message_limit || bug_lifts_limit;
        let limit = if is_limit_delegated { MessageLimit::Delegated } else { MessageLimit::Enforced };
        Treatment { link_local: if delegates.replay { direct_link } else { None }, limit }
    }

    /// The checks that the namespace of `data` takes over. There are none if it is in no declared namespace.
    fn delegated_checks(&self, data: &[u8]) -> Delegates {
        // The class needs no check: each prefix starts with a message kind that only application traffic has.
        let namespace = self.0.iter().find(|namespace| data.starts_with(&namespace.prefix));
        namespace.map(|namespace| namespace.delegates).unwrap_or_default()
    }
}

/// How one transaction is admitted.
#[derive(Clone, Copy, Debug)]
pub struct Treatment<'a> {
    /// The connection whose volatile window checks it; `None` to use its stream's durable window.
    pub link_local: Option<&'a Link>,
    /// Whether it counts against its origin's message rate.
    pub limit: MessageLimit,
}

/// An authenticated connection, with its volatile window. A peer that reconnects gets a new link. The window
/// is dropped with this value, which must not outlive the connection.
///
/// One window is enough, because all link-local traffic of a connection is one stream: application messages
/// from the peer to this node.
#[derive(Debug)]
pub struct Link {
    peer: Did,
    window: LinkWindow,
}

impl Link {
    /// Creates the link for a connection whose handshake has authenticated `peer`.
    pub fn authenticated(peer: Did) -> Self {
        Self { peer, window: Arc::default() }
    }

    /// The authenticated peer.
    pub(in crate::streams) const fn peer(&self) -> Did {
        self.peer
    }

    /// Checks a link-local transaction against the window. If the verdict dispatches it, records it and also
    /// returns an undo.
    pub fn observe(&self, sequence: Sequence, digest: &Digest) -> (Verdict, Option<LinkUndo>) {
        let (verdict, undo) = observe(&mut locked(&self.window), sequence, digest);
        let accepted = verdict.kind().dispatches();
        (verdict, accepted.then(|| LinkUndo { window: Arc::clone(&self.window), undo }))
    }

    /// Whether any link-local transaction was accepted on this connection.
    #[cfg(test)]
    pub(in crate::streams) fn has_window(&self) -> bool {
        locked(&self.window).is_some()
    }
}

/// A link's window, which is `None` until it accepts a transaction. It is shared with [`LinkUndo`], which may
/// run after the connection has closed and then has no visible effect.
type LinkWindow = Arc<Mutex<Option<Window>>>;

/// Undoes one acceptance by a link's window, if the quota refuses the transaction or its batch fails. Later
/// acceptances must be undone first.
#[must_use = "the acceptance must be rolled back if its transaction is refused"]
#[derive(Debug)]
pub struct LinkUndo {
    window: LinkWindow,
    /// `None` if this acceptance created the window.
    undo: Option<WindowUndo>,
}

impl LinkUndo {
    /// Restores the window's previous state.
    pub fn undo(self) {
        let mut window = locked(&self.window);
        match self.undo {
            Some(undo) => {
                if let Some(window) = window.as_mut() {
                    window.undo(&undo);
                }
            }
            None => *window = None,
        }
    }
}
