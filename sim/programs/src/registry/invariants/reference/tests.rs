//! Passing and violating call histories for the registry's reference model.
//!
//! The registry under test holds two ids, allows a lifetime of 50 s, and releases rejected ids. A message
//! is named after the second at which it expires, so `call(10, ..)` is a step of message 10.

use super::model::{Comparison, RegistryModel};
use crate::registry::Config;
use crate::registry::calls::{Admission, Authentication, Call, RegistryId, Step, Verdict};
use groundhog_engine::registry::{Certificate, Message, MessageId, NotReserved, Rejection};

/// The certificate number of the messages that [`admitted_at`] admits.
const CERTIFICATE: u64 = 5;

/// One step in the submission of a message: the registry's decision, or the end of its handler. The message
/// expires at second `expiry_s`, which is also its id. Afterwards, the registry reports `stored_ids` ids.
fn call(expiry_s: u8, step: Step, StoredIds(stored_ids): StoredIds) -> Call {
    let message = Message { id: message_id(expiry_s), expires_at_s: expiry_s.into() };
    let registry = RegistryId { releases_rejected: true, extra: None };
    Call { registry, message, step, stored_ids, last_evicted_signer: None, delay_ns: 0 }
}

/// Labels the last argument of [`call`].
struct StoredIds(usize);

fn message_id(expiry_s: u8) -> MessageId {
    MessageId([expiry_s; 32])
}

fn signed_with(certificate: u64) -> Authentication {
    Authentication::Passed(Some(Certificate { signer: [0; 32], number: certificate }))
}

/// The registry refuses the message at second `now_s`, or starts its handler if `refusal` is `None`.
fn decided_at(now_s: u64, authentication: Authentication, refusal: Option<NotReserved>) -> Step {
    let admission = Admission { submitted_s: now_s, decided_s: now_s, authentication };
    Step::Decided(admission, refusal.map_or(Ok(()), |refusal| Err(refusal.into())))
}

fn admitted_at(now_s: u64) -> Step {
    decided_at(now_s, signed_with(CERTIFICATE), None)
}

/// The handler ends with `result`, or is cancelled if that is `None`.
fn ended(result: Option<Verdict>) -> Step {
    Step::Ended { handler: result.clone(), returned: result, ended_s: 0 }
}

/// Applies `history`, and then checks `last`, during which the engine reports the messages `expired`.
fn check_after(history: &[Call], last: Call, expired: &[u8]) -> Comparison {
    let config = Config { max_entries: 2, max_lifetime_s: 50, ..Config::default() };
    let mut model = RegistryModel::default();
    for call in history {
        model.check(&config, call, Vec::new()).unwrap();
    }
    model.check(&config, &last, expired.iter().copied().map(message_id).collect())
}

/// Asserts that after `history` the model accepts the call `right` and rejects the call `wrong`.
#[track_caller]
fn assert_expects(history: &[Call], right: Call, wrong: Call) {
    check_after(history, right, &[]).unwrap();
    check_after(history, wrong, &[]).unwrap_err();
}

#[test]
fn the_lifetime_is_checked_before_authentication() {
    // A message that has expired on arrival must be refused without being authenticated.
    let refused_as_expired = |authentication| {
        let refusal = NotReserved::Expired { expires_at_s: 10, now_s: 11 };
        call(10, decided_at(11, authentication, Some(refusal)), StoredIds(0))
    };
    assert_expects(
        &[],
        refused_as_expired(Authentication::NotRun),
        refused_as_expired(signed_with(CERTIFICATE)),
    );
    // A message is valid in its last second, but not in the next.
    assert_expects(&[], call(10, admitted_at(10), StoredIds(1)), call(10, admitted_at(11), StoredIds(1)));
    // It may expire 50 s ahead, but not 51 s.
    assert_expects(&[], call(50, admitted_at(0), StoredIds(1)), call(51, admitted_at(0), StoredIds(1)));
}

