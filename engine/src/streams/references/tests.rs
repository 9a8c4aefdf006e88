//! Tests of delegation references: leases, retention, eviction and link frames.
//!
//! A sender first sends a delegation *inline*, with a time *stamp*. The receiver either stores it and answers
//! `Known`, which grants a *lease* for sending only its digest, or *disclaims* it for lack of room. A
//! reference *misses* if the receiver no longer has the delegation. To prevent that, the receiver keeps each
//! entry for a *retention* time: one lease plus twice the *delivery bound*, the longest time that a frame is
//! in flight.
//!
//! A [`Slot`] is a frame's field for one delegation. `sender.slot` fills it, `receiver.resolve` reads it, and
//! `sender.answered` applies the receiver's answer.

use super::*;
use crate::identity::signing::{PublicKey, Signature};
use crate::streams::fixtures::{CRYPTO, NETWORK, hop_signer, origin_signer, transaction};
use crate::streams::payload::Payload;
use crate::streams::transaction::DecodeError;
use crate::streams::verify::Proof;
use crate::streams::window::Window;
use crate::units::{Sequence, WallMs};
use proptest::prelude::*;
use std::collections::BTreeMap;

const TWO_DELIVERY_BOUNDS_MS: u64 = 2 * DELIVERY_BOUND_MS;

