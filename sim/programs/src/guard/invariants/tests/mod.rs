//! Passing and violating histories for the invariants that read observed events.
//!
//! A history is a list of steps between one sender and one receiver, under the default limits.

mod disks;
mod harness;

pub(super) use harness::{disk_answer, plan};

use disks::{COVERED, record_up_to, rollback};
use groundhog_core::invariants::{EffectCause, EffectKind, FileChange, FileVersion};
use harness::Step::{Accepts, ActsOnOwn, Blames, DiskFails, Refuses, Restarts, SecondsPass, Signs};
use harness::{
    Findings, NO_FAULT, assert_satisfies, assert_violates, check_history, check_history_with, refuses, signs,
};

const ACTED_ONCE: &str = "guard/acted-once";
const TRUE_REFUSAL: &str = "guard/true-refusal";

#[test]
fn a_message_is_accepted_at_most_once_and_never_by_its_sender() {
    assert_violates(ACTED_ONCE, &[signs(10), Accepts(10), Accepts(10)]);
    assert_satisfies(ACTED_ONCE, &[signs(10), signs(11), Accepts(10), Accepts(11)]);

    assert_violates(ACTED_ONCE, &[signs(10), Accepts(10), Restarts, Accepts(10)]);
    assert_satisfies(ACTED_ONCE, &[signs(10), Restarts, Accepts(10)]);

    assert_violates(ACTED_ONCE, &[signs(10), ActsOnOwn(10)]);
    assert_satisfies(ACTED_ONCE, &[signs(10), Accepts(10)]);
}

#[test]
fn a_sequence_is_signed_only_once() {
    let invariant = "guard/new-numbers";
    assert_violates(invariant, &[signs(10), Signs { message: 11, sequence: 10 }]);
    assert_satisfies(invariant, &[signs(10), signs(11)]);
}

#[test]
fn a_sequence_is_signed_or_accepted_only_if_the_disk_covers_it() {
    let invariant = "guard/durable-first";
    let last_covered = COVERED as u32;
    let uncovered = last_covered + 1;
    assert_violates(invariant, &[signs(uncovered)]);
    assert_satisfies(invariant, &[signs(last_covered)]);

    assert_violates(invariant, &[signs(uncovered), Accepts(uncovered)]);
    assert_satisfies(invariant, &[signs(10), Accepts(10)]);
}

#[test]
fn a_lying_flush_excuses_only_if_an_honest_one_would_have_been_safe() {
    let uncovered = COVERED as u32 + 1;
    // A node with a torn lease does not send, but one without a lease starts from 1 again.
    let torn = FileVersion::Content("torn".into());
    for (flushed, is_excused) in [(torn, true), (FileVersion::Absent, false)] {
        let kind = EffectKind::NotDurable(FileChange::Write);
        let lie = rollback(EffectCause::LyingFlush, flushed, FileVersion::Unknown);
        let mut lie = lie.expect("it is an effect");
        lie.kind = kind;
        let findings = check_history(Some(lie), &[signs(uncovered)]);
        assert_eq!(findings.violated.is_empty(), is_excused, "{findings:?}");
    }
}

#[test]
fn an_intact_message_is_no_reason_to_blame_a_peer() {
    let invariant = "guard/blames-nobody";
    assert_violates(invariant, &[signs(10), Blames(10)]);
    assert_satisfies(invariant, &[signs(10), Accepts(10)]);
}

#[test]
fn a_quarantine_ends_after_ten_minutes() {
    let invariant = "guard/wait-ends";
    // A quarantine starts at the boot that finds a damaged record, so its time counts from the restart.
    let quarantined_after = |seconds| [signs(10), Restarts, SecondsPass(seconds), refuses(10, "quarantined")];
    assert_violates(invariant, &quarantined_after(601));
    assert_satisfies(invariant, &quarantined_after(599));
}

#[test]
fn a_replay_must_have_been_accepted_and_a_failed_write_is_no_acceptance() {
    assert_violates(TRUE_REFUSAL, &[signs(10), refuses(10, "replay")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), Accepts(10), refuses(10, "replay")]);
    let not_durable = refuses(10, "not-durable");
    assert_violates(TRUE_REFUSAL, &[signs(10), DiskFails, not_durable, refuses(10, "replay")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), DiskFails, not_durable, Accepts(10)]);
}

#[test]
fn a_refusal_as_not_durable_needs_a_disk_error() {
    let not_durable = refuses(10, "not-durable");
    assert_violates(TRUE_REFUSAL, &[signs(10), not_durable]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), DiskFails, not_durable]);
}

#[test]
fn a_refusal_as_not_durable_may_also_follow_a_full_batch() {
    let queues = |copies| harness::Step::Queues { message: 11, copies };
    let not_durable = refuses(10, "not-durable");
    assert_satisfies(TRUE_REFUSAL, &[signs(10), signs(11), queues(65_536), not_durable]);
    assert_violates(TRUE_REFUSAL, &[signs(10), signs(11), queues(65_535), not_durable]);
    assert_violates(TRUE_REFUSAL, &[signs(10), signs(11), queues(65_536), Restarts, not_durable]);
}

