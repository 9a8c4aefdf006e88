//! Turns a history of [`Step`]s between one sender and one receiver into events, and passes them to every
//! invariant of the guard.

use super::disks::FakeDisks;
use crate::guard::invariants::all;
use crate::guard::{Guard, Observed};
use groundhog_core::invariants::Effect;
use groundhog_core::ledger::event::{Event, Observation};
use groundhog_core::plan::{Death, DiskOperation, Draw, Plan, Scenario, generate};
use groundhog_core::program::{NodeEvent, protected};
use groundhog_core::units::{ActionId, Life, MessageId, NodeId, SimTime};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::BTreeMap;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);

/// The timestamp of every message.
const SIGNED_AT_MS: u64 = 1_000_000;

/// One step of a history. A message is identified by its ordinal, for which the tests mostly use 10 and 11.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// The sender signs a message with this sequence.
    Signs {
        message: u32,
        sequence: u64,
    },
    /// A copy of the message arrives at once and is accepted.
    Accepts(u32),
    /// This many copies arrive, and get no verdict.
    Queues {
        message: u32,
        copies: usize,
    },
    /// A copy arrives `age_s` seconds after it was signed, and is refused.
    Refuses {
        message: u32,
        age_s: u64,
        reason: &'static str,
    },
    /// The sender receives its own message and acts on it.
    ActsOnOwn(u32),
    /// The receiver blames a peer for the message.
    Blames(u32),
    /// The receiver crashes and boots again.
    Restarts,
    /// A flush fails at the receiver.
    DiskFails,
    SecondsPass(u64),
}
use Step::{Accepts, ActsOnOwn, Blames, DiskFails, Queues, Refuses, Restarts, SecondsPass, Signs};

/// The sender signs a message whose sequence equals its ordinal.
pub(super) const fn signs(message: u32) -> Step {
    Signs { message, sequence: message as u64 }
}

/// A copy of the message arrives at once and is refused.
pub(super) const fn refuses(message: u32, reason: &'static str) -> Step {
    Refuses { message, age_s: 0, reason }
}

/// A plan with two nodes, from which the invariants read their settings. It is never run, so its load and its
/// share of seeds do not matter.
pub fn plan() -> Plan {
    let scenario = Scenario {
        draws: [("load.replays", Draw::Fixed(0))].into(),
        ..Scenario::new("test", protected(Guard), 2)
    };
    generate(&scenario, 0)
}

#[derive(Debug, PartialEq)]
pub(super) struct Findings {
    /// The ids of the violated invariants.
    pub violated: Vec<&'static str>,
    /// The ids of the tolerated deviations.
    pub tolerated: Vec<&'static str>,
}

pub(super) const NO_FAULT: Option<Effect> = None;

/// The receiver's disk completes an operation, or fails it with an injected `error`.
pub fn disk_answer(life: Life, operation: DiskOperation, error: Option<DiskErrorKind>) -> Event<'static> {
    let injected = error.is_some();
    Event::DiskAnswered { node: RECEIVER, life, number: 0, operation, bytes: 0, error, injected }
}