fn at_ms(ms: u64) -> MonotonicNs {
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

#[test]
fn a_sender_without_capacity_always_sends_inline() {
    let mut sender = SentReferences::new(0);
    let digest = DelegationDigest::of(&delegation(1));
    for now in [at_ms(0), at_ms(1)] {
        assert_eq!(sender.slot(&delegation(1), now), Slot::Inline { delegation: delegation(1), stamp: now });
        sender.answered(&Answer::Known { digest, stamp: now }, now);
    }
}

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

/// A payload whose origin and hop have different delegations.
fn relayed_payload() -> Payload {
    let sequence = 7;
    let content = 0;
    Payload::sign(transaction(&origin_signer(), sequence, content), &hop_signer(), NETWORK, CRYPTO)
}

fn is_reference(slot: &Slot) -> bool {
    matches!(slot, Slot::Reference(_))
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
fn a_frame_rebuilds_its_payload_byte_for_byte() {
    let payload = relayed_payload();
    let mut sender = SentReferences::default();
    let mut receiver = ReceivedReferences::default();

    // The first frame carries both delegations, and each gets an answer.
    let inline = sender.frame(&payload, at_ms(1));
    let (received, answers) = receiver.receive(inline.clone(), at_ms(2));
    assert_eq!(received.unwrap().encoded(), payload.encoded());
    assert_eq!(answers.len(), 2);
    answers.iter().for_each(|answer| sender.answered(answer, at_ms(3)));

    // The second frame refers to both, which saves more than 200 bytes.
    let by_reference = sender.frame(&payload, at_ms(4));
    assert!(
        by_reference.len() + 200 < payload.encoded().len(),
        "{} for {}",
        by_reference.len(),
        payload.encoded().len()
    );
    let (received, answers) = receiver.receive(by_reference.clone(), at_ms(5));
    let received = received.unwrap();
    assert_eq!(received.encoded(), payload.encoded());
    assert_eq!(received.transaction.digest(), payload.transaction.digest());
    assert!(answers.is_empty());

    // A link frame is not a plain payload, but the receiver also accepts a plain payload.
    for frame in [inline, by_reference.clone()] {
        assert_eq!(Payload::decode(frame).unwrap_err(), DecodeError::OutsideLink);
    }
    let (plain, answers) = receiver.receive(payload.encoded().clone(), at_ms(6));
    assert!(plain.is_ok() && answers.is_empty());

    // A truncated frame is malformed. The frame starts with a 14-byte marker and two references of 21 bytes
    // each, and ends with a signature.
    let in_marker = 5;
    let after_marker = 14;
    let in_origin_reference = 20;
    let in_hop_reference = 40;
    let in_signature = by_reference.len() - 1;
    for length in [0, in_marker, after_marker, in_origin_reference, in_hop_reference, in_signature] {
        let (truncated, _) = receiver.receive(by_reference.slice(..length), at_ms(7));
        assert!(matches!(truncated.unwrap_err(), FrameError::Undecodable(_)));
    }
}

#[test]
fn a_miss_drops_the_frame_but_the_other_delegation_is_learned() {
    let payload = relayed_payload();
    let origin = payload.transaction.seal.delegation;
    let mut sender = SentReferences::default();
    // Give the sender a lease for the origin's delegation, which the receiver has never seen.
    sender.slot(&origin, at_ms(1));
    sender.answered(&Answer::Known { digest: DelegationDigest::of(&origin), stamp: at_ms(1) }, at_ms(1));
    let mut receiver = ReceivedReferences::default();
    let (missed, answers) = receiver.receive(sender.frame(&payload, at_ms(2)), at_ms(3));
    let miss = Miss { digest: DelegationDigest::of(&origin) };
    // The origin's delegation, which proves the transaction, misses. That of the hop was sent inline.
    assert_eq!(missed.unwrap_err(), FrameError::ReferenceMiss { proof: Proof::Transaction, miss });
    let hop = DelegationDigest::of(&payload.seal.delegation);
    assert_eq!(answers.as_slice(), [Answer::Known { digest: hop, stamp: at_ms(2) }]);
    assert_eq!(
        *receiver.counters(),
        ReceiverCounters { missed: 1, learned: 1, ..ReceiverCounters::default() }
    );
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

/// One frame with one delegation, and the delay and loss of the frame and of its answer.
#[derive(Clone, Copy, Debug)]
struct FramePlan {
    /// The time since the previous frame was sent.
    pause_ms: u64,
    /// The argument for [`delegation`].
    delegation: u64,
    transit_ms: u64,
    lost: bool,
    answer_transit_ms: u64,
    answer_lost: bool,
}

enum Event {
    Send(FramePlan),
    Arrive(FramePlan, Slot),
    Answer(Answer),
}

/// Sends the planned frames over a link that reorders and loses frames and answers. Returns the sender.
fn run_over_link(frame_plans: &[FramePlan], receiver: &mut ReceivedReferences) -> SentReferences {
    let mut sender = SentReferences::default();
    // Events are ordered by time in milliseconds, and then by when they were scheduled.
    let mut events = BTreeMap::new();
    let mut tie_breakers = 0u64..;
    let mut now_ms = 0;
    for plan in frame_plans {
        now_ms += plan.pause_ms;
        events.insert((now_ms, tie_breakers.next()), Event::Send(*plan));
    }
    while let Some(((now_ms, _), event)) = events.pop_first() {
        match event {
            Event::Send(plan) => {
                let slot = sender.slot(&delegation(plan.delegation), at_ms(now_ms));
                if !plan.lost {
                    events.insert((now_ms + plan.transit_ms, tie_breakers.next()), Event::Arrive(plan, slot));
                }
            }
            Event::Arrive(plan, slot) => {
                let answer = receiver.resolve(&slot, at_ms(now_ms)).ok().and_then(|(_, answer)| answer);
                if let Some(answer) = answer
                    && !plan.answer_lost
                {
                    events.insert(
                        (now_ms + plan.answer_transit_ms, tie_breakers.next()),
                        Event::Answer(answer),
                    );
                }
            }
            Event::Answer(answer) => sender.answered(&answer, at_ms(now_ms)),
        }
        assert!(sender.entries() <= SENT_MAX && receiver.entries() <= RECEIVED_MAX);
    }
    sender
}

fn frame_plans() -> impl Strategy<Value = Vec<FramePlan>> {
    // Most pauses are short. A few are long enough for leases and the retention time to end.
    let pause_ms = prop_oneof![30 => 0u64..300, 1 => 0u64..90_000];
    // Transit times are very short, arbitrary, or in the last second before the maximum of 50 s.
    let transit_ms =
        prop_oneof![2 => 0u64..200, 1 => 0..TWO_DELIVERY_BOUNDS_MS, 1 => 49_000..TWO_DELIVERY_BOUNDS_MS];
    let answer_transit_ms = prop_oneof![3 => 0u64..200, 1 => 0u64..100_000];
    let losses = (proptest::bool::weighted(0.1), proptest::bool::weighted(0.1));
    // Half of the frames reuse a few delegations. The others use more than either table holds.
    let delegation = prop_oneof![1 => 0u64..20, 1 => 0u64..400];
    let plan = (pause_ms, delegation, transit_ms, answer_transit_ms, losses).prop_map(
        |(pause_ms, delegation, transit_ms, answer_transit_ms, (lost, answer_lost))| FramePlan {
            pause_ms,
            delegation,
            transit_ms,
            lost,
            answer_transit_ms,
            answer_lost,
        },
    );
    proptest::collection::vec(plan, 1..900)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_reference_in_flight_for_less_than_two_delivery_bounds_never_misses(frame_plans in frame_plans()) {
        let mut receiver = ReceivedReferences::default();
        run_over_link(&frame_plans, &mut receiver);
        prop_assert_eq!(receiver.counters().missed, 0);
    }
}

/// A busy link: one delegation is used constantly on the slowest allowed channel, while many others pass on a
/// fast one.
fn busy_link() -> Vec<FramePlan> {
    let quick = FramePlan {
        pause_ms: 0,
        delegation: 0,
        transit_ms: 1,
        lost: false,
        answer_transit_ms: 1,
        answer_lost: false,
    };
    (0..1_200u64)
        .map(|frame_index| {
            let is_slow = frame_index >= 8 && frame_index % 4 == 0;
            if is_slow {
                FramePlan { pause_ms: 400, delegation: 0, transit_ms: TWO_DELIVERY_BOUNDS_MS - 1, ..quick }
            } else {
                // Each fast frame brings a new delegation, which fills the receiver's table. Frame 0 brings
                // delegation 0, so the sender has a lease for it before the first slow frame.
                FramePlan { pause_ms: 200, delegation: frame_index, ..quick }
            }
        })
        .collect()
}

#[test]
fn no_reference_misses_on_a_busy_link_that_disclaims_and_evicts() {
    let mut receiver = ReceivedReferences::default();
    let sender = run_over_link(&busy_link(), &mut receiver);
    let ReceiverCounters { resolved, missed, learned, evicted, disclaimed } = *receiver.counters();
    assert_eq!(missed, 0);
    // The link must exercise every path, or the absence of misses would prove nothing.
    assert!(resolved > 10 && learned > 200 && evicted > 100 && disclaimed > 100, "{:?}", receiver.counters());
    assert_eq!(sender.counters().disclaimed, disclaimed);
}

/// The same link, with a receiver that evicts the least recently used entry without respecting the retention
/// time.
#[test]
fn a_receiver_that_retains_too_briefly_misses_on_a_busy_link() {
    let mut receiver = ReceivedReferences::with_retention(0);
    run_over_link(&busy_link(), &mut receiver);
    assert!(receiver.counters().missed > 0);
    // A retention of two delivery bounds, without the lease, is not enough either.
    let mut receiver = ReceivedReferences::with_retention(TWO_DELIVERY_BOUNDS_MS * 1_000_000);
    run_over_link(&busy_link(), &mut receiver);
    assert!(receiver.counters().missed > 0);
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

/// Shows why a frame that misses is dropped instead of held: its lane moves on without it.
#[test]
fn a_frame_that_was_held_and_released_late_would_be_stale() {
    let mut window = Window::first(Sequence(0), [0; 32]);
    let held = Sequence(1);
    // The next 32 sequences fill the whole window.
    for sequence in 2..=33 {
        let (verdict, _undo) = window.observe(Sequence(sequence), &[1; 32]);
        assert!(verdict.kind().dispatches());
    }
    let (verdict, _undo) = window.observe(held, &[1; 32]);
    assert_eq!(verdict.kind().id(), "stale");
}

#[test]
fn tables_respect_their_configured_capacity() {
    use crate::bugs::Bugs;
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
