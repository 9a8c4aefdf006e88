//! Decodes the values of a guard's records, and merges a journal's version of one with that of a file.
//!
//! This follows `docs/reference/journal.md` and shares no logic with the engine.

use crate::ledger::view::RecordImage;

/// LEB128 stores 7 bits per byte, lowest first. This bit is set in every byte of an integer but its last.
const CONTINUATION_BIT: u8 = 0x80;

const CURRENT_VERSION: u64 = 1;
const UNPROVEN: u64 = 0;
const MIGRATING: u64 = 2;

/// Decodes a value, which is a series of LEB128 integers. A peer's record holds its version, its regime and
/// the highest accepted sequence. A lease holds its version and its last sequence.
pub(crate) fn decode_integers(value: &[u8]) -> Vec<u64> {
    let add_byte = |integer: u64, byte: &u8| (integer << 7) | u64::from(byte & !CONTINUATION_BIT);
    let integers = value.split_inclusive(|byte| *byte < CONTINUATION_BIT);
    integers.map(|bytes| bytes.iter().rev().fold(0, add_byte)).collect()
}

/// How much a version of a record refuses, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Strength {
    Absent,
    Lease(u64),
    Peer { is_proven: bool, highest: u64, regime: u64 },
    Unusable,
    Unsupported,
}

fn strength(image: &RecordImage, is_lease: bool) -> Strength {
    let integers = match image {
        RecordImage::Absent => return Strength::Absent,
        RecordImage::Torn => return Strength::Unusable,
        RecordImage::Whole { value, .. } => decode_integers(value),
    };
    match integers[..] {
        [0..=CURRENT_VERSION, end] if is_lease => Strength::Lease(end),
        _ if is_lease => Strength::Unsupported,
        [CURRENT_VERSION, regime @ ..=MIGRATING, highest] => {
            Strength::Peer { is_proven: regime != UNPROVEN, highest, regime }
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
    let mut value = value.to_vec();
    if let (Strength::Peer { regime, .. }, Strength::Peer { regime: other, .. }) = (of_journal, of_file)
        && regime != other
    {
        value[1] = MIGRATING as u8;
    }
    RecordImage::Whole { generation: 0, value: value.into() }
}