/// Passes the events of a history to `emit`, and returns the time at which the history ends.
fn emit_history(steps: &[Step], mut emit: impl FnMut(SimTime, &Event<'_>)) -> SimTime {
    let mut now = SimTime(0);
    let mut incarnation = 0;
    emit(now, &Event::Ready { node: RECEIVER, life: Life(0) });
    for step in steps {
        // Steps are 1 ms apart.
        now = now.plus_ns(1_000_000);
        let life = Life(incarnation);
        // Only the receiver restarts.
        let life_of = |node| if node == RECEIVER { life } else { Life(0) };
        let id = |ordinal| MessageId { action: ActionId(0), ordinal };
        let mut observe = |event: &dyn Observation| emit(now, &Event::Seen { event });
        let wall_clock_at = |age_s: u64| WallMs(SIGNED_AT_MS + age_s * 1_000);
        let arrived = |message, node, age_s| Observed::Arrived {
            message: id(message),
            node,
            life: life_of(node),
            copy: 0,
            now: wall_clock_at(age_s),
        };
        let acted = |message, node| NodeEvent::Acted {
            message: id(message),
            node,
            life: life_of(node),
            copy: 0,
            intended_ns: 0,
            sent_ns: 0,
        };
        match *step {
            Signs { message, sequence } => {
                observe(&Observed::Signed {
                    message: id(message),
                    node: SENDER,
                    life: life_of(SENDER),
                    sequence: Sequence(sequence),
                    stamped: wall_clock_at(0),
                });
            }
            Accepts(message) => {
                observe(&arrived(message, RECEIVER, 0));
                observe(&acted(message, RECEIVER));
            }
            Queues { message, copies } => (0..copies).for_each(|_| observe(&arrived(message, RECEIVER, 0))),
            Refuses { message, age_s, reason: why } => {
                observe(&arrived(message, RECEIVER, age_s));
                let message = id(message);
                // `true` would claim that the packet is new and that no later one has arrived.
                let in_order = false;
                observe(&NodeEvent::Refused { message, node: RECEIVER, life, copy: 0, in_order, why });
            }
            ActsOnOwn(message) => {
                observe(&arrived(message, SENDER, 0));
                observe(&acted(message, SENDER));
            }
            Blames(message) => {
                let message = id(message);
                observe(&NodeEvent::Blamed { message, node: RECEIVER, life, copy: 0, what: "replay" });
            }
            Restarts => {
                let death = Death::Process;
                emit(
                    now,
                    &Event::Died { node: RECEIVER, life, death, gathering: false, fault: None, during: None },
                );
                incarnation += 1;
                emit(now, &Event::Ready { node: RECEIVER, life: Life(incarnation) });
            }
            DiskFails => emit(now, &disk_answer(life, DiskOperation::Flush, Some(DiskErrorKind::Io))),
            SecondsPass(seconds) => now = now.plus_ns(seconds * 1_000_000_000),
        }
    }
    now
}

/// Runs all invariants over a history, on disks whose records have suffered `effect`.
pub(super) fn check_history(effect: Option<Effect>, steps: &[Step]) -> Findings {
    check_history_with(&plan(), effect, steps)
}

/// [`check_history`] with the settings of `plan`.
pub(super) fn check_history_with(plan: &Plan, effect: Option<Effect>, steps: &[Step]) -> Findings {
    let view = FakeDisks { effect };
    let mut violations = Vec::new();
    let mut tolerated = BTreeMap::new();
    for mut invariant in all() {
        invariant.begin(plan);
        let now = emit_history(steps, |now, event| invariant.event(now, event, &view, &mut violations));
        invariant.end(now, &view, &mut violations);
        invariant.deviations(&mut tolerated);
    }
    Findings {
        violated: violations.iter().map(|violation| violation.invariant).collect(),
        tolerated: tolerated.into_keys().collect(),
    }
}

#[track_caller]
pub(super) fn assert_violates(invariant: &'static str, steps: &[Step]) {
    assert!(check_history(NO_FAULT, steps).violated.contains(&invariant), "{invariant} holds");
}

#[track_caller]
pub(super) fn assert_satisfies(invariant: &'static str, steps: &[Step]) {
    assert!(!check_history(NO_FAULT, steps).violated.contains(&invariant), "{invariant} is violated");
}

#[test]
fn a_restart_of_the_receiver_leaves_the_sender_in_its_first_boot() {
    let mut boots = Vec::new();
    emit_history(&[signs(10), Restarts, Accepts(10), ActsOnOwn(10)], |_, event| {
        if let Some(Observed::Arrived { node, life, .. }) = event.seen() {
            boots.push((node, life));
        }
        if let Some(NodeEvent::Acted { node, life, .. }) = event.seen() {
            boots.push((node, life));
        }
    });
    assert_eq!(boots, [(RECEIVER, Life(1)), (RECEIVER, Life(1)), (SENDER, Life(0)), (SENDER, Life(0))]);
}
