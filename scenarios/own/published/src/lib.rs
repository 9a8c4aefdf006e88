//! Tests the replay filters of three published crates against their documented guarantees.

#![cfg(test)]

use groundhog_filter::{Item, Promise, Refuses, check};
use m4a_seam::{Assertion, NonceCache};
use s2n_quic_core::packet::number::{PacketNumberSpace, SlidingWindow};
use s2n_quic_core::varint::{MAX_VARINT_VALUE, VarInt};
use xenia_wire::ReplayWindow;

/// The highest packet number and 128 below it.
#[test]
fn s2n_quic_core_sliding_window() {
    check(Promise::window(129).numbers(0..=MAX_VARINT_VALUE), || {
        let mut window = SlidingWindow::default();
        move |item: &Item| {
            let number = VarInt::new(item.number).expect("the promise names no other number");
            window.insert(PacketNumberSpace::ApplicationData.new_packet_number(number)).is_ok()
        }
    });
}

/// Every width that it can have.
#[test]
fn xenia_wire_replay_window() {
    for bits in (64..=1_024).step_by(64) {
        check(Promise::window(u64::from(bits)).numbers(0..=u64::MAX).epochs(), || {
            let mut window = ReplayWindow::with_window_bits(bits);
            move |item: &Item| window.accept(1, 2, item.epoch, item.number)
        });
    }
}

/// Assertions that are valid for a minute, and no difference between clocks.
#[test]
fn m4a_seam_nonce_cache() {
    const VALID_S: i64 = 60;
    check(Promise::capacity(u64::MAX, Refuses).lifetime(60_000, 1_000), || {
        let cache = NonceCache::new();
        move |item: &Item| {
            let issued_s = (item.issued_ms / 1_000) as i64;
            let assertion = Assertion {
                nick: "nick".to_owned(),
                cred_ref: "credential".to_owned(),
                authenticated: 1,
                paid: 0,
                iat: issued_s,
                exp: issued_s + VALID_S,
                nonce: item.number.to_string(),
            };
            cache.check_and_insert(&assertion, item.now_ms as i64, 0).is_ok()
        }
    });
}
