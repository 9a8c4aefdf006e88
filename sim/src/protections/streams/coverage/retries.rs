//! Coverage points for retries: the same transaction reaches admission again after a temporary refusal.

use crate::invariants;
use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::invariants::stall_ends::CUSTODY_FULL;
use crate::protections::streams::model::refusals::CAPACITY;
use crate::sorted::SortedMap;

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

/// Declares the points. Each entry is `id = cause form, scenario, description;`.
macro_rules! points {
    ($($id:literal = $cause:ident $form:ident, $scenario:literal, $description:literal;)*) => {
        pub(in crate::protections::streams) const POINTS: &[invariants::Point] = &[
            $(invariants::Point { id: $id, says: $description, scenarios: &[$scenario], per_thousand_seeds: 50 },)*
        ];

        /// What each of [`POINTS`] requires.
        const REQUIRED: [(Cause, Form); POINTS.len()] = [$((Cause::$cause, Form::$form),)*];
    };
}

points! {
    "retry/quota" = Quota Short, "quota-burst", "A message arrived again after the quota had refused it.";
    "retry/failed-batch" = FailedBatch Short, "quota-burst", "A message arrived again after its batch had failed.";
    "retry/full-table" = FullTable Short, "chunked-transfers", "A message arrived again after it had found no room for its stream.";
    "retry/long-quota" = Quota Long, "chunked-transfers", "A long message arrived again after the quota had refused it.";
    "retry/long-failed-batch" = FailedBatch Long, "chunked-transfers", "A long message arrived again after its batch had failed.";
    "retry/long-full-table" = FullTable Long, "chunked-transfers", "A long message arrived again after it had found no room for its stream.";
    "retry/long-full-reassembly" = FullReassembly Long, "chunked-transfers", "A long message arrived after reassembly had had no room for one of its chunks.";
    "retry/mail-quota" = Quota Mail, "late-mail", "A mail was fetched again after the quota had refused it.";
    "retry/mail-failed-batch" = FailedBatch Mail, "tight-custody", "A mail was fetched again after its batch had failed.";
    "retry/mail-full-table" = FullTable Mail, "tight-custody", "A mail was fetched again after it had found no room for its stream.";
    "retry/mail-full-custody" = FullCustody Mail, "tight-custody", "A mail was fetched again after full custody had refused it.";
}

/// Counts the points in `POINTS`.
#[derive(Default)]
pub struct Retries {
    /// The latest refusal of each message by each node, until the message arrives there again.
    refused: SortedMap<(NodeId, MessageId), Cause>,
    reached: [u64; POINTS.len()],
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

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        let Event::Seen(observed) = event else { return };
        let (node, message, cause) = match *observed {
            Observed::Arrived { message: Some(message), node, passage, .. } => {
                let Some(cause) = self.refused.remove(&(node, message)) else { return };
                let retry = (cause, form_of(message, passage, now));
                if let Some(index) = REQUIRED.iter().position(|required| *required == retry) {
                    self.reached[index] += 1;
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

    fn coverage(&self) -> Vec<(&'static str, u64)> {
        POINTS.iter().map(|point| point.id).zip(self.reached).filter(|(_, count)| *count > 0).collect()
    }
}
