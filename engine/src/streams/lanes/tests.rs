//! Tests of the outbound scheduler, which decides which traffic class sends the next frame on a connection.
//!
//! A *transfer* is one message of one or more frames. A lane may have 8 transfers in flight (its *window*)
//! and 16 frames that the receiver has not handled (its *credit*). A lane is *runnable* if both allow it to
//! send. The frames in these tests are just numbers. The last test checks random actions against a model.
//!
//! `delivered` reports that a transfer has arrived, which can advance the window. `credit` returns credit for
//! a number of frames.

use super::*;
use proptest::prelude::*;
use smallvec::smallvec;

fn config() -> LanesConfig {
    LanesConfig { pool_channels: 4, queue_max_frames: 1_000, bugs: Bugs::NONE }
}

/// Queues `count` transfers of one frame each.
fn push_single_frames(lanes: &mut Outbound<u32>, class: Class, count: u32) {
    for frame in 0..count {
        lanes.push(class, smallvec![frame]).unwrap();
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
    lanes.push(Class::Storage, smallvec![0, 1, 2]).unwrap();
    lanes.push(Class::Storage, smallvec![3]).unwrap();
    lanes.push(Class::E2e, smallvec![10]).unwrap();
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
    lanes.push(Class::E2e, smallvec![1, 2]).unwrap();
    let full = LaneError::QueueFull { class: Class::E2e, queued: 2, limit: 3, frames: 2 };
    assert_eq!(lanes.push(Class::E2e, smallvec![3, 4]), Err(full));
    assert_eq!(lanes.push(Class::E2e, SmallVec::new()), Err(LaneError::Empty { class: Class::E2e }));
    lanes.push(Class::E2e, smallvec![5]).unwrap();
    assert_eq!(lanes.queued_frames(Class::E2e), 3);
    lanes.push(Class::Storage, smallvec![6]).unwrap();
}

#[test]
fn close_returns_all_undelivered_transfers() {
    let mut lanes = Outbound::new(config());
    push_single_frames(&mut lanes, Class::Control, 3);
    lanes.push(Class::Application, smallvec![1, 2]).unwrap();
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
fn the_injected_lane_bugs_have_their_described_effects() {
    // This bug widens the window from 8 transfers to 64. None is delivered, so exactly 64 are sent.
    let mut wide = Outbound::new(LanesConfig { bugs: Bugs::NONE.with(Bug::LaneWindow64), ..config() });
    push_single_frames(&mut wide, Class::E2e, 100);
    let mut sent = 0;
    while let Some(outgoing) = wide.next_frame() {
        sent += 1;
        wide.credit(outgoing.transfer.class, 1).unwrap();
    }
    assert_eq!(sent, 64);
    // This bug makes one class use all four channels in turn.
    let mut spread =
        Outbound::new(LanesConfig { bugs: Bugs::NONE.with(Bug::ClassSpreadOverChannels), ..config() });
    push_single_frames(&mut spread, Class::E2e, 8);
    let channels: Vec<_> =
        std::iter::from_fn(|| spread.next_frame()).map(|outgoing| outgoing.channel).collect();
    assert_eq!(channels, [0, 1, 2, 3, 0, 1, 2, 3]);
}

#[derive(Clone, Debug)]
enum Action {
    /// Queues one transfer.
    Push { class: Class, frames: u8 },
    /// Asks the scheduler for its next frame.
    Send,
    /// Delivers one of the transfers in flight, in any order.
    Deliver(usize),
    /// Gives back one frame of credit, if any is outstanding.
    Credit(Class),
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let class = || proptest::sample::select(&Class::ALL[..]);
    let action = prop_oneof![
        3 => (class(), 1u8..5).prop_map(|(class, frames)| Action::Push { class, frames }),
        6 => Just(Action::Send),
        3 => any::<usize>().prop_map(Action::Deliver),
        4 => class().prop_map(Action::Credit),
    ];
    proptest::collection::vec(action, 1..400)
}

/// A frame of the property test, which records its own position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct FramePosition {
    transfer: u64,
    /// The frame's index within its transfer.
    index: u8,
}

/// A model of one lane.
#[derive(Clone, Debug, Default)]
struct LaneModel {
    /// The number of frames of each pushed transfer.
    transfer_lengths: Vec<u8>,
    /// The frame that must be sent next.
    next_frame: FramePosition,
    /// Whether each pushed transfer is delivered.
    delivered: Vec<bool>,
    /// Frames that were sent and whose credit has not been returned.
    uncredited_frames: u32,
}

impl LaneModel {
    /// Whether there is a frame to send, and the window allows it.
    fn window_allows_next_frame(&self) -> bool {
        let FramePosition { transfer, index } = self.next_frame;
        // Transfer k may start once transfer k - LANE_WINDOW and all earlier ones are delivered.
        let required_deliveries = usize::try_from(transfer.saturating_sub(LANE_WINDOW - 1)).unwrap();
        let is_pushed = usize::try_from(transfer).unwrap() < self.transfer_lengths.len();
        let has_started = index > 0;
        is_pushed && (has_started || self.delivered[..required_deliveries].iter().all(|delivered| *delivered))
    }

    fn is_runnable(&self) -> bool {
        self.uncredited_frames < RECEIVE_CREDIT_FRAMES && self.window_allows_next_frame()
    }

    /// Advances past the next frame, and returns whether it was the last of its transfer.
    fn send_frame(&mut self) -> bool {
        let FramePosition { transfer, index } = self.next_frame;
        let is_last = index + 1 == self.transfer_lengths[usize::try_from(transfer).unwrap()];
        self.uncredited_frames += 1;
        self.next_frame = if is_last {
            FramePosition { transfer: transfer + 1, index: 0 }
        } else {
            FramePosition { transfer, index: index + 1 }
        };
        is_last
    }
}

/// The number of other frames that may be sent while `class` is runnable.
fn max_passed_over(class: Class) -> u32 {
    // Control waits for at most one frame. Another class waits for the two other non-control classes, and for
    // four control frames before each of the three turns.
    if class == Class::Control { 1 } else { 2 + 3 * 4 }
}

proptest! {
    #[test]
    fn any_actions_keep_frame_order_window_credit_and_fairness(actions in actions()) {
        let mut lanes = Outbound::new(config());
        let mut models: [LaneModel; 4] = Default::default();
        // Transfers that are fully sent and not yet delivered.
        let mut in_flight: Vec<TransferId> = Vec::new();
        // Consecutive control frames that were sent while another class was runnable.
        let mut control_in_a_row = 0;
        // For each class, the consecutive frames of other classes that were sent while it was runnable.
        let mut passed_over = [0u32; 4];
        for action in actions {
            match action {
                Action::Push { class, frames } => {
                    let model = &mut models[class.index()];
                    let number = model.transfer_lengths.len() as u64;
                    let content: SmallVec<[FramePosition; 1]> =
                        (0..frames).map(|index| FramePosition { transfer: number, index }).collect();
                    prop_assert_eq!(lanes.push(class, content), Ok(TransferId { class, number }));
                    model.transfer_lengths.push(frames);
                    model.delivered.push(false);
                }
                Action::Send => {
                    let runnable: Vec<bool> = models.iter().map(LaneModel::is_runnable).collect();
                    let Some(outgoing) = lanes.next_frame() else {
                        prop_assert!(!runnable.contains(&true), "a runnable lane was not served");
                        continue;
                    };

                    // The frame must be the next one of a runnable lane.
                    let class = outgoing.transfer.class;
                    prop_assert!(runnable[class.index()], "window, credit or contiguity was violated");
                    let model = &mut models[class.index()];
                    prop_assert_eq!(outgoing.frame, model.next_frame);
                    prop_assert_eq!(outgoing.transfer.number, model.next_frame.transfer);
                    prop_assert_eq!(outgoing.is_first, model.next_frame.index == 0);
                    let is_last = model.send_frame();
                    prop_assert_eq!(outgoing.is_last, is_last);
                    if is_last {
                        in_flight.push(outgoing.transfer);
                    }

                    // No runnable lane may wait too long. Control has index 0.
                    let control_had_priority = class == Class::Control && runnable[1..].contains(&true);
                    control_in_a_row = if control_had_priority { control_in_a_row + 1 } else { 0 };
                    prop_assert!(control_in_a_row <= CONTROL_BURST, "control starved the others");
                    for other in Class::ALL {
                        let count = &mut passed_over[other.index()];
                        *count = if other == class || !runnable[other.index()] { 0 } else { *count + 1 };
                        let limit = max_passed_over(other);
                        prop_assert!(*count <= limit, "{} was passed over {} times", other, count);
                    }
                }
                Action::Deliver(choice) if !in_flight.is_empty() => {
                    let transfer = in_flight.swap_remove(choice % in_flight.len());
                    prop_assert_eq!(lanes.delivered(transfer), Ok(()));
                    let model = &mut models[transfer.class.index()];
                    model.delivered[usize::try_from(transfer.number).unwrap()] = true;
                }
                Action::Credit(class) if models[class.index()].uncredited_frames > 0 => {
                    prop_assert_eq!(lanes.credit(class, 1), Ok(()));
                    models[class.index()].uncredited_frames -= 1;
                }
                Action::Deliver(_) | Action::Credit(_) => {}
            }
            for class in Class::ALL {
                prop_assert!(u64::from(lanes.in_flight(class)) <= LANE_WINDOW);
            }
        }
        let undelivered = lanes.close().len();
        let deliveries = models.iter().flat_map(|model| &model.delivered);
        let expected = deliveries.filter(|is_delivered| !**is_delivered).count();
        prop_assert_eq!(undelivered, expected);
    }
}
