//! Tests whether an id stays reserved after its handler rejects the message.

use super::*;

fn server(when_rejected: WhenRejected) -> Server {
    Server::start(RegistryConfig { when_rejected, ..Default::default() })
}

#[test]
fn a_rejected_id_stays_reserved_unless_it_is_to_be_released() {
    for handler in [Handler::Rejects, Handler::Panics] {
        let rejected = Submission { handler, ..message(1) };
        let keeping = server(WhenRejected::Keep);
        assert_eq!(
            [keeping.submit_and_answer(rejected), keeping.submit_and_answer(message(1))],
            ["rejected", "already-received"]
        );
        let releasing = server(WhenRejected::Release);
        assert_eq!(
            [releasing.submit_and_answer(rejected), releasing.submit_and_answer(message(1))],
            ["rejected", "accept"]
        );
        assert_eq!(releasing.submit_and_answer(message(1)), "already-received");
    }
}

#[test]
fn a_duplicate_is_refused_without_waiting_for_the_handlers_result() {
    let server = server(WhenRejected::Release);
    server.submit_as("first", Submission { handler: Handler::Rejects, handler_ms: 100, ..message(1) });
    server.submit_as("copy", message(1));
    server.advance_ms(100);
    assert_eq!(server.take_answers(), [("copy", "already-received"), ("first", "rejected")]);
}
