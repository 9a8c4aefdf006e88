//! Tests of delegation references: leases, retention, eviction and link frames.

use super::*;
use crate::identity::signing::{PublicKey, Signature};
use crate::streams::fixtures::{CRYPTO, NETWORK, signer, transaction};
use crate::streams::payload::Payload;
use crate::streams::transaction::DecodeError;
use crate::streams::verify::Proof;
use crate::streams::window::Window;
use crate::units::{Sequence, WallMs};
use proptest::prelude::*;
use std::collections::BTreeMap;

const TWO_DELIVERY_BOUNDS_MS: u64 = 2 * DELIVERY_BOUND_MS;

fn at(ms: u64) -> MonotonicNs {
    MonotonicNs(ms * 1_000_000)
}

/// A distinct delegation for each `n`. Its signature is not valid.
fn delegation(n: u64) -> Delegation {
    let mut bytes = [0; 64];
    bytes[..8].copy_from_slice(&n.to_be_bytes());
    Delegation {
        delegator: PublicKey([1; 32]),
        delegatee: PublicKey([2; 32]),
        issued: WallMs(0),
        expires: WallMs(n),
        signature: Signature(bytes),
    }
}

/// Sends delegation `n` over a link without delay, and passes the answer back to the sender.
fn agree(
    sender: &mut SentReferences,
    receiver: &mut ReceivedReferences,
    n: u64,
    now_ms: u64,
) -> Option<Answer> {
    let slot = sender.slot(&delegation(n), at(now_ms));
    let (_, answer) = receiver.resolve(&slot, at(now_ms)).unwrap();
    if let Some(answer) = &answer {
        sender.answered(answer, at(now_ms));
    }
    answer
}

fn is_reference(slot: &Slot) -> bool {
    matches!(slot, Slot::Reference(_))
}

#[test]
fn a_delegation_is_sent_by_reference_only_during_its_lease() {
    let (mut sender, mut receiver) = (SentReferences::default(), ReceivedReferences::default());
    let slot = sender.slot(&delegation(1), at(1_000));
    assert_eq!(slot, Slot::Inline { delegation: delegation(1), stamp: at(1_000) });
    assert!(!is_reference(&sender.slot(&delegation(1), at(2_000))), "nothing came back yet");
    let (_, answer) = receiver.resolve(&slot, at(3_000)).unwrap();
    sender.answered(&answer.unwrap(), at(4_000));
    let lease_ends_ms = 1_000 + LEASE_NS / 1_000_000;
    assert!(is_reference(&sender.slot(&delegation(1), at(lease_ends_ms))));
    assert!(
        !is_reference(&sender.slot(&delegation(1), at(lease_ends_ms + 1))),
        "the stamp counts, not the answer"
    );
    assert_eq!(*sender.counters(), SenderCounters { referenced: 1, inlined: 3, disclaimed: 0 });
}

#[test]
fn a_frame_rebuilds_its_payload_byte_for_byte() {
    let (origin, hop) = (signer(1, 2), signer(3, 4));
    let payload = Payload::sign(transaction(&origin, 7, 0), &hop, NETWORK, CRYPTO);
    let (mut sender, mut receiver) = (SentReferences::default(), ReceivedReferences::default());
    let inline = sender.frame(&payload, at(1));
    let (received, answers) = receiver.receive(inline.clone(), at(2));
    assert_eq!(received.unwrap().encoded(), payload.encoded());
    assert_eq!(answers.len(), 2);
    answers.iter().for_each(|answer| sender.answered(answer, at(3)));
    let short = sender.frame(&payload, at(4));
    assert!(short.len() + 200 < payload.encoded().len(), "{} for {}", short.len(), payload.encoded().len());
    let (received, answers) = receiver.receive(short.clone(), at(5));
    let received = received.unwrap();
    assert_eq!(received.encoded(), payload.encoded());
    assert_eq!(received.transaction.digest(), payload.transaction.digest());
    assert!(answers.is_empty());
    for frame in [inline, short.clone()] {
        assert_eq!(Payload::decode(frame).unwrap_err(), DecodeError::OutsideLink);
    }
    let (plain, answers) = receiver.receive(payload.encoded().clone(), at(6));
    assert!(plain.is_ok() && answers.is_empty());
    for cut in [0, 5, 14, 20, 40, short.len() - 1] {
        let (cut, _) = receiver.receive(short.slice(..cut), at(7));
        assert!(matches!(cut.unwrap_err(), FrameError::Undecodable(_)));
    }
}

#[test]
fn a_miss_drops_the_frame_but_the_other_delegation_is_learned() {
    let payload = Payload::sign(transaction(&signer(1, 2), 7, 0), &signer(3, 4), NETWORK, CRYPTO);
    let origin = payload.transaction.seal.delegation;
    let mut sender = SentReferences::default();
    sender.slot(&origin, at(1));
    sender.answered(&Answer::Known { digest: DelegationDigest::of(&origin), stamp: at(1) }, at(1));
    let mut receiver = ReceivedReferences::default();
    let (missed, answers) = receiver.receive(sender.frame(&payload, at(2)), at(3));
    let miss = Miss { digest: DelegationDigest::of(&origin) };
    assert_eq!(missed.unwrap_err(), FrameError::ReferenceMiss { proof: Proof::Transaction, miss });
    let hop = DelegationDigest::of(&payload.seal.delegation);
    assert_eq!(answers.as_slice(), [Answer::Known { digest: hop, stamp: at(2) }]);
    assert_eq!(
        *receiver.counters(),
        ReceiverCounters { missed: 1, learned: 1, ..ReceiverCounters::default() }
    );
}

