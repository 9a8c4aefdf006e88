//! Link-local transactions, for which the application provides the replay protection.
//!
//! Whether a transaction is link-local depends only on the transaction and its connection; the application is
//! not consulted. Each connection has one volatile window, which is never written and ends with the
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

/// The checks that a namespace takes over from the engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Delegates {
    /// It acts on each payload at most once, across connections, generations, envelopes and restarts.
    pub replay: bool,
    /// It limits its own message rate.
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
    ///
    /// # Errors
    /// [`NamespaceError::Name`].
    pub fn new(name: &str, delegates: Delegates) -> Result<Self, NamespaceError> {
        let length = u8::try_from(name.len()).ok().filter(|length| *length > 0);
        let length = length.ok_or_else(|| NamespaceError::Name { name: name.to_owned() })?;
        let mut prefix = vec![MessageKind::Custom as u8, length];
        prefix.extend_from_slice(name.as_bytes());
        Ok(Self { prefix, delegates })
    }

    /// Its name.
    pub fn name(&self) -> String {
        String::from_utf8_lossy(&self.prefix[2..]).into_owned()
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
    ///
    /// # Errors
    /// [`NamespaceError::Twice`].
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
        if bugs.has(Bug::VolatileWindowForUndeclared) && stream.class == Class::Application {
            let link_local = link.filter(|link| link.peer == stream.origin);
            return Treatment { link_local, limit: MessageLimit::Enforced };
        }
        let any_link = bugs.has(Bug::VolatileWindowForRelayedCopies);
        // A namespace's prefix starts with an application message kind, so a match also checks the class.
        let declared = || self.0.iter().find(|namespace| data.starts_with(&namespace.prefix));
        let own = link.filter(|link| link.peer == stream.origin || any_link);
        let delegates = own.and_then(|_| declared()).map(|one| one.delegates).unwrap_or_default();
        let is_relayed =
            stream.class == Class::Application && link.is_some_and(|link| link.peer != stream.origin);
        let is_delegated = delegates.message_limit || is_relayed && bugs.has(Bug::RelayedLimitDelegated);
        let limit = if is_delegated { MessageLimit::Delegated } else { MessageLimit::Enforced };
        Treatment { link_local: own.filter(|_| delegates.replay), limit }
    }
}

/// How one transaction is admitted.
#[derive(Clone, Copy, Debug)]
pub struct Treatment<'a> {
    /// The connection whose volatile window checks it; `None` to use its stream's durable window.
    pub link_local: Option<&'a Link>,
    /// Whether it needs a message token.
    pub limit: MessageLimit,
}

/// One generation of an authenticated connection, with its volatile window. One window is enough, because
/// origin, destination and class are fixed. The window lives as long as this value, which must not outlive
/// the connection.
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
    #[cfg(test)]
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

/// Shared with [`LinkUndo`], which may run after the connection has closed and then has no visible effect.
type LinkWindow = Arc<Mutex<Option<Window>>>;

/// Undoes one acceptance by a link's window. Later acceptances must be undone first.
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
            Some(undo) => window.iter_mut().for_each(|window| window.undo(&undo)),
            None => *window = None,
        }
    }
}
