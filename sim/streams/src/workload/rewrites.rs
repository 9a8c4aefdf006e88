//! Faults that rewrite a stored record. The file keeps a valid checksum, so only a decoder can notice.

use crate::RecordOf;
use crate::model::record_format::{MAX_CUSTODY_ENTRIES, RECEIVER_TAG, SENDER_TAG, encode_key, parse};
use crate::model::stored_records::WINDOW_SLOTS;
use groundhog_core::ledger::effects::seal_record_file;
use groundhog_engine::host::observe::encode::number as append_varint;
use groundhog_engine::streams::key::StreamKey;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rewrite {
    /// The old value with one more byte.
    TrailingByte,
    /// The old value without its last byte.
    MissingByte,
    /// A receiver record whose window has no digest.
    EmptyWindow,
    /// A receiver record with a digest below sequence 0.
    NegativeSequence,
    /// A receiver record with one custody entry more than the format allows.
    TooMuchCustody,
    /// A valid sender record whose lease ends at the last sequence number.
    ExhaustedLease,
    /// The old value, in a file of the next format version.
    NewerFormat,
    /// The old value, in a file whose header gives it another length.
    WrongLength,
}

impl Rewrite {
    /// The rewrites that give an invalid record.
    pub const MALFORMED: &[Self] = &[
        Self::TrailingByte,
        Self::MissingByte,
        Self::EmptyWindow,
        Self::NegativeSequence,
        Self::TooMuchCustody,
        Self::NewerFormat,
        Self::WrongLength,
    ];

    /// Returns the id under which the rewrite is counted, and the start of a sentence that describes it.
    pub fn kind_and_description(self, record: RecordOf) -> (&'static str, String) {
        let content = match self {
            Self::TrailingByte => "an extra byte",
            Self::MissingByte => "its last byte missing",
            Self::EmptyWindow => "an empty window",
            Self::NegativeSequence => "a digest below sequence 0",
            Self::TooMuchCustody => "too many custody entries",
            Self::ExhaustedLease => "no sequence numbers left",
            Self::NewerFormat => "a newer format version",
            Self::WrongLength => "a wrong length in its header",
        };
        let kind = if self == Self::ExhaustedLease { "lease-exhausted" } else { "record-malformed" };
        (kind, format!("the {record} at {} is rewritten with {content}", record.holder()))
    }

    /// Returns the new value, or `None` if the old one is already invalid.
    pub fn apply(self, value: &[u8]) -> Option<Vec<u8>> {
        let stream = *parse(value).ok()?.key();
        Some(match self {
            Self::TrailingByte => [value, &[0]].concat(),
            Self::MissingByte => value[..value.len() - 1].to_vec(),
            Self::EmptyWindow => receiver_value(&stream, Contents { digests: 0, custody_entries: 0 }),
            // The last slot is sequence 0, so a second digest would be at sequence -1.
            Self::NegativeSequence => receiver_value(&stream, Contents { digests: 2, custody_entries: 0 }),
            Self::TooMuchCustody => {
                let custody_entries = MAX_CUSTODY_ENTRIES as u8 + 1;
                receiver_value(&stream, Contents { digests: 1, custody_entries })
            }
            Self::ExhaustedLease => {
                let mut value = [vec![SENDER_TAG], encode_key(&stream)].concat();
                append_varint(u64::MAX, &mut value);
                value
            }
            Self::NewerFormat | Self::WrongLength => value.to_vec(),
        })
    }

    /// Changes the header of the file that holds the new value.
    pub fn edit_header(self, file: &mut [u8]) {
        const VERSION_OFFSET: usize = 4;
        const VALUE_LENGTH_OFFSET: usize = 8;
        match self {
            Self::NewerFormat => file[VERSION_OFFSET] += 1,
            Self::WrongLength => file[VALUE_LENGTH_OFFSET] ^= 1,
            _ => return,
        }
        seal_record_file(file);
    }
}

