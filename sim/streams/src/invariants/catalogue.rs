//! The table of all streams invariants, with the injected bugs that each must detect. Every injected bug is
//! assigned to one outcome invariant, and to at most one mechanism invariant.

use super::prelude::Monitor;
use super::*;
use crate::conformance::Component;
use groundhog_core::invariants::of_world::{READY, REST};
use groundhog_core::invariants::{About, NoPanic, NoThread};
use groundhog_core::world::liveness::space::SPACE;
use groundhog_engine::bugs::Bug;

/// One invariant of the catalogue.
#[derive(Clone, Copy)]
pub struct Entry {
    /// The invariant's id, kind and statement.
    pub about: About,
    /// Creates its monitor for one run. It has none if a reference model in `conformance` checks it.
    pub build: Option<fn() -> Box<dyn Monitor>>,
    /// The injected bugs that it must detect in the self-test. Other bugs may violate it too.
    pub detects: &'static [Bug],
}

/// Builds `INVARIANTS` and an `ID` constant for each monitor. An entry has one of four forms:
///
/// - `module::Type, Kind, "id", "statement", detects BugA BugB;`, in which the `detects` part is optional.
/// - `module::Type = ABOUT, detects BugA BugB;`, for an invariant that another protection has too.
/// - `universal::UniversalMonitor<Type>;`, for a protection-independent invariant, which supplies its own id
///   and statement.
/// - `[Component], "statement", detects BugA BugB;`, for a mechanism that a reference model checks.
macro_rules! invariants {
    ($(
        $($file:ident::$Invariant:ident $(<$Universal:ident>)? $(= $about:ident, detects $($shared_bug:ident)+)?
            $(, $kind:ident, $id:literal, $states:literal $(, detects $($bug:ident)+)?)?)?
        $([$Component:ident], $rule:literal $(, detects $($component_bug:ident)+)?)?;
    )*) => {
        /// Every invariant, outcome invariants first.
        pub const INVARIANTS: &[Entry] = &[$(
            $(Entry {
                // Each form of entry expands exactly one of these parts.
                about: $($Universal::ABOUT)? $($about)? $(About { id: $id, kind: InvariantKind::$kind, states: $states })?,
                build: Some(|| Box::<$file::$Invariant $(<$Universal>)?>::default()),
                detects: &[$($(Bug::$shared_bug),+)? $($($(Bug::$bug),+)?)?],
            })?
            $(Entry {
                about: About { id: Component::$Component.invariant(), kind: InvariantKind::Mechanism, states: $rule },
                build: None,
                detects: &[$($(Bug::$component_bug),+)?],
            })?,
        )*];

        $($($(
            impl $file::$Invariant {
                /// The invariant's id.
                #[allow(dead_code, reason = "only tests name the private invariants")]
                pub const ID: &'static str = $id;
            }
        )?)?)*
    };
}

