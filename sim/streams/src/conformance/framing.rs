//! Checks the invariant `links/framing`: a node rejects a frame as malformed if and only if its sender made
//! it so.
//!
//! The simulator knows the [`Form`] in which each frame was built: well-formed, or with a certain defect. The
//! receiving engine reports each step of processing the frame, and a step implies a form too.

use super::Auditor;
use groundhog_engine::streams::chunks::NotLogical;
use groundhog_engine::streams::node::{ReceiveError, Step};
use groundhog_engine::streams::transaction::DecodeError;
use groundhog_engine::streams::verify::VerifyError;

/// How a frame was built. The defects are in the order in which a receiver finds them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Form {
    /// The link frame cannot be parsed.
    UndecodableLinkFrame,
    UndecodablePayload,
    BadSignature,
    UndecodableChunk,
    ChunkOfUndecodableMessage,
    ChunkOfChunk,
    ChunkOfOtherTransaction,
    WellFormed,
}

impl Form {
    /// Checks one step in the processing of a frame of this form.
    #[inline]
    pub fn check(self, step: &Step<'_>, auditor: &Auditor) {
        // The form implied by a step which shows only that all checks up to `last_checked` have passed.
        let implied_by_passing = |last_checked: Self| {
            let has_missed_defect = self <= last_checked;
            // If only a later check can find the defect, the engine is right so far, so `self` matches.
            if has_missed_defect { Self::WellFormed } else { self }
        };
        let implied = match step {
            // An error that names no defect of form can arise only after the payload has been decoded.
            Step::Rejected(error) => {
                Self::from_error(error).unwrap_or(implied_by_passing(Self::UndecodablePayload))
            }
            // The frame was decoded as a chunk. The reassembled message is checked later.
            Step::Chunk { .. } => implied_by_passing(Self::UndecodableChunk),
            // Admission follows all checks of form.
            Step::Admitting { .. } => Self::WellFormed,
            _ => return,
        };
        auditor.compare("a received frame", implied, self);
    }

    /// The defect that `error` reports, or `None` for errors that depend on the receiver's state or clock.
    const fn from_error(error: &ReceiveError) -> Option<Self> {
        Some(match error {
            // A link frame that cannot be parsed goes unchanged to the payload's decoder, which rejects every
            // link frame with this error.
            ReceiveError::Decode(DecodeError::OutsideLink) => Self::UndecodableLinkFrame,
            ReceiveError::Decode(_) => Self::UndecodablePayload,
            ReceiveError::Verify(VerifyError::BadSignature { .. }) => Self::BadSignature,
            ReceiveError::Envelope(_) => Self::UndecodableChunk,
            ReceiveError::Reassembled(NotLogical::Undecodable(_)) => Self::ChunkOfUndecodableMessage,
            ReceiveError::Reassembled(NotLogical::Nested) => Self::ChunkOfChunk,
            ReceiveError::Reassembled(NotLogical::OtherTransaction { .. }) => Self::ChunkOfOtherTransaction,
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::audit::{Component, violated_by};
    use super::*;
    use groundhog_engine::streams::chunks::Rejected;

    #[test]
    fn a_rejection_must_match_the_defect() {
        let violations = |form: Form, error: ReceiveError| {
            violated_by(Component::Framing, |auditor| form.check(&Step::Rejected(&error), &auditor))
        };
        let undecodable = DecodeError::NoMarker.into();
        let reassembly_full = Rejected::Full { limit: 1 }.into();
        // A full reassembly buffer may hide a defect that is found after reassembly, but not an earlier one.
        assert!(violations(Form::UndecodablePayload, undecodable).is_empty());
        assert!(violations(Form::ChunkOfChunk, reassembly_full).is_empty());
        assert_eq!(violations(Form::WellFormed, undecodable), ["links/framing"]);
        assert_eq!(violations(Form::UndecodablePayload, reassembly_full), ["links/framing"]);
    }
}