#[test]
fn an_expired_id_is_reported_and_retained() {
    let finished = [call(10, admitted_at(0), StoredIds(1)), call(10, ended(Some(Ok(()))), StoredIds(1))];
    // The next message arrives one second after message 10 has expired.
    let next = |stored_ids| call(20, admitted_at(11), stored_ids);
    // If the handler has ended, id 10 must be reported, and stay for its retention.
    check_after(&finished, next(StoredIds(2)), &[10]).unwrap();
    check_after(&finished, next(StoredIds(2)), &[]).unwrap_err();
    check_after(&finished, next(StoredIds(1)), &[10]).unwrap_err();
    // If the handler still runs, the id must stay in memory.
    let still_running = &finished[..1];
    check_after(still_running, next(StoredIds(2)), &[10]).unwrap();
    check_after(still_running, next(StoredIds(1)), &[10]).unwrap_err();
}

#[test]
fn a_rejection_releases_the_id_but_a_cancellation_does_not() {
    let running = [call(10, admitted_at(0), StoredIds(1))];
    // A panic of the handler counts as a rejection.
    let panicked = ended(Some(Err(Rejection::Panicked)));
    let cancelled = ended(None);
    assert_expects(&running, call(10, panicked, StoredIds(0)), call(10, cancelled, StoredIds(0)));
}

#[test]
fn a_refusal_may_name_any_true_reason() {
    let full = [call(10, admitted_at(0), StoredIds(1)), call(11, admitted_at(0), StoredIds(2))];
    let with_room = &full[..1];
    let older = CERTIFICATE - 1;
    let outdated = |refusal, stored_ids| call(12, decided_at(0, signed_with(older), refusal), stored_ids);
    let as_old = Some(NotReserved::OldCertificate { number: older, newest: CERTIFICATE });
    let as_full = Some(NotReserved::Full { entries: 2 });
    assert_expects(with_room, outdated(as_old, StoredIds(1)), outdated(None, StoredIds(2)));
    assert_expects(with_room, outdated(as_old, StoredIds(1)), outdated(as_full, StoredIds(1)));
    for refusal in [as_full, as_old] {
        assert_expects(&full, outdated(refusal, StoredIds(2)), outdated(None, StoredIds(3)));
    }
}

#[test]
fn any_signer_whose_messages_expire_first_may_be_evicted() {
    let admit = |signer: u8, expiry_s: u8, now_s, stored_ids| {
        let certificate = Certificate { signer: [signer; 32], number: CERTIFICATE };
        let step = decided_at(now_s, Authentication::Passed(Some(certificate)), None);
        let message = Message { id: message_id(signer), expires_at_s: expiry_s.into() };
        Call { message, ..call(expiry_s, step, StoredIds(stored_ids)) }
    };
    for (second_expiry_s, evicted, is_allowed) in
        [(10, 1, true), (10, 2, true), (11, 1, true), (11, 2, false)]
    {
        let history = [admit(1, 10, 0, 1), admit(2, second_expiry_s, 0, 2)];
        // The handlers of the expired ids are still running.
        let third = Call { last_evicted_signer: Some([evicted; 32]), ..admit(3, 30, 20, 3) };
        assert_eq!(check_after(&history, third, &[1, 2]).is_ok(), is_allowed);
    }
}

#[test]
fn a_submission_waits_for_no_other() {
    let first = call(10, admitted_at(0), StoredIds(1));
    let second = || call(11, admitted_at(0), StoredIds(2));
    assert_expects(&[first], second(), Call { delay_ns: 1, ..second() });
}

#[test]
fn the_end_of_a_handler_may_report_only_expired_ids() {
    let history = [call(10, admitted_at(0), StoredIds(1))];
    for (ended_s, is_allowed) in [(10, false), (11, true)] {
        let end = call(10, Step::Ended { handler: None, returned: None, ended_s }, StoredIds(1));
        assert_eq!(check_after(&history, end, &[10]).is_ok(), is_allowed);
    }
}
