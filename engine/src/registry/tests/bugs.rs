//! Tests that each injected bug of the registry shows its symptom, and that the correct engine does not.

use super::*;
use crate::bugs::{Bug, Bugs};

/// Runs `schedule` with and without the bug. Returns each run's answers and number of handler runs as text.
fn with_and_without(bug: Bug, config: RegistryConfig, schedule: impl Fn(&Server)) -> [String; 2] {
    [Bugs::NONE.with(bug), Bugs::NONE].map(|bugs| {
        let server = Server::start(RegistryConfig { bugs, ..config });
        schedule(&server);
        let answers: Vec<&str> = server.answers().iter().map(|(_, answer)| *answer).collect();
        format!("{}; {} handled", answers.join(" "), server.handled().len())
    })
}

fn with_capacity(max_entries: i64) -> RegistryConfig {
    RegistryConfig { max_entries, ..Default::default() }
}

fn releasing() -> RegistryConfig {
    RegistryConfig { when_rejected: WhenRejected::Release, ..Default::default() }
}

#[test]
fn duplicates_are_handled_without_a_shared_registry() {
    for bug in [Bug::NoRegistry, Bug::RegistryPerConnection] {
        let twice = with_and_without(bug, with_capacity(0), |server| {
            server.submits("", message(1));
            server.submits("", message(1));
        });
        assert_eq!(twice, ["accept accept; 2 handled", "accept already-received; 1 handled"], "{bug:?}");
    }
}

#[test]
fn concurrent_duplicates_are_handled_if_the_reservation_is_late() {
    for bug in [Bug::NotAtomic, Bug::ReservedAfterHandler] {
        let at_once = with_and_without(bug, with_capacity(0), |server| {
            server.submits("", Submission { handler_ms: 50, ..message(1) });
            server.submits("", Submission { handler_ms: 50, ..message(1) });
            server.pass_ms(100);
            server.submits("", message(1));
        });
        let expected = "already-received accept already-received; 1 handled";
        assert_eq!(at_once, ["accept accept already-received; 2 handled", expected], "{bug:?}");
    }
}