invariants! {
    at_most_once::AtMostOnce, Outcome, "streams/at-most-once",
        "A node dispatches each transaction at most once, across crashes and restarts. Only mail in custody, which the application has \
         not taken yet, may be dispatched again.",
        detects MemoryStoreAfterRestart RequestRunsUnadmitted VolatileWindowForRelayedCopies VolatileWindowForUndeclared
            TombstonesInsteadOfWindow WatermarkInMemory;
    honest::Honest, Outcome, "streams/honest",
        "A message that no node has acted on is not a duplicate, and mail that a carrier holds arrives. No copy of it is refused as \
         a replay, as a fork or as stale, dropped silently, or deleted at its carriers, unless the design allows that loss.",
        detects OneStreamForAllClasses ClassSpreadOverChannels LaneWindow64 ChunkEnvelopesAdmitted DrainPassesRefusedMail
            TombstoneBeforeAdmission DrainWaitsForEachMail;
    one_digest::OneDigest, Outcome, "streams/one-digest",
        "A sequence number is never used for two different transactions, even after a restart.",
        detects KeyedByDelegatee LeaseWrittenAfterExposure ResumedAtLastUsed;
    old_or_new::OldOrNew, Outcome, "streams/old-or-new",
        "After a crash, each record is complete and holds its old or its new value, never one older than a result that was already returned.",
        detects NoFlushBeforeRename NoDirectoryFlush AncestorsNotFlushed FailedFlushRetried EarlyRelease CustodyNotUndone;
    verdict::Verdict, Outcome, "streams/verdict",
        "A verdict depends only on the sequence number, the digest and the window of the stream, never on \
         timestamps. An admission that failed has no effect on later verdicts.",
        detects PartialUndo CancelledCallerBreaksOrder NeverRetired RetiredTooEarly ListingErrorSkipped;
    refusal_true::RefusalTrue, Outcome, "streams/refusal-true",
        "A transaction is refused as replay, fork or stale only after the record behind that verdict is durable, so that no power \
         failure can change it.",
        detects EarlyReleaseOfRefusals;
    refusals_change_nothing::RefusalsChangeNothing, Outcome, "streams/refusals-change-nothing",
        "A refused transaction leaves no trace in the record of its stream.";
    available::Available, Outcome, "streams/available",
        "A stream is refused as unavailable only if its record is damaged or missing. A new stream is \
         refused for lack of room only if a limit is reached. A transaction is refused as spent only if no \
         copy of it can still be valid, and as forgotten only after a retention or a need for room.",
        detects RetiredAtOnce;
    conservation::Conservation, Outcome, "streams/conservation",
        "Every message is dispatched, held as mail, or lost for exactly one known cause.";
    delivered::Delivered, Outcome, "streams/delivered",
        "A message that is sent after all faults have ended is dispatched before the run ends, unless a permitted cause, such as a \
         refusal or a disk full of live records, prevents it.";
    stalled_class::StalledClass, Outcome, "streams/stalled-class",
        "A stalled channel delays only the classes that use it. A stalled handler delays only the classes that share a channel with its own class.";
    origin_rate::OriginRate, Outcome, "streams/origin-rate",
        "No origin gets more messages through than its quota allows, and a message is refused for its quota only when the quota is used \
         up.",
        detects QuotaNotUndone QuotaClockBeforeLock RelayedLimitDelegated RejectionChargesQuota;
    slots::Slots, Outcome, "streams/slots",
        "Each connection has a slot, and a flood of new streams fills only the slots that it comes through. \
         Above its floor, a slot may use only its fair share: the pool divided by the number of slots that \
         are above their floors. No limit of the table is exceeded. A new connection gets the free slot with \
         the fewest streams.",
        detects LimitPerTableOnly AnyFreeSlot InboxAndSelfMerged PoolTotalNotEnforced FairClaimNotEnforced ChargesNotRebuilt
            ExistingStreamRecharged;
    refusal_ends::RefusalEnds, Outcome, "streams/refusal-ends",
        "Refusals for lack of room end once enough old streams are spent. A new stream is not refused for \
         lack of room if its slot has fewer unspent streams than its floor. The same holds for the relay \
         inbox below config.inbox_share, and for signalling below config.self_share.";
    relay_unchanged::RelayUnchanged, Outcome, "streams/relay-unchanged",
        "A node that only relays a stream keeps no record of it and runs none of its messages.",
        detects RelayHeaderTrusted HopAdmits;
    mail::Mail, Outcome, "streams/mail",
        "A node stores mail on carriers only after it has admitted that mail. An application takes each mail \
         at most once. Mail that has not been taken is still at a carrier or in custody, has expired, or was \
         lost for one known cause.",
        detects CustodyNeedsReplay NoCustody CustodyDroppedOnAbsentCarrier RelayInboxEvicts MailHeldUnadmitted SingleCopyRelayInbox;
    stall_ends::StallEnds, Outcome, "streams/stall-ends",
        "Custody holds at most config.custody_entries mails, 64 by default. When it is full, new mail is \
         refused only until one of them is taken or expires. A mail expires from custody after at most \
         config.transaction_lifetime_ms plus 7 days and 12 seconds.";
    store_limits::StoreLimits, Outcome, "streams/store-bounds",
        "A store holds no more records than its two tables, apart from retired ones and those whose removal a failed flush \
         and a power failure have undone. It holds no more bytes than its budget, apart from the files of removed records and \
         unfinished batches, which a crash can leave. A record that is still needed is never removed to make room.";
    markers::Markers, Outcome, "store/markers",
        "Each record has a marker file, so that a lost record is noticed. The marker is created only after \
         the record is durable. It becomes durable itself when the next batch commits or the store is next \
         opened.",
        detects OneFlushForMarkerAndRecord MarkBeforeFlushAtOpen MarkerTrustedAfterFailedFlush RecordRemovedBeforeMarker
            UnmarkedRecordTrusted DurableBatchMarkersTrusted;
    bad_records::BadRecords, Outcome, "streams/bad-records",
        "A record that is incomplete, unreadable, misfiled, invalid or missing makes only its own stream unavailable, and is kept as it \
         is. Other streams are not affected, and the store is read only once, when it is opened.",
        detects BadRecordFailsTheStore LostRecordBeginsAnew UndecodableRecordDiscarded MisfiledRecordServed VanishedRootRecreated;
    authentic::Authentic, Outcome, "streams/authentic",
        "A transaction never reaches admission if the signature of its origin, its last hop or its delegation is forged.";
    store_required::StoreRequired, Outcome, "streams/store-required",
        "A node without a store refuses every reservation and admission. No other node refuses for lack of a store.";
    space::Space = SPACE, detects FullDiskKeepsExpired OpenNeedsSpace;
    universal::UniversalMonitor<NoPanic>;
    universal::UniversalMonitor<NoThread>;
    link_local::LinkLocal, Outcome, "streams/link-local",
        "For link-local traffic, each connection keeps its own replay window in memory. Its verdicts depend \
         only on the traffic of that connection, and it lets each transaction through at most once.",
        detects VolatileWindowOutlivesLink;
    namespace_once::NamespaceOnce, Outcome, "streams/namespace-once",
        "A namespace that does its own replay protection acts on each payload at most once, however often it arrives and across \
         restarts.",
        detects NamespaceForgetsAtRestart;
    reference_resolves::ReferenceResolves, Outcome, "links/reference-resolves",
        "Instead of repeating a delegation that was sent before, a frame may carry a reference to it. The \
         receiver can resolve that reference if the frame was in flight for less than 50 s, however long it \
         then waits in its lane.",
        detects ReferenceTableLru ReferencesResolvedAtDequeue;
    arrival_order::ArrivalOrder, Outcome, "links/arrival-order",
        "The frames of one lane are admitted in the order in which they arrived: none is held back and admitted later.",
        detects MissedFrameHeld;
    chunks::Chunks, Outcome, "streams/chunks",
        "A message that is sent in chunks is dispatched exactly as it was sent, and only once. Messages with missing chunks use limited \
         memory.";
    counters::Counters, Outcome, "streams/counters",
        "A node's counters agree with the results that it returned to its callers. A call whose batch fails \
         is counted once, as a persistence failure, and in no other counter.",
        detects FailedBatchStaysCounted;
    release::Release, Mechanism, "commit/release",
        "A result is returned only after everything that it depends on is durable. This includes refusals, reservations that write \
         nothing themselves, and the records that an open restores.",
        detects NoFlushBeforeRename NoDirectoryFlush AncestorsNotFlushed FailedFlushRetried EarlyRelease EarlyReleaseOfRefusals
            UnmarkedRecordTrusted;
    two_batches::TwoBatches, Mechanism, "commit/two-batches",
        "A transition waits for at most two batches: the one that is being written, and its own.";
    undo_digest::UndoDigest, Mechanism, "commit/undo-digest",
        "After a failed batch, the engine's tables match its last durable records, and its quotas are as if the transitions that failed \
         had never happened.",
        detects PartialUndo CustodyNotUndone;
    lease::Lease, Mechanism, "streams/lease",
        "A node sends a signed transaction only after its sequence number is reserved on disk. One write reserves at least 64 numbers, \
         and a crash skips at most 64.",
        detects LeaseWrittenAfterExposure ResumedAtLastUsed;
    [Scheduler],
        "A connection whose send buffer has room sends a frame exactly when its lane has credit and room in its window of 8 transfers. Control goes first, \
         except after 4 of its frames in a row, and the other classes take turns. False acknowledgements and excess credit are refused.",
        detects ClassSpreadOverChannels LaneWindow64;
    [References],
        "A sender refers to a delegation exactly while it holds a lease for it. A receiver evicts one only if its table is full and \
         the delegation was unused for 75 seconds. Neither table exceeds its size.",
        detects ReferenceTableLru;
    [Reassembly],
        "A chunk is refused or ignored exactly when it is invalid, repeated or exceeds a limit. Completed and expired messages free \
         all of their memory, and the chunks of departed peers keep no connected peer out.",
        detects DepartedChunksKept TombstoneBeforeAdmission;
    [Framing],
        "A malformed frame, chunk or mail is rejected for its defect before admission. A well-formed frame is never rejected as \
         malformed, a relay never rejects one as misaddressed, and a rejected frame returns its credit.";
    [Namespace],
        "The reference namespace numbers its payloads consecutively, and acts on exactly those that are new, within its window of 64 \
         and addressed to its current epoch. Starting an epoch leaves no file open, and the epoch never exceeds the number \
         of boots.";
    [RelayInbox],
        "A carrier keeps the newest 64 mails of each inbox until they are fetched or expire, and refuses mail exactly when its budget \
         would be exceeded. A running node dispatches the mail that it admits, and does not admit it again while it waits to be taken.",
        detects RelayInboxEvicts;
    tables::Tables, Mechanism, "streams/tables",
        "Every reservation, admission and take matches an exact model of the tables and of custody. A call is refused exactly when a \
         limit is reached, spent streams and mail are removed only after their retention or for their room, a failed batch leaves no \
         trace, the reported usage is correct, a result names the records that it depends on, and no batch ends before its watermark is durable.",
        detects WatermarkInMemory RetiredAtOnce;
    restore::Restore, Mechanism, "streams/restore",
        "When a store is opened, each bad record is reported once, in order of name. The reason for an invalid value is the true one.";
    // This invariant reads the engine's own reports. They stay consistent under every quota bug except
    // `QuotaNotUndone`, so only `streams/origin-rate` detects the rest.
    quota::Quota, Mechanism, "streams/quota",
        "Quotas work as exact token buckets: a refused message uses nothing, a failed batch gives back what it used, and the clock \
         never goes back.",
        detects QuotaNotUndone;
    quota_charges::QuotaCharges, Mechanism, "streams/quota-charges",
        "Exactly the admitted transactions are charged: to their origin and class, for the length of their data, by the node's \
         monotonic clock. Only a declared namespace on its origin's own connection skips the message limit.";
    [Verification],
        "A frame or mail is admitted, forwarded or rejected exactly as its signed fields and the node's clock require. Mail is \
         judged as of its hold time. A relay changes only the hop's signature.";
    [Evidence],
        "Every fork comes with evidence that the node has signed and that names both transactions. A third party can verify it, \
         and rejects it if it was altered.";
    [Pipeline],
        "A lane takes its next frame without waiting for the disk, so that admissions share a batch, but reassembles nothing \
         while it holds 4 MiB of long messages beside the longest. Each admission is attributed to the connection that delivered it. An idle node has released every frame.";
    [MailDrain],
        "A pass over the relay inbox tries every mail that is due, unless the node's custody is full or a limit refuses the mail's stream. Any other refusal, and each mail that is not due, \
         lets at most one more mail of its stream wait. Mail is retried only after a failed commit. A pass deletes exactly the mail that can never be delivered. An idle node has finished every pass and every take.";
    [Defaults],
        "The engine's default configuration and its fixed limits have their documented values.";
    directory::Directory, Mechanism, "store/directory",
        "After a durable batch without disk errors, the directory holds exactly the records that durable batches wrote, each in its \
         latest version and with its marker. Nothing of a failed batch remains. A clean shutdown writes every pending change. \
         Batch numbers rise, also across restarts. A batch's flush makes earlier markers durable, and the removal of its own. \
         The note lists every file that a batch changes, and none that an earlier flush has made durable.",
        detects MarkerTrustedAfterFailedFlush RecordRemovedBeforeMarker;
    cost::Cost, Mechanism, "commit/cost",
        "A batch writes only changed records, each with one write and one flush, up to 32 at a time by default, and flushes the directory \
         once. It may also write the store's note once, store a watermark that is not durable yet, and first flush the removal of files that failed batches have left. \
         If it fails, it may flush the directory once more. It starts as soon as the disk is free, and returns its results as soon as it \
         is durable. A running node reads nothing. A call is refused as overloaded exactly when its batch has 65,536 entries. \
         On a healthy disk, a batch fails if and only if it would leave the store beyond its budget. After an undisturbed history, an open \
         rewrites only the records that recent batches have listed in the note. It flushes them before it writes a marker. A repair writes only the \
         markers that an error has made uncertain.";
}

