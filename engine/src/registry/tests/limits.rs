//! Tests of the registry's capacity.

use super::*;

fn server_with_capacity(max_entries: i64) -> Server {
    Server::start(RegistryConfig { max_entries, ..Default::default() })
}

#[test]
fn a_full_registry_refuses_new_ids_and_still_detects_duplicates() {
    let server = server_with_capacity(2);
    let short_lived = Submission { expires_at_s: START_S + 5, ..message(1) };
    assert_eq!([server.submit_and_answer(short_lived), server.submit_and_answer(message(2))], ["accept"; 2]);
    assert_eq!(server.submit_and_answer(message(3)), "full");
    assert_eq!(
        [server.submit_and_answer(short_lived), server.submit_and_answer(message(2))],
        ["already-received"; 2]
    );
    // The next submission removes the expired id; there is no timer.
    server.advance_ms(6_000);
    assert_eq!(server.submit_and_answer(message(3)), "accept");
    assert_eq!(server.submit_and_answer(message(4)), "full");
}

#[test]
fn zero_selects_the_default_limit_and_a_negative_limit_refuses_everything() {
    let default = server_with_capacity(0);
    let negative = server_with_capacity(-1);
    for number in 0..DEFAULT_MAX_ENTRIES {
        assert_eq!(default.submit_numbered(number), Ok(()), "{number}");
    }
    let full = |entries| Err(Rejection::NotReserved(NotReserved::Full { entries }));
    assert_eq!(default.submit_numbered(DEFAULT_MAX_ENTRIES), full(DEFAULT_MAX_ENTRIES));
    assert_eq!(negative.submit_numbered(0), full(0));
}

#[test]
fn the_counters_match_the_answers() {
    let server = server_with_capacity(2);
    let rejected = Submission { handler: Handler::Rejects, certificate: Some(1), ..message(2) };
    for submission in [message(1), message(1), rejected, message(3), message(4)] {
        server.submit_and_answer(submission);
    }
    // The rejected id stays reserved, so it fills the registry together with the first. Only the rejected
    // submission has a certificate, so there is one signer.
    let refused = [("already-received", 1), ("full", 2)].into();
    let expected = Counters { accepted: 1, rejected: 1, cancelled: 0, refused, ids: 2, signers: 1 };
    assert_eq!(server.registry.counters(), expected);
}
