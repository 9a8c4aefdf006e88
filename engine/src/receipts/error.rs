//! The errors of sending a message and of receiving a frame.

use super::device::Cause;
use super::frame::{Attempt, Malformed};
use super::waits::NoPlace;
use crate::host::Unscheduled;
use std::time::Duration;

crate::named! {
    /// Why a send failed.
    #[derive(Debug, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum SendError {
        /// Too many sends are waiting, or this message is already being sent.
        #[error(transparent)]
        NoPlace(#[from] NoPlace) => NoPlace::id,
        /// No receipt came within the window of any attempt. The message may have arrived all the same.
        #[error("no receipt after {attempts} attempts; the message may still have arrived")]
        TimedOut { attempts: u32 } = "timed-out",
        /// A message that expects no receipt could not be written.
        #[error("the message was not sent: {0}")]
        NotSent(Cause) = "not-sent",
    }

    /// Why a frame was dropped. Nothing is sent back, so its sender cannot tell this from a loss.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    pub enum Dropped {
        /// It cannot be decoded.
        #[error(transparent)]
        Malformed(#[from] Malformed) = "malformed",
        /// An ordinary message, or its receipt, that is not bound to the identity that it claims to come from. For the
        /// receipt of a reply, the connection that carried the reply suffices.
        #[error("the frame's connection does not show that it comes from the identity that it claims")]
        NotBound = "not-bound",
        /// The limit that all introductions share is used up.
        #[error("the introduction rate limit, which all senders share, is exceeded")]
        IntroductionRateExhausted = "introduction-rate-exhausted",
        /// The frame is a message, the backlog of messages that wait for their receipt or handler is full, and its
        /// sender has used up its share.
        #[error("too many messages are waiting for their receipt or their handler")]
        Busy = "busy",
        /// No send is waiting for this receipt.
        #[error("no send is waiting for a receipt for attempt {} of message {}", .0.number, .0.message)]
        NobodyWaits(Attempt) = "nobody-waits",
        /// The machine is shutting down.
        #[error(transparent)]
        Unscheduled(#[from] Unscheduled) = "unscheduled",
    }
}

/// A write to a connection timed out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the connection accepted no data for {} s", window.as_secs_f64())]
pub struct Stalled {
    /// The timeout. It is as long as the window in which a sender waits for a receipt.
    pub window: Duration,
}
