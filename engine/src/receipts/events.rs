//! What receipts report.
//!
//! Promise: what the tables decide is reported under their lock, in the order in which it happened; what is sent or handled,
//! when it happens.

use super::device::Handled;
use super::frame::{Attempt, Kind, MessageId};
use crate::host::observe::{Encode, Reported, Whose};
use crate::identity::Did;
use std::fmt;

crate::events! {
    /// One thing that the receipts of a device report. A `reason` is a typed error's name.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    ReceiptEvent,
    /// The kinds of [`ReceiptEvent`]s.
    ReceiptKind;

    /// A message passed the gate and was looked for in the seen table. `is_new` where the table did not know it, so that it will
    /// be handled.
    Recorded = 33 "record" { attempt: Attempt, kind: Kind, is_new: bool, };
    /// A frame that claims to come from `peer` was dropped, and nothing is sent back.
    Dropped = 40 "drop" { peer: Did, reason: &'static str, };
    /// A message was answered: by its receipt, or by the signal of an opening. `is_sent` where the answer's bytes are away.
    Answered = 41 "answer" { attempt: Attempt, is_sent: bool, };
    /// A handler starts. `run` is 1, and more where the attempt was deferred.
    HandlerStarted = 42 "handle" { attempt: Attempt, run: u32, };
    /// A handler ended.
    HandlerEnded = 43 "handled" { attempt: Attempt, handled: Handled, };
    /// A message was given up whose receipt was sent. `total` were since the start, this one included.
    GaveUp = 44 "give-up" { attempt: Attempt, reason: &'static str, total: u64, };
    /// The audit record of a message that was given up could not be written.
    AuditLost = 45 "audit-lost" { attempt: Attempt, };
    /// A send is refused: nothing of it leaves.
    SendRefused = 46 "refuse-send" { peer: Did, message: MessageId, reason: &'static str, };
    /// An attempt begins that waits for its receipt. So many sends wait now, this one included.
    AttemptBegan = 47 "attempt" { attempt: Attempt, waits: u32, };
    /// The window of an attempt closed without a receipt. `is_last` where the send is over with it.
    TimedOut = 49 "time-out" { attempt: Attempt, is_last: bool, };
    /// A receipt came in time: the send is over.
    Acknowledged = 50 "acknowledge" { attempt: Attempt, };
    /// A send ended with its bytes away and nothing proven.
    SentUnproven = 51 "sent" { peer: Did, message: MessageId, };
    /// The caller gave a send up that waited for its receipt.
    Abandoned = 53 "abandon-send" { peer: Did, message: MessageId, };
}

impl Reported for ReceiptEvent {
    fn say(&self, out: &mut dyn fmt::Write, whose: Whose<'_>) -> fmt::Result {
        let describe = |Attempt { peer, message, number }: &Attempt, direction: &str| {
            format!("message {message} {direction} {}, attempt {number}", peer.named(whose))
        };
        let received = |attempt| describe(attempt, "from");
        let sent = |attempt| describe(attempt, "to");
        match self {
            Self::Recorded { attempt, is_new: true, .. } => write!(out, "{}, as new", received(attempt)),
            Self::Recorded { attempt, .. } => write!(out, "{}, as seen before", received(attempt)),
            Self::Dropped { peer, reason } => write!(out, "a frame from {}: {reason}", peer.named(whose)),
            Self::Answered { attempt, is_sent: true } => write!(out, "{}, with a receipt", received(attempt)),
            Self::Acknowledged { attempt } => write!(out, "{}: its receipt ends the wait", sent(attempt)),
            Self::Answered { attempt, .. } => {
                write!(out, "{}, but the answer did not leave", received(attempt))
            }
            Self::HandlerStarted { attempt, run: 1 } => write!(out, "{}", received(attempt)),
            Self::HandlerStarted { attempt, run } => write!(out, "{}, run {run}", received(attempt)),
            Self::HandlerEnded { attempt, handled } => write!(out, "{}: {}", received(attempt), handled.id()),
            Self::GaveUp { attempt, reason, total } => {
                write!(out, "{}: {reason}, {total} since the start", received(attempt))
            }
            Self::AuditLost { attempt } => write!(out, "{}", received(attempt)),
            Self::SendRefused { peer, message, reason } => {
                write!(out, "message {message} to {}: {reason}", peer.named(whose))
            }
            Self::AttemptBegan { attempt, waits } => write!(out, "{}; sends waiting: {waits}", sent(attempt)),
            Self::TimedOut { attempt, is_last: false } => write!(out, "{}", sent(attempt)),
            Self::TimedOut { attempt, .. } => write!(out, "{}, the last", sent(attempt)),
            Self::SentUnproven { peer, message } | Self::Abandoned { peer, message } => {
                write!(out, "message {message} to {}", peer.named(whose))
            }
        }
    }
}

impl Encode for Attempt {
    fn encode(&self, out: &mut Vec<u8>) {
        let Self { peer, message, number } = self;
        (peer, (message, number)).encode(out);
    }
}

crate::encoded! {
    byte Kind: |kind| *kind as u8;
    byte Handled: |handled| *handled as u8;
    bytes MessageId: |id| &id.0;
}
