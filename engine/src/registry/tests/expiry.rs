//! Tests that a message and its id expire at the same instant.

use super::*;

fn at(server: &Server, ms: u64) {
    server.machine.set_wall(WallMs(u64::from(NOW_S) * 1_000 + ms));
}

#[test]
fn a_message_is_valid_through_its_last_second_and_no_further_ahead_than_allowed() {
    let server = Server::start(RegistryConfig::default());
    let until = |id, expires_at_s| Submission { expires_at_s, ..message(id) };
    at(&server, 999);
    for (id, expires_at_s, answer) in [
        (1, NOW_S - 1, "expired"),
        (2, NOW_S, "accept"),
        (3, NOW_S + 1_800, "accept"),
        (4, NOW_S + 1_801, "too-far"),
        (5, 0, "expired"),
        (6, u32::MAX, "too-far"),
    ] {
        assert_eq!(server.answer(until(id, expires_at_s)), answer, "{expires_at_s}");
    }
    server.machine.set_wall(WallMs(u64::MAX));
    assert_eq!(server.answer(until(7, u32::MAX)), "expired", "at the end of time");
}

#[test]
fn an_id_is_known_for_as_long_as_its_message_is_valid_and_no_second_longer() {
    let server = Server::start(RegistryConfig { max_entries: 1, ..Default::default() });
    let last = Submission { expires_at_s: NOW_S + 10, ..message(1) };
    assert_eq!(server.answer(last), "accept");
    for ms in [9_999, 10_000, 10_500, 10_999] {
        at(&server, ms);
        assert_eq!(server.answer(last), "already-received", "after {ms} ms");
        assert_eq!(server.answer(message(2)), "full", "after {ms} ms");
    }
    at(&server, 11_000);
    assert_eq!(server.answer(last), "expired");
    assert_eq!(server.answer(message(2)), "accept");
}

#[test]
fn the_lifetime_is_checked_again_after_authentication() {
    let server = Server::start(RegistryConfig::default());
    server.submits("slow", Submission { authentication_ms: 61_000, ..message(1) });
    server.pass_ms(61_000);
    assert_eq!((server.answers(), server.handled()), (vec![("slow", "expired")], vec![]));
}

#[test]
fn an_id_never_has_two_handlers_at_once_not_even_after_its_message_expired() {
    for when_rejected in [WhenRejected::Keep, WhenRejected::Release] {
        let server = Server::start(RegistryConfig { max_entries: 1, when_rejected, ..Default::default() });
        server.submits("old", Submission { handler: Handler::Rejects, handler_ms: 100_000, ..message(1) });
        server.pass_ms(61_000);
        let anew = Submission { expires_at_s: NOW_S + 500, handler_ms: 100_000, ..message(1) };
        assert_eq!(server.answer(anew), "already-received");
        // The expired id does not count against the limit while its handler runs.
        assert_eq!(server.answer(Submission { expires_at_s: NOW_S + 62, ..message(2) }), "accept");
        server.pass_ms(39_000);
        assert_eq!(server.answers(), [("old", "rejected")]);
        server.submits("new", anew);
        assert_eq!(server.answer(anew), "already-received");
        assert_eq!(server.handled(), ["old", "", "new"]);
    }
}