#[test]
fn a_duplicate_in_the_last_second_is_handled_if_ids_expire_early() {
    for bug in [Bug::ForgottenAtExpiry, Bug::ForgottenWithinTheSecond] {
        let last_second = with_and_without(bug, with_capacity(0), |server| {
            server.submits("", message(1));
            server.pass_ms(60_500);
            server.submits("", message(1));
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
    let full = |bug, schedule: fn(&Server)| with_and_without(bug, with_capacity(1), schedule);
    let expired = full(Bug::NeverMakesRoom, |server| {
        server.submits("", message(1));
        server.pass_ms(61_000);
        server.submits("", Submission { expires_at_s: NOW_S + 90, ..message(2) });
    });
    assert_eq!(expired, ["accept full; 1 handled", "accept accept; 2 handled"]);
    let copy = full(Bug::FullBeforeDuplicate, |server| {
        server.submits("", message(1));
        server.submits("", message(1));
    });
    assert_eq!(copy, ["accept full; 1 handled", "accept already-received; 1 handled"]);
    let flooded = full(Bug::EvictsOldest, |server| {
        server.submits("", message(1));
        server.submits("", message(2));
        server.submits("", message(1));
    });
    assert_eq!(flooded, ["accept accept accept; 3 handled", "accept full already-received; 1 handled"]);
}

#[test]
fn limit_bugs_misread_zero_and_negative_capacities() {
    let one = |server: &Server| server.submits("", message(1));
    assert_eq!(
        with_and_without(Bug::NegativeIsUsual, with_capacity(-1), one),
        ["accept; 1 handled", "full; 0 handled"]
    );
    let many = |server: &Server| {
        for number in 0..=u16::try_from(DEFAULT_MAX_ENTRIES).unwrap() {
            let mut id = [0; 32];
            id[..2].copy_from_slice(&number.to_le_bytes());
            let message = Message { id: MessageId(id), expires_at_s: NOW_S + 60 };
            let authenticate = async { Ok::<_, &str>(None) };
            let submitted = server.registry.submit(message, authenticate, async { Ok(()) });
            let answer = futures_util::FutureExt::now_or_never(submitted).expect("nothing here waits");
            let refused = answer.err().map(|why| ("", why.id()));
            server.answers.lock().unwrap().extend(refused);
        }
    };
    assert_eq!(
        with_and_without(Bug::ZeroIsUnlimited, with_capacity(0), many),
        ["; 0 handled", "full; 0 handled"]
    );
}

#[test]
fn reserving_before_authentication_lets_a_forgery_block_the_real_message() {
    let forged_first = with_and_without(Bug::ReservedBeforeAuthentication, with_capacity(0), |server| {
        server.submits("", Submission { authentic: false, ..message(1) });
        server.submits("", message(1));
    });
    assert_eq!(forged_first, ["invalid already-received; 0 handled", "invalid accept; 1 handled"]);
}

#[test]
fn certificate_bugs_check_or_advance_the_number_too_early() {
    let certified = |id, number| Submission { certificate: Some(number), ..message(id) };
    let copy = with_and_without(Bug::CertificateBeforeDuplicate, with_capacity(0), |server| {
        server.submits("", certified(1, 1));
        server.submits("", certified(2, 2));
        server.submits("", certified(1, 1));
    });
    let expected = "accept accept already-received; 2 handled";
    assert_eq!(copy, ["accept accept old-certificate; 2 handled", expected]);
    let refused = with_and_without(Bug::CertificateWithoutReservation, with_capacity(1), |server| {
        server.submits("", message(1));
        server.submits("", certified(2, 2));
        server.pass_ms(61_000);
        server.submits("", Submission { expires_at_s: NOW_S + 90, ..certified(3, 1) });
    });
    assert_eq!(refused, ["accept full old-certificate; 1 handled", "accept full accept; 2 handled"]);
}

#[test]
fn lifetime_bugs_handle_expired_messages() {
    let expired = Submission { expires_at_s: NOW_S - 1, ..message(1) };
    let unchecked = with_and_without(Bug::LifetimeUnchecked, with_capacity(0), |server| {
        server.submits("", expired);
        server.submits("", expired);
    });
    assert_eq!(unchecked, ["accept accept; 2 handled", "expired expired; 0 handled"]);
    let slow = with_and_without(Bug::LifetimeCheckedOnce, with_capacity(0), |server| {
        server.submits("", Submission { authentication_ms: 61_000, ..message(1) });
        server.pass_ms(61_000);
    });
    assert_eq!(slow, ["accept; 1 handled", "expired; 0 handled"]);
}

#[test]
fn the_end_of_an_old_handler_frees_the_id_of_a_newer_one() {
    let overtaken = with_and_without(Bug::LateEndFreesNewer, releasing(), |server| {
        server.submits("", Submission { handler: Handler::Rejects, handler_ms: 70_000, ..message(1) });
        server.pass_ms(61_000);
        let newer = Submission { expires_at_s: NOW_S + 500, handler_ms: 60_000, ..message(1) };
        server.submits("", newer);
        server.pass_ms(10_000);
        server.submits("", newer);
        server.submits("", newer);
        server.pass_ms(100_000);
    });
    let expected = "already-received rejected already-received accept; 2 handled";
    assert_eq!(overtaken, ["rejected already-received accept accept; 3 handled", expected]);
}

#[test]
fn a_panic_keeps_an_id_that_a_rejection_frees() {
    let panicked = with_and_without(Bug::PanicKeepsId, releasing(), |server| {
        server.submits("", Submission { handler: Handler::Panics, ..message(1) });
        server.submits("", message(1));
    });
    assert_eq!(panicked, ["rejected already-received; 1 handled", "rejected accept; 2 handled"]);
}
