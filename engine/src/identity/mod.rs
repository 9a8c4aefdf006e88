//! Accounts, keys and delegations. The caller supplies the seed of every key.

pub mod delegation;
#[cfg(feature = "signature-memo")]
#[doc(hidden)]
pub mod memo;
pub mod signing;
#[cfg(feature = "signature-memo")]
#[doc(hidden)]
pub mod tally;

use serde::{Deserialize, Serialize};
use std::fmt;

/// Maps a DID to the number of the node that owns it, for display.
pub type NodeLookup<'a> = &'a dyn Fn(&Did) -> Option<u16>;

/// Identifies a network. Every signature is bound to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NetworkId(pub u32);

/// A decentralised identifier: the last 20 bytes of SHA-256 of the account's public key.
///
/// Encoded as its 42-character hex string, which the record size limits assume.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Did(pub [u8; 20]);

impl Did {
    /// The first four bytes in hex, for display.
    pub fn short(&self) -> String {
        self.0[..4].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// A name for display: `n` and the node's number if `node_of` knows it, or else the short hex form.
    #[doc(hidden)]
    pub fn named(&self, node_of: NodeLookup<'_>) -> String {
        node_of(self).map_or_else(|| self.short(), |node| format!("n{node}"))
    }

    /// Parses `0x` followed by 40 hex digits in either case.
    pub fn parse(text: &str) -> Option<Self> {
        from_hex(text.strip_prefix("0x")?).map(Self)
    }

    /// The canonical form: `0x` and 40 lower-case hex digits.
    pub fn to_hex(&self) -> [u8; 42] {
        let mut text = *b"0x0000000000000000000000000000000000000000";
        text[2..].copy_from_slice(&to_hex(&self.0));
        text
    }
}

/// The lower-case hex digits of a DID or a record's name.
pub(crate) fn to_hex(bytes: &[u8; 20]) -> [u8; 40] {
    let mut digits = [0; 40];
    const_hex::encode_to_slice(bytes, &mut digits).expect("each byte has two digits");
    digits
}

/// Reads 40 hex digits in any case.
pub(crate) fn from_hex(digits: &str) -> Option<[u8; 20]> {
    let digits: &[u8; 40] = digits.as_bytes().try_into().ok()?;
    let mut bytes = [0; 20];
    const_hex::decode_to_slice(digits, &mut bytes).ok()?;
    Some(bytes)
}

impl fmt::Display for Did {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(std::str::from_utf8(&self.to_hex()).expect("hex digits are UTF-8"))
    }
}

impl fmt::Debug for Did {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl Serialize for Did {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = self.to_hex();
        serializer.serialize_str(std::str::from_utf8(&text).expect("hex digits are UTF-8"))
    }
}

impl<'de> Deserialize<'de> for Did {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct HexVisitor;
        impl serde::de::Visitor<'_> for HexVisitor {
            type Value = Did;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("0x and 40 lower-case hex digits")
            }
            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Did, E> {
                // Only the canonical, lower-case form is accepted.
                let did = Did::parse(text).filter(|did| did.to_hex() == text.as_bytes());
                did.ok_or_else(|| E::invalid_value(serde::de::Unexpected::Str(text), &self))
            }
        }
        deserializer.deserialize_str(HexVisitor)
    }
}
