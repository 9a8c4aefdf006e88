//! Reads the delegations of a link frame, independently of the engine's decoder.

use groundhog_engine::identity::signing::sha256;
use groundhog_engine::streams::references::DelegationDigest;
use groundhog_engine::units::MonotonicNs;

pub const MARKER: &[u8] = b"GROUNDHOG-LINK";
const DIGEST_BYTES: usize = 20;
const KEY_BYTES: usize = 32;
const SIGNATURE_BYTES: usize = 64;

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
    let mentions = [mention(rest)?, mention(rest)?];
    let transaction_bytes = usize::try_from(varint(rest)?).ok()?;
    rest.split_off(..transaction_bytes)?;
    (rest.len() == 2 * SIGNATURE_BYTES).then_some(mentions)
}

fn mention(rest: &mut &[u8]) -> Option<Mention> {
    match rest.split_off_first()? {
        0 => {
            let stamp = MonotonicNs(varint(rest)?);
            let start = *rest;
            rest.split_off(..2 * KEY_BYTES)?;
            let _validity = [varint(rest)?, varint(rest)?];
            rest.split_off(..SIGNATURE_BYTES)?;
            let hash = sha256(&[&start[..start.len() - rest.len()]]);
            Some(Mention { digest: DelegationDigest(*hash.last_chunk()?), stamp: Some(stamp) })
        }
        1 => {
            let digest = DelegationDigest(rest.split_off(..DIGEST_BYTES)?.try_into().ok()?);
            Some(Mention { digest, stamp: None })
        }
        _ => None,
    }
}

fn varint(rest: &mut &[u8]) -> Option<u64> {
    let last = rest.iter().position(|byte| *byte < 0x80)?;
    let groups = rest.split_off(..=last)?;
    groups.iter().try_rfold(0_u64, |value, byte| Some(value.checked_mul(0x80)? + u64::from(byte & 0x7f)))
}
