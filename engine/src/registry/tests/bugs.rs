//! Tests that each injected bug of the registry shows its symptom, and that the correct engine does not. Test
//! names describe the symptom.

use super::{Handler, PAST_EXPIRY_MS, START_S, Server, Submission, message};
use crate::bugs::{Bug, Bugs};
use crate::registry::{DEFAULT_MAX_ENTRIES, RegistryConfig, WhenRejected};

/// The results of one schedule. Each lists the answers and the number of handler runs, as in
/// `"accept full; 1 handled"`.
struct Results {
    buggy: String,
    correct: String,
}

/// Runs `schedule` on a server with the bug, and on one without it.
fn with_and_without(bug: Bug, config: RegistryConfig, schedule: impl Fn(&Server)) -> Results {
    let run = |bugs| {
        let server = Server::start(RegistryConfig { bugs, ..config });
        schedule(&server);
        let answers: Vec<&str> = server.take_answers().iter().map(|(_, answer)| *answer).collect();
        format!("{}; {} handled", answers.join(" "), server.handled().len())
    };
    Results { buggy: run(Bugs::NONE.with(bug)), correct: run(Bugs::NONE) }
}

/// A message that is signed under the certificate with this `number`. All messages have the same signer, and
/// reserving one invalidates the certificates with lower numbers.
fn with_certificate(submission: Submission, number: u64) -> Submission {
    Submission { certificate: Some(number), ..submission }
}

/// A message that is still valid after `PAST_EXPIRY_MS`.
fn long_lived(id: u8) -> Submission {
    Submission { expires_at_s: START_S + 90, ..message(id) }
}

/// A capacity of 0 selects the default, and a negative one refuses every message.
fn with_capacity(max_entries: i64) -> RegistryConfig {
    RegistryConfig { max_entries, ..Default::default() }
}

/// A registry that releases the id of a rejected message.
fn releasing() -> RegistryConfig {
    RegistryConfig { when_rejected: WhenRejected::Release, ..Default::default() }
}

#[test]
fn duplicates_are_handled_without_a_shared_registry() {
    for bug in [Bug::NoRegistry, Bug::RegistryPerConnection] {
        let results = with_and_without(bug, RegistryConfig::default(), |server| {
            server.submit(message(1));
            server.submit(message(1));
        });
        assert_eq!(results.buggy, "accept accept; 2 handled", "{bug:?}");
        assert_eq!(results.correct, "accept already-received; 1 handled", "{bug:?}");
    }
}

/// The correct registry refuses the second copy while the first is being handled, so that answer comes first.
#[test]
fn concurrent_duplicates_are_handled_if_the_reservation_is_late() {
    for bug in [Bug::NotAtomic, Bug::ReservedAfterHandler] {
        let results = with_and_without(bug, RegistryConfig::default(), |server| {
            server.submit(Submission { handler_ms: 50, ..message(1) });
            server.submit(Submission { handler_ms: 50, ..message(1) });
            server.advance_ms(100);
            server.submit(message(1));
        });
        assert_eq!(results.buggy, "accept accept already-received; 2 handled", "{bug:?}");
        assert_eq!(results.correct, "already-received accept already-received; 1 handled", "{bug:?}");
    }
}

#[test]
fn a_duplicate_in_the_last_second_is_handled_if_ids_expire_early() {
    for bug in [Bug::ForgottenAtExpiry, Bug::ForgottenWithinTheSecond] {
        let results = with_and_without(bug, RegistryConfig::default(), |server| {
            server.submit(message(1));
            // Advance to the middle of the last second in which the message is valid.
            server.advance_ms(PAST_EXPIRY_MS - 500);
            server.submit(message(1));
        });
        assert_eq!(results.buggy, "accept accept; 2 handled", "{bug:?}");
        assert_eq!(results.correct, "accept already-received; 1 handled", "{bug:?}");
    }
}

#[test]
fn a_registry_that_never_makes_room_stays_full_after_its_ids_expire() {
    let results = with_and_without(Bug::NeverMakesRoom, with_capacity(1), |server| {
        server.submit(message(1));
        server.advance_ms(PAST_EXPIRY_MS);
        server.submit(long_lived(2));
    });
    assert_eq!(results.buggy, "accept full; 1 handled");
    assert_eq!(results.correct, "accept accept; 2 handled");
}

#[test]
fn checking_the_capacity_first_reports_a_duplicate_as_full() {
    let results = with_and_without(Bug::FullBeforeDuplicate, with_capacity(1), |server| {
        server.submit(message(1));
        server.submit(message(1));
    });
    assert_eq!(results.buggy, "accept full; 1 handled");
    assert_eq!(results.correct, "accept already-received; 1 handled");
}

#[test]
fn an_evicted_id_is_handled_again() {
    let results = with_and_without(Bug::EvictsOldest, with_capacity(1), |server| {
        server.submit(message(1));
        server.submit(message(2));
        server.submit(message(1));
    });
    assert_eq!(results.buggy, "accept accept accept; 3 handled");
    assert_eq!(results.correct, "accept full already-received; 1 handled");
}

#[test]
fn a_negative_capacity_that_selects_the_default_accepts_a_message() {
    let results = with_and_without(Bug::NegativeIsUsual, with_capacity(-1), |server| {
        server.submit(message(1));
    });
    assert_eq!(results.buggy, "accept; 1 handled");
    assert_eq!(results.correct, "full; 0 handled");
}

