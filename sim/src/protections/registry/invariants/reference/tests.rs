//! Passing and violating call histories for the registry's reference model.

use super::*;

/// Message `n` expires at second `n`.
fn call(n: u8, step: Step, stored_ids: usize) -> Call {
    let message = Message { id: engine::MessageId([n; 32]), expires_at_s: n.into() };
    Call { registry: RegistryId { releases: true, probed: None }, message, step, stored_ids, delay_ns: 0 }
}

fn signed(number: u64) -> Authentication {
    Authentication::Passed(Some(Certificate { signer: [0; 32], number }))
}

fn decided(now_s: u64, authentication: Authentication, refusal: Option<NotReserved>) -> Step {
    let admission = Admission { submitted_s: now_s, decided_s: now_s, authentication };
    Step::Decided(admission, refusal.map_or(Ok(()), |refusal| Err(refusal.into())))
}

fn admitted(now_s: u64) -> Step {
    decided(now_s, signed(5), None)
}

fn ended(result: Option<Verdict>) -> Step {
    Step::Ended { handler: result.clone(), returned: result }
}

/// Checks `last`, during which the engine reports the messages `expired`.
fn check_after(history: &[Call], last: Call, expired: &[u8]) -> Comparison {
    let config = Config { max_entries: 2, max_lifetime_s: 50, ..Config::default() };
    let mut model = RegistryModel::default();
    for call in history {
        model.check(&config, call, Vec::new()).unwrap();
    }
    model.check(&config, &last, expired.iter().map(|&n| engine::MessageId([n; 32])).collect())
}

#[track_caller]
fn assert_expects(history: &[Call], right: Call, wrong: Call) {
    check_after(history, right, &[]).unwrap();
    check_after(history, wrong, &[]).unwrap_err();
}

#[test]
fn the_lifetime_is_checked_before_authentication() {
    let expired = |authentication| {
        call(10, decided(11, authentication, Some(NotReserved::Expired { expires_at_s: 10, now_s: 11 })), 0)
    };
    assert_expects(&[], expired(Authentication::NotRun), expired(signed(5)));
    assert_expects(&[], call(10, admitted(10), 1), call(10, admitted(11), 1));
    assert_expects(&[], call(50, admitted(0), 1), call(51, admitted(0), 1));
}

#[test]
fn an_expired_id_is_reported_and_stored_only_while_its_handler_runs() {
    let history = [call(10, admitted(0), 1), call(10, ended(Some(Ok(()))), 1)];
    let next = |stored_ids| call(20, admitted(11), stored_ids);
    check_after(&history, next(1), &[10]).unwrap();
    check_after(&history, next(1), &[]).unwrap_err();
    check_after(&history, next(2), &[10]).unwrap_err();
    check_after(&history[..1], next(2), &[10]).unwrap();
    check_after(&history[..1], next(1), &[10]).unwrap_err();
}

#[test]
fn a_rejection_releases_the_id_but_a_cancellation_does_not() {
    let panicked = ended(Some(Err(Rejection::Panicked)));
    assert_expects(&[call(10, admitted(0), 1)], call(10, panicked, 0), call(10, ended(None), 0));
}

#[test]
fn capacity_is_checked_before_the_certificate() {
    let history = [call(10, admitted(0), 1), call(11, admitted(0), 2)];
    let outdated = |refusal, stored_ids| call(12, decided(0, signed(4), refusal), stored_ids);
    let old = Some(NotReserved::OldCertificate { number: 4, newest: 5 });
    assert_expects(&history[..1], outdated(old, 1), outdated(None, 2));
    assert_expects(&history, outdated(Some(NotReserved::Full { entries: 2 }), 2), outdated(old, 2));
}

#[test]
fn a_submission_waits_for_no_other() {
    let second = || call(11, admitted(0), 2);
    assert_expects(&[call(10, admitted(0), 1)], second(), Call { delay_ns: 1, ..second() });
}
