//! Tests that each injected bug of the registry shows its symptom, and that the correct engine does not.
//!
//! `message(id)` is a submission that is valid for one minute, and whose handler accepts it at once. An
//! *answer* is "accept" or the id of the rejection. Answers are listed in the order in which submissions
//! finish.
//!
//! Each test starts at the Unix second `START_S`, and a `message` has expired `PAST_EXPIRY_MS` later. The
//! registry *reserves* a message's id before it calls the handler.

use super::*;
use crate::bugs::{Bug, Bugs};

/// Runs `schedule` with and without the bug. Returns both results in that order, each as text: the answers
/// and the number of handler runs, as in `"accept full; 1 handled"`.
fn with_and_without(bug: Bug, config: RegistryConfig, schedule: impl Fn(&Server)) -> [String; 2] {
    [Bugs::NONE.with(bug), Bugs::NONE].map(|bugs| {
        let server = Server::start(RegistryConfig { bugs, ..config });
        schedule(&server);
        let answers: Vec<&str> = server.take_answers().iter().map(|(_, answer)| *answer).collect();
        format!("{}; {} handled", answers.join(" "), server.handled().len())
    })
}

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
        let twice = with_and_without(bug, RegistryConfig::default(), |server| {
            server.submit(message(1));
            server.submit(message(1));
        });
        assert_eq!(twice, ["accept accept; 2 handled", "accept already-received; 1 handled"], "{bug:?}");
    }
}

#[test]
fn concurrent_duplicates_are_handled_if_the_reservation_is_late() {
    for bug in [Bug::NotAtomic, Bug::ReservedAfterHandler] {
        let concurrent = with_and_without(bug, RegistryConfig::default(), |server| {
            server.submit(Submission { handler_ms: 50, ..message(1) });
            server.submit(Submission { handler_ms: 50, ..message(1) });
            server.advance_ms(100);
            server.submit(message(1));
        });
        // Without the bug, the second copy is refused while the handler of the first still runs.
        let without_bug = "already-received accept already-received; 1 handled";
        assert_eq!(concurrent, ["accept accept already-received; 2 handled", without_bug], "{bug:?}");
    }
}

#[test]
fn a_duplicate_in_the_last_second_is_handled_if_ids_expire_early() {
    for bug in [Bug::ForgottenAtExpiry, Bug::ForgottenWithinTheSecond] {
        let last_second = with_and_without(bug, RegistryConfig::default(), |server| {
            server.submit(message(1));
            // The middle of the last second in which the message is valid.
            server.advance_ms(PAST_EXPIRY_MS - 500);
            server.submit(message(1));
        });
        assert_eq!(
            last_second,
            ["accept accept; 2 handled", "accept already-received; 1 handled"],
            "{bug:?}"
        );
    }
}

#[test]
fn capacity_bugs_stay_full_misreport_duplicates_or_evict() {
    let with_one_entry = |bug, schedule: fn(&Server)| with_and_without(bug, with_capacity(1), schedule);
    let expired = with_one_entry(Bug::NeverMakesRoom, |server| {
        server.submit(message(1));
        server.advance_ms(PAST_EXPIRY_MS);
        // The first message has expired, so its entry should make room for this one, which is still valid.
        server.submit(Submission { expires_at_s: START_S + 90, ..message(2) });
    });
    assert_eq!(expired, ["accept full; 1 handled", "accept accept; 2 handled"]);
    let duplicate = with_one_entry(Bug::FullBeforeDuplicate, |server| {
        server.submit(message(1));
        server.submit(message(1));
    });
    assert_eq!(duplicate, ["accept full; 1 handled", "accept already-received; 1 handled"]);
    let flooded = with_one_entry(Bug::EvictsOldest, |server| {
        server.submit(message(1));
        server.submit(message(2));
        server.submit(message(1));
    });
    assert_eq!(flooded, ["accept accept accept; 3 handled", "accept full already-received; 1 handled"]);
}

#[test]
fn limit_bugs_misread_zero_and_negative_capacities() {
    // A negative capacity should refuse every message. `NegativeIsUsual` uses the default capacity instead.
    let one_message = |server: &Server| server.submit(message(1));
    assert_eq!(
        with_and_without(Bug::NegativeIsUsual, with_capacity(-1), one_message),
        ["accept; 1 handled", "full; 0 handled"]
    );
    // A capacity of 0 should select the default, so the last of these messages should be refused.
    // `submit_numbered` records no answers or handler runs, so the result shows only the refusals added here.
    let one_more_than_default = |server: &Server| {
        for number in 0..=DEFAULT_MAX_ENTRIES {
            if let Err(rejection) = server.submit_numbered(number) {
                server.answers.lock().unwrap().push(("", rejection.id()));
            }
        }
    };
    assert_eq!(
        with_and_without(Bug::ZeroIsUnlimited, with_capacity(0), one_more_than_default),
        ["; 0 handled", "full; 0 handled"]
    );
}

