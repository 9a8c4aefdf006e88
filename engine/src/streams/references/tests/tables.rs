//! Tests of the sender's and the receiver's table of delegations: leases, retention and eviction.

use super::{TWO_DELIVERY_BOUNDS_MS, at_ms, delegation};
use crate::bugs::Bugs;
use crate::identity::delegation::Delegation;
use crate::streams::references::received::ReceiverCounters;
use crate::streams::references::sent::SenderCounters;
use crate::streams::references::{
    Answer, DelegationDigest, LEASE_NS, Miss, RECEIVED_MAX, RETENTION_NS, ReceivedReferences, SENT_MAX,
    SentReferences, Slot,
};
use crate::units::MonotonicNs;

/// Sends a delegation over a link without delay, and passes any answer back to the sender.
fn send_and_answer(
    sender: &mut SentReferences,
    receiver: &mut ReceivedReferences,
    delegation: &Delegation,
    now: MonotonicNs,
) -> Option<Answer> {
    let slot = sender.slot(delegation, now);
    let (_, answer) = receiver.resolve(&slot, now).unwrap();
    if let Some(answer) = &answer {
        sender.answered(answer, now);
    }
    answer
}

fn is_reference(slot: &Slot) -> bool {
    matches!(slot, Slot::Reference(_))
}

#[test]
fn a_sender_without_capacity_always_sends_inline() {
    let mut sender = SentReferences::new(0);
    let digest = DelegationDigest::of(&delegation(1));
    for now in [at_ms(0), at_ms(1)] {
        assert_eq!(sender.slot(&delegation(1), now), Slot::Inline { delegation: delegation(1), stamp: now });
        sender.answered(&Answer::Known { digest, stamp: now }, now);
    }
}

#[test]
fn a_delegation_is_sent_by_reference_only_during_its_lease() {
    let mut sender = SentReferences::default();
    let mut receiver = ReceivedReferences::default();
    let slot = sender.slot(&delegation(1), at_ms(1_000));
    assert_eq!(slot, Slot::Inline { delegation: delegation(1), stamp: at_ms(1_000) });
    assert!(!is_reference(&sender.slot(&delegation(1), at_ms(2_000))), "there is no answer yet");
    let (_, answer) = receiver.resolve(&slot, at_ms(3_000)).unwrap();
    sender.answered(&answer.unwrap(), at_ms(4_000));
    let lease_ends_ms = 1_000 + LEASE_NS / 1_000_000;
    assert!(is_reference(&sender.slot(&delegation(1), at_ms(lease_ends_ms))));
    assert!(
        !is_reference(&sender.slot(&delegation(1), at_ms(lease_ends_ms + 1))),
        "the lease starts at the stamp, not at the answer"
    );
    // Of the four calls to `slot`, only the third had a lease.
    assert_eq!(*sender.counters(), SenderCounters { referenced: 1, inlined: 3, disclaimed: 0 });
}

#[test]
fn a_sender_evicts_the_least_recently_sent_delegation() {
    let mut sender = SentReferences::default();
    let mut receiver = ReceivedReferences::default();
    for n in 0..SENT_MAX as u64 {
        send_and_answer(&mut sender, &mut receiver, &delegation(n), at_ms(n));
    }
    // The table is full. Using delegation 0 again makes delegation 1 the least recently sent.
    assert!(is_reference(&sender.slot(&delegation(0), at_ms(100))));
    send_and_answer(&mut sender, &mut receiver, &delegation(999), at_ms(101));
    assert_eq!(sender.entries(), SENT_MAX);
    assert!(is_reference(&sender.slot(&delegation(0), at_ms(102))), "it was sent recently");
    assert!(!is_reference(&sender.slot(&delegation(1), at_ms(102))), "it was evicted");
}

