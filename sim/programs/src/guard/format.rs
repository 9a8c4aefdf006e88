//! The stored format of a guard's records, written independently of the engine so that a change there is
//! noticed.

pub(super) use groundhog_core::ledger::effects::{decode_integers as decode, peer_integers, split_timestamp};

use bytes::Bytes;
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::identity::Did;
use std::sync::Arc;

/// The record version of the legacy release.
pub(super) const LEGACY_VERSION: u32 = 0;
pub(super) const CURRENT_VERSION: u32 = 1;

/// The storage key of a node's lease.
pub(super) const LEASE_KEY: &str = "groundhog:guard:own-sequences";

/// LEB128 stores 7 bits per byte, lowest first. This bit is set in every byte of an integer but its last.
const CONTINUATION_BIT: u8 = 0x80;
const VALUE_BITS: u32 = 7;

/// The storage keys under which a peer can have records, starting with the canonical one. They spell the
/// peer's name with none, half and all of its 40 hexadecimal digits in upper case. Spellings that turn out
/// equal are listed once.
pub(super) fn storage_keys(peer: Did) -> Vec<Arc<str>> {
    let mut keys = Vec::from([0, 20, 40].map(|upper_case_digits| spelled_key(peer, upper_case_digits)));
    keys.dedup();
    keys
}

/// The key that the current release writes, with the peer's name in lower case.
pub(super) fn canonical_key(peer: Did) -> Arc<str> {
    spelled_key(peer, 0)
}

fn spelled_key(peer: Did, upper_case_digits: usize) -> Arc<str> {
    let mut name = peer.to_string();
    name["0x".len()..][..upper_case_digits].make_ascii_uppercase();
    format!("groundhog:guard:peer:{name}").into()
}

/// The integer that represents a regime in a record.
pub(super) const fn regime_tag(regime: Regime) -> u64 {
    match regime {
        Regime::Unproven => 0,
        Regime::Durable => 1,
        Regime::Migrates => 2,
    }
}

/// The inverse of [`decode`].
pub(super) fn encode(integers: &[u64]) -> Bytes {
    let mut value = Vec::new();
    for mut rest in integers.iter().copied() {
        while rest >= u64::from(CONTINUATION_BIT) {
            value.push(rest as u8 | CONTINUATION_BIT);
            rest >>= VALUE_BITS;
        }
        value.push(rest as u8);
    }
    value.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_of_every_width_round_trip() {
        // 300 is 0x2c + (2 << 7), and its first byte has the continuation bit.
        assert_eq!(encode(&[1, 300])[..], [1, 0xac, 2]);
        let integers = [0, 127, 128, 1 << 32, u64::MAX];
        assert_eq!(decode(&encode(&integers)), integers);
    }
}
