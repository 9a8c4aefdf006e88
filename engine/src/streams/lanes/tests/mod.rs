//! Tests of the outbound scheduler, which decides which traffic class sends the next frame on a connection.
//!
//! A lane may have 8 transfers in flight and 16 frames of credit. The frames in these tests are just numbers.

mod model;

#[cfg(feature = "bugs")]
use crate::bugs::Bug;
use crate::bugs::Bugs;
use crate::streams::key::Class;
use crate::streams::lanes::{LaneError, LanesConfig, Outbound, POOL_MAX_CHANNELS, TransferId};
use smallvec::SmallVec;

fn config() -> LanesConfig {
    LanesConfig { pool_channels: 4, queue_max_frames: 1_000, bugs: Bugs::NONE }
}

/// Queues `count` transfers of one frame each.
fn push_single_frames(lanes: &mut Outbound<u32>, class: Class, count: u32) {
    for frame in 0..count {
        lanes.push(class, SmallVec::from([frame])).unwrap();
    }
}

/// Sends up to `count` frames and returns their classes. Each is delivered and credited at once, so neither
/// window nor credit limits a lane.
fn served_classes(lanes: &mut Outbound<u32>, count: usize) -> Vec<Class> {
    let mut served = Vec::new();
    while served.len() < count {
        let Some(outgoing) = lanes.next_frame() else { break };
        served.push(outgoing.transfer.class);
        if outgoing.is_last {
            lanes.delivered(outgoing.transfer).unwrap();
        }
        lanes.credit(outgoing.transfer.class, 1).unwrap();
    }
    served
}

#[test]
fn control_sends_four_frames_in_a_row_and_the_other_classes_take_turns() {
    use Class::{Application as A, Control as C, E2e as E, Storage as S};
    let mut lanes = Outbound::new(config());
    for class in Class::ALL {
        push_single_frames(&mut lanes, class, 20);
    }
    // Once control has sent its 20 frames, the other classes continue their turns without it.
    let expected = [C, C, C, C, S, C, C, C, C, E, C, C, C, C, A, C, C, C, C, S, C, C, C, C, E, A, S, E];
    assert_eq!(served_classes(&mut lanes, expected.len()), expected);
}

#[test]
fn control_has_no_burst_limit_while_alone_and_then_yields_to_a_new_class() {
    let mut lanes = Outbound::new(config());
    push_single_frames(&mut lanes, Class::Control, 20);
    assert_eq!(served_classes(&mut lanes, 10), [Class::Control; 10]);
    // Control has already sent more than its burst of four, so the new class goes first.
    push_single_frames(&mut lanes, Class::E2e, 1);
    assert_eq!(served_classes(&mut lanes, 2), [Class::E2e, Class::Control]);
}

#[test]
fn the_ninth_transfer_waits_for_the_first_even_if_later_ones_are_delivered() {
    let mut lanes = Outbound::new(config());
    push_single_frames(&mut lanes, Class::Storage, 12);
    let sent: Vec<_> = std::iter::from_fn(|| lanes.next_frame()).map(|outgoing| outgoing.transfer).collect();
    assert_eq!(sent.len(), 8);
    for transfer in &sent[1..] {
        lanes.delivered(*transfer).unwrap();
    }
    assert!(lanes.next_frame().is_none());
    assert_eq!(lanes.in_flight(Class::Storage), 1);
    // Delivering the first transfer opens the window for the remaining four.
    lanes.delivered(sent[0]).unwrap();
    assert_eq!(std::iter::from_fn(|| lanes.next_frame()).count(), 4);
    assert_eq!(lanes.delivered(sent[0]), Err(LaneError::NotInFlight { class: Class::Storage, number: 0 }));
}

#[test]
fn frames_of_a_transfer_interleave_only_with_other_lanes() {
    let mut lanes = Outbound::new(config());
    lanes.push(Class::Storage, SmallVec::from([0, 1, 2])).unwrap();
    lanes.push(Class::Storage, SmallVec::from([3])).unwrap();
    lanes.push(Class::E2e, SmallVec::from([10])).unwrap();
    let sent: Vec<_> = std::iter::from_fn(|| lanes.next_frame())
        .map(|outgoing| (outgoing.frame, outgoing.is_first, outgoing.is_last))
        .collect();
    // (frame, is_first, is_last): the E2e frame may interrupt the first transfer, but frame 3 may not.
    let expected = [(0, true, false), (10, true, true), (1, false, false), (2, false, true), (3, true, true)];
    assert_eq!(sent, expected);
}

