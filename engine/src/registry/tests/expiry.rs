//! Tests that a message and its id expire at the same instant.

use super::*;

fn set_clock_after_start(server: &Server, ms: u64) {
    server.machine.set_wall(WallMs(u64::from(START_S) * 1_000 + ms));
}

#[test]
fn a_message_is_valid_through_its_last_second_and_no_further_ahead_than_allowed() {
    let server = Server::start(RegistryConfig::default());
    let expiring_at = |id, expires_at_s| Submission { expires_at_s, ..message(id) };
    // The last millisecond of the second `START_S`.
    set_clock_after_start(&server, 999);
    for (id, expires_at_s, answer) in [
        (1, START_S - 1, "expired"),
        (2, START_S, "accept"),
        (3, START_S + DEFAULT_MAX_LIFETIME_S, "accept"),
        (4, START_S + DEFAULT_MAX_LIFETIME_S + 1, "too-far"),
        (5, 0, "expired"),
        (6, u32::MAX, "too-far"),
    ] {
        assert_eq!(server.submit_and_answer(expiring_at(id, expires_at_s)), answer, "{expires_at_s}");
    }
    server.machine.set_wall(WallMs(u64::MAX));
    assert_eq!(server.submit_and_answer(expiring_at(7, u32::MAX)), "expired", "at the end of time");
}

#[test]
fn an_id_is_known_for_as_long_as_its_message_is_valid_and_no_second_longer() {
    let server = Server::start(RegistryConfig { max_entries: 1, ..Default::default() });
    let short_lived = Submission { expires_at_s: START_S + 10, ..message(1) };
    assert_eq!(server.submit_and_answer(short_lived), "accept");
    // The message is valid through the whole of second 10, and its id takes the only entry until then.
    for ms in [9_999, 10_000, 10_500, 10_999] {
        set_clock_after_start(&server, ms);
        assert_eq!(server.submit_and_answer(short_lived), "already-received", "after {ms} ms");
        assert_eq!(server.submit_and_answer(message(2)), "full", "after {ms} ms");
    }
    set_clock_after_start(&server, 11_000);
    assert_eq!(server.submit_and_answer(short_lived), "expired");
    assert_eq!(server.submit_and_answer(message(2)), "accept");
}

#[test]
fn the_lifetime_is_checked_again_after_authentication() {
    let server = Server::start(RegistryConfig::default());
    server.submit_as("slow", Submission { authentication_ms: PAST_EXPIRY_MS, ..message(1) });
    server.advance_ms(PAST_EXPIRY_MS);
    assert_eq!((server.take_answers(), server.handled()), (vec![("slow", "expired")], vec![]));
}

#[test]
fn an_id_never_has_two_handlers_at_once_not_even_after_its_message_expired() {
    for when_rejected in [WhenRejected::Keep, WhenRejected::Release] {
        let server = Server::start(RegistryConfig { max_entries: 1, when_rejected, ..Default::default() });
        let handler_ms = 100_000;
        let old = Submission { handler: Handler::Rejects, handler_ms, ..message(1) };
        // This message is valid throughout the test.
        let newer_with_same_id = Submission { expires_at_s: START_S + 500, handler_ms, ..message(1) };
        // This one is still valid when it is submitted at 61 s, but frees its entry before 100 s.
        let other_id = Submission { expires_at_s: START_S + 62, ..message(2) };

        // The old message expires while its handler runs. Its id stays reserved, but no longer counts against
        // the limit of one entry, so another id fits.
        server.submit_as("old", old);
        server.advance_ms(PAST_EXPIRY_MS);
        assert_eq!(server.submit_and_answer(newer_with_same_id), "already-received");
        server.submit_as("other", other_id);
        assert_eq!(server.take_answers(), [("other", "accept")]);

        // Once the old handler has ended, the id can be reserved again.
        server.advance_ms(handler_ms - PAST_EXPIRY_MS);
        assert_eq!(server.take_answers(), [("old", "rejected")]);
        server.submit_as("newer", newer_with_same_id);
        assert_eq!(server.submit_and_answer(newer_with_same_id), "already-received");
        assert_eq!(server.handled(), ["old", "other", "newer"]);
    }
}

#[test]
fn a_clock_that_is_set_back_refuses_only_what_may_be_forgotten() {
    let server = Server::start(RegistryConfig::default());
    let expiring_after = |id, seconds| Submission { expires_at_s: START_S + seconds, ..message(id) };
    assert_eq!(server.submit_and_answer(expiring_after(1, 10)), "accept");
    set_clock_after_start(&server, 1_000_000);
    assert_eq!(server.submit_and_answer(expiring_after(2, 1_100)), "accept");
    assert_eq!(server.submit_and_answer(expiring_after(1, 10)), "expired");

    set_clock_after_start(&server, 0);
    assert_eq!(server.submit_and_answer(expiring_after(1, 10)), "already-received", "it is retained");

    server.machine.pass(std::time::Duration::from_hours(2));
    assert_eq!(server.submit_and_answer(expiring_after(4, 7_300)), "accept");
    set_clock_after_start(&server, 0);
    assert_eq!(server.submit_and_answer(expiring_after(1, 10)), "forgotten");
    assert_eq!(
        server.submit_and_answer(expiring_after(3, 1_101)),
        "accept",
        "the wrong reading leaves no trace"
    );
}
