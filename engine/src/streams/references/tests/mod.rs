//! Tests of delegation references, and the helpers that they share.

mod frames;
mod lossy_link;
mod tables;

use super::DELIVERY_BOUND_MS;
use crate::identity::delegation::Delegation;
use crate::identity::signing::{PublicKey, Signature};
use crate::units::{MonotonicNs, WallMs};

const TWO_DELIVERY_BOUNDS_MS: u64 = 2 * DELIVERY_BOUND_MS;

fn at_ms(ms: u64) -> MonotonicNs {
    MonotonicNs(ms * 1_000_000)
}

/// A distinct delegation for each `n`. Its signature is not valid.
fn delegation(n: u64) -> Delegation {
    let mut bytes = [0; 64];
    bytes[..8].copy_from_slice(&n.to_be_bytes());
    Delegation {
        delegator: PublicKey([1; 32]),
        delegatee: PublicKey([2; 32]),
        issued: WallMs(0),
        expires: WallMs(n),
        signature: Signature(bytes),
    }
}
