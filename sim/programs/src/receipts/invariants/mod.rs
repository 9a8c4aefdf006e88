//! Lists the invariants of receipts with their injected bugs, tolerated deviations and coverage points.
//! See `docs/receipts.md` for the rules.
//!
//! Most invariants read the [`note`]s that devices record. [`MatchesModel`] instead compares every call of an
//! engine with a reference model.

mod abandoned;
mod answers;
mod attempts;
mod deadlines;
mod first_contact;
mod load;
mod proven;
mod reference;
mod retries;
mod sends;
mod steps;
#[cfg(test)]
mod tests;

use super::timing::Timing;
use abandoned::{AbandonedCounted, HELD_AND_HANDLED};
use answers::AnsweredFirst;
use attempts::{COPY_ANSWERED, EachAttemptOnce};
use deadlines::{MAX_JITTER, RETRY_DELAYS};
use first_contact::FirstContact;
use groundhog_core::program::prelude::*;
use load::{LOAD_FELL, LoadFalls};
use proven::{Proven, SLOW_AND_ACKNOWLEDGED};
use reference::MatchesModel;
use retries::Retries;
use sends::{FULL_AND_RECOVERED, SendsEnd};

/// The injected bugs, each with the invariant that detects it.
pub(super) const BUGS: &[(Bug, &str)] = &[
    (Bug::ReceiptAfterHandler, LoadFalls::ID),
    (Bug::ReceiptBeforeRecord, EachAttemptOnce::ID),
    (Bug::SeenWithoutAttempt, EachAttemptOnce::ID),
    (Bug::SeenWithoutSender, EachAttemptOnce::ID),
    (Bug::DuplicateNotAnswered, AnsweredFirst::ID),
    (Bug::SeenForgetsByFirstSight, EachAttemptOnce::ID),
    (Bug::FullWaitsEvict, SendsEnd::ID),
    (Bug::FullWaitsBlock, SendsEnd::ID),
    (Bug::DeferredSendsReceipt, AnsweredFirst::ID),
    (Bug::ReceiptMatchedByMessage, Proven::ID),
    (Bug::NoJitter, Retries::ID),
    (Bug::UnboundedRetries, SendsEnd::ID),
    (Bug::DroppedMessageAnswered, AnsweredFirst::ID),
    (Bug::IntroductionNeedsTrust, FirstContact::ID),
    (Bug::SentReportedAsProven, Proven::ID),
    (Bug::GiveUpNotCounted, AbandonedCounted::ID),
    (Bug::WaitKeptAfterTimeout, SendsEnd::ID),
    (Bug::LateReceiptCounts, Proven::ID),
    (Bug::CancelRemovesNewerSend, MatchesModel::ID),
];

/// The tolerated deviations.
pub(super) const DEVIATIONS: &[Deviation] = &[
    Deviation {
        id: "answered-and-lost",
        means: "A node crashed after sending a receipt and before the handler finished. The sender is not notified.",
        invariants: &[AnsweredFirst::ID],
    },
    Deviation {
        id: "forgotten-attempt",
        means: "A duplicate was handled again, because its receiver had restarted or had evicted it from the seen table.",
        invariants: &[EachAttemptOnce::ID],
    },
];

