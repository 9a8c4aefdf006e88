//! Coverage points: states that a scenario must reach over many seeds. They reveal a scenario that has
//! stopped testing what it was written for.
//!
//! This file lists the points. Each submodule has a monitor that counts some of them. In the ids, `death`
//! means a crash and `life` a boot.
//!
//! `Point` here is a point's description and target. In the submodules it is an alias of `CoveragePoint`.

mod combined;
mod restarts;
mod retries;
mod single_events;
mod slots;
mod stalls;
mod stores;
mod windows;

use super::invariants::prelude::*;
use super::model::batches::BatchPhase;
use groundhog_core::invariants::Point;
#[cfg(test)]
pub use single_events::DELEGATION_EXPIRED;

/// Declares the points. Each entry is `Variant = id, [scenarios], target, description;`. The target is how
/// often each of those scenarios must reach the point per thousand seeds. An optional `(swarm N)` after it is
/// the target under swarm testing.
macro_rules! coverage {
    ($($name:ident = $id:literal, $scenarios:expr, $per_thousand_seeds:literal $((swarm $swarm:literal))?, $says:literal;)*) => {
        /// A coverage point.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum CoveragePoint {
            $($name,)*
        }

        impl CoveragePoint {
            const ALL: &[Self] = &[$(Self::$name,)*];
        }

        /// Every coverage point, in the order of [`CoveragePoint`].
        pub const COVERAGE_POINTS: &[Point] = &[
            $(Point { id: $id, says: $says, scenarios: &$scenarios, per_thousand_seeds: $per_thousand_seeds },)*
        ];

        /// The targets of the points that swarm testing makes rarer. Each is half of the rate measured with
        /// `--swarm`.
        pub(super) const SWARM_TARGETS: &[(&str, u64)] = &[$($(($id, $swarm),)?)*];
    };
}

