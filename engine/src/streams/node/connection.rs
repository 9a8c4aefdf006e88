//! Registers a node's connections, and identifies the source of each frame.
//!
//! A [`Connection`] occupies a slot for as long as it is open. A frame's [`Source`] gives admission the
//! introducer to charge for a new stream and, while the connection is open, its [`Link`], which holds the
//! volatile replay window for link-local traffic.

use super::Node;
use crate::bugs::Bug;
use crate::identity::Did;
use crate::locked;
use crate::streams::link_local::Link;
use crate::streams::record::Introducer;
use crate::streams::slots::{NoFreeSlot, SlotIndex, SlotLease};
use std::sync::{Arc, Weak};

/// An open connection. Dropping it frees its slot and its volatile replay window.
#[must_use = "dropping a connection frees its slot"]
#[derive(Debug)]
pub struct Connection(Arc<SlotLease>);

impl Connection {
    /// The slot that the connection occupies.
    pub fn slot(&self) -> SlotIndex {
        self.0.slot()
    }

    /// The source of this connection's frames. It can outlive the connection: frames that are admitted after
    /// the connection has closed are still charged to its slot.
    pub fn source(&self) -> Source {
        Source { introducer: Introducer::Slot(self.slot()), lease: Arc::downgrade(&self.0) }
    }
}

/// Where a frame came from. This decides which share of the stream table a new stream is charged to.
#[derive(Clone, Debug)]
pub struct Source {
    pub(super) introducer: Introducer,
    /// The connection's hold on its slot and link. Weak, so that queued frames do not keep the slot occupied.
    lease: Weak<SlotLease>,
}

impl Source {
    /// Signalling that precedes a connection, such as a handshake. It uses the node's own share.
    pub const OUT_OF_BAND: Self = Self { introducer: Introducer::Own, lease: Weak::new() };

    /// A peer without a slot, such as one that hands over mail. It uses the shared pool.
    pub const SLOTLESS: Self = Self { introducer: Introducer::Slotless, lease: Weak::new() };
}

impl Node {
    /// Registers a connection to `peer`, which the transport must have authenticated.
    ///
    /// # Errors
    /// [`NoFreeSlot`] if all slots are taken. The transport must then close the connection.
    pub fn connect(&self, peer: Did) -> Result<Connection, NoFreeSlot> {
        let lease = self.streams.connected(peer)?;
        Ok(Connection(Arc::new(lease)))
    }

    /// Returns the link of the source's connection, or `None` if it has closed or there was none.
    pub(super) fn open_link(&self, peer: Did, source: &Source) -> Option<Arc<Link>> {
        let link = Arc::clone(source.lease.upgrade()?.link());
        if self.is_injected(Bug::VolatileWindowOutlivesLink) {
            // Reuse the link, and thus the window, of the peer's first connection.
            return Some(Arc::clone(locked(&self.first_links).entry(peer).or_insert(link)));
        }
        Some(link)
    }
}
