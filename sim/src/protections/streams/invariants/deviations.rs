//! One table, fault kind x invariant: which act of the plan turns which broken invariant into which tolerated deviation.
//!
//! Promise: the default is that an invariant must hold. A tolerated deviation is licensed only by an act of the plan
//! that has begun, for the node that it touches, from then on; never by what an engine says, never by an empty store,
//! and never by a power failure alone.

use crate::invariants::Deviation;

/// The tolerated deviation that stands for sequences that were signed twice because an earlier allocator was put back.
pub const TWO_ALLOCATORS: &str = "forks-by-two-allocators";

/// A kind of act that licenses something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Licence {
    /// A flush that reported success and made nothing durable: from then on a power failure may roll the node back.
    LyingFlush,
    /// A flipped bit or a bad sector: from then on records of the node may be damaged.
    Damage,
    /// An earlier copy of the node's disk that was put back: from then on the node has forgotten what came since. Or a
    /// second runtime of its account: from then on another signs what it signs.
    PutBack,
    /// Reads, listings or opens that fail: from then on records of the node may be unreadable to a life that opens.
    FailedRead,
    /// A record that somebody damaged, moved or took away: its stream is unavailable.
    RecordTouched,
    /// A sender's record that an operator cleared, or that went with its store: the stream's sequences begin again.
    SenderCleared,
    /// The store's directory, removed from under a node that runs.
    StoreRemoved,
}

macro_rules! deviations {
    ($($id:expr, $(under $licence:ident,)? $means:literal, from $($invariant:literal)+;)*) => {
        /// Every tolerated deviation, with the act that licenses it; `None` for one that the invariant itself tells apart
        /// from a break.
        pub const DEVIATIONS: &[(Option<Licence>, Deviation)] = &[$(
            (
                [$(Some(Licence::$licence),)? None][0],
                Deviation { id: $id, means: $means, invariants: &[$($invariant),+] },
            ),
        )*];
    };
}

