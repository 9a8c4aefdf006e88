//! Tests of the registry's capacity.

use super::*;

fn limited(max_entries: i64) -> Server {
    Server::start(RegistryConfig { max_entries, ..Default::default() })
}

#[test]
fn a_full_registry_refuses_new_ids_and_still_detects_duplicates() {
    let server = limited(2);
    let short = Submission { expires_at_s: NOW_S + 5, ..message(1) };
    assert_eq!([server.answer(short), server.answer(message(2))], ["accept"; 2]);
    assert_eq!(server.answer(message(3)), "full");
    assert_eq!([server.answer(short), server.answer(message(2))], ["already-received"; 2]);
    // The next submission removes the expired id; there is no timer.
    server.pass_ms(6_000);
    assert_eq!(server.answer(message(3)), "accept");
    assert_eq!(server.answer(message(4)), "full");
}

#[test]
fn zero_selects_the_default_limit_and_a_negative_limit_refuses_everything() {
    let (usual, none) = (limited(0), limited(-1));
    let message = |number: usize| {
        let mut id = [0; 32];
        id[..8].copy_from_slice(&number.to_le_bytes());
        Message { id: MessageId(id), expires_at_s: NOW_S + 60 }
    };
    let submit = |server: &Server, number| {
        let authenticate = async { Ok::<_, &str>(None) };
        let handled = futures_util::FutureExt::now_or_never(server.registry.submit(
            message(number),
            authenticate,
            async { Ok(()) },
        ));
        handled.expect("nothing here waits")
    };
    for number in 0..DEFAULT_MAX_ENTRIES {
        assert_eq!(submit(&usual, number), Ok(()), "{number}");
    }
    let full = |entries| Err(Rejection::NotReserved(NotReserved::Full { entries }));
    assert_eq!(submit(&usual, DEFAULT_MAX_ENTRIES), full(DEFAULT_MAX_ENTRIES));
    assert_eq!(submit(&none, 0), full(0));
    assert_eq!(none.handled().len(), 0);
}

#[test]
fn the_counters_match_the_answers() {
    let server = limited(2);
    let rejected = Submission { handler: Handler::Rejects, certificate: Some(1), ..message(2) };
    for submission in [message(1), message(1), rejected, message(3), message(4)] {
        server.answer(submission);
    }
    let refused = [("already-received", 1), ("full", 2)].into();
    let expected = Counters { accepted: 1, rejected: 1, cancelled: 0, refused, ids: 2, signers: 1 };
    assert_eq!(server.registry.counters(), expected);
}