#[test]
fn a_lane_without_credit_stalls_without_delaying_others() {
    let mut lanes = Outbound::new(config());
    lanes.push(Class::Application, (0..40).collect::<Vec<_>>()).unwrap();
    push_single_frames(&mut lanes, Class::Storage, 3);
    let mut served = Vec::new();
    while let Some(outgoing) = lanes.next_frame() {
        served.push(outgoing.transfer.class);
    }
    assert_eq!(served.iter().filter(|class| **class == Class::Application).count(), 16);
    assert_eq!(served.iter().filter(|class| **class == Class::Storage).count(), 3);
    // Only the 16 frames that were sent can be credited.
    let overrun = LaneError::CreditOverrun { class: Class::Application, frames: 17 };
    assert_eq!(lanes.credit(Class::Application, 17), Err(overrun));
    lanes.credit(Class::Application, 2).unwrap();
    assert_eq!(std::iter::from_fn(|| lanes.next_frame()).count(), 2);
}

#[test]
fn a_class_stays_on_its_channel() {
    for pool_channels in 1..=POOL_MAX_CHANNELS {
        let mut lanes = Outbound::new(LanesConfig { pool_channels, ..config() });
        for class in Class::ALL {
            push_single_frames(&mut lanes, class, 8);
        }
        while let Some(outgoing) = lanes.next_frame() {
            let expected = outgoing.transfer.class.index() % usize::from(pool_channels);
            assert_eq!(usize::from(outgoing.channel), expected);
        }
    }
}

#[test]
fn a_transfer_that_does_not_fit_the_queue_is_refused_whole() {
    let mut lanes = Outbound::new(LanesConfig { queue_max_frames: 3, ..config() });
    lanes.push(Class::E2e, SmallVec::from([1, 2])).unwrap();
    let full = LaneError::QueueFull { class: Class::E2e, queued: 2, limit: 3, frames: 2 };
    assert_eq!(lanes.push(Class::E2e, SmallVec::from([3, 4])), Err(full));
    assert_eq!(lanes.push(Class::E2e, SmallVec::new()), Err(LaneError::Empty { class: Class::E2e }));
    lanes.push(Class::E2e, SmallVec::from([5])).unwrap();
    assert_eq!(lanes.queued_frames(Class::E2e), 3);
    lanes.push(Class::Storage, SmallVec::from([6])).unwrap();
}

#[test]
fn close_returns_all_undelivered_transfers() {
    let mut lanes = Outbound::new(config());
    push_single_frames(&mut lanes, Class::Control, 3);
    lanes.push(Class::Application, SmallVec::from([1, 2])).unwrap();
    // Sends the three control transfers and the first of the two application frames.
    let sent: Vec<_> = (0..4).map(|_| lanes.next_frame().unwrap()).collect();
    // The second frame sent is control transfer 1.
    lanes.delivered(sent[1].transfer).unwrap();
    let id = |class, number| TransferId { class, number };
    let half_sent = lanes.delivered(id(Class::Application, 0));
    assert_eq!(half_sent, Err(LaneError::NotInFlight { class: Class::Application, number: 0 }));
    let expected = [id(Class::Control, 0), id(Class::Control, 2), id(Class::Application, 0)];
    assert_eq!(lanes.close(), expected);
}

#[cfg(feature = "bugs")]
#[test]
fn the_lane_window_bug_allows_64_transfers_in_flight() {
    // No transfer is delivered and all credit is returned, so only the window limits the lane.
    let mut wide = Outbound::new(LanesConfig { bugs: Bugs::NONE.with(Bug::LaneWindow64), ..config() });
    push_single_frames(&mut wide, Class::E2e, 100);
    let mut sent = 0;
    while let Some(outgoing) = wide.next_frame() {
        sent += 1;
        wide.credit(outgoing.transfer.class, 1).unwrap();
    }
    assert_eq!(sent, 64);
}

#[cfg(feature = "bugs")]
#[test]
fn the_spreading_bug_makes_one_class_use_all_channels_in_turn() {
    let mut spread =
        Outbound::new(LanesConfig { bugs: Bugs::NONE.with(Bug::ClassSpreadOverChannels), ..config() });
    push_single_frames(&mut spread, Class::E2e, 8);
    let channels: Vec<_> =
        std::iter::from_fn(|| spread.next_frame()).map(|outgoing| outgoing.channel).collect();
    assert_eq!(channels, [0, 1, 2, 3, 0, 1, 2, 3]);
}
