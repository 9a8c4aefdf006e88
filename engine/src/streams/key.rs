//! Traffic classes, and the key that identifies a stream.
//!
//! Sender and receiver both derive the key from signed data, so a relay cannot move a transaction to another
//! stream.

use crate::host::observe::NodeLookup;
pub use crate::host::observe::Table;
use crate::identity::Did;
pub(crate) use crate::identity::NetworkId;
use serde::{Deserialize, Serialize};
use std::fmt;

crate::named! {
    /// A traffic class. Each has its own streams and its own lane.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    #[repr(u8)]
    pub enum Class {
        /// Maintenance of the overlay (a distributed hash table): connections, routing and probes.
        Control = "control",
        /// Searching, changing and synchronising the entries that the overlay stores.
        Storage = "storage",
        /// End-to-end sessions: their handshakes and frames.
        E2e = "e2e",
        /// The application's own messages.
        Application = "application",
    }
}

impl Class {
    /// Every class, in lane order.
    pub const ALL: [Class; 4] = [Class::Control, Class::Storage, Class::E2e, Class::Application];

    /// The index of the class's lane, which is its position in [`Self::ALL`].
    pub const fn index(self) -> usize {
        self as usize
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.id())
    }
}

/// One stream. Ordered field by field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StreamKey {
    /// The receiver's network.
    pub network_id: NetworkId,
    /// The account that sent the transaction. It is never the delegated key that signed for the account, and
    /// never a relay.
    pub origin: Did,
    /// The final destination.
    pub destination: Did,
    /// The traffic class, which follows from the message kind in the signed data.
    pub class: Class,
}

impl StreamKey {
    /// Formats the key with node names for the accounts that belong to nodes, as in `n1->n3/control`.
    /// `node_of` finds the node that owns an account.
    #[doc(hidden)]
    pub fn named(&self, node_of: NodeLookup<'_>) -> String {
        format!("{}->{}/{}", self.origin.named(node_of), self.destination.named(node_of), self.class)
    }
}

impl fmt::Display for StreamKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}->{}/{}", self.origin.short(), self.destination.short(), self.class)
    }
}
