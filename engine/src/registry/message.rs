//! What the registry needs to know of a message.

use std::fmt;

/// A digest of a message's content. Authentication must recompute it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageId(pub [u8; 32]);

/// Shows the first four bytes in hex.
impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0[..4].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// A message, as it is submitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Message {
    /// Its id.
    pub id: MessageId,
    /// The last second at which it is valid, since the Unix epoch.
    pub expires_at_s: u32,
}

/// A numbered certificate under which a message was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The signer's long-lived key.
    pub signer: [u8; 32],
    /// Its number: once a newer one was seen, an older one is invalid.
    pub number: u64,
}
