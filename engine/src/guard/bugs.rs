//! The injected bugs of the guard.

crate::bugs::list! { BUILT_IN_PROTECTION "docs/guard.md";
    RestartGap "restart-gap" "Each restart raises every peer's stored floor by 1,000, so new messages are refused.";
    AcceptedFromBuffer "accepted-from-buffer" "A message is accepted while its record is still in a process buffer that is written every 500 ms.";
    FailedWriteAccepted "failed-write-accepted" "A message is accepted although its record could not be written.";
    FailedWriteRemembered "failed-write-remembered" "A message whose record could not be written is refused but remembered, so its retry is refused as a replay.";
    LocalFaultScored "local-fault-scored" "A sender is penalised for the receiver's own write failure or quarantine.";
    CounterInMemory "counter-in-memory" "After a restart a node numbers its messages from 1 again.";
    FirstSequenceZero "first-sequence-zero" "The first message gets sequence 0, which is not above any floor.";
    IssuedFromBuffer "issued-from-buffer" "Sequences are issued while their lease is still in a process buffer.";
    WallClockBarrier "wall-clock-barrier" "After a restart, messages with a timestamp before the restart are refused, ignoring clock skew.";
    OneSidedHorizon "one-sided-horizon" "The quarantine lasts only for the maximum message age and omits the allowed clock skew.";
    WaitEndsAtHorizon "wait-ends-at-horizon" "A quarantine ends at its deadline instead of after it, when the peer's last message is still fresh.";
    DamagedForEver "damaged-for-ever" "A peer whose record is damaged is never served again.";
    FloorNotRaised "floor-not-raised" "The floor is not raised when the oldest filter of accepted sequences is discarded.";
    FilterNeverRotates "filter-never-rotates" "The filter of accepted sequences is never rotated, so it saturates and reports new messages as replays.";
    UncertainReplayScored "uncertain-replay-scored" "A sender is penalised for a false positive of the filter, or for a late message after a restart.";
    NeverForgets "never-forgets" "Idle peers are never removed.";
    ForgetsUnsupported "forgets-unsupported" "An idle peer with an unsupported record version is removed, and then accepted as new.";
    ForgetsWaiting "forgets-waiting" "An idle peer is removed during its quarantine, and then accepted immediately.";
    PeerAgeUnchecked "peer-age-unchecked" "A guard accepts a configuration that removes idle peers while their messages are still fresh.";
    EarlierNumberTrusted "earlier-number-trusted" "A sequence stored by a legacy release is trusted as if the current release had stored it.";
    NewPeerProven "new-peer-proven" "An unknown peer that advertises a durable counter is accepted without a quarantine.";
    WaitEndsAtRestart "wait-ends-at-restart" "A restart ends the quarantine of a peer that is migrating to a durable counter.";
    OldCounterJudgesNew "old-counter-judges-new" "After a peer migrates to a durable counter, the floor of its old counter still applies.";
    ProvenByTime "proven-by-time" "A peer is accepted after its quarantine although its connection no longer advertises a durable counter.";
    ForgetsUnprovenPeer "forgets-unproven-peer" "The state of a peer with a durable counter is discarded if its connection does not advertise one.";
    KeyedBySpelling "keyed-by-spelling" "Each spelling of a sender's name has a window of its own, so a copy under another spelling is accepted.";
    LastRecordWins "last-record-wins" "If a peer has several records, the last one read replaces the others instead of being merged.";
    CountersMixed "counters-mixed" "Sequences from a peer's old and new counters are merged by taking the maximum.";
    WaitEndsAtFloorZero "wait-ends-at-floor-zero" "The end of a quarantine resets the peer's known floor to zero.";
    OwnNameAdmitted "own-name-admitted" "A node accepts its own messages as if they came from a peer.";
    StaleScored "stale-scored" "A stale or future-dated message is penalised as an invalid signature.";
    OneFlushAtATime "one-flush-at-a-time" "Messages are committed one at a time instead of sharing a flush.";
    DamagedWeakensUnsupported "damaged-weakens-unsupported" "A damaged record overrides the permanent refusal required by an unsupported record of the same peer.";
    UnknownRegimeTrusted "unknown-regime-trusted" "A record with an unknown counter regime is treated as having the default regime.";
}
