//! The injected bugs of the guard.

crate::bugs::list! { OWN "docs/guard.md";
    RestartGap "restart-gap" "After a restart the floor of each peer is 1,000 above the highest accepted sequence, and is stored so: each restart adds 1,000.";
    AcceptedFromBuffer "accepted-from-buffer" "A message is accepted while its record waits in a buffer of the process, which is written half a second later.";
    FailedWriteAccepted "failed-write-accepted" "A message is accepted although its record could not be written.";
    FailedWriteRemembered "failed-write-remembered" "A message whose record could not be written is refused, but remembered: when it is sent again, it is taken for a copy.";
    LocalFaultScored "local-fault-scored" "A sender is banned when this node cannot write its record, or makes it wait.";
    CounterInMemory "counter-in-memory" "After a restart a node numbers its messages from 1 again.";
    FirstSequenceZero "first-sequence-zero" "A node gives its first message the number 0, which is below every floor.";
    IssuedFromBuffer "issued-from-buffer" "Sequences are issued while the record that reserves them waits in a buffer of the process.";
    WallClockBarrier "wall-clock-barrier" "After a restart, messages are refused whose time is before it, although the clocks of two nodes differ.";
    OneSidedHorizon "one-sided-horizon" "What was accepted is taken for stale after the longest age alone, as if no clock were ahead.";
    WaitEndsAtHorizon "wait-ends-at-horizon" "A peer is served again at the end of its wait instead of after it, when its latest message is fresh for one more instant.";
    DamagedForEver "damaged-for-ever" "A peer whose record is damaged is never served again.";
    FloorNotRaised "floor-not-raised" "When the memory of the oldest accepted sequences is given up, the floor stays below them.";
    FilterNeverRotates "filter-never-rotates" "One filter takes all accepted sequences of a peer, until it takes most new ones for copies.";
    UncertainReplayScored "uncertain-replay-scored" "A sender is banned for a sequence that only seems to be used, or that came late after a restart.";
    NeverForgets "never-forgets" "Silent peers are remembered for ever.";
    ForgetsUnsupported "forgets-unsupported" "A silent peer is forgotten although its record was written by another release, and then served.";
    ForgetsWaiting "forgets-waiting" "A silent peer is forgotten while it has to wait, and then served at once.";
    PeerAgeUnchecked "peer-age-unchecked" "A guard opens although its times let it forget peers whose messages are still fresh.";
    EarlierNumberTrusted "earlier-number-trusted" "A number that was stored under earlier rules counts as if it had been stored under these.";
    NewPeerProven "new-peer-proven" "A peer without history is believed at once when it shows a durable counter.";
    WaitEndsAtRestart "wait-ends-at-restart" "A restart ends the wait of a peer that moves to a durable counter.";
    OldCounterJudgesNew "old-counter-judges-new" "When a peer has moved to a durable counter, the numbers of the old one still count against it.";
    ProvenByTime "proven-by-time" "A peer that has waited is served although its connection no longer shows a durable counter.";
    ForgetsUnprovenPeer "forgets-unproven-peer" "A peer with a durable counter is forgotten when its connection does not show one.";
    KeyedBySpelling "keyed-by-spelling" "Each spelling of a sender's name has a window of its own, so a copy under another spelling is accepted.";
    LastRecordWins "last-record-wins" "Of several records of one peer, the one that is read last counts.";
    CountersMixed "counters-mixed" "Of numbers out of two counters of one peer, the higher one counts for both.";
    WaitEndsAtFloorZero "wait-ends-at-floor-zero" "When a peer has waited, the number that is known of it is given up, too.";
    OwnNameAdmitted "own-name-admitted" "A node that hears its own messages judges itself like a peer.";
    StaleScored "stale-scored" "An old message, or one ahead of this node's clock, counts as an invalid signature.";
    OneFlushAtATime "one-flush-at-a-time" "Each message waits until the messages before it are durable, whoever sent them.";
    DamagedWeakensUnsupported "damaged-weakens-unsupported" "A damaged record beside one of another release ends the refusal that the other one demands.";
    UnknownRegimeTrusted "unknown-regime-trusted" "A record whose kind of counter is unknown counts as if nothing had been said of it.";
}