/// What [`receiver_value`] puts into a record.
struct Contents {
    /// The number of used slots, counted from the top of the window. A window has one slot per sequence,
    /// which is unrelated to the slot of a connection.
    digests: usize,
    custody_entries: u8,
}

/// Encodes a receiver record whose highest sequence is 0. Its fields are the tag, the stream, the highest
/// sequence, the window, the custody list, the introducer, the time at which it is spent and its issue time.
fn receiver_value(stream: &StreamKey, Contents { digests, custody_entries }: Contents) -> Vec<u8> {
    const SEQUENCE: u8 = 0;
    const SPENT_MS: u8 = 0;
    // A record without an issue time is valid, so this one must outlast the loss of a byte.
    const ISSUED_MS: u64 = 128;
    const INBOX_INTRODUCER: u8 = 1;
    const EMPTY_SLOT: u8 = 0;
    const USED_SLOT: u8 = 1;
    const DIGEST_BYTES: usize = 32;
    let mut value = vec![RECEIVER_TAG];
    value.extend(encode_key(stream));
    value.push(SEQUENCE);
    value.extend(vec![EMPTY_SLOT; WINDOW_SLOTS as usize - digests]);
    for _ in 0..digests {
        value.push(USED_SLOT);
        value.extend([0; DIGEST_BYTES]);
    }
    value.push(custody_entries);
    for entry in 0..custody_entries {
        value.push(SEQUENCE);
        value.extend([entry; DIGEST_BYTES]);
        value.push(SPENT_MS);
    }
    value.extend([INBOX_INTRODUCER, SPENT_MS]);
    append_varint(ISSUED_MS, &mut value);
    value
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::stream;
    use groundhog_core::invariants::{FileVersion, RecordImage};
    use groundhog_engine::host::observe::BatchNumber;
    use groundhog_engine::store::Record;
    use groundhog_engine::store::frame;
    use groundhog_engine::store::frame::FrameError;
    use groundhog_engine::streams::record::{RecordError, decode};
    use groundhog_engine::streams::window::InvalidWindow;
    use groundhog_engine::units::Sequence;

    #[test]
    fn both_decoders_reject_an_edited_header() {
        let record = Record { storage_key: "key".into(), value: "value".into() };
        let valid = frame::encode(BatchNumber(2), BatchNumber(1), &record);
        let whole = RecordImage::Whole { generation: 2, value: record.value };
        assert_eq!(FileVersion::Content(valid.clone()).record(), whole);
        for (rewrite, error) in [
            (Rewrite::NewerFormat, FrameError::Version(2)),
            (Rewrite::WrongLength, FrameError::Length { expected: 39, found: 40 }),
        ] {
            let mut file = valid.to_vec();
            rewrite.edit_header(&mut file);
            assert_eq!(frame::check(&file), Err(error));
            assert_eq!(FileVersion::Content(file.into()).record(), RecordImage::Torn);
        }
    }

    #[test]
    fn each_malformed_value_has_the_intended_defect() {
        // The stream is arbitrary. 64 custody entries are the most that the format allows.
        let valid = receiver_value(&stream(1, 3), Contents { digests: 1, custody_entries: 64 });
        assert!(decode(&valid).is_ok());
        let high = Sequence(0);
        for (rewrite, error) in [
            (Rewrite::TrailingByte, RecordError::Undecodable),
            (Rewrite::MissingByte, RecordError::Undecodable),
            (Rewrite::EmptyWindow, InvalidWindow::HighestEmpty { high }.into()),
            // Slot 31, the last of the 32, holds sequence 0. The digest in slot 30 is therefore below it.
            (Rewrite::NegativeSequence, InvalidWindow::BelowZero { slot: 30, high }.into()),
            (Rewrite::TooMuchCustody, RecordError::CustodyTooLong { entries: 65 }),
        ] {
            assert_eq!(decode(&rewrite.apply(&valid).unwrap()), Err(error));
        }
    }
}
