//! Checks that no reference misses on a link that delays, reorders and loses frames and answers.

use super::{TWO_DELIVERY_BOUNDS_MS, at_ms, delegation};
use crate::streams::references::received::ReceiverCounters;
use crate::streams::references::{Answer, RECEIVED_MAX, ReceivedReferences, SENT_MAX, SentReferences, Slot};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// One frame with one delegation, and the delay and loss of the frame and of its answer.
#[derive(Clone, Copy, Debug)]
struct FramePlan {
    /// The time since the previous frame was sent.
    pause_ms: u64,
    /// The argument for `delegation()`.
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
            // Every fourth frame is slow, except at the start. Frame 0 is fast and brings delegation 0, so
            // the sender has a lease for it before the first slow frame.
            let is_slow = frame_index >= 8 && frame_index % 4 == 0;
            if is_slow {
                FramePlan { pause_ms: 400, delegation: 0, transit_ms: TWO_DELIVERY_BOUNDS_MS - 1, ..quick }
            } else {
                // Each fast frame brings a new delegation, which fills the receiver's table.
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
    let retention_ns = TWO_DELIVERY_BOUNDS_MS * 1_000_000;
    let mut receiver = ReceivedReferences::with_retention(retention_ns);
    run_over_link(&busy_link(), &mut receiver);
    assert!(receiver.counters().missed > 0);
}
