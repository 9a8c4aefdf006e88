//! Reads the delegations of a link frame, independently of the engine's decoder.
//!
//! A link frame carries two delegations, the origin's and the hop's. Numbers are unsigned LEB128.
//!
//! | Part | Encoding |
//! |---|---|
//! | Frame | Marker, two delegations, length and transaction, two signatures |
//! | Inline delegation | 0, the sender's clock, two keys, start and end of validity, signature |
//! | Reference | 1, digest |

use crate::conformance::verification::wire::sha256;
use groundhog_engine::streams::references::DelegationDigest;
use groundhog_engine::units::MonotonicNs;

pub const MARKER: &[u8] = b"GROUNDHOG-LINK";
const DIGEST_BYTES: usize = 20;
const KEY_BYTES: usize = 32;
const SIGNATURE_BYTES: usize = 64;
const INLINE_TAG: u8 = 0;
const REFERENCE_TAG: u8 = 1;

/// A delegation in a frame.
#[derive(Clone, Copy)]
pub struct Mention {
    pub digest: DelegationDigest,
    /// The sender's clock if the delegation is inline, and `None` for a reference.
    pub stamp: Option<MonotonicNs>,
}

/// Returns the origin's and the hop's delegation, or `None` if the frame is malformed.
pub fn mentions(frame: &[u8]) -> Option<[Mention; 2]> {
    let rest = &mut frame.strip_prefix(MARKER)?;
    let mentions = [read_mention(rest)?, read_mention(rest)?];
    let transaction_bytes = usize::try_from(read_varint(rest)?).ok()?;
    rest.split_off(..transaction_bytes)?;
    (rest.len() == 2 * SIGNATURE_BYTES).then_some(mentions)
}

fn read_mention(rest: &mut &[u8]) -> Option<Mention> {
    match *rest.split_off_first()? {
        INLINE_TAG => {
            let stamp = MonotonicNs(read_varint(rest)?);
            let start = *rest;
            rest.split_off(..2 * KEY_BYTES)?;
            let _validity = [read_varint(rest)?, read_varint(rest)?];
            rest.split_off(..SIGNATURE_BYTES)?;
            let encoded_delegation = &start[..start.len() - rest.len()];
            // The digest is the last `DIGEST_BYTES` bytes of the hash.
            let hash = sha256(&[encoded_delegation]);
            Some(Mention { digest: DelegationDigest(*hash.last_chunk()?), stamp: Some(stamp) })
        }
        REFERENCE_TAG => {
            let digest = DelegationDigest(rest.split_off(..DIGEST_BYTES)?.try_into().ok()?);
            Some(Mention { digest, stamp: None })
        }
        _ => None,
    }
}

/// Reads a LEB128 number: seven bits per byte, lowest first, with the top bit clear in the last byte.
fn read_varint(rest: &mut &[u8]) -> Option<u64> {
    let last = rest.iter().position(|byte| *byte < 0x80)?;
    let groups = rest.split_off(..=last)?;
    groups.iter().try_rfold(0_u64, |value, byte| Some(value.checked_mul(0x80)? + u64::from(byte & 0x7f)))
}