deviations! {
    "rolled-back-by-lying-flush", under LyingFlush,
        "A disk that reports a flush as done, but has not written the data, can lose it in a power failure. The engine cannot prevent that.",
        from "streams/slots" "streams/refusal-ends" "streams/bad-records" "streams/mail"
            "streams/at-most-once" "streams/one-digest" "streams/honest" "streams/old-or-new"
            "streams/refusal-true" "streams/available" "streams/delivered" "streams/lease" "store/markers"
            "commit/release" "streams/stall-ends" "streams/namespace-once";
    "damaged-record", under Damage,
        "A stream whose record was damaged on disk is refused until an operator clears it.",
        from "streams/slots" "streams/old-or-new" "streams/available" "streams/refusal-true" "streams/lease"
            "commit/release" "streams/delivered" "streams/bad-records" "streams/stall-ends" "commit/undo-digest"
            "streams/restore";
    "damaged-epoch", under Damage,
        "The reference namespace's boot counter has no checksum. If it is damaged, an epoch can repeat, and that epoch's payloads can be acted on again.",
        from "streams/namespace-once";
    "unreadable-record", under FailedRead,
        "A stream whose record could not be read when the store was opened is refused until the node restarts.",
        from "streams/slots" "streams/available" "streams/delivered" "streams/bad-records" "streams/stall-ends"
            "streams/refusal-ends";
    // The disk that was put back is what the next life begins from, and what it says is shown by it: no invariant
    // that reads the disk beside the events is excused. What is lost by it `streams/delivered` tells apart itself.
    TWO_ALLOCATORS, under PutBack,
        "Two running copies of a node, or a restored backup, sign the same sequence numbers twice. The honest node then looks as if it had forked its stream.",
        from "streams/at-most-once" "streams/one-digest" "streams/honest" "streams/old-or-new"
            "streams/verdict" "streams/slots" "streams/namespace-once";
    super::slots::NEWCOMER,
        "A new connection may get a slot that is still full of other parties' streams. Until these expire, it can open only its fair share of new ones.",
        from "streams/slots";
    super::delivered::EXPIRED_BY_CLOCK,
        "If a clock is wrong by more than the tolerance, valid delegations look expired or not yet valid.",
        from "streams/delivered";
    super::old_or_new::FAILED_BATCH_LANDED,
        "A batch that was reported as failed may still be on the disk. After a restart its transactions count as admitted, although their callers got an error.",
        from "streams/old-or-new";
    super::at_most_once::CLOCK_EXCURSION,
        "If a wall clock runs far ahead and is then set back, the node may have forgotten transactions that can still arrive, and dispatch them again.",
        from "streams/at-most-once";
    super::conservation::CANCELLED_CALLER,
        "A cancelled request still takes effect, and its message is lost.",
        from "streams/conservation";
    // The lease invariant reads the disk: what was signed under a lease that somebody took away since, and is sent,
    // cannot be shown to be covered.
    "unavailable-stream", under RecordTouched,
        "A stream whose record was damaged, moved or removed externally is refused until an operator clears it.",
        from "streams/available" "streams/lease";
    super::at_most_once::CLEARED_RECEIVER,
        "After an operator clears a receiver's record, its stream starts again, and transactions that have not expired may be dispatched once more.",
        from "streams/at-most-once";
    // What is lost by it `streams/delivered` tells apart itself.
    super::delivered::CLEARED_SENDER, under SenderCleared,
        "After an operator clears a sender's record, its stream starts again at sequence 0. Its messages are refused as stale or as forks, and lost, until they pass the receiver's window.",
        from "streams/one-digest" "streams/honest";
    // Until that restart, and of that node alone: its refusals and results cannot be shown to be durable. It accepts
    // nothing meanwhile, which `streams/bad-records` watches, and so nothing else is excused.
    "store-removed", under StoreRemoved,
        "If the store is removed while its node runs, every write fails until the node restarts, and the disk no longer shows what refusals were based on.",
        from "streams/refusal-true" "commit/release";
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Death, DiskFault, Fault, FaultKind, When};
    use crate::protections::streams::event::{Event, World};
    use crate::protections::streams::invariants::catalogue;
    use crate::protections::streams::invariants::fake::{Ledger, transaction};
    use crate::protections::streams::{OwnFault, StoreAct};
    use crate::units::{FaultId, NodeId};
    use groundhog_engine::streams::key::{Class, Table};
    use std::collections::BTreeMap;

    fn fault(node: u16, fault: DiskFault) -> FaultKind {
        FaultKind::Disk { node: NodeId(node), fault, operations: Vec::new(), skip: 0, count: 0 }
    }

    /// Node 1 signs two transactions with one sequence, after a fault of the plan began, or before.
    fn signed_twice(
        kind: FaultKind,
        begun: bool,
        ceiling: Option<u64>,
    ) -> (usize, BTreeMap<&'static str, u64>) {
        let mut plan = Ledger::plan();
        plan.faults.push(Fault { id: FaultId(7), at: When::Time { us: 0 }, until_us: None, kind });
        plan.deviations.extend(ceiling.map(|ceiling| (String::from("rolled-back-by-lying-flush"), ceiling)));
        let mut ledger = Ledger::over("streams/one-digest", plan);
        if begun {
            ledger.event(&Event::World(World::FaultBegan { fault: FaultId(7) }));
        }
        ledger.exposed(1, &transaction(1, 3, 0, 1));
        ledger.died(1, Death::Power);
        ledger.exposed(1, &transaction(1, 3, 0, 2));
        let (saw, deviations) = ledger.finish_with_deviations();
        (saw.len(), deviations)
    }

    #[test]
    fn only_an_act_that_began_and_touches_the_node_licenses_a_deviation() {
        let licensed = BTreeMap::from([("rolled-back-by-lying-flush", 1)]);
        assert_eq!(signed_twice(fault(1, DiskFault::LyingFlush), true, None), (0, licensed.clone()));
        assert_eq!(signed_twice(fault(1, DiskFault::LyingFlush), false, None), (1, BTreeMap::new()));
        assert_eq!(signed_twice(fault(2, DiskFault::LyingFlush), true, None), (1, BTreeMap::new()));
        assert_eq!(signed_twice(fault(1, DiskFault::FlippedBit), true, None), (1, BTreeMap::new()));
        let crash = FaultKind::Crash { node: NodeId(1), death: Death::Power, down_us: 0, survivors: None };
        assert_eq!(
            signed_twice(crash, true, None),
            (1, BTreeMap::new()),
            "a loss of power is never a licence"
        );
        assert_eq!(signed_twice(fault(1, DiskFault::LyingFlush), true, Some(1)), (0, licensed.clone()));
        assert_eq!(
            signed_twice(fault(1, DiskFault::LyingFlush), true, Some(0)),
            (1, licensed),
            "beyond its ceiling"
        );
    }

    #[test]
    fn a_cleared_stream_licenses_deviations_of_its_own_and_of_no_other() {
        use crate::protections::streams::RecordOf;
        let of = |class, table| RecordOf { origin: NodeId(1), destination: NodeId(3), class, table };
        let clear =
            |of| OwnFault::Store { node: NodeId(1), act: StoreAct::Clear { of }, stopped_us: 1 }.into();
        let licensed = BTreeMap::from([("cleared-sender", 1)]);
        let own = clear(of(Class::Application, Table::Sender));
        assert_eq!(signed_twice(own, true, None), (0, licensed.clone()));
        let other_class = clear(of(Class::E2e, Table::Sender));
        assert_eq!(signed_twice(other_class, true, None), (1, BTreeMap::new()));
        let removed =
            |node| OwnFault::Store { node: NodeId(node), act: StoreAct::RemoveStore, stopped_us: 1 }.into();
        assert_eq!(signed_twice(removed(1), true, None), (0, licensed));
        assert_eq!(signed_twice(removed(3), true, None), (1, BTreeMap::new()), "another node's store");
    }

    #[test]
    fn every_deviation_is_from_invariants_that_exist_and_its_id_is_its_own() {
        for (place, (_, deviation)) in DEVIATIONS.iter().enumerate() {
            assert!(!deviation.means.is_empty() && !deviation.invariants.is_empty(), "{}", deviation.id);
            assert!(
                DEVIATIONS[place + 1..].iter().all(|(_, other)| other.id != deviation.id),
                "{}",
                deviation.id
            );
            for invariant in deviation.invariants {
                assert!(catalogue::by_id(invariant).is_some(), "{} is from {invariant}", deviation.id);
            }
        }
    }
}
