//! Tests of the order, expiry and limits of the mail that a [`Carrier`] stores for absent nodes.
//!
//! Each mail has a number, from which `digest` derives its digest. `hold` returns the mail that it displaced,
//! so `Ok(vec![])` means that nothing was displaced.

use super::*;

const CONFIG: CarrierConfig = CarrierConfig { lifetime_ms: 100, budget_bytes: 1_000, bugs: Bugs::NONE };
const ALICE: Did = Did([1; 20]);
const BOB: Did = Did([2; 20]);

fn digest(number: u8) -> Digest {
    [number; 32]
}

fn mail_of_length(bytes: usize) -> Bytes {
    Bytes::from(vec![7; bytes])
}

/// The numbers of the mail in an inbox, oldest first.
fn stored_numbers(carrier: &Carrier, destination: Did) -> Vec<u8> {
    carrier.read(destination).map(|fetched| fetched.digest[0]).collect()
}

#[test]
fn mail_is_kept_in_order_until_it_is_fetched() {
    let mut carrier = Carrier::new(CONFIG);
    for number in 1..=3 {
        assert_eq!(carrier.hold(ALICE, digest(number), &mail_of_length(10), WallMs(0)), Ok(vec![]));
    }
    assert_eq!(
        carrier.hold(ALICE, digest(2), &mail_of_length(10), WallMs(0)),
        Ok(vec![]),
        "a duplicate is ignored"
    );
    assert_eq!((stored_numbers(&carrier, ALICE), stored_numbers(&carrier, BOB)), (vec![1, 2, 3], vec![]));
    // Three mails of 10 bytes each are stored.
    assert_eq!((carrier.used_bytes(), carrier.len()), (30, 3));
    assert!(carrier.remove(ALICE, &digest(2)));
    assert!(!carrier.remove(ALICE, &digest(2)), "it was already removed");
    assert!(!carrier.remove(BOB, &digest(1)), "it is not in that inbox");
    assert_eq!((stored_numbers(&carrier, ALICE), carrier.used_bytes()), (vec![1, 3], 20));
}

#[test]
fn mail_is_kept_for_its_lifetime_and_not_longer() {
    let mut carrier = Carrier::new(CONFIG);
    carrier.hold(ALICE, digest(1), &mail_of_length(10), WallMs(5)).unwrap();
    carrier.hold(BOB, digest(2), &mail_of_length(10), WallMs(6)).unwrap();
    // With a lifetime of 100 ms, Alice's mail is kept until 105 and Bob's until 106.
    assert_eq!(carrier.expire(WallMs(105)), vec![]);
    assert_eq!(carrier.expire(WallMs(106)), vec![PushedOut { destination: ALICE, digest: digest(1) }]);
    assert_eq!((carrier.used_bytes(), carrier.len()), (10, 1));
}

#[test]
fn the_65th_mail_of_an_inbox_displaces_and_reports_the_oldest() {
    let mut carrier = Carrier::new(CONFIG);
    // An inbox holds 64 mails.
    for number in 0..64 {
        assert_eq!(carrier.hold(ALICE, digest(number), &mail_of_length(10), WallMs(0)), Ok(vec![]));
    }
    let pushed_out = carrier.hold(ALICE, digest(64), &mail_of_length(10), WallMs(0)).unwrap();
    assert_eq!(pushed_out, vec![PushedOut { destination: ALICE, digest: digest(0) }]);
    assert_eq!((carrier.len(), carrier.used_bytes()), (64, 640));
    assert_eq!(
        carrier.hold(BOB, digest(1), &mail_of_length(10), WallMs(0)),
        Ok(vec![]),
        "another inbox has its own room"
    );
}

#[test]
fn a_carrier_at_its_budget_refuses_new_mail_and_evicts_nothing() {
    let mut carrier = Carrier::new(CONFIG);
    carrier.hold(ALICE, digest(1), &mail_of_length(600), WallMs(0)).unwrap();
    // 400 of the budget's 1,000 bytes are left.
    let refused = HoldRefused { used_bytes: 600, required_bytes: 401, budget_bytes: 1_000 };
    assert_eq!(carrier.hold(BOB, digest(2), &mail_of_length(401), WallMs(0)), Err(refused));
    assert_eq!(carrier.hold(BOB, digest(2), &mail_of_length(400), WallMs(0)), Ok(vec![]));
    assert_eq!((stored_numbers(&carrier, ALICE), stored_numbers(&carrier, BOB)), (vec![1], vec![2]));
    // Losing the inbox frees its bytes.
    assert_eq!(carrier.lose(ALICE), vec![digest(1)]);
    assert_eq!((carrier.used_bytes(), carrier.lose(ALICE)), (400, vec![]));
}

#[cfg(feature = "bugs")]
#[test]
fn the_eviction_bug_silently_drops_the_oldest_mail() {
    let bugs = Bugs::NONE.with(Bug::RelayInboxEvicts);
    let mut carrier = Carrier::new(CarrierConfig { bugs, ..CONFIG });
    carrier.hold(ALICE, digest(1), &mail_of_length(600), WallMs(0)).unwrap();
    // Only one of the two mails fits into the budget, so Alice's is evicted. The result does not report it.
    assert_eq!(carrier.hold(BOB, digest(2), &mail_of_length(600), WallMs(1)), Ok(vec![]));
    assert_eq!((stored_numbers(&carrier, ALICE), stored_numbers(&carrier, BOB)), (vec![], vec![2]));
}

#[test]
fn a_copy_on_another_carrier_keeps_the_original_expiry() {
    let mut first = Carrier::new(CONFIG);
    let mut second = Carrier::new(CONFIG);
    first.hold(ALICE, digest(1), &mail_of_length(10), WallMs(5)).unwrap();
    // The mail arrived at 5 ms and has a lifetime of 100 ms. The second carrier is given that expiry.
    let until = first.keeps_until(ALICE, &digest(1));
    assert_eq!((until, first.keeps_until(BOB, &digest(1))), (Some(WallMs(105)), None));
    second.hold_until(ALICE, digest(1), &mail_of_length(10), WallMs(105)).unwrap();
    second.hold_until(ALICE, digest(1), &mail_of_length(10), WallMs(900)).unwrap();
    assert_eq!(second.keeps_until(ALICE, &digest(1)), until, "storing it again does not extend its lifetime");
    assert_eq!(second.expire(WallMs(106)), vec![PushedOut { destination: ALICE, digest: digest(1) }]);
}