#[test]
fn the_floor_after_a_restart_is_the_highest_accepted_sequence() {
    assert_violates(TRUE_REFUSAL, &[signs(10), signs(11), Accepts(10), Restarts, refuses(11, "floor")]);
    assert_satisfies(
        TRUE_REFUSAL,
        &[signs(10), signs(11), Accepts(10), Restarts, refuses(10, "floor"), Accepts(11)],
    );
}

#[test]
fn the_floor_does_not_exclude_a_first_message_with_sequence_zero() {
    assert_violates(TRUE_REFUSAL, &[signs(0), refuses(0, "floor")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), Accepts(10)]);
}

#[test]
fn a_message_is_stale_only_after_300_seconds() {
    let stale_at = |age_s| [signs(10), Refuses { message: 10, age_s, reason: "stale" }];
    assert_violates(TRUE_REFUSAL, &stale_at(290));
    assert_satisfies(TRUE_REFUSAL, &stale_at(301));
}

#[test]
fn a_quarantine_needs_a_damaged_record_or_an_upgrade() {
    assert_violates(TRUE_REFUSAL, &[signs(10), refuses(10, "quarantined")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10)]);
}

fn only_tolerated(deviation: &'static str) -> Findings {
    Findings { violated: vec![], tolerated: vec![deviation] }
}

#[test]
fn a_second_acceptance_is_tolerated_after_a_lying_flush_lost_the_record() {
    let fault = rollback(EffectCause::LyingFlush, record_up_to(10), record_up_to(9));
    let steps = [signs(10), Accepts(10), Restarts, Accepts(10)];
    assert_eq!(check_history(fault, &steps), only_tolerated("acted-again-after-rollback"));
}

#[test]
fn an_overtaken_message_may_be_refused_after_a_restart() {
    let steps = [signs(10), signs(11), Accepts(11), Restarts, refuses(10, "floor")];
    assert_eq!(check_history(NO_FAULT, &steps), only_tolerated("refused-late-after-restart"));
}

#[test]
fn an_overtaken_message_may_be_a_false_positive_of_the_filter() {
    let steps = [signs(10), signs(11), Accepts(11), refuses(10, "replay")];
    assert_eq!(check_history(NO_FAULT, &steps), only_tolerated("taken-for-copy"));
}

#[test]
fn a_second_acceptance_is_excused_only_if_an_unavoidable_fault_lost_the_record() {
    use EffectCause::{Backup, FlippedBit, PowerFailure};
    let after_restart = [signs(10), Accepts(10), Restarts, Accepts(10)];
    for (effect, steps) in [
        // The version that is left still covers sequence 10.
        (rollback(Backup, record_up_to(11), record_up_to(10)), &after_restart[..]),
        // The lost version did not cover it.
        (rollback(Backup, record_up_to(9), record_up_to(8)), &after_restart),
        // A correct guard loses nothing to a power failure.
        (rollback(PowerFailure, record_up_to(10), record_up_to(9)), &after_restart),
        // An unreadable record must quarantine the sender.
        (rollback(FlippedBit, record_up_to(10), FileVersion::Unreadable), &after_restart),
        // Without a restart, the guard still has the sequence in memory.
        (rollback(Backup, record_up_to(10), record_up_to(9)), &[signs(10), Accepts(10), Accepts(10)]),
    ] {
        assert_eq!(check_history(effect.clone(), steps).violated, [ACTED_ONCE], "{effect:?}");
    }
}

#[test]
fn a_quarantine_needs_a_boot_that_read_the_record_damaged() {
    let after_restart = [signs(10), signs(11), Accepts(10), Restarts, refuses(11, "quarantined")];
    let damage = |cause| rollback(cause, record_up_to(10), FileVersion::Unreadable);
    assert!(check_history(damage(EffectCause::BadSector), &after_restart).violated.is_empty());
    // A power failure cannot damage the record of a correct guard.
    assert_eq!(check_history(damage(EffectCause::PowerFailure), &after_restart).violated, [TRUE_REFUSAL]);
    // An older version is not damaged.
    let older_version = rollback(EffectCause::Backup, record_up_to(10), record_up_to(9));
    assert_eq!(check_history(older_version, &after_restart).violated, [TRUE_REFUSAL]);
    // A running guard does not read its records.
    let while_running = [signs(10), signs(11), Accepts(10), refuses(11, "quarantined")];
    assert_eq!(check_history(damage(EffectCause::BadSector), &while_running).violated, [TRUE_REFUSAL]);
}

#[test]
fn each_damaged_alias_may_take_one_entry_of_the_peer_table() {
    let violations = |max_peers: u64, effect| {
        let mut plan = plan();
        plan.config.change(|config: &mut serde_json::Value| {
            config["inherited_peers"] = 1.into();
            config["max_peers"] = max_peers.into();
        });
        check_history_with(&plan, effect, &[signs(10), refuses(10, "full")]).violated
    };
    let damage = || rollback(EffectCause::BadSector, record_up_to(10), FileVersion::Unreadable);
    // The inherited peer has a canonical record and two aliases.
    assert!(violations(3, damage()).is_empty());
    assert_eq!(violations(4, damage()), [TRUE_REFUSAL]);
    assert_eq!(violations(3, NO_FAULT), [TRUE_REFUSAL]);
}
