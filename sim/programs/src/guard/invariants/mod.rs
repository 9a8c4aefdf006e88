//! Lists the guard's invariants, injected bugs and tolerated deviations. Only `reference`, `standing`,
//! `journal`, `commit_cost` and `idle_peers` read the engine's reports; the other checkers read observed events and the disk.

mod acted_once;
mod blames_nobody;
mod commit_cost;
mod coverage;
mod durable_first;
mod history;
mod idle_peers;
mod journal;
mod journal_layout;
#[cfg(test)]
mod mechanism_tests;
mod new_numbers;
mod records;
mod reference;
mod shared_history;
mod standing;
#[cfg(test)]
mod tests;
mod true_refusal;
mod wait_ends;

pub(super) use coverage::COVERAGE;

use acted_once::ActedOnce;
use blames_nobody::BlamesNobody;
use commit_cost::CommitCost;
use durable_first::DurableFirst;
use groundhog_core::program::prelude::*;
use groundhog_core::world::liveness::space::SpaceCheck;
use idle_peers::IdlePeers;
use journal::Journals;
use new_numbers::NewNumbers;
use reference::Verdicts;
use shared_history::SharedHistory;
use standing::Standings;
use true_refusal::TrueRefusal;
use wait_ends::WaitEnds;

/// The number of calls in a full batch. A full batch refuses further ones as `not-durable`.
const BATCH_LIMIT: usize = 65_536;

/// The injected bugs, each with the invariant that detects it.
pub(super) const BUGS: &[(Bug, &str)] = &[
    (Bug::RestartGap, TrueRefusal::ID),
    (Bug::AcceptedFromBuffer, DurableFirst::ID),
    (Bug::FailedWriteAccepted, DurableFirst::ID),
    (Bug::FailedWriteRemembered, TrueRefusal::ID),
    (Bug::LocalFaultScored, BlamesNobody::ID),
    (Bug::CounterInMemory, NewNumbers::ID),
    (Bug::FirstSequenceZero, TrueRefusal::ID),
    (Bug::IssuedFromBuffer, DurableFirst::ID),
    (Bug::WallClockBarrier, TrueRefusal::ID),
    (Bug::OneSidedHorizon, ActedOnce::ID),
    (Bug::DamagedForEver, WaitEnds::ID),
    (Bug::UncertainReplayScored, BlamesNobody::ID),
    (Bug::KeyedBySpelling, ActedOnce::ID),
    (Bug::OwnNameAdmitted, ActedOnce::ID),
    (Bug::StaleScored, BlamesNobody::ID),
    (Bug::FloorNotRaised, ActedOnce::ID),
    (Bug::FilterNeverRotates, TrueRefusal::ID),
    (Bug::OneFlushAtATime, TrueRefusal::ID),
    (Bug::EarlierNumberTrusted, TrueRefusal::ID),
    (Bug::WaitEndsAtRestart, ActedOnce::ID),
    (Bug::OldCounterJudgesNew, TrueRefusal::ID),
    (Bug::ForgetsAhead, TrueRefusal::ID),
    (Bug::ForgetsUnprovenPeer, ActedOnce::ID),
    (Bug::ProvenByTime, WaitEnds::ID),
    (Bug::WaitEndsAtHorizon, Verdicts::ID),
    (Bug::NeverForgets, Verdicts::ID),
    (Bug::ForgetsUnsupported, Verdicts::ID),
    (Bug::ForgetsWaiting, Verdicts::ID),
    (Bug::PeerAgeUnchecked, Verdicts::ID),
    (Bug::NewPeerProven, Verdicts::ID),
    (Bug::LastRecordWins, Verdicts::ID),
    (Bug::CountersMixed, Verdicts::ID),
    (Bug::WaitEndsAtFloorZero, Verdicts::ID),
    (Bug::DamagedWeakensUnsupported, Verdicts::ID),
    (Bug::UnknownRegimeTrusted, Verdicts::ID),
    (Bug::JournalTruncatedAtDamage, ActedOnce::ID),
    (Bug::JournalStaleFramesAccepted, ActedOnce::ID),
    (Bug::JournalNoDirectoryFlush, DurableFirst::ID),
    (Bug::JournalFlushRetried, DurableFirst::ID),
    (Bug::JournalUnfenced, Journals::ID),
    (Bug::JournalMarkerTrusted, Journals::ID),
    (Bug::JournalUnknown, Verdicts::ID),
];

/// The guard's invariants, most severe first.
pub(super) fn all() -> Vec<Box<dyn Invariant>> {
    let history = SharedHistory::default();
    vec![
        judged(ActedOnce { history: history.clone() }),
        judged(TrueRefusal::new(history.clone())),
        judged(NewNumbers::default()),
        judged(DurableFirst::default()),
        judged(BlamesNobody::default()),
        judged(WaitEnds::new(history)),
        judged(Explained::default()),
        Box::<SpaceCheck<IdlePeers>>::default(),
        judged(Verdicts::default()),
        judged(Journals::default()),
        judged(Standings::default()),
        judged(CommitCost::default()),
    ]
}

/// The tolerated deviations.
pub(super) const DEVIATIONS: &[Deviation] = &[
    Deviation {
        id: "acted-again-after-rollback",
        means: "A lying flush or a restored backup lost the record of an accepted message, so a replay that was not yet stale was accepted.",
        invariants: &[ActedOnce::ID],
    },
    Deviation {
        id: "acted-again-after-clock-step",
        means: "The store lost a sender's record or its watermark, and a wall clock that stepped back or froze kept a message fresh beyond the quarantine or the sender's removal, so it was accepted again.",
        invariants: &[ActedOnce::ID],
    },
    Deviation {
        id: "number-used-again",
        means: "A lying flush or a restored backup lost a node's lease, so it reused the sequences in it and its new messages were refused as replays.",
        invariants: &[NewNumbers::ID, TrueRefusal::ID],
    },
    Deviation {
        id: "counted-from-one-again",
        means: "A legacy node restarted its counter at 1, or has just upgraded, so its new messages were refused as replays.",
        invariants: &[TrueRefusal::ID],
    },
    Deviation {
        id: "refused-late-after-restart",
        means: "A message was overtaken in flight and its receiver restarted before it arrived, so it is indistinguishable from a replay.",
        invariants: &[TrueRefusal::ID],
    },
    Deviation {
        id: "taken-for-copy",
        means: "A new message arrived after later ones and was refused as a replay. The Bloom filter of accepted sequence numbers gave a false positive, or the number was too old for the filter.",
        invariants: &[TrueRefusal::ID],
    },
    Deviation {
        id: "silent-after-failed-read",
        means: "No longer tolerated: a guard reads its lease again after a failed read. Scenarios and plans may still name it.",
        invariants: &["recovery/delivers"],
    },
];

#[test]
fn every_injected_bug_of_the_engine_is_listed() {
    let listed = Vec::from_iter(BUGS.iter().map(|(bug, _)| bug));
    assert!(groundhog_engine::guard::bugs::ALL.iter().all(|bug| listed.contains(&bug)));
}