/// Looks up an invariant by its id.
#[cfg(test)]
pub fn by_id(id: &str) -> Option<&'static Entry> {
    INVARIANTS.iter().find(|invariant| invariant.about.id == id)
}

/// Every invariant with its monitor for one run.
pub(crate) fn build_all() -> Vec<(About, Option<Box<dyn Monitor>>)> {
    INVARIANTS.iter().map(|entry| (entry.about, entry.build.map(|build| build()))).collect()
}

/// The outcome invariant of an injected bug, if the world checks that itself.
fn detector_in_world(bug: Bug) -> Option<&'static str> {
    let detectors = [(Bug::LeftoversBlockTheOpen, READY.id), (Bug::DepartedChunksKept, REST.id)];
    detectors.into_iter().find(|(detected, _)| *detected == bug).map(|(_, invariant)| invariant)
}

/// The invariants that detect an injected bug: its outcome invariant, and its mechanism invariant if there is
/// one.
pub fn detected_by(bug: Bug) -> (&'static str, Option<&'static str>) {
    let first_detector = |kind| {
        let detects = |entry: &&Entry| entry.about.kind == kind && entry.detects.contains(&bug);
        INVARIANTS.iter().find(detects).map(|entry| entry.about.id)
    };
    let outcome = first_detector(InvariantKind::Outcome).or(detector_in_world(bug));
    let outcome = outcome.unwrap_or_else(|| unreachable!("{}: no invariant is named for it", bug.id()));
    (outcome, first_detector(InvariantKind::Mechanism))
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_engine::host::observe::commit::CommitKind;
    use groundhog_engine::streams::events::EngineKind;

    #[test]
    fn every_invariant_has_a_unique_id_and_a_statement() {
        for (index, entry) in INVARIANTS.iter().enumerate() {
            assert!(entry.about.id.contains('/') && !entry.about.states.is_empty(), "{}", entry.about.id);
            assert!(
                INVARIANTS[index + 1..].iter().all(|other| other.about.id != entry.about.id),
                "{}",
                entry.about.id
            );
            assert_eq!(by_id(entry.about.id).map(|entry| entry.about.states), Some(entry.about.states));
        }
    }

    #[test]
    fn outcome_invariants_read_nothing_that_an_engine_reports() {
        for entry in INVARIANTS.iter().filter(|entry| entry.about.kind == InvariantKind::Outcome) {
            // A refused write never reaches the disk, so only the engine can report its size.
            if entry.about.id == SPACE.id {
                continue;
            }
            // The engine reports the commit kinds and the engine kinds, so the checker must read none of
            // them.
            let reads = entry.build.expect("only mechanisms have a reference model")().reads();
            let commit = CommitKind::ALL.iter().map(|kind| *kind as u8);
            let engine = EngineKind::ALL.iter().map(|kind| *kind as u8);
            let reported = commit.chain(engine).find(|number| reads.holds(*number));
            assert_eq!(reported, None, "{}", entry.about.id);
        }
    }

    #[test]
    fn every_bug_is_detected_by_one_outcome_invariant_and_at_most_one_mechanism_invariant() {
        for bug in [groundhog_engine::store::bugs::ALL, groundhog_engine::streams::bugs::ALL].concat() {
            let count_detectors = |kind: InvariantKind| {
                let of_kind = INVARIANTS.iter().filter(|entry| entry.about.kind == kind);
                of_kind.filter(|entry| entry.detects.contains(&bug)).count()
            };
            let outcome =
                count_detectors(InvariantKind::Outcome) + usize::from(detector_in_world(bug).is_some());
            let mechanism = count_detectors(InvariantKind::Mechanism);
            assert!(outcome == 1 && mechanism <= 1, "{}: {outcome}, {mechanism}", bug.id());
        }
    }
}
