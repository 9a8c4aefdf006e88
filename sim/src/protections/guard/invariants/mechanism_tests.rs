//! Passing and violating histories for the invariants that read the engine's reports.

use super::tests::plan;
use super::{CommitCost, Standings, Verdicts};
use crate::accounts::account;
use crate::invariants::{RecordImage, StoreUse, View};
use crate::outcome::Violation;
use crate::plan::DiskOperation;
use crate::program::prelude::*;
use crate::protections::guard::calls::{Call, Provenance};
use groundhog_engine::guard::Connection;
use groundhog_engine::guard::conduct::{self, Standing};
use groundhog_engine::guard::events::{Decision, GuardEvent};
use groundhog_engine::guard::record::peer_key;
use groundhog_engine::guard::window::Place;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::{BatchNumber, CommitEvent, RecordName, TransitionNumber};
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use groundhog_engine::units::{MonotonicNs, Sequence, WallMs};
use std::any::Any;

const RECEIVER: NodeId = NodeId(1);
const HOUR_NS: u64 = 3_600_000_000_000;
const ADVANCE: Decision = Decision::Accepted(Place::Advance);
const LATE: Decision = Decision::Accepted(Place::Late);
const REPLAY: Decision = Decision::Refused { reason: "replay" };

/// A node with an empty disk.
struct FakeNode(Option<Call>);

impl View for FakeNode {
    fn surviving_generations(&self, _: NodeId, _: RecordName, _: &mut Vec<Option<u64>>) {}
    fn surviving_images(&self, _: NodeId, _: RecordName) -> Vec<RecordImage> {
        Vec::new()
    }
    fn visible_image(&self, _: NodeId, _: RecordName) -> RecordImage {
        RecordImage::Absent
    }
    fn visible_records(&self, _: NodeId) -> Vec<(RecordName, bool)> {
        Vec::new()
    }
    fn visible_orphan_markers(&self, _: NodeId) -> Vec<RecordName> {
        Vec::new()
    }
    fn store_use(&self, _: NodeId) -> StoreUse {
        StoreUse::default()
    }
    fn asked(&self, _: NodeId) -> Option<Box<dyn Any>> {
        Some(Box::new(self.0))
    }
    fn monotonic_clock(&self, _: NodeId, now: SimTime) -> Option<MonotonicNs> {
        Some(MonotonicNs(now.0))
    }
}

#[derive(Clone, Copy)]
enum Step {
    Verdict(u64, Decision),
    CloseBatch,
    Durable,
    /// The batch fails, with this state digest.
    Fail(u8),
    Release(u64),
    WaitNs(u64),
    Penalty(Standing),
    Flush(DiskOperation),
    /// A call ends as `not-durable`.
    NotDurable,
}
use Step::{CloseBatch, Durable, Fail, Flush, NotDurable, Penalty, Release, Verdict, WaitNs};

struct History {
    invariant: Box<dyn Invariant>,
    node: FakeNode,
    sender: Did,
    now: SimTime,
    violations: Vec<Violation>,
}

impl History {
    fn event(&mut self, event: &Event<'_>) {
        self.invariant.event(self.now, event, &self.node, &mut self.violations);
    }

    fn commit(&mut self, event: CommitEvent<'_>) {
        self.event(&Event::Commit { node: RECEIVER, life: Life(0), event });
    }

    fn report(&mut self, event: &GuardEvent) {
        self.event(&Event::Engine { node: RECEIVER, life: Life(0), event });
    }

    fn step(&mut self, transition: TransitionNumber, step: Step) {
        let peer = self.sender;
        let record = record_name(&peer_key(&peer));
        let batch = BatchNumber(1);
        match step {
            Verdict(sequence, decision) => {
                let sequence = Sequence(sequence);
                self.node.0 = Some(Call {
                    provenance: Provenance { message: None, signer: peer, is_forged: false },
                    sequence,
                    stamped: WallMs(0),
                    connection: Connection { peer, shown: None },
                    started: MonotonicNs(0),
                    signatures_due: 0,
                });
                self.report(&GuardEvent::Judged { transition, from: peer, sequence, decision, staged: None });
            }
            CloseBatch => {
                self.commit(CommitEvent::BatchClosed { batch, transitions: 1, records: &[(record, Some(3))] })
            }
            Durable => self.commit(CommitEvent::BatchDurable { batch }),
            Fail(digest) => {
                self.event(&Event::DiskAnswered {
                    node: RECEIVER,
                    life: Life(0),
                    number: 0,
                    operation: DiskOperation::Flush,
                    bytes: 0,
                    error: Some(DiskErrorKind::Io),
                    injected: true,
                });
                self.commit(CommitEvent::BatchFailed { batch, undone: 1, state_digest: [digest; 32] });
            }
            Release(index) => self.commit(CommitEvent::Released {
                transition: TransitionNumber(index),
                depends: &[(record, batch)],
            }),
            Flush(operation) => self.event(&Event::DiskAnswered {
                node: RECEIVER,
                life: Life(0),
                number: 0,
                operation,
                bytes: 0,
                error: None,
                injected: false,
            }),
            NotDurable => {
                self.report(&GuardEvent::Dropped { peer, sequence: Sequence(5), reason: "not-durable" })
            }
            WaitNs(ns) => self.now = self.now.plus_ns(ns),
            Penalty(standing) => self.report(&GuardEvent::Scored {
                peer,
                violation: conduct::Violation::InvalidSignature,
                standing,
            }),
        }
    }
}

