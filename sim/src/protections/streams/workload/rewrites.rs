//! Replacement values for stored records. The file keeps a valid checksum, so only the record's decoder can notice.

use crate::plan::{Entry, FaultDescription, FaultKind};
use crate::protections::streams::model::record_format::{
    MAX_CUSTODY_ENTRIES, RECEIVER_TAG, SENDER_TAG, encode_key, parse,
};
use crate::protections::streams::model::stored_records::WINDOW_SLOTS;
use crate::protections::streams::{OwnFault, RecordOf, StoreAct};
use groundhog_engine::host::observe::number;
use groundhog_engine::streams::key::{StreamKey, Table};
use serde::{Deserialize, Serialize};

/// The options of [`StoreAct::WithoutCharge`]. They make it write another value instead of the legacy one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Options {
    rewrite: Rewrite,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Rewrite {
    TrailingByte,
    MissingByte,
    EmptyWindow,
    NegativeSequence,
    TooMuchCustody,
    /// A valid sender record whose lease ends at the last sequence number.
    ExhaustedLease,
}

impl Rewrite {
    pub const MALFORMED: &[Self] = &[
        Self::TrailingByte,
        Self::MissingByte,
        Self::EmptyWindow,
        Self::NegativeSequence,
        Self::TooMuchCustody,
    ];

    /// Reads and validates the options of a fault.
    pub fn of(fault: &FaultKind) -> Result<Option<(Self, RecordOf)>, String> {
        let FaultKind::Own(fault) = fault else { return Ok(None) };
        let options = fault.options().map_err(|error| format!("options: {error}"))?;
        let Some(Options { rewrite }) = options else { return Ok(None) };
        let Ok(OwnFault::Store { act: StoreAct::WithoutCharge { of }, stopped_us: 1.., .. }) = fault.read()
        else {
            return Err("`rewrite` needs the act `without-charge` and a `stopped_us` of at least 1".into());
        };
        if rewrite == Self::ExhaustedLease && of.table != Table::Sender {
            return Err("`exhausted-lease` needs a sender record".into());
        }
        Ok(Some((rewrite, of)))
    }

    pub fn attach_to(self, fault: &OwnFault) -> FaultKind {
        FaultKind::Own(Entry::of(fault).with_options(&Options { rewrite: self }))
    }

    /// Adapts the description of the fault that carries this rewrite.
    pub fn describe(self, record: RecordOf, fault: FaultDescription) -> FaultDescription {
        let content = match self {
            Self::TrailingByte => "an extra byte",
            Self::MissingByte => "its last byte missing",
            Self::EmptyWindow => "an empty window",
            Self::NegativeSequence => "a digest below sequence 0",
            Self::TooMuchCustody => "too many custody entries",
            Self::ExhaustedLease => "no sequence numbers left",
        };
        let kind = if self == Self::ExhaustedLease { "lease-exhausted" } else { "record-malformed" };
        let what = format!("the {record} at {} is rewritten with {content}", record.holder());
        FaultDescription { kind, what, ..fault }
    }

    /// Returns the new value, or `None` if the old one is already invalid.
    pub fn apply(self, value: &[u8]) -> Option<Vec<u8>> {
        let stream = *parse(value).ok()?.key();
        Some(match self {
            Self::TrailingByte => [value, &[0]].concat(),
            Self::MissingByte => value[..value.len() - 1].to_vec(),
            Self::EmptyWindow => receiver_value(&stream, 0, 0),
            Self::NegativeSequence => receiver_value(&stream, 2, 0),
            Self::TooMuchCustody => receiver_value(&stream, 1, MAX_CUSTODY_ENTRIES as u8 + 1),
            Self::ExhaustedLease => {
                let mut value = [vec![SENDER_TAG], encode_key(&stream)].concat();
                number(u64::MAX, &mut value);
                value
            }
        })
    }
}

/// A receiver record whose highest sequence is 0, with the last `digests` slots of its window set.
fn receiver_value(stream: &StreamKey, digests: usize, custody_entries: u8) -> Vec<u8> {
    const SEQUENCE: u8 = 0;
    const SPENT_MS: u8 = 0;
    const INBOX: u8 = 1;
    let mut value = vec![RECEIVER_TAG];
    value.extend(encode_key(stream));
    value.push(SEQUENCE);
    value.extend(vec![0; WINDOW_SLOTS as usize - digests]);
    for _ in 0..digests {
        value.push(1);
        value.extend([0; 32]);
    }
    value.push(custody_entries);
    for entry in 0..custody_entries {
        value.push(SEQUENCE);
        value.extend([entry; 32]);
        value.push(SPENT_MS);
    }
    value.extend([INBOX, SPENT_MS]);
    value
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::stream;
    use crate::units::NodeId;
    use groundhog_engine::streams::key::Class;
    use groundhog_engine::streams::record::{RecordError, decode};
    use groundhog_engine::streams::window::InvalidWindow;
    use groundhog_engine::units::Sequence;

    #[test]
    fn each_malformed_value_has_the_intended_defect() {
        let valid = receiver_value(&stream(1, 3), 1, 64);
        assert!(decode(&valid).is_ok());
        let high = Sequence(0);
        for (rewrite, error) in [
            (Rewrite::TrailingByte, RecordError::Undecodable),
            (Rewrite::MissingByte, RecordError::Undecodable),
            (Rewrite::EmptyWindow, InvalidWindow::HighestEmpty { high }.into()),
            (Rewrite::NegativeSequence, InvalidWindow::BelowZero { slot: 30, high }.into()),
            (Rewrite::TooMuchCustody, RecordError::CustodyTooLong { entries: 65 }),
        ] {
            assert_eq!(decode(&rewrite.apply(&valid).unwrap()), Err(error));
        }
    }

    #[test]
    fn a_rewrite_that_cannot_be_applied_is_rejected() {
        let node = NodeId(1);
        let of =
            RecordOf { origin: NodeId(0), destination: node, class: Class::Control, table: Table::Receiver };
        for (rewrite, act, stopped_us, is_valid) in [
            (Rewrite::TrailingByte, StoreAct::WithoutCharge { of }, 1, true),
            (Rewrite::TrailingByte, StoreAct::WithoutCharge { of }, 0, false),
            (Rewrite::TrailingByte, StoreAct::Clear { of }, 1, false),
            (Rewrite::ExhaustedLease, StoreAct::WithoutCharge { of }, 1, false),
        ] {
            let fault = rewrite.attach_to(&OwnFault::Store { node, act, stopped_us });
            assert_eq!(Rewrite::of(&fault).is_ok(), is_valid, "{fault:?}");
        }
    }
}
