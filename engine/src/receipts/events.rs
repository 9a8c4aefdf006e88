//! The events that the receipt protocol reports. They feed timelines, invariants and alerts for operators.
//!
//! Table decisions are reported under the tables' lock, so they appear in order. Writes and handler runs are
//! reported when they happen.
//!
//! A receiver that abandons a message reports `GaveUp`. `Abandoned` is a different event, which a sender
//! reports if its caller cancels the send.

use super::device::Handled;
use super::frame::{Attempt, Kind, MessageId};
use crate::host::observe::{Alert, Encode, NodeLookup, Reported};
use crate::identity::Did;
use std::fmt;

crate::events! {
    /// An event reported by a device's receipt protocol. Each `reason` is an error's id.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    ReceiptEvent,
    /// The kinds of [`ReceiptEvent`]s.
    ReceiptKind;

    /// A message passed the sender and rate checks and was looked up in the seen table. If `is_new`, it will
    /// be handled.
    Recorded = 33 "record" { attempt: Attempt, kind: Kind, is_new: bool, };
    /// A frame that claims to come from `peer` was dropped, and nothing is sent back.
    Dropped = 40 "drop" { peer: Did, reason: &'static str, };
    /// A message was answered with a receipt, or with an arrival notice if it is an opening. `is_sent` is
    /// whether the write succeeded.
    Answered = 41 "answer" { attempt: Attempt, is_sent: bool, };
    /// A handler started. `run` counts from 1, and is higher for the reruns of a deferred message.
    HandlerStarted = 42 "handle" { attempt: Attempt, run: u32, };
    /// A handler ended.
    HandlerEnded = 43 "handled" { attempt: Attempt, handled: Handled, };
    /// A message was abandoned after its receipt was sent. `total` counts those since the boot, including
    /// this one.
    GaveUp = 44 "give-up" { attempt: Attempt, reason: &'static str, total: u64, };
    /// The audit record of an abandoned message could not be written.
    AuditLost = 45 "audit-lost" { attempt: Attempt, };
    /// A send was refused before anything was written.
    SendRefused = 46 "refuse-send" { peer: Did, message: MessageId, reason: &'static str, };
    /// An attempt began. `waits` is the number of waiting sends, including this one.
    AttemptBegan = 47 "attempt" { attempt: Attempt, waits: u32, };
    /// An attempt's window closed without a receipt. If `is_last`, the send has failed.
    TimedOut = 49 "time-out" { attempt: Attempt, is_last: bool, };
    /// A receipt arrived in time and completed the send.
    Acknowledged = 50 "acknowledge" { attempt: Attempt, };
    /// A send completed once it was written, without confirmation.
    SentUnproven = 51 "sent" { peer: Did, message: MessageId, };
    /// The caller cancelled a send that was waiting for its receipt.
    Abandoned = 53 "abandon-send" { peer: Did, message: MessageId, };
}

impl Reported for ReceiptEvent {
    /// The topic and subject of the alert for operators, if this event deserves one.
    fn alert(&self) -> Option<Alert> {
        let (topic, peer) = match *self {
            Self::SendRefused { peer, reason: "waits-full", .. } | Self::Dropped { peer, reason: "busy" } => {
                ("table-full", peer)
            }
            Self::Dropped { peer, reason: "introduction-rate-exhausted" } => ("rate-limit", peer),
            Self::Answered { attempt, is_sent: false } => ("receipt-not-sent", attempt.peer),
            Self::HandlerEnded { attempt, handled: Handled::Failed } => ("handler-failed", attempt.peer),
            Self::GaveUp { attempt, .. } => ("message-abandoned", attempt.peer),
            Self::AuditLost { attempt } => ("audit-lost", attempt.peer),
            Self::TimedOut { attempt, is_last: true } => ("send-timed-out", attempt.peer),
            _ => return None,
        };
        Some(Alert::of_peer(topic, peer))
    }

    fn describe_alert(&self, out: &mut dyn fmt::Write) -> fmt::Result {
        match *self {
            Self::SendRefused { message, reason: "waits-full", .. } => {
                write!(
                    out,
                    "refused to send message {message} because too many sends are waiting for receipts"
                )
            }
            Self::Dropped { reason: "busy", .. } => {
                out.write_str("dropped a message because its sender's share of the backlog is full")
            }
            Self::Dropped { reason: "introduction-rate-exhausted", .. } => {
                out.write_str("dropped an introduction because the rate limit is exceeded")
            }
            Self::Answered { attempt, is_sent: false } => {
                write!(out, "could not send the receipt for message {}", attempt.message)
            }
            Self::HandlerEnded { attempt, handled: Handled::Failed } => {
                write!(out, "the handler of message {} failed", attempt.message)
            }
            Self::GaveUp { attempt, reason, .. } => {
                write!(out, "abandoned message {} after receiving it: {reason}", attempt.message)
            }
            Self::AuditLost { attempt } => {
                write!(out, "could not write the audit record of the abandoned message {}", attempt.message)
            }
            Self::TimedOut { attempt: Attempt { message, number, .. }, is_last: true } => {
                write!(out, "got no receipt for message {message}, and gave up after attempt {number}")
            }
            _ => Ok(()),
        }
    }

    /// Writes the event's line in a timeline. `node_of` lets a peer be shown as its node, such as `n1`.
    fn say(&self, out: &mut dyn fmt::Write, node_of: NodeLookup<'_>) -> fmt::Result {
        let describe = |Attempt { peer, message, number }: &Attempt, direction: &str| {
            format!("message {message} {direction} {}, attempt {number}", peer.named(node_of))
        };
        let incoming = |attempt| describe(attempt, "from");
        let outgoing = |attempt| describe(attempt, "to");
        match self {
            Self::Recorded { attempt, is_new: true, .. } => write!(out, "{}, as new", incoming(attempt)),
            Self::Recorded { attempt, .. } => write!(out, "{}, as seen before", incoming(attempt)),
            Self::Dropped { peer, reason } => {
                write!(out, "a frame from {}: {reason}", peer.named(node_of))
            }
            Self::Answered { attempt, is_sent: true } => write!(out, "{}, with a receipt", incoming(attempt)),
            Self::Acknowledged { attempt } => write!(out, "{}: its receipt ends the wait", outgoing(attempt)),
            Self::Answered { attempt, .. } => {
                write!(out, "{}, but the answer did not leave", incoming(attempt))
            }
            Self::HandlerStarted { attempt, run: 1 } => write!(out, "{}", incoming(attempt)),
            Self::HandlerStarted { attempt, run } => write!(out, "{}, run {run}", incoming(attempt)),
            Self::HandlerEnded { attempt, handled } => write!(out, "{}: {}", incoming(attempt), handled.id()),
            Self::GaveUp { attempt, reason, total } => {
                write!(out, "{}: {reason}, {total} since the start", incoming(attempt))
            }
            Self::AuditLost { attempt } => write!(out, "{}", incoming(attempt)),
            Self::SendRefused { peer, message, reason } => {
                write!(out, "message {message} to {}: {reason}", peer.named(node_of))
            }
            Self::AttemptBegan { attempt, waits } => {
                write!(out, "{}; sends waiting: {waits}", outgoing(attempt))
            }
            Self::TimedOut { attempt, is_last: false } => write!(out, "{}", outgoing(attempt)),
            Self::TimedOut { attempt, .. } => write!(out, "{}, the last", outgoing(attempt)),
            Self::SentUnproven { peer, message } | Self::Abandoned { peer, message } => {
                write!(out, "message {message} to {}", peer.named(node_of))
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

// Implements `Encode` for each type, through the given conversion.
crate::encoded! {
    byte Kind: |kind| *kind as u8;
    byte Handled: |handled| *handled as u8;
    bytes MessageId: |id| &id.0;
}
