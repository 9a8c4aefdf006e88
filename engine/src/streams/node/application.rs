//! The interface between a node and the code that handles its messages.
//!
//! The node passes each admitted message to [`Application::dispatch`]. For logs and metrics, it also reports
//! each [`Step`] in the processing of a frame or mail, including any [`ReceiveError`].

use super::SignError;
use crate::host::observe::RecordName;
use crate::identity::Did;
use crate::streams::AdmitError;
use crate::streams::chunks::{
    Envelope, NoEnvelope, NotLogical, Reassembled, Reassembly, ReassemblyCounters, Rejected,
};
use crate::streams::inbox::WitnessError;
use crate::streams::record::Introducer;
use crate::streams::transaction::DecodeError;
use crate::streams::verify::{Verified, VerifyError};
use crate::streams::window::VerdictKind;
use crate::units::WallMs;
use std::time::Duration;

/// Handles admitted messages. `Tag` is the data that the caller attached to the frame or mail.
pub trait Application<Tag>: Sync {
    /// Handles a message whose admission is durable. The lane's next dispatch waits for this one to complete.
    fn dispatch(
        &self,
        tag: &Tag,
        message: &Verified,
        verdict: VerdictKind,
    ) -> impl Future<Output = ()> + Send;

    /// Reports progress, for logs and metrics. Must not block or call back into the node.
    fn observe(&self, _tag: &mut Tag, _step: Step<'_>) {}

    /// How long the frame at the head of a lane waits for its verdict. By default, there is no limit.
    ///
    /// A timeout loses the message: it is not dispatched, and its admission is not undone.
    fn admission_timeout(&self, _tag: &Tag) -> Option<Duration> {
        None
    }
}

/// A step in the processing of a frame or mail.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Step<'a> {
    /// The frame or mail was rejected before admission. The stream tables are unchanged.
    Rejected(&'a ReceiveError),
    /// The frame is a chunk and was passed to reassembly.
    #[non_exhaustive]
    Chunk {
        /// The chunk and the message that it belongs to.
        envelope: &'a Envelope,
        /// The time of reassembly, by this node's clock.
        now: WallMs,
        /// What reassembly did with the chunk.
        result: &'a Result<Reassembled, Rejected>,
        /// The counters before this chunk.
        before: &'a ReassemblyCounters,
        /// The state after this chunk.
        reassembly: &'a Reassembly,
    },
    /// The message has been verified and is about to be submitted for admission.
    #[non_exhaustive]
    Admitting {
        /// The message.
        message: &'a Verified,
        /// The introducer that is charged if the message opens a new stream.
        introducer: Introducer,
        /// Whether it arrived over a connection that is still open.
        connected: bool,
    },
    /// Admission has returned a result.
    #[non_exhaustive]
    Answered {
        /// The message.
        message: &'a Verified,
        /// The store record of its stream, if admission consulted the tables.
        record: Option<RecordName>,
        /// The verdict, or why the message is not dispatched.
        result: &'a Result<VerdictKind, AdmitError>,
    },
    /// [`Application::admission_timeout`] expired.
    TimedOut,
    /// A lookup that this node should relay exceeds the chunk size and cannot be split, so it was dropped.
    NotForwarded(&'a SignError),
}

crate::named! {
    /// Why a frame or mail was rejected before admission.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[non_exhaustive]
    pub enum ReceiveError {
        /// The bytes cannot be decoded.
        #[error(transparent)]
        Decode(#[from] DecodeError) = "undecodable",
        /// A signature, delegation or lifetime is invalid.
        #[error(transparent)]
        Verify(#[from] VerifyError) => VerifyError::id,
        /// The message was delivered to this node, but signed for the given one.
        #[error("the message is signed for another node, {0}")]
        OtherDestination(Did) = "other-destination",
        /// A chunk's envelope is malformed.
        #[error(transparent)]
        Envelope(#[from] NoEnvelope) = "no-envelope",
        /// Reassembly rejected a chunk.
        #[error(transparent)]
        Chunk(#[from] Rejected) => Rejected::id,
        /// The reassembled message is malformed or does not match its chunks.
        #[error(transparent)]
        Reassembled(#[from] NotLogical) => NotLogical::id,
        /// Held mail failed verification, or a frame to hold is not an application message.
        #[error(transparent)]
        Mail(#[from] WitnessError) => WitnessError::id,
    }
}
