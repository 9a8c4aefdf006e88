//! What the guard reports beside what every store does.
//!
//! Promise: what is judged under the lock is reported there, in the order in which it happened. Nothing here refers to anything:
//! an event stands for itself.

use super::conduct::{Standing, Violation};
use super::regime::Regime;
use super::window::Place;
use crate::host::observe::{BatchNumber, Encode, RecordName, Reported, TransitionNumber, Whose};
use crate::identity::Did;
use crate::units::Sequence;
use std::fmt;

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// It is accepted, once that is durable.
    Accepted(Place),
    /// It is refused; `reason` in kebab case.
    Refused {
        /// The typed error's name.
        reason: &'static str,
    },
}

crate::events! {
    /// One thing that the guard of a node reports.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    GuardEvent,
    /// The kinds of [`GuardEvent`]s.
    GuardKind;

    /// A message was judged by its sender's window, under the lock. `staged` is the batch that writes the sender's record, if
    /// anything is written.
    Judged = 33 "judge" {
        transition: TransitionNumber,
        from: Did,
        sequence: Sequence,
        decision: Decision,
        staged: Option<BatchNumber>,
    };
    /// A message is refused without a window's word: before one was asked, or because its answer is not durable. `peer` is the
    /// sender, or the neighbour that handed the message over, where it shows no sender; `reason` the typed error's name.
    Dropped = 40 "drop" { peer: Did, sequence: Sequence, reason: &'static str, };
    /// Sequences `first..=last` of this node were reserved, and are issued once `lease`, the last that the record covers, is
    /// durable. `staged` is the batch that writes the record, unless the lease covers them already.
    Reserved = 41 "reserve" {
        transition: TransitionNumber,
        first: Sequence,
        last: Sequence,
        lease: Sequence,
        staged: Option<BatchNumber>,
    };
    /// A peer was restored from its records, which may not tell who it is. Nothing up to `floor` is accepted from it; `regime`
    /// is what is believed of its counter. Reported for each, before the store says that it is open.
    Restored = 42 "restore" { record: RecordName, peer: Option<Did>, floor: Sequence, regime: Regime, hold: Hold, };
    /// A peer says that its counter is durable now: its numbers up to `highest` are given up, and it has to wait.
    Migrates = 43 "migrate" { transition: TransitionNumber, peer: Did, highest: Sequence, };
    /// A silent peer is forgotten, from whom `highest` was accepted. Reported before the transition during which that happens.
    Forgotten = 44 "forget" { transition: TransitionNumber, record: RecordName, highest: Sequence, };
    /// A peer's score is lowered. `standing` is what it means now.
    Scored = 45 "score" { peer: Did, violation: Violation, standing: Standing, };
}

/// Whether a peer is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Hold {
    /// It is.
    None,
    /// Not until everything that was accepted from it is stale.
    Quarantine,
    /// Not by this release.
    Unsupported,
}

impl Reported for GuardEvent {
    fn say(&self, out: &mut dyn fmt::Write, whose: Whose<'_>) -> fmt::Result {
        match *self {
            Self::Judged { transition, from, sequence, decision, staged } => {
                write!(out, "{}#{sequence}: {decision}", from.named(whose))?;
                write_commit(out, transition, staged)
            }
            Self::Dropped { peer, sequence, reason } => {
                write!(out, "{}#{sequence}: {reason}", peer.named(whose))
            }
            Self::Reserved { transition, first, last, lease, staged } => {
                write!(out, "#{first}")?;
                if last != first {
                    write!(out, " to #{last}")?;
                }
                write!(out, " in a lease up to #{lease}")?;
                write_commit(out, transition, staged)
            }
            Self::Restored { record, peer, floor, hold, .. } => {
                let peer =
                    peer.map_or_else(|| format!("record {}", record.short()), |peer| peer.named(whose));
                write!(out, "{peer} with floor #{floor}")?;
                match hold {
                    Hold::None => Ok(()),
                    Hold::Quarantine => out.write_str(", quarantined"),
                    Hold::Unsupported => out.write_str(", written by another release"),
                }
            }
            Self::Migrates { peer, highest, .. } => {
                write!(out, "{} to a durable counter, #{highest} is given up", peer.named(whose))
            }
            Self::Forgotten { record, highest, .. } => {
                write!(out, "the silent peer of record {}, highest #{highest}", record.short())
            }
            Self::Scored { peer, violation, standing } => {
                write!(out, "{} for {}: {}", peer.named(whose), violation.id(), standing.id())
            }
        }
    }
}

fn write_commit(
    out: &mut dyn fmt::Write,
    transition: TransitionNumber,
    staged: Option<BatchNumber>,
) -> fmt::Result {
    write!(out, ", transition {}", transition.0)?;
    staged.map_or(Ok(()), |batch| write!(out, ", batch {}", batch.0))
}

impl fmt::Display for Decision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Accepted(Place::Advance) => f.write_str("accepted"),
            Self::Accepted(Place::Late) => f.write_str("accepted late"),
            Self::Refused { reason } => write!(f, "refused: {reason}"),
        }
    }
}

impl Encode for Decision {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Accepted(place) => (1 + *place as u8).encode(out),
            Self::Refused { reason } => (0_u8, *reason).encode(out),
        }
    }
}

crate::encoded! {
    byte Regime: |regime| *regime as u8;
    byte Hold: |hold| *hold as u8;
    byte Violation: |violation| *violation as u8;
    byte Standing: |standing| *standing as u8;
}
