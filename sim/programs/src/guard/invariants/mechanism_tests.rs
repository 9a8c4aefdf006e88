//! Tests three invariants that read the guard's own reports: `guard/verdict` (`Verdicts`), `guard/standing`
//! (`Standings`) and `guard/commit-cost` (`CommitCost`). Each test has a passing and a violating history.
//!
//! A history is a list of [`Step`]s at one receiver with one peer. A verdict's transition number is its index
//! in the history.

use super::tests::{disk_answer, plan};
use super::{CommitCost, Standings, Verdicts};
use crate::diskless_view::DisklessView;
use crate::guard::calls::{Call, Provenance};
use groundhog_core::accounts::account;
use groundhog_core::outcome::Violation;
use groundhog_core::plan::DiskOperation;
use groundhog_core::program::prelude::*;
use groundhog_engine::guard::Connection;
use groundhog_engine::guard::conduct::{self, Standing};
use groundhog_engine::guard::events::{Decision, GuardEvent};
use groundhog_engine::guard::record::peer_key;
use groundhog_engine::guard::window::Place;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::observe::{BatchNumber, TransitionNumber};
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use groundhog_engine::units::{Sequence, WallMs};

const RECEIVER: NodeId = NodeId(1);
const HOUR_NS: u64 = 3_600_000_000_000;
/// Accepted as the peer's new highest sequence.
const ADVANCE: Decision = Decision::Accepted(Place::Advance);
/// Accepted below the highest sequence.
const LATE: Decision = Decision::Accepted(Place::Late);
const REPLAY: Decision = Decision::Refused { reason: "replay" };
/// A failed batch. Its digest is arbitrary, but the same each time.
const FAIL: Step = Fail { digest: 1 };

#[derive(Clone, Copy)]
enum Step {
    /// The guard judges the peer's message with this sequence.
    Verdict(u64, Decision),
    /// The write of a batch with the peer's record begins.
    CloseBatch,
    /// The batch becomes durable.
    Durable,
    /// The batch fails. `digest` fills the hash of the guard's state after the rollback.
    Fail {
        digest: u8,
    },
    /// The result of a transition is returned to its caller. It depends on the write of the peer's record.
    Release {
        transition: u64,
    },
    WaitNs(u64),
    /// The guard penalises the peer, and reports this standing.
    Penalty(Standing),
    /// The disk completes this flush of a file or a directory.
    Flush(DiskOperation),
    /// A call with sequence 5 ends as `not-durable`, which means that its batch failed.
    NotDurable,
}
use Step::{CloseBatch, Durable, Fail, Flush, NotDurable, Penalty, Release, Verdict, WaitNs};

/// Turns steps into events for one invariant, and collects its violations.
struct Harness {
    invariant: Box<dyn Invariant>,
    /// Publishes the call that the guard is judging.
    node: DisklessView<Option<Call>>,
    peer: Did,
    now: SimTime,
    violations: Vec<Violation>,
}

impl Harness {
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
        let peer = self.peer;
        let record = record_name(&peer_key(&peer));
        // Only one batch is written at a time, so all share a number.
        let batch = BatchNumber(1);
        match step {
            Verdict(sequence, decision) => {
                let sequence = Sequence(sequence);
                self.node.state = Some(Call {
                    provenance: Provenance { message: None, signer: peer, is_forged: false },
                    sequence,
                    stamped: WallMs(self.now.0 / 1_000_000),
                    connection: Connection { peer, shown: None },
                    processed_at: SimTime(0),
                });
                self.report(&GuardEvent::Judged { transition, from: peer, sequence, decision, staged: None });
            }
            CloseBatch => {
                // Any length means that the record is written, not removed.
                let length = Some(3);
                self.commit(CommitEvent::BatchClosed { batch, transitions: 1, records: &[(record, length)] })
            }
            Durable => self.commit(CommitEvent::BatchDurable { batch }),
            Fail { digest } => {
                self.event(&disk_answer(Life(0), DiskOperation::Flush, Some(DiskErrorKind::Io)));
                self.commit(CommitEvent::BatchFailed { batch, undone: 1, state_digest: [digest; 32] });
            }
            Release { transition: number } => self.commit(CommitEvent::Released {
                transition: TransitionNumber(number),
                depends: &[(record, batch)],
            }),
            Flush(operation) => self.event(&disk_answer(Life(0), operation, None)),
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

/// Boots a guard with an empty store, applies `steps`, and returns the text of all violations of `judge`.
fn violations(judge: impl Judge, steps: &[Step]) -> String {
    let plan = plan();
    let mut harness = Harness {
        invariant: judged(judge),
        node: DisklessView { state: None },
        peer: account(plan.seed, NodeId(0)),
        now: SimTime(0),
        violations: Vec::new(),
    };
    harness.invariant.begin(&plan);
    harness.event(&Event::Booted { node: RECEIVER, life: Life(0), wall: WallMs(0) });
    harness.commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch: BatchNumber(1) });
    harness.event(&Event::Ready { node: RECEIVER, life: Life(0) });
    for (index, step) in (0..).zip(steps) {
        harness.step(TransitionNumber(index), *step);
    }
    harness.violations.into_iter().map(|violation| violation.saw).collect()
}