#[test]
fn a_full_receiver_disclaims_until_its_oldest_entry_passes_retention() {
    let mut sender = SentReferences::default();
    let mut receiver = ReceivedReferences::default();
    for n in 0..RECEIVED_MAX as u64 {
        assert!(matches!(
            send_and_answer(&mut sender, &mut receiver, &delegation(n), at_ms(n)),
            Some(Answer::Known { .. })
        ));
    }

    // The table is full. Its oldest entry was used at time 0, and cannot be evicted during its retention.
    let kept_until_ms = RETENTION_NS / 1_000_000;
    assert!(kept_until_ms >= TWO_DELIVERY_BOUNDS_MS);
    let newcomer = DelegationDigest::of(&delegation(500));
    for now_ms in [1_000, kept_until_ms] {
        let answer = send_and_answer(&mut sender, &mut receiver, &delegation(500), at_ms(now_ms));
        assert_eq!(answer, Some(Answer::Disclaimed { digest: newcomer }));
        assert!(!is_reference(&sender.slot(&delegation(500), at_ms(now_ms))), "it is still sent inline");
    }
    let answer = send_and_answer(&mut sender, &mut receiver, &delegation(500), at_ms(kept_until_ms + 1));
    assert_eq!(answer, Some(Answer::Known { digest: newcomer, stamp: at_ms(kept_until_ms + 1) }));
    assert_eq!(receiver.entries(), RECEIVED_MAX);
    // The receiver learned the 128 delegations that filled its table. It disclaimed the newcomer twice in the
    // loop above, and then evicted its oldest entry to learn the newcomer too.
    let expected =
        ReceiverCounters { learned: 128 + 1, evicted: 1, disclaimed: 2, ..ReceiverCounters::default() };
    assert_eq!(*receiver.counters(), expected);
    assert_eq!(sender.counters().disclaimed, 2);
}

#[test]
fn an_answer_with_a_future_stamp_or_unknown_digest_is_ignored() {
    let mut sender = SentReferences::default();
    sender.slot(&delegation(1), at_ms(5));
    let digest = DelegationDigest::of(&delegation(1));
    sender.answered(&Answer::Known { digest, stamp: at_ms(9) }, at_ms(8));
    assert!(!is_reference(&sender.slot(&delegation(1), at_ms(10))), "a stamp from the future");
    sender.answered(&Answer::Known { digest: DelegationDigest([0; 20]), stamp: at_ms(5) }, at_ms(10));
    assert_eq!(sender.entries(), 1);
}

#[test]
fn resolving_on_arrival_succeeds_where_resolving_after_queueing_misses() {
    let mut sender = SentReferences::default();
    let mut receiver = ReceivedReferences::default();
    send_and_answer(&mut sender, &mut receiver, &delegation(0), at_ms(0));
    let slot = sender.slot(&delegation(0), at_ms(1_000));
    assert!(is_reference(&slot));
    let (on_arrival, _) = receiver.resolve(&slot, at_ms(2_000)).unwrap();
    assert_eq!(on_arrival, delegation(0), "it is resolved before the frame is queued");

    // Suppose instead that the frame waits in a queue until 200 s, well beyond the retention time of 75 s. A
    // table's worth of new delegations then evicts delegation 0, and the reference misses.
    for n in 1..=RECEIVED_MAX as u64 {
        send_and_answer(&mut sender, &mut receiver, &delegation(n), at_ms(200_000));
    }
    let digest = DelegationDigest::of(&delegation(0));
    assert_eq!(receiver.resolve(&slot, at_ms(200_001)), Err(Miss { digest }));
}

#[test]
fn tables_respect_their_configured_capacity() {
    let sender_capacity = 2;
    let receiver_capacity = 1;
    let mut sender = SentReferences::new(sender_capacity);
    let mut receiver = ReceivedReferences::new(receiver_capacity, Bugs::NONE);
    let is_known = |answer: Option<Answer>| matches!(answer, Some(Answer::Known { .. }));
    // The receiver stores one delegation and disclaims the others. The sender keeps only two of the three.
    assert!(is_known(send_and_answer(&mut sender, &mut receiver, &delegation(1), at_ms(1))));
    assert!(!is_known(send_and_answer(&mut sender, &mut receiver, &delegation(2), at_ms(2))));
    assert!(!is_known(send_and_answer(&mut sender, &mut receiver, &delegation(3), at_ms(3))));
    assert_eq!((sender.entries(), receiver.entries()), (sender_capacity, receiver_capacity));
}