#[test]
fn a_sender_evicts_the_least_recently_sent_delegation() {
    let (mut sender, mut receiver) = (SentReferences::default(), ReceivedReferences::default());
    for n in 0..SENT_MAX as u64 {
        agree(&mut sender, &mut receiver, n, n);
    }
    assert!(is_reference(&sender.slot(&delegation(0), at(100))));
    agree(&mut sender, &mut receiver, 999, 101);
    assert_eq!(sender.entries(), SENT_MAX);
    assert!(is_reference(&sender.slot(&delegation(0), at(102))), "it was sent lately");
    assert!(!is_reference(&sender.slot(&delegation(1), at(102))), "it was the one sent longest ago");
}

#[test]
fn a_full_receiver_disclaims_until_its_oldest_entry_passes_retention() {
    let (mut sender, mut receiver) = (SentReferences::default(), ReceivedReferences::default());
    for n in 0..RECEIVED_MAX as u64 {
        assert!(matches!(agree(&mut sender, &mut receiver, n, n), Some(Answer::Known { .. })));
    }
    let kept_until_ms = RETENTION_NS / 1_000_000;
    assert!(kept_until_ms >= TWO_DELIVERY_BOUNDS_MS);
    let newcomer = DelegationDigest::of(&delegation(500));
    for now_ms in [1_000, kept_until_ms] {
        let answer = agree(&mut sender, &mut receiver, 500, now_ms);
        assert_eq!(answer, Some(Answer::Disclaimed { digest: newcomer }));
        assert!(!is_reference(&sender.slot(&delegation(500), at(now_ms))), "a disclaimed one travels inline");
    }
    let answer = agree(&mut sender, &mut receiver, 500, kept_until_ms + 1);
    assert_eq!(answer, Some(Answer::Known { digest: newcomer, stamp: at(kept_until_ms + 1) }));
    assert_eq!(receiver.entries(), RECEIVED_MAX);
    let expected =
        ReceiverCounters { learned: 129, evicted: 1, disclaimed: 2, ..ReceiverCounters::default() };
    assert_eq!(*receiver.counters(), expected);
    assert_eq!(sender.counters().disclaimed, 2);
}

#[test]
fn an_answer_with_a_future_stamp_or_unknown_digest_is_ignored() {
    let mut sender = SentReferences::default();
    sender.slot(&delegation(1), at(5));
    let digest = DelegationDigest::of(&delegation(1));
    sender.answered(&Answer::Known { digest, stamp: at(9) }, at(8));
    assert!(!is_reference(&sender.slot(&delegation(1), at(10))), "a stamp from the future");
    sender.answered(&Answer::Known { digest: DelegationDigest([0; 20]), stamp: at(5) }, at(10));
    assert_eq!(sender.entries(), 1);
}

/// One frame with one delegation, and the delay and loss of the frame and of its answer.
#[derive(Clone, Copy, Debug)]
struct Sending {
    pause_ms: u64,
    delegation: u64,
    transit_ms: u64,
    lost: bool,
    answer_ms: u64,
    answer_lost: bool,
}

enum Event {
    Send(Sending),
    Arrive(Sending, Slot),
    Answer(Answer),
}

/// Runs the sendings over a link that reorders and loses frames and answers.
fn drive(sendings: &[Sending], receiver: &mut ReceivedReferences) -> SentReferences {
    let mut sender = SentReferences::default();
    let (mut events, mut numbers, mut now_ms) = (BTreeMap::new(), 0u64.., 0);
    for sending in sendings {
        now_ms += sending.pause_ms;
        events.insert((now_ms, numbers.next()), Event::Send(*sending));
    }
    while let Some(((now_ms, _), event)) = events.pop_first() {
        match event {
            Event::Send(sending) => {
                let slot = sender.slot(&delegation(sending.delegation), at(now_ms));
                if !sending.lost {
                    events
                        .insert((now_ms + sending.transit_ms, numbers.next()), Event::Arrive(sending, slot));
                }
            }
            Event::Arrive(sending, slot) => {
                let answer = receiver.resolve(&slot, at(now_ms)).ok().and_then(|(_, answer)| answer);
                if let Some(answer) = answer.filter(|_| !sending.answer_lost) {
                    events.insert((now_ms + sending.answer_ms, numbers.next()), Event::Answer(answer));
                }
            }
            Event::Answer(answer) => sender.answered(&answer, at(now_ms)),
        }
        assert!(sender.entries() <= SENT_MAX && receiver.entries() <= RECEIVED_MAX);
    }
    sender
}