/// The text of all violations. Each verdict's transition number is its index in `steps`.
fn violations(judge: impl Judge, steps: &[Step]) -> String {
    let plan = plan();
    let mut history = History {
        invariant: judged(judge),
        node: FakeNode(None),
        sender: account(plan.seed, NodeId(0)),
        now: SimTime(0),
        violations: Vec::new(),
    };
    history.invariant.begin(&plan);
    history.event(&Event::Booted { node: RECEIVER, life: Life(0), wall: WallMs(0) });
    history.commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch: BatchNumber(1) });
    history.event(&Event::Ready { node: RECEIVER, life: Life(0) });
    for (index, step) in (0..).zip(steps) {
        history.step(TransitionNumber(index), *step);
    }
    history.violations.into_iter().map(|violation| violation.saw).collect()
}

/// Both histories continue while the acceptance of sequence 5 is being written.
#[track_caller]
fn assert_distinguishes(passing: &[Step], violating: &[Step], expected: &str) {
    let run = |steps: &[Step]| {
        violations(Verdicts::default(), &[&[Verdict(5, ADVANCE), CloseBatch], steps].concat())
    };
    assert_eq!(run(passing), "");
    let text = run(violating);
    assert!(text.contains(expected), "{text}");
}

#[test]
fn a_verdict_follows_from_the_accepted_sequences() {
    assert_distinguishes(&[Verdict(4, LATE), Verdict(5, REPLAY)], &[Verdict(5, LATE)], "refused: replay");
}

#[test]
fn a_refusal_waits_for_the_write_that_justifies_it() {
    let refusal = Verdict(5, REPLAY);
    assert_distinguishes(&[refusal, Durable, Release(2)], &[refusal, Release(2)], "before its batch");
}

#[test]
fn a_failed_batch_is_undone_exactly() {
    let retry = Verdict(5, ADVANCE);
    let passing = [Fail(1), retry, CloseBatch, Fail(1)];
    assert_distinguishes(&passing, &[Fail(1), Verdict(5, REPLAY)], "expects \"accepted\"");
    assert_distinguishes(&passing, &[Fail(1), retry, CloseBatch, Fail(2)], "two different states");
}

#[test]
fn a_late_message_is_not_written() {
    let written = |verdict| [Durable, verdict, CloseBatch];
    assert_distinguishes(&written(Verdict(6, ADVANCE)), &written(Verdict(4, LATE)), "had not changed");
}

#[test]
fn an_idle_peer_expires_after_exactly_its_maximum_age() {
    let kept_for = |ns| [Durable, WaitNs(ns), Verdict(6, ADVANCE)];
    assert_distinguishes(&kept_for(HOUR_NS - 1), &kept_for(HOUR_NS), "idle peers");
}

#[test]
fn a_third_penalty_quarantines_unless_the_first_has_worn_off() {
    let good = Penalty(Standing::Good);
    let third =
        |after_ns, penalty| violations(Standings::default(), &[good, good, WaitNs(after_ns), penalty]);
    assert_eq!(third(25 * HOUR_NS, good), "");
    assert_eq!(third(25 * HOUR_NS - 1, Penalty(Standing::Quarantined)), "");
    assert!(third(25 * HOUR_NS - 1, good).ends_with("as good instead of quarantined"));
}

#[test]
fn a_new_sequence_is_a_replay_only_if_the_filter_matches_it() {
    assert_distinguishes(&[Verdict(4, LATE)], &[Verdict(4, REPLAY)], "expects \"accepted late\"");
}

#[test]
fn each_call_that_fails_was_rolled_back() {
    assert_distinguishes(&[Fail(1), NotDurable], &[Fail(1), NotDurable, NotDurable], "no batch of it");
}

#[test]
fn a_batch_pays_for_one_flush_of_each_record_and_of_the_directory() {
    let file = Flush(DiskOperation::Flush);
    let directory = Flush(DiskOperation::FlushDirectory);
    let cost = |steps: &[Step]| violations(CommitCost::default(), steps);
    assert_eq!(cost(&[CloseBatch, file, directory]), "");
    assert!(cost(&[CloseBatch, file, file]).contains("more files"));
    assert!(cost(&[CloseBatch, directory, directory]).contains("more than once per batch"));
}

#[test]
fn a_verified_message_is_judged_at_once() {
    let after = |ns| violations(CommitCost::default(), &[WaitNs(ns), Verdict(5, ADVANCE)]);
    assert_eq!(after(0), "");
    assert!(after(1).contains("before judging it"));
}