#[test]
fn a_capacity_of_zero_that_is_unlimited_exceeds_the_default() {
    let refusals_of_one_id_too_many = |bugs| -> Vec<&'static str> {
        let server = Server::start(RegistryConfig { bugs, ..with_capacity(0) });
        let refusals = (0..=DEFAULT_MAX_ENTRIES).filter_map(|id| server.submit_numbered(id).err());
        refusals.map(|rejection| rejection.id()).collect()
    };
    assert!(refusals_of_one_id_too_many(Bugs::NONE.with(Bug::ZeroIsUnlimited)).is_empty());
    assert_eq!(refusals_of_one_id_too_many(Bugs::NONE), ["full"]);
}

#[test]
fn reserving_before_authentication_lets_a_forgery_block_the_real_message() {
    let results = with_and_without(Bug::ReservedBeforeAuthentication, RegistryConfig::default(), |server| {
        server.submit(Submission { authentic: false, ..message(1) });
        server.submit(message(1));
    });
    assert_eq!(results.buggy, "invalid already-received; 0 handled");
    assert_eq!(results.correct, "invalid accept; 1 handled");
}

#[test]
fn checking_the_certificate_first_reports_a_duplicate_as_an_old_certificate() {
    let results = with_and_without(Bug::CertificateBeforeDuplicate, RegistryConfig::default(), |server| {
        server.submit(with_certificate(message(1), 1));
        server.submit(with_certificate(message(2), 2));
        server.submit(with_certificate(message(1), 1));
    });
    assert_eq!(results.buggy, "accept accept old-certificate; 2 handled");
    assert_eq!(results.correct, "accept accept already-received; 2 handled");
}

#[test]
fn recording_the_certificate_of_a_refused_message_invalidates_the_previous_one() {
    let results = with_and_without(Bug::CertificateWithoutReservation, with_capacity(1), |server| {
        server.submit(message(1));
        // This is refused as full, so its certificate 2 must not invalidate certificate 1.
        server.submit(with_certificate(message(2), 2));
        server.advance_ms(PAST_EXPIRY_MS);
        server.submit(with_certificate(long_lived(3), 1));
    });
    assert_eq!(results.buggy, "accept full old-certificate; 1 handled");
    assert_eq!(results.correct, "accept full accept; 2 handled");
}

#[test]
fn without_a_lifetime_check_every_copy_of_an_expired_message_is_handled() {
    let results = with_and_without(Bug::LifetimeUnchecked, RegistryConfig::default(), |server| {
        let expired = Submission { expires_at_s: START_S - 1, ..message(1) };
        server.submit(expired);
        server.submit(expired);
    });
    assert_eq!(results.buggy, "accept accept; 2 handled");
    assert_eq!(results.correct, "expired expired; 0 handled");
}

#[test]
fn with_one_lifetime_check_a_message_that_expires_during_authentication_is_handled() {
    let results = with_and_without(Bug::LifetimeCheckedOnce, RegistryConfig::default(), |server| {
        server.submit(Submission { authentication_ms: PAST_EXPIRY_MS, ..message(1) });
        server.advance_ms(PAST_EXPIRY_MS);
    });
    assert_eq!(results.buggy, "accept; 1 handled");
    assert_eq!(results.correct, "expired; 0 handled");
}

#[test]
fn a_panic_keeps_an_id_that_a_rejection_frees() {
    let results = with_and_without(Bug::PanicKeepsId, releasing(), |server| {
        server.submit(Submission { handler: Handler::Panics, ..message(1) });
        server.submit(message(1));
    });
    assert_eq!(results.buggy, "rejected already-received; 1 handled");
    assert_eq!(results.correct, "rejected accept; 2 handled");
}

/// Submits an old message that expires at 61 s and is rejected at 70 s, and three copies of a newer message
/// with the same id. Copy A arrives between those times, and B and C arrive at 71 s.
fn reuse_id_around_late_rejection(bugs: Bugs) -> Server {
    let server = Server::start(RegistryConfig { bugs, ..releasing() });
    let old = Submission { handler: Handler::Rejects, handler_ms: PAST_EXPIRY_MS + 9_000, ..message(1) };
    let newer = Submission { expires_at_s: START_S + 500, handler_ms: 60_000, ..message(1) };
    server.submit_as("old", old);
    server.advance_ms(PAST_EXPIRY_MS);
    server.submit_as("A", newer);
    server.advance_ms(10_000);
    server.submit_as("B", newer);
    server.submit_as("C", newer);
    server.advance_ms(100_000);
    server
}

#[test]
fn the_correct_registry_keeps_an_expired_id_until_its_handler_ends() {
    let server = reuse_id_around_late_rejection(Bugs::NONE);
    assert_eq!(server.handled(), ["old", "B"]);
    assert_eq!(
        server.take_answers(),
        [("A", "already-received"), ("old", "rejected"), ("C", "already-received"), ("B", "accept")]
    );
}

/// With the bug, the id is forgotten when the old message expires, so A reserves it. The rejection of the old
/// message then releases the reservation of A, and B is handled too.
#[test]
fn the_end_of_an_old_handler_frees_the_id_of_a_newer_one() {
    let server = reuse_id_around_late_rejection(Bugs::NONE.with(Bug::LateEndFreesNewer));
    assert_eq!(server.handled(), ["old", "A", "B"]);
    assert_eq!(
        server.take_answers(),
        [("old", "rejected"), ("C", "already-received"), ("A", "accept"), ("B", "accept")]
    );
}