#[test]
fn reserving_before_authentication_lets_a_forgery_block_the_real_message() {
    let forged_first =
        with_and_without(Bug::ReservedBeforeAuthentication, RegistryConfig::default(), |server| {
            server.submit(Submission { authentic: false, ..message(1) });
            server.submit(message(1));
        });
    assert_eq!(forged_first, ["invalid already-received; 0 handled", "invalid accept; 1 handled"]);
}

#[test]
fn certificate_bugs_check_or_advance_the_number_too_early() {
    // The arguments are the message id and the certificate number.
    let with_certificate = |id, number| Submission { certificate: Some(number), ..message(id) };
    // The third submission is a duplicate and also has an old certificate. It must be refused as a duplicate.
    let duplicate = with_and_without(Bug::CertificateBeforeDuplicate, RegistryConfig::default(), |server| {
        server.submit(with_certificate(1, 1));
        server.submit(with_certificate(2, 2));
        server.submit(with_certificate(1, 1));
    });
    let without_bug = "accept accept already-received; 2 handled";
    assert_eq!(duplicate, ["accept accept old-certificate; 2 handled", without_bug]);
    // Message 2 is refused as full, so its certificate 2 must not invalidate certificate 1.
    let refused = with_and_without(Bug::CertificateWithoutReservation, with_capacity(1), |server| {
        server.submit(message(1));
        server.submit(with_certificate(2, 2));
        server.advance_ms(PAST_EXPIRY_MS);
        // Message 1 has expired, so there is room for this one.
        server.submit(Submission { expires_at_s: START_S + 90, ..with_certificate(3, 1) });
    });
    assert_eq!(refused, ["accept full old-certificate; 1 handled", "accept full accept; 2 handled"]);
}

#[test]
fn lifetime_bugs_handle_expired_messages() {
    let expired = Submission { expires_at_s: START_S - 1, ..message(1) };
    let unchecked = with_and_without(Bug::LifetimeUnchecked, RegistryConfig::default(), |server| {
        server.submit(expired);
        server.submit(expired);
    });
    assert_eq!(unchecked, ["accept accept; 2 handled", "expired expired; 0 handled"]);
    // This message is valid when it arrives, but expires while it is authenticated.
    let slow = with_and_without(Bug::LifetimeCheckedOnce, RegistryConfig::default(), |server| {
        server.submit(Submission { authentication_ms: PAST_EXPIRY_MS, ..message(1) });
        server.advance_ms(PAST_EXPIRY_MS);
    });
    assert_eq!(slow, ["accept; 1 handled", "expired; 0 handled"]);
}

#[test]
fn the_end_of_an_old_handler_frees_the_id_of_a_newer_one() {
    let [with_bug, without_bug] = with_and_without(Bug::LateEndFreesNewer, releasing(), |server| {
        // At 0 s, the old message arrives. It expires at 61 s, and its handler rejects it at 70 s.
        server.submit(Submission { handler: Handler::Rejects, handler_ms: 70_000, ..message(1) });
        server.advance_ms(PAST_EXPIRY_MS);
        // At 61 s, copy A of a newer message with the same id arrives. Its handler takes 60 s.
        let newer = Submission { expires_at_s: START_S + 500, handler_ms: 60_000, ..message(1) };
        server.submit(newer);
        server.advance_ms(10_000);
        // At 71 s, copies B and C of the newer message arrive.
        server.submit(newer);
        server.submit(newer);
        server.advance_ms(100_000);
    });

    // The correct registry keeps the id reserved while the old handler runs. The answers are:
    //  61 s: A is refused, because the id is still reserved.
    //  70 s: The old message is rejected, which releases the id.
    //  71 s: C is refused, because B has just reserved the id.
    // 131 s: B is accepted.
    assert_eq!(without_bug, "already-received rejected already-received accept; 2 handled");

    // The bug forgets the id when it expires, so A reserves it at 61 s. The answers are:
    //  70 s: The old message is rejected, which wrongly releases the reservation of A.
    //  71 s: C is refused, because B has just reserved the id.
    // 121 s: A is accepted.
    // 131 s: B is accepted, so the newer message was handled twice.
    assert_eq!(with_bug, "rejected already-received accept accept; 3 handled");
}

#[test]
fn a_panic_keeps_an_id_that_a_rejection_frees() {
    let panicked = with_and_without(Bug::PanicKeepsId, releasing(), |server| {
        server.submit(Submission { handler: Handler::Panics, ..message(1) });
        server.submit(message(1));
    });
    assert_eq!(panicked, ["rejected already-received; 1 handled", "rejected accept; 2 handled"]);
}
