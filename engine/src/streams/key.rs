//! Stream keys. Both ends derive the key from signed data.

pub use crate::host::observe::Table;
use crate::host::observe::Whose;
use crate::identity::Did;
pub use crate::identity::NetworkId;
use serde::{Deserialize, Serialize};
use std::fmt;

crate::named! {
    /// A traffic class. Each has its own streams and its own lane.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    #[repr(u8)]
    pub enum Class {
        /// DHT control.
        Control = "control",
        /// Storage.
        Storage = "storage",
        /// End to end.
        E2e = "e2e",
        /// Application.
        Application = "application",
    }
}

impl Class {
    /// Every class, in lane order.
    pub const ALL: [Class; 4] = [Class::Control, Class::Storage, Class::E2e, Class::Application];

    /// The class's lane.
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
    /// The delegator of the delegation in the transaction's proof: never the delegatee, never a relay.
    pub origin: Did,
    /// The final destination.
    pub destination: Did,
    /// Derived from the signed data.
    pub class: Class,
}

impl StreamKey {
    /// Formats the key with node names for the accounts that belong to nodes, as in `n1->n3/control`.
    #[doc(hidden)]
    pub fn named(&self, whose: Whose<'_>) -> String {
        format!("{}->{}/{}", self.origin.named(whose), self.destination.named(whose), self.class)
    }
}

impl fmt::Display for StreamKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}->{}/{}", self.origin.short(), self.destination.short(), self.class)
    }
}
