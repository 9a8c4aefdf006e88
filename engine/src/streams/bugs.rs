//! The injected bugs of streams.
//!
//! The list begins with the range of bits that it uses in `Bugs`, and the manual page that describes the
//! correct behaviour. Each line then has a bug's constant in `Bug`, its id for `--bug`, and its summary.

crate::bugs::list! { BUILT_IN_PROTECTION "docs/streams.md";
    OneStreamForAllClasses "one-stream-for-all-classes" "All message classes share one stream, because the class is missing from the stream key.";
    ClassSpreadOverChannels "class-spread-over-channels" "Frames of one class are spread over several channels, so they can overtake each other.";
    LaneWindow64 "lane-window-64" "A lane may have 64 transfers in flight instead of 8, with as much receive credit.";
    KeyedByDelegatee "keyed-by-delegatee" "A stream belongs to the delegated key that signs, not to the account behind that key.";
    LeaseWrittenAfterExposure "lease-written-after-exposure" "Sequence numbers are handed out before their reservation is durable.";
    ResumedAtLastUsed "resumed-at-last-used" "The record holds the last used sequence number instead of the last reserved one, and a restart continues there.";
    NeverRetired "never-retired" "Expired streams are never removed from the table.";
    RetiredTooEarly "retired-too-early" "A stream is removed as soon as its transactions expire, without waiting for slow clocks or for mail that is still held.";
    CustodyNeedsReplay "custody-needs-replay" "Mail in custody is delivered again only if the replay window still recognises it.";
    NoCustody "no-custody" "Mail from the relay inbox is admitted without being put into custody.";
    CustodyDroppedOnAbsentCarrier "custody-dropped-on-absent-carrier" "When a node can read no carrier, it drops from custody the mail that it did not read.";
    CustodyNotUndone "custody-not-undone" "When a batch fails, the mail that it put into custody stays there.";
    RelayInboxEvicts "relay-inbox-evicts" "A full carrier deletes its oldest mail instead of refusing new mail.";
    SingleCopyRelayInbox "single-copy-relay-inbox" "Mail is held by one carrier instead of three.";
    LimitPerTableOnly "bound-per-table-only" "New streams are limited only by the table's capacity, not by their introducer's share.";
    AnyFreeSlot "any-free-slot" "A new connection takes the first free slot instead of the one with the fewest streams.";
    InboxAndSelfMerged "inbox-and-self-share-merged" "Mail and the node's own signalling use one common share of the table instead of one each.";
    PoolTotalNotEnforced "pool-total-not-enforced" "Each slot is held to its fair share of the pool, but all together may exceed the pool.";
    ChargesNotRebuilt "charges-not-rebuilt-at-restart" "After a restart, the streams found in the store are charged to no slot.";
    ExistingStreamRecharged "existing-stream-recharged" "A stream is charged to the introducer of its latest transaction instead of its first.";
    QuotaClockBeforeLock "quota-clock-before-lock" "The quota uses the time at which a transaction was verified, not the time at which it is admitted.";
    QuotaNotUndone "quota-not-undone" "When a batch fails, its transactions stay charged to the quota.";
    RelayedLimitDelegated "relayed-message-limit-delegated" "Application messages that come through a relay skip the message quota.";
    RejectionChargesQuota "rejection-charges-quota" "Transactions that are refused as replay, fork or stale are charged to the quota of their origin.";
    BadRecordFailsTheStore "bad-record-fails-the-store" "One bad record makes every stream unavailable.";
    VolatileWindowForRelayedCopies "volatile-window-for-relayed-copies" "A transaction of a namespace with its own replay protection is checked against a window in memory even if a relay brought it.";
    VolatileWindowForUndeclared "volatile-window-for-undeclared-namespaces" "All application transactions that come straight from their origin are checked only against a window in memory, not just those of a namespace with its own replay protection.";
    VolatileWindowOutlivesLink "volatile-window-outlives-link" "When a peer connects again, the window in memory of its first connection is used again.";
    NamespaceForgetsAtRestart "namespace-forgets-at-restart" "A namespace with its own replay protection forgets at every restart what it has acted on.";
    MissedFrameHeld "missed-frame-held" "A frame that refers to an unknown delegation is held until the delegation comes again, and is then delivered late.";
    ReferenceTableLru "reference-table-lru" "A receiver evicts the least recently used delegation even if frames in flight still refer to it.";
    ReferencesResolvedAtDequeue "references-resolved-at-dequeue" "References to delegations are looked up when a frame leaves the queue of its lane, not when it arrives.";
    ChunkEnvelopesAdmitted "chunk-envelopes-admitted" "Each chunk of a message is admitted and charged like a transaction of its own.";
    TombstonesInsteadOfWindow "tombstones-instead-of-window" "A message reassembled from chunks is dispatched without being admitted.";
    FailedBatchStaysCounted "failed-batch-stays-counted" "Refusals that failed with their batch stay counted, although no caller received them.";
    RelayHeaderTrusted "relay-header-trusted" "A message signed for another node is dispatched without admission if its unsigned relay header names this node.";
    HopAdmits "hop-admits" "A relay admits the transactions that it forwards, and charges their origin's quota.";
    RequestRunsUnadmitted "request-runs-unadmitted" "A ring lookup is dispatched at its final node without admission, because it was signed for its first hop.";
    MailHeldUnadmitted "mail-held-unadmitted" "Mail for an absent node is held without being admitted by its holder.";
    FairClaimNotEnforced "fair-claim-not-enforced" "All slots together are held to the pool, but one slot may take more than its fair share of it.";
}
