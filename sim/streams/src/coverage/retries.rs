//! Coverage points for retries: the same transaction reaches admission again after a temporary refusal.

use crate::invariants::prelude::*;
use crate::invariants::stall_ends::CUSTODY_FULL;
use crate::model::refusals::CAPACITY;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Quota,
    FailedBatch,
    FullTable,
    FullCustody,
    FullReassembly,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Short,
    Long,
    /// From the relay inbox.
    Mail,
}

/// The refusal and the form of message that each point requires.
const REQUIRED: &[(Point, (Cause, Form))] = &[
    (Point::RetryQuota, (Cause::Quota, Form::Short)),
    (Point::RetryFailedBatch, (Cause::FailedBatch, Form::Short)),
    (Point::RetryFullTable, (Cause::FullTable, Form::Short)),
    (Point::RetryLongQuota, (Cause::Quota, Form::Long)),
    (Point::RetryLongFailedBatch, (Cause::FailedBatch, Form::Long)),
    (Point::RetryLongFullTable, (Cause::FullTable, Form::Long)),
    (Point::RetryLongFullReassembly, (Cause::FullReassembly, Form::Long)),
    (Point::RetryMailQuota, (Cause::Quota, Form::Mail)),
    (Point::RetryMailFailedBatch, (Cause::FailedBatch, Form::Mail)),
    (Point::RetryMailFullTable, (Cause::FullTable, Form::Mail)),
    (Point::RetryMailFullCustody, (Cause::FullCustody, Form::Mail)),
];

/// Counts the points in [`REQUIRED`].
#[derive(Default)]
pub struct Retries {
    /// The latest refusal of each message by each node, until the message arrives there again.
    refused: SortedMap<(NodeId, MessageId), Cause>,
}

fn cause_of(reason: &str) -> Option<Cause> {
    match reason {
        "message-rate-exhausted" | "byte-rate-exhausted" => Some(Cause::Quota),
        CAPACITY => Some(Cause::FullTable),
        CUSTODY_FULL => Some(Cause::FullCustody),
        "too-many-messages" | "peer-full" | "reassembly-full" => Some(Cause::FullReassembly),
        _ => None,
    }
}

fn form_of(message: MessageId, passage: Passage, now: &Now<'_>) -> Form {
    let bytes = now.burst(message).map_or(0, |(_, burst)| burst.bytes);
    let is_long = now.plan.config.links.chunks.is_some_and(|chunks| bytes > chunks.chunk_bytes);
    if passage.is_from_inbox() {
        Form::Mail
    } else if is_long {
        Form::Long
    } else {
        Form::Short
    }
}

impl Monitor for Retries {
    reads!(Seen { Arrived Answered Unverified });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(observed) = event else { return };
        let (node, message, cause) = match *observed {
            Observed::Arrived { message: Some(message), node, passage, .. } => {
                let Some(cause) = self.refused.remove(&(node, message)) else { return };
                let retry = (cause, form_of(message, passage, now));
                if let Some(&(point, _)) = REQUIRED.iter().find(|(_, required)| *required == retry) {
                    found.reached(point);
                }
                return;
            }
            Observed::Answered { message, node, answer: Answer::FailedBatch, .. } => {
                (node, message, Some(Cause::FailedBatch))
            }
            Observed::Answered { message, node, answer: Answer::Refused(reason), .. }
            | Observed::Unverified { message, node, reason, .. } => (node, message, cause_of(reason)),
            _ => return,
        };
        if let (Some(message), Some(cause)) = (message, cause) {
            self.refused.insert((node, message), cause);
        }
    }
}
