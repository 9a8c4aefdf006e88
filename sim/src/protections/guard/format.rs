//! The stored format of a guard's records, written independently of the engine so that a change there is noticed.

use bytes::Bytes;
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::identity::Did;
use std::sync::Arc;

pub(super) const LEGACY_VERSION: u32 = 0;
pub(super) const CURRENT_VERSION: u32 = 1;

/// The storage key of a node's lease.
pub(super) const LEASE_KEY: &str = "groundhog:guard:own-sequences";

/// The storage keys under which a peer can have records, starting with the canonical one.
pub(super) fn storage_keys(peer: Did) -> Vec<Arc<str>> {
    let mut keys = Vec::from([0, 20, 40].map(|upper_case_digits| spelled_key(peer, upper_case_digits)));
    keys.dedup();
    keys
}

pub(super) fn canonical_key(peer: Did) -> Arc<str> {
    spelled_key(peer, 0)
}

fn spelled_key(peer: Did, upper_case_digits: usize) -> Arc<str> {
    let mut name = peer.to_string();
    name["0x".len()..][..upper_case_digits].make_ascii_uppercase();
    format!("groundhog:guard:peer:{name}").into()
}

pub(super) const fn regime_tag(regime: Regime) -> u64 {
    match regime {
        Regime::Unproven => 0,
        Regime::Durable => 1,
        Regime::Migrates => 2,
    }
}

/// Decodes a value, which is a series of LEB128 integers: `[version, regime, highest]` for a peer, and `[version, end]` for
/// a lease.
pub(super) fn decode(value: &[u8]) -> Vec<u64> {
    let integer = |bytes: &[u8]| bytes.iter().rfold(0, |high, byte| high << 7 | u64::from(byte & 0x7f));
    value.split_inclusive(|byte| *byte < 0x80).map(integer).collect()
}

pub(super) fn encode(integers: &[u64]) -> Bytes {
    let mut value = Vec::new();
    for mut rest in integers.iter().copied() {
        while rest >= 0x80 {
            value.push(rest as u8 | 0x80);
            rest >>= 7;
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
        assert_eq!(encode(&[1, 300])[..], [1, 0xac, 2]);
        let integers = [0, 127, 128, 1 << 32, u64::MAX];
        assert_eq!(decode(&encode(&integers)), integers);
    }
}