fn sendings() -> impl Strategy<Value = Vec<Sending>> {
    let pause_ms = prop_oneof![30 => 0u64..300, 1 => 0u64..90_000];
    // Include both very short and nearly maximal transit times.
    let transit_ms =
        prop_oneof![2 => 0u64..200, 1 => 0..TWO_DELIVERY_BOUNDS_MS, 1 => 49_000..TWO_DELIVERY_BOUNDS_MS];
    let answer_ms = prop_oneof![3 => 0u64..200, 1 => 0u64..100_000];
    let odds = (proptest::bool::weighted(0.1), proptest::bool::weighted(0.1));
    let delegation = prop_oneof![1 => 0u64..20, 1 => 0u64..400];
    let sending = (pause_ms, delegation, transit_ms, answer_ms, odds).prop_map(
        |(pause_ms, delegation, transit_ms, answer_ms, (lost, answer_lost))| Sending {
            pause_ms,
            delegation,
            transit_ms,
            lost,
            answer_ms,
            answer_lost,
        },
    );
    proptest::collection::vec(sending, 1..900)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_reference_in_flight_for_less_than_two_delivery_bounds_never_misses(sendings in sendings()) {
        let mut receiver = ReceivedReferences::default();
        drive(&sendings, &mut receiver);
        prop_assert_eq!(receiver.counters().missed, 0);
    }
}

/// A busy link: one delegation is used constantly on the slowest allowed channel, while many others pass on a
/// fast one.
fn busy_link() -> Vec<Sending> {
    let quick =
        Sending { pause_ms: 0, delegation: 0, transit_ms: 1, lost: false, answer_ms: 1, answer_lost: false };
    (0..1_200u64)
        .map(|n| match n % 4 {
            0 if n > 4 => Sending { pause_ms: 400, transit_ms: TWO_DELIVERY_BOUNDS_MS - 1, ..quick },
            _ => Sending { pause_ms: 200, delegation: n, ..quick },
        })
        .collect()
}

#[test]
fn a_busy_link_refers_disclaims_and_evicts_and_does_not_miss() {
    let mut receiver = ReceivedReferences::default();
    let sender = drive(&busy_link(), &mut receiver);
    let ReceiverCounters { resolved, missed, learned, evicted, disclaimed } = *receiver.counters();
    assert_eq!(missed, 0);
    assert!(resolved > 10 && learned > 200 && evicted > 100 && disclaimed > 100, "{:?}", receiver.counters());
    assert_eq!(sender.counters().disclaimed, disclaimed);
}

/// The same link, with a receiver that evicts the least recently used entry without respecting the retention
/// time.
#[test]
fn a_receiver_that_evicts_by_age_alone_misses_on_that_link() {
    let mut receiver = ReceivedReferences::with_retention(0);
    drive(&busy_link(), &mut receiver);
    assert!(receiver.counters().missed > 0);
    // A retention of two delivery bounds, without the lease, is not enough either.
    let mut receiver = ReceivedReferences::with_retention(TWO_DELIVERY_BOUNDS_MS * 1_000_000);
    drive(&busy_link(), &mut receiver);
    assert!(receiver.counters().missed > 0);
}

#[test]
fn resolving_on_arrival_succeeds_where_resolving_after_queueing_misses() {
    let (mut sender, mut receiver) = (SentReferences::default(), ReceivedReferences::default());
    agree(&mut sender, &mut receiver, 0, 0);
    let slot = sender.slot(&delegation(0), at(1_000));
    assert!(is_reference(&slot));
    let (on_arrival, _) = receiver.resolve(&slot, at(2_000)).unwrap();
    assert_eq!(on_arrival, delegation(0), "it is resolved before the frame is queued");
    for n in 1..=RECEIVED_MAX as u64 {
        agree(&mut sender, &mut receiver, n, 200_000);
    }
    let digest = DelegationDigest::of(&delegation(0));
    assert_eq!(receiver.resolve(&slot, at(200_001)), Err(Miss { digest }));
}

/// Shows why a frame that misses is dropped instead of held: its lane moves on without it.
#[test]
fn a_frame_that_was_held_and_released_late_would_be_stale() {
    let mut window = Window::first(Sequence(0), [0; 32]);
    let held = Sequence(1);
    for sequence in 2..=33 {
        assert!(window.observe(Sequence(sequence), &[1; 32]).0.kind().dispatches());
    }
    assert_eq!(window.observe(held, &[1; 32]).0.kind().id(), "stale");
}

#[test]
fn tables_respect_their_configured_capacity() {
    use crate::bugs::Bugs;
    let (mut sender, mut receiver) = (SentReferences::new(2), ReceivedReferences::new(1, Bugs::NONE));
    let known = |answer: Option<Answer>| matches!(answer, Some(Answer::Known { .. }));
    assert!(known(agree(&mut sender, &mut receiver, 1, 1)));
    assert!(!known(agree(&mut sender, &mut receiver, 2, 2)));
    assert!(!known(agree(&mut sender, &mut receiver, 3, 3)));
    assert_eq!((sender.entries(), receiver.entries()), (2, 1));
}