/// Asserts that `guard/verdict` accepts the steps `passing`, and reports `violating` with a text that
/// contains `expected`. Both follow a common prefix, in which sequence 5 is accepted and the write of its
/// batch begins.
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
    // Sequence 4 is new and 5 is not. The violation names the verdict that was expected.
    assert_distinguishes(&[Verdict(4, LATE), Verdict(5, REPLAY)], &[Verdict(5, LATE)], "refused: replay");
}

#[test]
fn a_refusal_waits_for_the_write_that_justifies_it() {
    let refusal = Verdict(5, REPLAY);
    // Step 0 accepts sequence 5, step 1 begins its write, and step 2 refuses its replay. If that write
    // failed, the refusal would be wrong, so it may be released only once the batch is durable.
    let release = Release { transition: 2 };
    assert_distinguishes(&[refusal, Durable, release], &[refusal, release], "before its batch");
}

#[test]
fn a_failed_batch_is_undone_exactly() {
    // Sequence 5 has been accepted, and its batch fails. A retry is accepted, and its batch fails too.
    let retry = Verdict(5, ADVANCE);
    let passing = [FAIL, retry, CloseBatch, FAIL];

    // The first failure undoes the acceptance, so the retry must not be refused as a replay.
    let retry_refused = [FAIL, Verdict(5, REPLAY)];
    assert_distinguishes(&passing, &retry_refused, "expects \"accepted\"");

    // Nothing became durable between the failures, so both must roll back to the same state.
    let different_rollbacks = [FAIL, retry, CloseBatch, Fail { digest: 2 }];
    assert_distinguishes(&passing, &different_rollbacks, "two different states");
}

#[test]
fn a_late_message_is_not_written() {
    // Sequence 6 raises the highest sequence and so changes the record, but sequence 4 does not.
    let followed_by_batch = |verdict| [Durable, verdict, CloseBatch];
    assert_distinguishes(
        &followed_by_batch(Verdict(6, ADVANCE)),
        &followed_by_batch(Verdict(4, LATE)),
        "had not changed",
    );
}

#[test]
fn an_idle_peer_expires_within_a_minute_of_its_maximum_age() {
    // The maximum age is one hour. A minute later, a verdict is wrong unless the guard has first reported the
    // peer as expired, which this history never does.
    let overdue_ns = HOUR_NS + HOUR_NS / 60;
    let kept_for = |ns| [Durable, WaitNs(ns), Verdict(6, ADVANCE)];
    assert_distinguishes(&kept_for(overdue_ns - 1), &kept_for(overdue_ns), "idle peer");
}

#[test]
fn a_third_penalty_quarantines_unless_the_first_has_worn_off() {
    // A peer starts with 100 points, each penalty costs 25, and a peer below 50 is quarantined. It regains
    // one point per hour. After two penalties, a third therefore quarantines it unless 25 hours have passed.
    let good = Penalty(Standing::Good);
    let third_penalty_after =
        |after_ns, penalty| violations(Standings::default(), &[good, good, WaitNs(after_ns), penalty]);
    assert_eq!(third_penalty_after(25 * HOUR_NS, good), "");
    assert_eq!(third_penalty_after(25 * HOUR_NS - 1, Penalty(Standing::Quarantined)), "");
    assert!(third_penalty_after(25 * HOUR_NS - 1, good).ends_with("as good instead of quarantined"));
}

#[test]
fn a_new_sequence_is_a_replay_only_if_the_filter_matches_it() {
    // The filter holds only sequence 5, and gives no false positive for 4.
    assert_distinguishes(&[Verdict(4, LATE)], &[Verdict(4, REPLAY)], "expects \"accepted late\"");
}

#[test]
fn each_call_that_fails_was_rolled_back() {
    // The batch that fails holds only the call that accepted sequence 5. That call may end as `not-durable`,
    // but a second call that ends in this way has no failed batch to explain it.
    assert_distinguishes(&[FAIL, NotDurable], &[FAIL, NotDurable, NotDurable], "no batch of it");
}

#[test]
fn a_batch_may_flush_each_record_and_the_directory_only_once() {
    let file = Flush(DiskOperation::Flush);
    let directory = Flush(DiskOperation::FlushDirectory);
    let cost_violations = |steps: &[Step]| violations(CommitCost::default(), steps);
    assert_eq!(cost_violations(&[CloseBatch, file, directory]), "");
    assert!(cost_violations(&[CloseBatch, file, file]).contains("more files"));
    assert!(cost_violations(&[CloseBatch, directory, directory]).contains("more than once per batch"));
    // A disk error allows one more, to clean up.
    assert_eq!(cost_violations(&[CloseBatch, directory, FAIL, directory]), "");
    assert!(cost_violations(&[CloseBatch, directory, FAIL, directory, directory]).contains("more than once"));
}

#[test]
fn a_verified_message_is_judged_at_once() {
    // The node has no signature to verify, so nothing excuses any delay.
    let judged_after = |ns| violations(CommitCost::default(), &[WaitNs(ns), Verdict(5, ADVANCE)]);
    assert_eq!(judged_after(0), "");
    assert!(judged_after(1).contains("after its processors had finished"));
}
