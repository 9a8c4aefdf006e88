//! Tests that only one delivery of an unexpired id reaches the handler.

use super::*;

#[test]
fn sequential_and_concurrent_duplicates_are_handled_once_across_connections() {
    let server = Server::start(RegistryConfig::default());
    server.submits("first", Submission { handler_ms: 5_000, ..message(1) });
    server.submits("while it is handled", message(1));
    server.pass_ms(5_000);
    server.submits("afterwards", message(1));
    assert_eq!(server.handled(), ["first"]);
    assert_eq!(
        server.answers(),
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
    server.submits("slow", Submission { authentication_ms: 20, ..message(1) });
    server.submits("fast", Submission { authentication_ms: 10, ..message(1) });
    server.pass_ms(20);
    assert_eq!(server.handled(), ["fast"]);
    assert_eq!(server.answers(), [("fast", "accept"), ("slow", "already-received")]);
}

#[test]
fn a_forged_copy_reserves_nothing() {
    let server = Server::start(RegistryConfig::default());
    assert_eq!(server.answer(Submission { authentic: false, ..message(1) }), "invalid");
    assert_eq!(server.answer(message(1)), "accept");
    // A forged copy must not reveal that the id is known.
    assert_eq!(server.answer(Submission { authentic: false, ..message(1) }), "invalid");
}

#[test]
fn a_cancelled_submission_keeps_its_id() {
    let server = Server::start(RegistryConfig { when_rejected: WhenRejected::Release, ..Default::default() });
    server.submits("cut", Submission { handler_ms: 5_000, ..message(1) });
    server.machine.crash();
    assert_eq!(server.answer(message(1)), "already-received");
    assert_eq!(server.answers(), []);
}

#[test]
fn an_older_certificate_is_refused_and_a_refusal_does_not_advance_it() {
    let server = Server::start(RegistryConfig { max_entries: 2, ..Default::default() });
    let certified = |id, number| Submission { certificate: Some(number), ..message(id) };
    assert_eq!(server.answer(certified(1, 4)), "accept");
    assert_eq!(server.answer(certified(2, 3)), "old-certificate");
    assert_eq!(server.answer(certified(1, 3)), "already-received");
    assert_eq!(server.answer(certified(3, 4)), "accept");
    assert_eq!(server.answer(certified(4, 5)), "full");
    server.pass_ms(61_000);
    assert_eq!(server.answer(Submission { expires_at_s: NOW_S + 90, ..certified(5, 4) }), "accept");
}
