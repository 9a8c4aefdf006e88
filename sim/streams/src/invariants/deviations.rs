//! The deviations that the invariants of streams tolerate. [`super::excuses`] decides when a fault excuses a
//! violation.

use groundhog_core::invariants::Deviation;

/// Sequences were signed twice, or transactions dispatched twice, because of a second runtime or a restored
/// backup. An *allocator* is the state from which a sender takes its sequences.
pub(crate) const TWO_ALLOCATORS: &str = "forks-by-two-allocators";
// The `deviations!` table below explains these ids.
pub(super) const ROLLED_BACK: &str = "rolled-back-by-lying-flush";
pub(super) const DAMAGED_RECORD: &str = "damaged-record";
pub(super) const UNREADABLE_RECORD: &str = "unreadable-record";
pub(super) const UNAVAILABLE_STREAM: &str = "unavailable-stream";
pub(super) const CHANGED_EXTERNALLY: &str = "record-changed-externally";
pub(super) const STORE_REMOVED: &str = "store-removed";
pub(super) use super::at_most_once::CLEARED_RECEIVER;
pub(super) use super::delivered::CLEARED_SENDER;

/// Builds `DEVIATIONS`. An entry has the form `ID, "explanation", from "invariant" ...;`, in which `from` lists the
/// invariants that tolerate the deviation.
macro_rules! deviations {
    ($($id:expr, $means:literal, from $($invariant:literal)+;)*) => {
        /// Every tolerated deviation.
        pub const DEVIATIONS: &[Deviation] =
            &[$(Deviation { id: $id, means: $means, invariants: &[$($invariant),+] },)*];
    };
}

deviations! {
    ROLLED_BACK,
        "A disk that reports a flush as done, but has not written the data, can lose it in a power failure. The engine cannot prevent that.",
        from "streams/at-most-once" "streams/one-digest" "streams/honest" "streams/namespace-once"
            "streams/old-or-new" "streams/available" "streams/lease" "streams/refusal-true" "streams/mail" "commit/release"
            "store/markers";
    DAMAGED_RECORD,
        "A stream whose record was damaged on disk is refused until an operator clears it.",
        from "streams/old-or-new" "streams/available" "streams/lease" "streams/refusal-true" "streams/mail" "commit/release"
            "store/markers";
    "damaged-epoch",
        "No longer tolerated: a damaged boot counter is detected, and its namespace does not open. Scenarios and plans may still name it.",
        from "streams/namespace-once";
    UNREADABLE_RECORD,
        "A stream whose record could not be read when the store was opened is refused until the node restarts.",
        from "streams/available";
    TWO_ALLOCATORS,
        "If two copies of a node run at once, or a sender is restored from a backup, the same sequence numbers are signed twice, so an honest stream looks forked. A receiver that is restored from a backup may dispatch again the transactions that it admitted after the backup.",
        from "streams/at-most-once" "streams/one-digest" "streams/honest" "streams/namespace-once";
    super::slots::NEWCOMER,
        "A new connection may get a slot whose floor is still filled by the streams of earlier connections. Until those are spent, it can open new streams only within the slot's fair share of the pool.",
        from "streams/slots";
    super::delivered::EXPIRED_BY_CLOCK,
        "If a clock is wrong by more than the tolerance, valid delegations look expired or not yet valid.",
        from "streams/delivered";
    super::old_or_new::FAILED_BATCH_LANDED,
        "A batch that was reported as failed may still be on the disk. After a restart its transactions count as admitted, although their callers got an error.",
        from "streams/old-or-new";
    super::at_most_once::CLOCK_EXCURSION,
        "If a fault or an operator has damaged a record or the watermark, and a wall clock is set back after the stream was spent, the node may dispatch its transactions again.",
        from "streams/at-most-once";
    super::conservation::CANCELLED_CALLER,
        "If a caller cancels a reservation or an admission, the engine still carries it out, but the message is not sent or dispatched, and is lost.",
        from "streams/conservation";
    UNAVAILABLE_STREAM,
        "A stream whose record was damaged, moved or removed externally is refused until an operator clears it.",
        from "streams/available";
    CHANGED_EXTERNALLY,
        "An operator or a restored backup has changed a record, so the disk no longer shows what the node had made durable.",
        from "streams/old-or-new" "streams/lease" "streams/refusal-true" "streams/mail" "commit/release" "store/markers"
            "streams/store-bounds";
    CLEARED_RECEIVER,
        "After an operator clears a receiver's record, its stream starts again, and transactions that have not expired may be dispatched once more.",
        from "streams/at-most-once";
    CLEARED_SENDER,
        "After an operator clears a sender's record, its stream starts again at sequence 0. Its messages are refused as stale or as forks, and are lost, until their sequence numbers exceed those that the receiver has seen.",
        from "streams/one-digest" "streams/honest";
    STORE_REMOVED,
        "If the store is removed while its node runs, every write fails until the node restarts. The node may still refuse replays from memory, although the records behind those verdicts are no longer on disk.",
        from "streams/lease" "streams/refusal-true" "streams/mail" "commit/release" "store/markers" "streams/store-bounds";
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::catalogue;

    #[test]
    fn every_deviation_has_a_unique_id_and_names_existing_invariants() {
        for (index, deviation) in DEVIATIONS.iter().enumerate() {
            assert!(!deviation.means.is_empty() && !deviation.invariants.is_empty(), "{}", deviation.id);
            assert!(DEVIATIONS[index + 1..].iter().all(|other| other.id != deviation.id), "{}", deviation.id);
            for invariant in deviation.invariants {
                assert!(catalogue::by_id(invariant).is_some(), "{} is from {invariant}", deviation.id);
            }
        }
    }
}
