//! Checks the scheduler's frame order, window, credit and fairness against a model, under random actions.

use super::config;
use crate::streams::key::Class;
use crate::streams::lanes::{CONTROL_BURST, LANE_WINDOW, Outbound, RECEIVE_CREDIT_FRAMES, TransferId};
use proptest::prelude::*;
use smallvec::SmallVec;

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

/// Tracks how long runnable lanes have waited.
#[derive(Default)]
struct Fairness {
    /// Consecutive control frames that were sent while another class was runnable.
    control_in_a_row: u8,
    /// For each class, the consecutive frames of other classes that were sent while it was runnable.
    passed_over: [u32; 4],
}

impl Fairness {
    /// Records that `served` was chosen among the `runnable` classes, and checks that none waits too long.
    fn check_turn(&mut self, served: Class, runnable: &[Class]) -> Result<(), TestCaseError> {
        let others_were_runnable = runnable.iter().any(|class| *class != served);
        if served == Class::Control && others_were_runnable {
            self.control_in_a_row += 1;
        } else {
            self.control_in_a_row = 0;
        }
        prop_assert!(self.control_in_a_row <= CONTROL_BURST, "control starved the others");

        for class in Class::ALL {
            let had_to_wait = class != served && runnable.contains(&class);
            let count = &mut self.passed_over[class.index()];
            *count = if had_to_wait { *count + 1 } else { 0 };
            prop_assert!(*count <= max_passed_over(class), "{} was passed over {} times", class, count);
        }
        Ok(())
    }
}

/// A scheduler, and the models of its lanes. Each method applies one [`Action`] to both.
struct SchedulerAndModel {
    lanes: Outbound<FramePosition>,
    /// Indexed by [`Class::index`].
    models: [LaneModel; 4],
    /// Transfers that are fully sent and not yet delivered.
    in_flight: Vec<TransferId>,
    fairness: Fairness,
}

impl SchedulerAndModel {
    fn push(&mut self, class: Class, frames: u8) -> Result<(), TestCaseError> {
        let model = &mut self.models[class.index()];
        let number = model.transfer_lengths.len() as u64;
        let content: SmallVec<FramePosition, 1> =
            (0..frames).map(|index| FramePosition { transfer: number, index }).collect();
        prop_assert_eq!(self.lanes.push(class, content), Ok(TransferId { class, number }));
        model.transfer_lengths.push(frames);
        model.delivered.push(false);
        Ok(())
    }

    fn send(&mut self) -> Result<(), TestCaseError> {
        let is_runnable = |class: &Class| self.models[class.index()].is_runnable();
        let runnable: Vec<Class> = Class::ALL.into_iter().filter(is_runnable).collect();
        let Some(outgoing) = self.lanes.next_frame() else {
            prop_assert!(runnable.is_empty(), "a runnable lane was not served");
            return Ok(());
        };

        // The frame must be the next one of a runnable lane.
        let class = outgoing.transfer.class;
        prop_assert!(runnable.contains(&class), "window, credit or contiguity was violated");
        let model = &mut self.models[class.index()];
        prop_assert_eq!(outgoing.frame, model.next_frame);
        prop_assert_eq!(outgoing.transfer.number, model.next_frame.transfer);
        prop_assert_eq!(outgoing.is_first, model.next_frame.index == 0);
        let is_last = model.send_frame();
        prop_assert_eq!(outgoing.is_last, is_last);
        if is_last {
            self.in_flight.push(outgoing.transfer);
        }
        self.fairness.check_turn(class, &runnable)
    }

    fn deliver(&mut self, choice: usize) -> Result<(), TestCaseError> {
        if self.in_flight.is_empty() {
            return Ok(());
        }
        let transfer = self.in_flight.swap_remove(choice % self.in_flight.len());
        prop_assert_eq!(self.lanes.delivered(transfer), Ok(()));
        let model = &mut self.models[transfer.class.index()];
        model.delivered[usize::try_from(transfer.number).unwrap()] = true;
        Ok(())
    }

    fn credit(&mut self, class: Class) -> Result<(), TestCaseError> {
        let model = &mut self.models[class.index()];
        if model.uncredited_frames > 0 {
            prop_assert_eq!(self.lanes.credit(class, 1), Ok(()));
            model.uncredited_frames -= 1;
        }
        Ok(())
    }
}

proptest! {
    #[test]
    fn any_actions_keep_frame_order_window_credit_and_fairness(actions in actions()) {
        let mut harness = SchedulerAndModel {
            lanes: Outbound::new(config()),
            models: Default::default(),
            in_flight: Vec::new(),
            fairness: Fairness::default(),
        };
        for action in actions {
            match action {
                Action::Push { class, frames } => harness.push(class, frames)?,
                Action::Send => harness.send()?,
                Action::Deliver(choice) => harness.deliver(choice)?,
                Action::Credit(class) => harness.credit(class)?,
            }
            for class in Class::ALL {
                prop_assert!(u64::from(harness.lanes.in_flight(class)) <= LANE_WINDOW);
            }
        }
        let undelivered = harness.lanes.close().len();
        let deliveries = harness.models.iter().flat_map(|model| &model.delivered);
        let expected = deliveries.filter(|is_delivered| !**is_delivered).count();
        prop_assert_eq!(undelivered, expected);
    }
}
