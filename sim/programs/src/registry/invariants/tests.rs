//! Passing and violating histories for each invariant of the registry.
//!
//! A history is a list of [`Step`]s at one server. Messages are identified by their ordinals, and all have
//! the same author and expiry. The server's registry holds two ids.

use super::{BUGS, all};
use crate::registry::{Observed, Registry};
use groundhog_core::ledger::event::{Event, Observation};
use groundhog_core::plan::{Draw, Plan, Scenario, generate};
use groundhog_core::program::{NodeEvent, protected};
use groundhog_core::units::{ActionId, Life, MessageId, NodeId, SimTime};
use groundhog_core::world::disk::Disk;
use groundhog_core::world::view::DiskView;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::registry::WhenRejected::{self, Keep, Release};
use groundhog_engine::registry::bugs;
use std::collections::BTreeMap;

/// One step of a history at a server.
#[derive(Clone, Copy)]
enum Step {
    /// A submission is handled or refused.
    Submits(Submission),
    /// A submission of the message with this ordinal gets this answer.
    Answers(u32, &'static str),
}
use Step::{Answers, Submits};

#[derive(Clone, Copy)]
struct Submission {
    /// The message's ordinal.
    message: u32,
    /// The server's boot, counted from 0.
    life: u32,
    /// The server's wall clock.
    now_s: u64,
    /// The number of the author's certificate.
    certificate: u64,
    authentic: bool,
    /// The reason for its refusal, or `None` if it reaches the handler.
    refused: Option<&'static str>,
}

/// The expiry time of all messages. A message is valid until the end of that second.
const EXPIRES_AT_S: u32 = 110;
const LAST_VALID_S: u64 = EXPIRES_AT_S as u64;
const EXPIRED_S: u64 = LAST_VALID_S + 1;

const CERTIFICATE: u64 = 5;
const AUTHOR: NodeId = NodeId(0);
const SERVER: NodeId = NodeId(1);

/// Message 0 reaches the handler.
const FIRST: Step = Submits(handled(0));
/// Message 1 reaches the handler.
const SECOND: Step = Submits(handled(1));
const FIRST_ACCEPTED: Step = Answers(0, "accept");
const FIRST_REJECTED: Step = Answers(0, "rejected");

/// A valid submission of the message, which reaches the handler in the server's first boot.
const fn handled(message: u32) -> Submission {
    Submission { message, life: 0, now_s: 100, certificate: CERTIFICATE, authentic: true, refused: None }
}

const fn refused(message: u32, why: &'static str) -> Step {
    Submits(Submission { refused: Some(why), ..handled(message) })
}

/// The plan of a registry that holds two ids.
fn plan() -> Plan {
    generate(
        &Scenario {
            draws: [("registry.max_entries", Draw::Fixed(2))].into(),
            ..Scenario::new("test", protected(Registry), 2)
        },
        0,
    )
}

struct Findings {
    /// The ids of the violated invariants.
    violated: Vec<&'static str>,
    /// The ids of the tolerated deviations.
    tolerated: Vec<&'static str>,
}

/// Passes to `emit` the events that a server records for one step. `releases` is true if its registry
/// releases the ids of rejected messages.
fn emit_events(step: Step, releases: bool, mut emit: impl FnMut(&dyn Observation)) {
    let id = |ordinal| MessageId { action: ActionId(0), ordinal };
    let node = SERVER;
    match step {
        Submits(Submission { message, life, now_s, certificate, authentic, refused }) => {
            let message = id(message);
            let life = Life(life);
            emit(&Observed::Checked {
                node,
                life,
                // The invariants identify a message by the `NodeEvent` below, so this is a placeholder.
                id: groundhog_engine::registry::MessageId([0; 32]),
                releases,
                expires_at_s: EXPIRES_AT_S,
                now_s,
                author: AUTHOR,
                certificate,
                authentic,
            });
            let decision = match refused {
                None => NodeEvent::Acted { message, node, life, copy: 0, intended_ns: 0, sent_ns: 0 },
                Some(why) => NodeEvent::Refused { message, node, life, copy: 0, in_order: false, why },
            };
            emit(&decision);
        }
        Answers(message, answer) => {
            emit(&Observed::Answered { message: id(message), node, life: Life(0), releases, answer });
        }
    }
}

/// Runs all invariants over a history of a registry with this policy for the ids of rejected messages.
fn check_history(policy: WhenRejected, steps: &[Step]) -> Findings {
    let plan = plan();
    let releases = matches!(policy, Release);
    // A registry stores nothing, so the invariants get a view without disks.
    let disks = Vec::<Disk>::new();
    let root = DiskPath::root();
    let view = DiskView::new(&disks, &[], &root);
    let mut violations = Vec::new();
    let mut tolerated = BTreeMap::new();
    for mut invariant in all() {
        invariant.begin(&plan);
        for (step, at_us) in steps.iter().zip(1..) {
            emit_events(*step, releases, |event| {
                invariant.event(SimTime::from_us(at_us), &Event::Seen { event }, &view, &mut violations);
            });
        }
        // The run ends after an hour, when every answer is overdue.
        invariant.end(SimTime::from_us(3_600_000_000), &view, &mut violations);
        invariant.deviations(&mut tolerated);
    }
    Findings {
        violated: violations.iter().map(|violation| violation.invariant).collect(),
        tolerated: tolerated.into_keys().collect(),
    }
}

#[track_caller]
fn assert_violates(invariant: &'static str, policy: WhenRejected, steps: &[Step]) {
    assert!(check_history(policy, steps).violated.contains(&invariant), "{invariant} holds");
}

#[track_caller]
fn assert_satisfies(invariant: &'static str, policy: WhenRejected, steps: &[Step]) {
    assert!(!check_history(policy, steps).violated.contains(&invariant), "{invariant} is violated");
}

#[test]
fn a_message_is_handled_again_only_after_its_id_was_released() {
    let invariant = "registry/handled-once";
    assert_violates(invariant, Keep, &[FIRST, FIRST_ACCEPTED, FIRST]);
    assert_satisfies(invariant, Keep, &[FIRST, SECOND]);

    assert_violates(invariant, Release, &[FIRST, FIRST]);
    assert_satisfies(invariant, Release, &[FIRST, FIRST_REJECTED, FIRST]);
}

#[test]
fn only_unexpired_authentic_messages_are_handled() {
    let invariant = "registry/valid";
    let handled_at = |now_s| Submits(Submission { now_s, ..handled(0) });
    assert_violates(invariant, Keep, &[handled_at(EXPIRED_S)]);
    assert_satisfies(invariant, Keep, &[handled_at(LAST_VALID_S)]);

    assert_violates(invariant, Keep, &[Submits(Submission { authentic: false, ..handled(0) })]);
    assert_satisfies(invariant, Keep, &[FIRST]);
}

#[test]
fn a_full_registry_handles_another_message_only_after_its_ids_expire() {
    let invariant = "registry/limit";
    assert_violates(invariant, Keep, &[FIRST, SECOND, Submits(handled(2))]);
    // This message has itself expired, but only `registry/valid` checks that.
    let handled_after_expiry = Submits(Submission { now_s: EXPIRED_S, ..handled(3) });
    assert_satisfies(invariant, Keep, &[FIRST, SECOND, refused(2, "full"), handled_after_expiry]);
}

#[test]
fn only_a_handled_message_is_refused_as_a_duplicate() {
    let invariant = "registry/true-refusal";
    assert_violates(invariant, Keep, &[refused(0, "already-received")]);
    assert_satisfies(invariant, Keep, &[FIRST, refused(0, "already-received")]);
}

#[test]
fn only_a_new_message_at_a_full_registry_is_refused_as_full() {
    let invariant = "registry/true-refusal";
    // The registry is full with two ids, not with one.
    assert_violates(invariant, Keep, &[FIRST, refused(1, "full")]);
    assert_satisfies(invariant, Keep, &[FIRST, SECOND, refused(2, "full")]);

    // A duplicate is refused as such even if the registry is full.
    assert_violates(invariant, Keep, &[FIRST, SECOND, refused(0, "full")]);
    assert_satisfies(invariant, Keep, &[FIRST, SECOND, refused(0, "already-received")]);
}

#[test]
fn only_an_expired_message_is_refused_as_expired() {
    let invariant = "registry/true-refusal";
    assert_violates(invariant, Keep, &[refused(0, "expired")]);
    let expired = Submission { now_s: EXPIRED_S, refused: Some("expired"), ..handled(0) };
    assert_satisfies(invariant, Keep, &[Submits(expired)]);
}

#[test]
fn only_an_older_certificate_is_refused_as_old() {
    let invariant = "registry/true-refusal";
    assert_violates(invariant, Keep, &[FIRST, refused(1, "old-certificate")]);
    let outdated =
        Submission { certificate: CERTIFICATE - 1, refused: Some("old-certificate"), ..handled(1) };
    assert_satisfies(invariant, Keep, &[FIRST, Submits(outdated)]);
}

#[test]
fn a_submission_gets_exactly_one_answer() {
    let invariant = "registry/one-answer";
    assert_violates(invariant, Keep, &[FIRST]);
    assert_satisfies(invariant, Keep, &[FIRST, FIRST_ACCEPTED]);

    assert_violates(invariant, Keep, &[FIRST, FIRST_ACCEPTED, FIRST_ACCEPTED]);
    assert_satisfies(invariant, Keep, &[refused(0, "invalid"), Answers(0, "invalid")]);
}

#[test]
fn handling_again_after_a_restart_or_release_is_tolerated() {
    let first_after_restart = Submits(Submission { life: 1, ..handled(0) });
    for (deviation, policy, steps) in [
        ("handled-again-after-restart", Keep, vec![FIRST, FIRST_ACCEPTED, first_after_restart]),
        ("handled-again-after-rejection", Release, vec![FIRST, FIRST_REJECTED, FIRST]),
    ] {
        let findings = check_history(policy, &steps);
        assert!(!findings.violated.contains(&"registry/handled-once"), "{deviation}");
        assert_eq!(findings.tolerated, [deviation]);
    }
}

#[test]
fn a_clock_step_justifies_a_refusal_but_no_second_handling() {
    // This submission shows the clock past the expiry. The one that follows it shows the earlier time again, as if
    // the clock had been set back.
    let clock_ahead = Submits(Submission { now_s: EXPIRED_S, refused: Some("expired"), ..handled(1) });
    let forgotten = Submits(Submission { refused: Some("forgotten"), ..handled(0) });
    let violates = |invariant, steps: &[_]| check_history(Keep, steps).violated.contains(&invariant);
    assert!(violates("registry/handled-once", &[FIRST, FIRST_ACCEPTED, clock_ahead, FIRST]));
    assert!(!violates("registry/true-refusal", &[FIRST, FIRST_ACCEPTED, clock_ahead, forgotten]));
    assert!(violates("registry/true-refusal", &[FIRST, FIRST_ACCEPTED, forgotten]));
}

#[test]
fn every_injected_bug_is_listed() {
    assert!(BUGS.iter().map(|(bug, _)| bug).eq(bugs::ALL));
}
