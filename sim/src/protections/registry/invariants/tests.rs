//! Passing and violating histories for each invariant of the registry.

use super::{BUGS, all};
use crate::ledger::event::{Event, Observation};
use crate::plan::{Crypto, DiskProfile, Draw, Plan, Scenario, generate};
use crate::program::{NodeEvent, protected};
use crate::protections::registry::{Observed, Registry};
use crate::units::{ActionId, Life, MessageId, NodeId, SimTime};
use crate::world::disk::Disk;
use crate::world::view::DiskView;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::registry::bugs;
use std::collections::BTreeMap;

/// One step of a history at a server.
#[derive(Clone, Copy)]
enum Step {
    /// A submission is handled or refused.
    Submits(Submission),
    /// A submission of this message is answered.
    Answers(u32, &'static str),
}
use Step::{Answers, Submits};

#[derive(Clone, Copy)]
struct Submission {
    message: u32,
    life: u32,
    now_s: u64,
    certificate: u64,
    authentic: bool,
    refused: Option<&'static str>,
}

/// All messages expire at this second.
const EXPIRES_AT_S: u32 = 110;

const fn handled(message: u32) -> Submission {
    Submission { message, life: 0, now_s: 100, certificate: 5, authentic: true, refused: None }
}

const fn refused(message: u32, why: &'static str) -> Step {
    Submits(Submission { refused: Some(why), ..handled(message) })
}

/// The plan of a registry that holds two ids.
fn plan() -> Plan {
    generate(
        &Scenario {
            name: "test".to_owned(),
            about: String::new(),
            protection: protected(Registry),
            nodes: 2,
            counts_for: 2,
            crypto: vec![(Crypto::KeyedHash, 1)],
            disk: vec![(DiskProfile::Strict, 1)],
            draws: [("registry.max_entries", Draw::Fixed(2))].into(),
            seeds_per_thousand: 1_000,
            deviations: BTreeMap::new(),
            may_rise_percent: BTreeMap::new(),
        },
        0,
    )
}

/// Runs all invariants over a history, and returns the ids of the violated invariants and the tolerated
/// deviations.
fn check_history(plan: &Plan, releases: bool, steps: &[Step]) -> (Vec<&'static str>, Vec<&'static str>) {
    let disks = Vec::<Disk>::new();
    let root = DiskPath::root();
    let view = DiskView::new(&disks, &[], &root);
    let mut violations = Vec::new();
    let mut tolerated = BTreeMap::new();
    for mut invariant in all() {
        invariant.begin(plan);
        let mut see = |at, seen: &dyn Observation| {
            invariant.event(SimTime::from_us(at), &Event::Seen { event: seen }, &view, &mut violations);
        };
        let id = |ordinal| MessageId { action: ActionId(0), ordinal };
        for (step, at) in steps.iter().zip(1..) {
            match *step {
                Submits(Submission { message, life, now_s, certificate, authentic, refused }) => {
                    let (message, node, life, copy) = (id(message), NodeId(1), Life(life), 0);
                    see(
                        at,
                        &Observed::Checked {
                            node,
                            life,
                            id: groundhog_engine::registry::MessageId([0; 32]),
                            releases,
                            expires_at_s: EXPIRES_AT_S,
                            now_s,
                            author: NodeId(0),
                            certificate,
                            authentic,
                        },
                    );
                    see(
                        at,
                        &match refused {
                            None => {
                                NodeEvent::Acted { message, node, life, copy, intended_ns: 0, sent_ns: 0 }
                            }
                            Some(why) => {
                                NodeEvent::Refused { message, node, life, copy, in_order: false, why }
                            }
                        },
                    );
                }
                Answers(message, answer) => {
                    let (node, life) = (NodeId(1), Life(0));
                    see(at, &Observed::Answered { message: id(message), node, life, releases, answer });
                }
            }
        }
        invariant.end(SimTime::from_us(3_600_000_000), &view, &mut violations);
        invariant.deviations(&mut tolerated);
    }
    (violations.iter().map(|violation| violation.invariant).collect(), tolerated.into_keys().collect())
}

#[test]
fn each_invariant_rejects_its_violating_history_and_accepts_its_passing_one() {
    let plan = plan();
    let first = Submits(handled(0));
    let at = |now_s| Submission { now_s, ..handled(0) };
    let accepted = Answers(0, "accept");
    for (invariant, releases, wrong, right) in [
        ("registry/handled-once", false, vec![first, accepted, first], vec![first, Submits(handled(1))]),
        ("registry/handled-once", true, vec![first, first], vec![first, Answers(0, "rejected"), first]),
        ("registry/valid", false, vec![Submits(at(111))], vec![Submits(at(110))]),
        ("registry/valid", false, vec![Submits(Submission { authentic: false, ..handled(0) })], vec![first]),
        (
            "registry/limit",
            false,
            vec![first, Submits(handled(1)), Submits(handled(2))],
            vec![
                first,
                Submits(handled(1)),
                refused(2, "full"),
                Submits(Submission { now_s: 111, ..handled(3) }),
            ],
        ),
        (
            "registry/true-refusal",
            false,
            vec![refused(0, "already-received")],
            vec![first, refused(0, "already-received")],
        ),
        (
            "registry/true-refusal",
            false,
            vec![first, refused(1, "full")],
            vec![first, Submits(handled(1)), refused(2, "full")],
        ),
        (
            "registry/true-refusal",
            false,
            vec![first, Submits(handled(1)), refused(0, "full")],
            vec![first, Submits(handled(1)), refused(0, "already-received")],
        ),
        (
            "registry/true-refusal",
            false,
            vec![refused(0, "expired")],
            vec![Submits(Submission { refused: Some("expired"), ..at(111) })],
        ),
        (
            "registry/true-refusal",
            false,
            vec![first, refused(1, "old-certificate")],
            vec![
                first,
                Submits(Submission { certificate: 4, refused: Some("old-certificate"), ..handled(1) }),
            ],
        ),
        ("registry/one-answer", false, vec![first], vec![first, accepted]),
        (
            "registry/one-answer",
            false,
            vec![first, accepted, accepted],
            vec![refused(0, "invalid"), Answers(0, "invalid")],
        ),
    ] {
        assert!(check_history(&plan, releases, &wrong).0.contains(&invariant), "{invariant} holds");
        assert!(!check_history(&plan, releases, &right).0.contains(&invariant), "{invariant} is violated");
    }
}

#[test]
fn handling_again_after_a_restart_clock_step_or_release_is_tolerated() {
    let plan = plan();
    let first = Submits(handled(0));
    for (deviation, releases, steps) in [
        (
            "handled-again-after-restart",
            false,
            [first, Answers(0, "accept"), Submits(Submission { life: 1, ..handled(0) })],
        ),
        ("handled-again-after-rejection", true, [first, Answers(0, "rejected"), first]),
    ] {
        let (violations, tolerated) = check_history(&plan, releases, &steps);
        assert!(!violations.contains(&"registry/handled-once"), "{deviation}");
        assert_eq!(tolerated, [deviation]);
    }
    let ahead = Submits(Submission { now_s: 111, refused: Some("expired"), ..handled(1) });
    let (violations, tolerated) = check_history(&plan, false, &[first, Answers(0, "accept"), ahead, first]);
    assert!(!violations.contains(&"registry/handled-once"));
    assert_eq!(tolerated, ["handled-again-after-clock-step"]);
}

#[test]
fn every_injected_bug_is_listed() {
    assert!(BUGS.iter().map(|(bug, _)| bug).eq(bugs::ALL));
}