/// The coverage points. Each must be reached at least `per_thousand_seeds` times in 1,000 seeds of each of
/// its scenarios.
pub(super) const COVERAGE: &[Point] = &[
    Point {
        id: SLOW_AND_ACKNOWLEDGED,
        says: "A handler ran for longer than the receipt window, and the sender still got its receipt.",
        scenarios: &["slow-handler"],
        per_thousand_seeds: 300,
    },
    Point {
        id: HELD_AND_HANDLED,
        says: "A message was held until its sender was introduced, and then handled.",
        scenarios: &["slow-handler"],
        per_thousand_seeds: 300,
    },
    Point {
        id: LOAD_FELL,
        says: "A large handler backlog drained after all faults had ended.",
        scenarios: &["retry-storm"],
        per_thousand_seeds: 300,
    },
    Point {
        id: COPY_ANSWERED,
        says: "A duplicate attempt was acknowledged again but not handled again.",
        scenarios: &["lost-receipts"],
        per_thousand_seeds: 300,
    },
    Point {
        id: FULL_AND_RECOVERED,
        says: "A node refused a send because its wait table was full, and later recovered.",
        scenarios: &["wait-table-full"],
        per_thousand_seeds: 300,
    },
    model_point(reference::MALFORMED_DROPPED, "A malformed frame was dropped."),
    model_point(
        reference::UNBOUND_DROPPED,
        "An ordinary message on another sender's connection was dropped.",
    ),
    limit_point(reference::RATE_LIMITED, "An introduction exceeded the rate limit."),
    model_point(reference::STRAY_RECEIPT, "A receipt was dropped because no send was waiting for it."),
    limit_point(reference::SEEN_EVICTED, "A full seen table evicted an attempt."),
    model_point(reference::SEND_REPEATED, "A send was refused because the same message was already waiting."),
    model_point(reference::SEND_TIMED_OUT, "All three attempts of a send timed out."),
    model_point(reference::SEND_CANCELLED, "The application cancelled a send."),
    model_point(reference::WRITE_FAILED, "A message that expects no receipt could not be written."),
    model_point(reference::HANDLERS_BUSY, "The number of running handlers reached its limit."),
    limit_point(reference::DEFERRAL_REFUSED, "A message was abandoned because the deferred queue was full."),
    limit_point(reference::DEFERRAL_EXPIRED, "A deferred message was abandoned at the time limit."),
    model_point(
        reference::INTRODUCTION_FAILED,
        "A message was abandoned because its sender's introduction had failed.",
    ),
    model_point(reference::AUDIT_FAILED, "The audit record of an abandoned message could not be written."),
];

/// A coverage point of the reference model. `says` describes it.
const fn model_point(id: &'static str, says: &'static str) -> Point {
    Point { id, says, scenarios: &["receipts-limits"], per_thousand_seeds: 100 }
}

/// A coverage point for reaching a limit. One scenario must reach it with a small value, and the other with
/// the default.
const fn limit_point(id: &'static str, says: &'static str) -> Point {
    Point { scenarios: &["receipts-limits", "receipts-defaults"], ..model_point(id, says) }
}

/// The reference model, which needs no workload.
pub fn model() -> Box<dyn Invariant> {
    judged(MatchesModel::default())
}

/// The invariants of receipts, most severe first.
pub(super) fn all() -> Vec<Box<dyn Invariant>> {
    vec![
        judged(EachAttemptOnce::default()),
        judged(AnsweredFirst::default()),
        judged(Proven::default()),
        judged(LoadFalls::default()),
        judged(SendsEnd::default()),
        judged(AbandonedCounted::default()),
        judged(FirstContact),
        judged(Retries::default()),
        model(),
        judged(Explained::default()),
    ]
}

/// The labels that a device records about a message, for the invariants to read.
pub(super) mod note {
    /// The receiver's engine accepted a copy instead of dropping it.
    pub const TAKEN: &str = "taken";
    /// The refusal reason for a duplicate of an accepted attempt.
    pub const DUPLICATE: &str = "copy";
    /// The receiver sent a receipt.
    pub const ANSWERED: &str = "answered";
    /// The handler succeeded.
    pub const DONE: &str = "done";
    /// The handler failed.
    pub const FAILED: &str = "failed";
    /// The sender got a receipt for this attempt.
    pub const ACKNOWLEDGED: &str = "acknowledged";
    /// The send ended without a receipt.
    pub const TIMED_OUT: &str = "timed-out";
    /// The sender wrote a message that expects no receipt.
    pub const SENT: &str = "sent";
    /// The sender was notified that its opening had arrived.
    pub const SIGNALLED: &str = "signalled";
    /// The send was refused because the wait table is full.
    pub const WAITS_FULL: &str = "waits-full";
    /// The write of a message that expects no receipt failed.
    pub const NOT_SENT: &str = "not-sent";
    /// The application cancelled the send.
    pub const CANCELLED: &str = "cancelled";
    /// The write of a receipt failed.
    pub const ANSWER_FAILED: &str = "answer-failed";
}

const SECOND_NS: u64 = 1_000_000_000;