coverage! {
    ProcessSenderGathering = "death/process/sender/gathering", ["crash-mid-batch"], 50,
        "A process crashed while sender records waited for the next batch and nothing was being written.";
    ProcessSenderTemporaries = "death/process/sender/temporaries", ["crash-mid-batch"], 50,
        "A process crashed while the temporary files of a batch with sender records were written and flushed.";
    ProcessSenderRenames = "death/process/sender/renames", ["crash-mid-batch"], 50,
        "A process crashed after all temporary files of a batch with sender records were flushed and before all were renamed.";
    ProcessSenderDirectoryFlush = "death/process/sender/directory-flush", ["crash-mid-batch"], 50,
        "A process crashed after all files of a batch with sender records were renamed and before the batch was durable.";
    ProcessSenderBeforeRelease = "death/process/sender/before-release", ["crash-mid-batch"], 50,
        "A process crashed after a batch with sender records was durable and before any of its results was returned.";
    ProcessReceiverGathering = "death/process/receiver/gathering", ["crash-mid-batch"], 50,
        "A process crashed while receiver records waited for the next batch and nothing was being written.";
    ProcessReceiverTemporaries = "death/process/receiver/temporaries", ["crash-mid-batch"], 50,
        "A process crashed while the temporary files of a batch with receiver records were written and flushed.";
    ProcessReceiverRenames = "death/process/receiver/renames", ["crash-mid-batch"], 50,
        "A process crashed after all temporary files of a batch with receiver records were flushed and before all were renamed.";
    ProcessReceiverDirectoryFlush = "death/process/receiver/directory-flush", ["crash-mid-batch"], 50,
        "A process crashed after all files of a batch with receiver records were renamed and before the batch was durable.";
    ProcessReceiverBeforeRelease = "death/process/receiver/before-release", ["crash-mid-batch"], 50,
        "A process crashed after a batch with receiver records was durable and before any of its results was returned.";
    PowerSenderGathering = "death/power/sender/gathering", ["crash-mid-batch"], 50,
        "The power failed while sender records waited for the next batch and nothing was being written.";
    PowerSenderTemporaries = "death/power/sender/temporaries", ["crash-mid-batch"], 50,
        "The power failed while the temporary files of a batch with sender records were written and flushed.";
    PowerSenderRenames = "death/power/sender/renames", ["crash-mid-batch"], 50,
        "The power failed after all temporary files of a batch with sender records were flushed and before all were renamed.";
    PowerSenderDirectoryFlush = "death/power/sender/directory-flush", ["crash-mid-batch"], 50,
        "The power failed after all files of a batch with sender records were renamed and before the batch was durable.";
    PowerSenderBeforeRelease = "death/power/sender/before-release", ["crash-mid-batch"], 50,
        "The power failed after a batch with sender records was durable and before any of its results was returned.";
    PowerReceiverGathering = "death/power/receiver/gathering", ["crash-mid-batch"], 50,
        "The power failed while receiver records waited for the next batch and nothing was being written.";
    PowerReceiverTemporaries = "death/power/receiver/temporaries", ["crash-mid-batch"], 50,
        "The power failed while the temporary files of a batch with receiver records were written and flushed.";
    PowerReceiverRenames = "death/power/receiver/renames", ["crash-mid-batch"], 50,
        "The power failed after all temporary files of a batch with receiver records were flushed and before all were renamed.";
    PowerReceiverDirectoryFlush = "death/power/receiver/directory-flush", ["crash-mid-batch"], 50,
        "The power failed after all files of a batch with receiver records were renamed and before the batch was durable.";
    PowerReceiverBeforeRelease = "death/power/receiver/before-release", ["crash-mid-batch"], 50,
        "The power failed after a batch with receiver records was durable and before any of its results was returned.";
    DeathWhileOpening = "death/while-opening", ["crash-mid-batch"], 1,
        "A node crashed while opening its store.";
    FailedWithAnother = "batch/failed-with-another-gathering", ["crash-mid-batch"], 50,
        "A batch failed while transitions were already waiting for the next one.";
    FailedBatchLanded = "store/failed-batch-landed", ["crash-mid-batch"], 1,
        "A batch failed, but one of its records still reached the disk.";
    OpenMarked = "open/marked-unmarked-record", ["crash-mid-batch"], 1,
        "A node opened its store, found a record without its marker, and created the marker.";
    OpenRemovedTemporary = "open/removed-temporary", ["crash-mid-batch"], 1,
        "A node opened its store and removed a temporary file that was left from before a crash.";
    LeaseGap = "lease/gap-after-crash", ["crash-mid-batch"], 1,
        "After a restart a node skipped sequence numbers of a stream.";
    ReplayAfterRestart = "replay/refused-after-restart", ["crash-mid-batch"], 1,
        "A message that a node had dispatched before its restart came again and was refused as a replay.";
    FrameReordered = "frame/reordered-within-class", ["lane-interleaving"], 1,
        "A frame was delivered after one that its lane had sent later.";
    WindowLate = "window/late", ["lane-interleaving"], 1,
        "A transaction was admitted below the highest sequence of its window, in a slot that was still empty.";
    AdvanceOverGap = "window/advance-over-gap", ["lane-interleaving"], 1,
        "A window moved on past a sequence number that had not arrived.";
    StalledHandlerPassed = "lane/stalled-while-others-moved", ["lane-interleaving"], 1,
        "A handler finished a message while the handler of another class at the same node was stalled with work to do.";
    StalledChannelPassed = "channel/stalled-while-others-moved", ["lane-interleaving"], 1,
        "A frame was sent and delivered while another channel between the same two nodes was stalled.";
    ClockBack = "clock/stepped-back", ["skewed-clocks"], 1,
        "A wall clock was set to an earlier time.";
    BootClockCorrected = "clock/wrong-at-boot-corrected", ["skewed-clocks"], 1,
        "A wall clock that was wrong at boot was corrected.";
    BootBeforeEarlierLife = "clock/boot-before-earlier-life", ["skewed-clocks"], 1,
        "A node booted with its wall clock at an earlier time than at its previous boot.";
    StreamRetired = "stream/retired", ["skewed-clocks"], 1,
        "A stream was removed because everything that it had admitted had expired.";
    CustodyRefused = "custody/65th-delivery", ["custody-stall"], 1,
        "Mail was refused because custody was full.";
    CustodyFull = "custody/stall-begun", ["custody-stall"], 1,
        "Custody became full.";
    CustodyOver = "custody/stall-ended", ["custody-stall"], 1,
        "Custody was full, and then had room again.";
    CustodyExpired = "custody/expired", ["custody-stall"], 1,
        "Mail in custody expired before the application took it.";
    RedeliveredBelow = "custody/redelivered-below-window", ["custody-churn"], 1,
        "Mail in custody was dispatched again, though its sequence number lay below the window of its stream.";
    DiedBeforeTaking = "custody/died-before-taking", ["custody-churn"], 1,
        "A node crashed before the application had taken mail that was dispatched to it.";
    InboxShareMet = "inbox/share-met", ["mail-flood"], 1,
        "A new stream was refused because the relay inbox had used up its share of the table.";
    DelegationExpired = "delegation/expired-refused", ["skewed-clocks"], 1,
        "A transaction was refused because its delegation had expired by the clock of the node that verified it.";
    LinkWindowUsed = "link/window-used", ["link-generations"], 1_000,
        "A transaction was admitted by a window that its connection keeps in memory.";
    LinkGenerationEnded = "link/generation-ended-with-window", ["link-generations"], 500,
        "After a reconnect, a new window in memory admitted a transaction of a stream that the old connection had a window for.";
    LinkLocalRelayed = "link/relayed-copy-of-link-local", ["link-generations"], 500,
        "A transaction of the namespace came over a relay or a closed connection, and was judged by the window on disk.";
    SecondActRefused = "namespace/second-act-refused", ["link-generations"], 500,
        "The namespace received a payload that it had already acted on, and did not act again.";
    OtherEpochRefused = "namespace/other-epoch-refused", ["link-generations"], 1,
        "The namespace received a payload that was meant for it before its restart, and did not act on it.";
    DroppedAfterAdmission = "mailbox/dropped-after-admission", ["link-generations"], 1,
        "A transaction was admitted but not dispatched, because the mailbox of the application was full.";
    ReferenceSent = "reference/sent", ["reference-misses"], 1_000,
        "A frame was sent with a reference to a delegation instead of the delegation itself.";
    ReferenceResolved = "reference/resolved", ["reference-misses"], 1_000,
        "A receiver found the delegations that a frame referred to.";
    ReferenceDisclaimed = "reference/disclaimed", ["reference-misses"], 100,
        "A receiver had no room to keep a delegation and told the sender so.";
    ReferenceMissed = "reference/missed", ["reference-misses"], 1,
        "A frame was dropped because its receiver no longer kept a delegation that it referred to.";
    ChunksReassembled = "chunk/reassembled", ["chunked-transfers"], 1_000,
        "A message was reassembled from its chunks.";
    PartialExpired = "chunk/partial-expired", ["chunked-transfers"], 1,
        "A message expired while some of its chunks were missing.";
    TombstoneOverflow = "chunk/tombstone-overflow", ["chunked-transfers"], 1,
        "A tombstone of a reassembled message was evicted before it expired.";
    ClaimCut = "slots/claim-cut-by-another-flooder", ["origin-flood"], 500,
        "A new stream was refused at the fair share of its slot, which was smaller because another slot used the pool too.";
    PoolFull = "slots/pool-full", ["origin-flood"], 100,
        "A new stream was refused because the slots above their floors had used up the pool.";
    FloorCrossed = "slots/floor-crossed", ["origin-flood"], 500,
        "A slot went above its floor.";
    SelfShareMet = "slots/self-share-met", ["origin-flood"], 100,
        "An out-of-band signal was refused because the node had used up its own share of the table.";
    TableFull = "slots/table-full", ["sender-table-full"], 100,
        "A new stream was refused because the whole table was full.";
    SlotInheritedDirty = "slots/inherited-dirty", ["connection-rotation", "newcomer-after-rotation"], 500,
        "A new connection got a slot that was still charged with streams from before.";
    QuotaMessages = "quota/message-bound-met", ["quota-burst"], 500,
        "A message was refused because its origin had used up its quota of messages.";
    QuotaBytes = "quota/byte-bound-met", ["quota-burst"], 100,
        "A message was refused because its origin had used up its quota of bytes.";
    QuotaRecords = "quota/record-bound-met", ["quota-burst"], 100,
        "A message was refused because there was no room to keep a quota for its origin.";
    QuotaVictim = "quota/victim-evicted", ["quota-burst"], 100,
        "The quota record of a new origin replaced one that had recovered completely.";
    RelayedThrice = "ring/relayed-thrice", ["ring-churn"], 100,
        "A message took its fourth hop on the ring.";
    StaleHop = "ring/stale-hop", ["ring-churn"], 1_000,
        "A member forwarded a message by an outdated view of the ring.";
    LeftWithHandOff = "ring/left-with-hand-off", ["ring-churn"], 1_000,
        "A member left the ring and handed over what it was responsible for.";
    LeftWithoutHandOff = "ring/left-without-hand-off", ["ring-churn"], 1_000,
        "A member left the ring without telling the others.";
    Rejoined = "ring/rejoined", ["ring-churn"], 1_000,
        "A node that had left the ring joined it again, with its old store.";
    RetiredUnderWay = "ring/retired-under-way", ["ring-churn"], 20,
        "A working connection was closed with frames in flight.";
    SelfCharged = "ring/self-charged", ["ring-churn"], 1_000,
        "An out-of-band signal arrived, which counts towards the node's own share of the table.";
    MailHandedOff = "ring/mail-handed-off", ["ring-churn"], 100,
        "A member took over the mail of an absent node, because the ring had changed.";
    AdversaryRelayed = "ring/adversary-relayed", ["ring-churn"], 1_000,
        "A member relayed a frame of an attacker.";
    NoRoute = "ring/no-route", ["ring-churn"], 1_000,
        "A message was lost because no member nearer to its destination was known.";
    HopBudgetSpent = "ring/hop-budget", ["ring-churn"], 100,
        "A message was lost because it had used up its hops.";
    RecordRemoved = "store/record-removed", ["bad-records"], 700,
        "A record was removed, and the node reported it as missing when it opened its store.";
    MissingRefused = "store/missing-refused", ["bad-records"], 5_000,
        "A call was refused because the record of its stream was missing.";
    MarkerRemoved = "store/marker-removed", ["bad-records"], 250,
        "The marker of a record was removed, and the node created a marker again when it opened its store.";
    RecordRenamed = "store/record-renamed", ["bad-records"], 230,
        "A record took the file name of another, and the node reported a misfiled record when it opened its store.";
    RecordInUpperCase = "store/record-in-upper-case", ["bad-records"], 150,
        "A record's file name was changed to upper case, and the node reported a missing record when it opened its store.";
    RecordsSwapped = "store/records-swapped", ["bad-records"], 250,
        "Two record files were swapped, and the node reported a misfiled record when it opened its store.";
    RecordTruncated = "store/record-truncated", ["bad-records"], 700,
        "A record was truncated, and the node reported an undecodable record when it opened its store.";
    BitFlipped = "store/record-bit-flipped", ["bad-records"], 450,
        "A bit of a record was flipped, and the node reported an undecodable record when it opened its store.";
    RecordUnreadable = "store/record-unreadable", ["bad-records"], 230,
        "A sector of a record went bad, and the node reported an unreadable record when it opened its store.";
    ScanFailed = "store/scan-failed", ["bad-records"], 300 (swarm 150),
        "A node could not open its store because of an error of the disk.";
    BudgetLowered = "store/budget-lowered", ["bad-records"], 240,
        "A node could not open its store, because it held more than its lowered budget.";
    StoreRemoved = "store/store-removed", ["bad-records", "operator-clear", "hard-cutover"], 190 (swarm 120),
        "A store was removed, and its node found nothing when it opened it.";
    AdmittedAgain = "store/admitted-again-after-clear", ["operator-clear"], 1_000,
        "A message was admitted a second time after the receiver's record of its stream had been removed.";
    SenderBeganAgain = "store/sender-began-again-after-clear", ["operator-clear"], 1_300,
        "A sender signed sequence 0 again after the record of its stream had been removed.";
    RecordWithoutCharge = "store/record-without-charge", ["hard-cutover"], 1_400,
        "A node opened its store and reported a legacy record without a slot charge.";
    SharedSnapshot = "store/shared-snapshot", ["hard-cutover"], 700,
        "A node opened its store and reported the snapshot of all streams that an older build had written.";
    RetirementCut = "retirement/cut-by-a-death", ["retirement"], 370,
        "A node crashed before a batch that removes expired streams was durable.";
    RetirementUndone = "retirement/undone-with-its-batch", ["retirement"], 200,
        "A batch that removes expired streams failed.";
    RetiredBeganAgain = "retirement/began-again", ["retirement"], 8_000,
        "A stream that had been removed as expired admitted a transaction again.";
    TwoAtOnce = "allocator/two-at-once", ["two-allocators"], 1_000,
        "Two running copies of a node signed the same sequence number.";
    CustodyReset = "custody/stall-ended-by-reset", ["custody-stall-reset"], 900 (swarm 120),
        "Mail was admitted again after the store had been removed while custody was full.";
    CombinedSkew = "combined/skew", ["all-faults"], 500, "A node received honest traffic from a sender whose clock differed from its own by 100 ms or more.";
    CombinedLanes = "combined/lanes", ["all-faults"], 500, "A node received honest traffic while a stalled handler or channel held up other messages for it.";
    CombinedCrash = "combined/crash", ["all-faults"], 500, "A node crashed during a batch while it was receiving honest traffic.";
    CombinedFlood = "combined/flood", ["all-faults"], 500, "A node received honest traffic during an origin flood.";
    CombinedCustody = "combined/custody", ["all-faults"], 500, "A node received honest traffic during a custody stall.";
    CombinedSkewAndLanes = "combined/skew-and-lanes", ["all-faults"], 500, "Honest traffic met clock skew and a stalled channel or handler at one node.";
    CombinedSkewAndCrash = "combined/skew-and-crash", ["all-faults"], 500, "Honest traffic met clock skew and a mid-batch crash at one node.";
    CombinedSkewAndFlood = "combined/skew-and-flood", ["all-faults"], 500, "Honest traffic met clock skew and an origin flood at one node.";
    CombinedSkewAndCustody = "combined/skew-and-custody", ["all-faults"], 500, "Honest traffic met clock skew and a custody stall at one node.";
    CombinedLanesAndCrash = "combined/lanes-and-crash", ["all-faults"], 500, "Honest traffic met a stalled channel or handler and a mid-batch crash at one node.";
    CombinedLanesAndFlood = "combined/lanes-and-flood", ["all-faults"], 500, "Honest traffic met a stalled channel or handler and an origin flood at one node.";
    CombinedLanesAndCustody = "combined/lanes-and-custody", ["all-faults"], 500, "Honest traffic met a stalled channel or handler and a custody stall at one node.";
    CombinedCrashAndFlood = "combined/crash-and-flood", ["all-faults"], 500, "Honest traffic met a mid-batch crash and an origin flood at one node.";
    CombinedCrashAndCustody = "combined/crash-and-custody", ["all-faults"], 500, "Honest traffic met a mid-batch crash and a custody stall at one node.";
    CombinedFloodAndCustody = "combined/flood-and-custody", ["all-faults"], 500, "Honest traffic met an origin flood and a custody stall at one node.";
    CombinedMailRefused = "combined/mail-refused", ["all-faults"], 500, "Full custody refused mail while honest traffic met clock skew, a stalled channel or handler and an origin flood at that node.";
    CombinedAllFive = "combined/all-five", ["all-faults"], 500, "A node crashed during a batch while honest traffic met clock skew, a stalled channel or handler, an origin flood and a custody stall there.";
    // The code for what exceeds a limit of the engine runs only if a scenario reaches that limit, or attacks
    // bounded state while it exists. The invariant that models a limit counts its point.
    RetirementsAtLimit = "limit/retirements", ["spent-backlog"], 1_000, "An admission retired as many streams as it may, and more were spent.";
    SpentFillPool = "limit/retirements-at-full-pool", ["spent-backlog"], 10, "A new stream had room although spent streams, which its admission could not all retire, filled the pool.";
    SpentFillClaim = "limit/retirements-at-full-claim", ["spent-backlog"], 10, "A new stream had room although spent streams, which its admission could not all retire, filled its slot's share.";
    FilesOfBatch = "limit/files-of-batch", ["spent-backlog"], 1_000, "A batch wrote more records than a store writes at once.";
    FilesOfOpen = "limit/files-of-open", ["spent-backlog"], 300, "An open restored more records than a store reads at once.";
    CallsOfBatch = "limit/calls-of-batch", ["full-batch"], 1_000, "A call was refused because the next batch was full.";
    ControlBurst = "limit/control-burst", ["hostile-peers"], 300, "A control frame waited for another lane, because four had been sent in a row.";
    CopyOfMail = "limit/copy-of-mail-in-custody", ["custody-churn"], 500, "A copy of a mail arrived over a connection while the mail was in custody.";
    OpenBeyondBudget = "limit/open-beyond-budget", ["tight-budget"], 200, "A node restarted while its store exceeded its budget.";
    RetryQuota = "retry/quota", ["quota-burst"], 50, "A message arrived again after the quota had refused it.";
    RetryFailedBatch = "retry/failed-batch", ["quota-burst"], 50, "A message arrived again after its batch had failed.";
    RetryFullTable = "retry/full-table", ["chunked-transfers"], 50, "A message arrived again after it had found no room for its stream.";
    RetryLongQuota = "retry/long-quota", ["chunked-transfers"], 50, "A long message arrived again after the quota had refused it.";
    RetryLongFailedBatch = "retry/long-failed-batch", ["chunked-transfers"], 50, "A long message arrived again after its batch had failed.";
    RetryLongFullTable = "retry/long-full-table", ["chunked-transfers"], 50, "A long message arrived again after it had found no room for its stream.";
    RetryLongFullReassembly = "retry/long-full-reassembly", ["chunked-transfers"], 50, "A long message arrived after reassembly had had no room for one of its chunks.";
    RetryMailQuota = "retry/mail-quota", ["late-mail"], 50, "A mail was fetched again after the quota had refused it.";
    RetryMailFailedBatch = "retry/mail-failed-batch", ["tight-custody"], 50, "A mail was fetched again after its batch had failed.";
    RetryMailFullTable = "retry/mail-full-table", ["tight-custody"], 50, "A mail was fetched again after it had found no room for its stream.";
    RetryMailFullCustody = "retry/mail-full-custody", ["tight-custody"], 50, "A mail was fetched again after full custody had refused it.";
}

impl CoveragePoint {
    /// The coverage point of a crash during a batch. These points come first in the list, ordered by kind of
    /// crash, then by table (sender, receiver), then by phase. The index relies on the variants of `Death`
    /// and `BatchPhase` being in that same order.
    pub(super) const fn of_crash(crash_kind: Death, table: Table, phase: BatchPhase) -> Self {
        const TABLES: usize = 2;
        const PHASES: usize = BatchPhase::BeforeRelease as usize + 1;
        let is_receiver = matches!(table, Table::Receiver);
        let group = crash_kind as usize * TABLES + is_receiver as usize;
        Self::ALL[group * PHASES + phase as usize]
    }
}

/// Creates the monitors that count coverage points in one run.
pub(super) fn monitors() -> Vec<Box<dyn Monitor>> {
    vec![
        Box::new(single_events::SingleEvents),
        Box::new(restarts::Restarts::default()),
        Box::new(windows::Windows::default()),
        Box::new(slots::Slots::default()),
        Box::new(stores::Stores::default()),
        Box::new(stalls::Stalls::default()),
        Box::new(combined::Combined::default()),
        Box::new(retries::Retries::default()),
    ]
}
