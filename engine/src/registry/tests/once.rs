//! Tests that only one delivery of an unexpired id reaches the handler.

use super::*;

#[test]
fn sequential_and_concurrent_duplicates_are_handled_once_across_connections() {
    let server = Server::start(RegistryConfig::default());
    server.submit_as("first", Submission { handler_ms: 5_000, ..message(1) });
    server.submit_as("while it is handled", message(1));
    server.advance_ms(5_000);
    server.submit_as("afterwards", message(1));
    assert_eq!(server.handled(), ["first"]);
    assert_eq!(
        server.take_answers(),
        [
            ("while it is handled", "already-received"),
            ("first", "accept"),
            ("afterwards", "already-received")
        ]
    );
}

#[test]
fn the_first_of_two_concurrent_submissions_to_reserve_is_handled() {
    let server = Server::start(RegistryConfig::default());
    server.submit_as("slow", Submission { authentication_ms: 20, ..message(1) });
    server.submit_as("fast", Submission { authentication_ms: 10, ..message(1) });
    server.advance_ms(20);
    assert_eq!(server.handled(), ["fast"]);
    assert_eq!(server.take_answers(), [("fast", "accept"), ("slow", "already-received")]);
}

#[test]
fn a_forged_copy_reserves_nothing() {
    let server = Server::start(RegistryConfig::default());
    assert_eq!(server.submit_and_answer(Submission { authentic: false, ..message(1) }), "invalid");
    assert_eq!(server.submit_and_answer(message(1)), "accept");
    // A forged copy must not reveal that the id is known.
    assert_eq!(server.submit_and_answer(Submission { authentic: false, ..message(1) }), "invalid");
}

#[test]
fn a_cancelled_submission_keeps_its_id() {
    // With `Release`, a rejection by the handler would free the id. A cancellation must not.
    let server = Server::start(RegistryConfig { when_rejected: WhenRejected::Release, ..Default::default() });
    server.submit_as("cancelled", Submission { handler_ms: 5_000, ..message(1) });
    // This cancels the task. The registry survives, because the test owns it.
    server.machine.crash();
    assert_eq!(server.submit_and_answer(message(1)), "already-received");
    assert_eq!(server.take_answers(), []);
}

#[test]
fn an_older_certificate_is_refused_and_a_refusal_does_not_advance_it() {
    let server = Server::start(RegistryConfig { max_entries: 2, ..Default::default() });
    // The arguments are the message id and the number of its author's certificate. Once a message with one
    // number is reserved, lower numbers are refused.
    let with_certificate = |id, number| Submission { certificate: Some(number), ..message(id) };
    assert_eq!(server.submit_and_answer(with_certificate(1, 4)), "accept");
    assert_eq!(server.submit_and_answer(with_certificate(2, 3)), "old-certificate");
    assert_eq!(server.submit_and_answer(with_certificate(1, 3)), "already-received");
    assert_eq!(server.submit_and_answer(with_certificate(3, 4)), "accept");
    // Ids 1 and 3 fill the registry. Certificate 5 is refused with its message, so certificate 4 is still
    // valid once those ids have expired.
    assert_eq!(server.submit_and_answer(with_certificate(4, 5)), "full");
    server.advance_ms(PAST_EXPIRY_MS);
    // The default expiry has passed, so this message needs a later one. Any time after 61 s would do.
    assert_eq!(
        server.submit_and_answer(Submission { expires_at_s: START_S + 90, ..with_certificate(5, 4) }),
        "accept"
    );
}
