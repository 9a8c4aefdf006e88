//! Decodes the values of a guard's records, and merges a journal's version of one with that of a file.
//!
//! This follows `docs/reference/journal.md` and shares no logic with the engine.

use crate::ledger::view::RecordImage;
use groundhog_engine::host::observe::encode::number as append_leb128;

/// LEB128 stores 7 bits per byte, lowest first. This bit is set in every byte of an integer but its last.
const CONTINUATION_BIT: u8 = 0x80;

const CURRENT_VERSION: u64 = 1;
const UNPROVEN: u64 = 0;
const MIGRATING: u64 = 2;

/// Decodes a value, which is a series of LEB128 integers. A peer's record holds its version, its regime, the
/// highest accepted sequence, and usually a bound on the accepted timestamps. A lease holds its version and its last sequence.
pub fn decode_integers(value: &[u8]) -> Vec<u64> {
    let add_byte = |integer: u64, byte: &u8| (integer << 7) | u64::from(byte & !CONTINUATION_BIT);
    let integers = value.split_inclusive(|byte| *byte < CONTINUATION_BIT);
    integers.map(|bytes| bytes.iter().rev().fold(0, add_byte)).collect()
}

/// Splits the integers of a peer's record into the bound on its timestamps, which is 0 if it has none, and those before.
pub fn split_timestamp(integers: &[u64]) -> (&[u64], u64) {
    match *integers {
        [_, _, _, stamped_before] if stamped_before > 0 => (&integers[..3], stamped_before),
        _ => (integers, 0),
    }
}

/// The integers of a peer's record.
pub fn peer_integers(version: u64, regime: u64, highest: u64, stamped_before: u64) -> Vec<u64> {
    let mut integers = vec![version, regime, highest];
    if stamped_before > 0 {
        integers.push(stamped_before);
    }
    integers
}

/// How much a version of a record refuses, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Strength {
    Absent,
    Lease(u64),
    Peer { is_proven: bool, highest: u64, regime: u64, stamped_before: u64 },
    Unusable,
    Unsupported,
}

fn strength(image: &RecordImage, is_lease: bool) -> Strength {
    let integers = match image {
        RecordImage::Absent => return Strength::Absent,
        RecordImage::Torn => return Strength::Unusable,
        RecordImage::Whole { value, .. } => decode_integers(value),
    };
    let (fields, stamped_before) = split_timestamp(&integers);
    match *fields {
        [0..=CURRENT_VERSION, end] if is_lease => Strength::Lease(end),
        _ if is_lease => Strength::Unsupported,
        [CURRENT_VERSION, regime @ ..=MIGRATING, highest] => {
            Strength::Peer { is_proven: regime != UNPROVEN, highest, regime, stamped_before }
        }
        [CURRENT_VERSION, _, _] => Strength::Unsupported,
        [version, ..] if version > CURRENT_VERSION => Strength::Unsupported,
        _ => Strength::Unusable,
    }
}

/// The stronger of the two versions. A peer whose regimes differ is migrating.
pub(super) fn merge(in_journal: &RecordImage, in_file: &RecordImage, is_lease: bool) -> RecordImage {
    let of_journal = strength(in_journal, is_lease);
    let of_file = strength(in_file, is_lease);
    let stronger = if of_journal >= of_file { in_journal } else { in_file };
    let RecordImage::Whole { value, .. } = stronger else { return stronger.clone() };
    let (
        Strength::Peer { regime, stamped_before, .. },
        Strength::Peer { regime: other, stamped_before: other_bound, .. },
    ) = (of_journal, of_file)
    else {
        return RecordImage::Whole { generation: 0, value: value.clone() };
    };
    let regime = if regime == other { regime } else { MIGRATING };
    let highest = decode_integers(value)[2];
    let mut value = Vec::new();
    for integer in peer_integers(CURRENT_VERSION, regime, highest, stamped_before.max(other_bound)) {
        append_leb128(integer, &mut value);
    }
    RecordImage::Whole { generation: 0, value: value.into() }
}
