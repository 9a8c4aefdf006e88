//! The send state of one traffic class on one connection. [`Outbound`](super::Outbound) has four such lanes.
//!
//! A lane queues transfers and numbers them from 0. It sends them in order, within two limits:
//!
//! - A transfer starts only if its number is less than `window` above the oldest undelivered one. Deliveries
//!   may be reported in any order, so a bitmap tracks those that are ahead of the oldest.
//! - Each frame uses one unit of credit.

use super::{LaneError, Outgoing, TransferId};
use crate::streams::key::Class;
use smallvec::SmallVec;
use std::collections::VecDeque;

/// The widest window that [`Lane`] supports, because its bitmap has one bit per transfer.
pub(super) const WINDOW_MAX: u64 = u64::BITS as u64;

#[derive(Debug)]
pub(super) struct Lane<T> {
    class: Class,
    /// The maximum distance from `delivered_below` to `next_started`.
    window: u64,
    queue_max_frames: u32,
    /// The unsent frames of the transfer that is being sent; empty between two transfers.
    current_frames: smallvec::IntoIter<T, 1>,
    /// Transfers that have not started, oldest first.
    waiting_transfers: VecDeque<SmallVec<T, 1>>,
    /// The number of frames in `current_frames` and `waiting_transfers` together.
    queued_frames: u32,
    /// The number that the next push gets.
    next_pushed: u64,
    /// The number of the transfer that starts next; the current one, if any, is the one before.
    next_started: u64,
    /// Every transfer below this number is delivered, and this one is not.
    delivered_below: u64,
    /// Bit `n` is set if transfer `delivered_below + n` is delivered.
    delivered_bitmap: u64,
    /// The number of frames that may be sent before the receiver returns credit.
    credit: u32,
    /// The credit of a lane that has nothing outstanding.
    credit_max: u32,
}

impl<T> Lane<T> {
    pub(super) fn new(class: Class, window: u64, credit_frames: u32, queue_max_frames: u32) -> Self {
        assert!((1..=WINDOW_MAX).contains(&window));
        Self {
            class,
            window,
            queue_max_frames,
            current_frames: SmallVec::new().into_iter(),
            waiting_transfers: VecDeque::new(),
            queued_frames: 0,
            next_pushed: 0,
            next_started: 0,
            delivered_below: 0,
            delivered_bitmap: 0,
            credit: credit_frames,
            credit_max: credit_frames,
        }
    }

    /// Queues a whole transfer, or nothing of it.
    pub(super) fn push(&mut self, frames: SmallVec<T, 1>) -> Result<TransferId, LaneError> {
        let class = self.class;
        if frames.is_empty() {
            return Err(LaneError::Empty { class });
        }
        let free_frames = self.queue_max_frames - self.queued_frames;
        let count = match u32::try_from(frames.len()) {
            Ok(count) if count <= free_frames => count,
            _ => {
                return Err(LaneError::QueueFull {
                    class,
                    queued: self.queued_frames,
                    limit: self.queue_max_frames,
                    frames: frames.len(),
                });
            }
        };
        self.queued_frames += count;
        self.waiting_transfers.push_back(frames);
        let number = self.next_pushed;
        self.next_pushed += 1;
        Ok(TransferId { class, number })
    }

    /// Whether a frame can be sent now. The window restricts only the start of a transfer.
    pub(super) fn is_runnable(&self) -> bool {
        let can_start_transfer =
            || !self.waiting_transfers.is_empty() && self.next_started < self.delivered_below + self.window;
        self.credit > 0 && (self.current_frames.len() > 0 || can_start_transfer())
    }

    /// Removes the next frame, to be sent over `channel`. The lane must be runnable.
    pub(super) fn pop(&mut self, channel: u8) -> Outgoing<T> {
        assert!(self.is_runnable(), "pop requires a runnable lane");
        let is_first = self.current_frames.len() == 0;
        if is_first {
            self.current_frames =
                self.waiting_transfers.pop_front().expect("a runnable lane has a transfer").into_iter();
            self.next_started += 1;
            assert!(self.next_started <= self.delivered_below + self.window, "the window is kept");
        }
        let frame = self.current_frames.next().expect("a transfer has a frame");
        self.credit -= 1;
        self.queued_frames -= 1;
        let transfer = TransferId { class: self.class, number: self.next_started - 1 };
        Outgoing { frame, channel, transfer, is_first, is_last: self.current_frames.len() == 0 }
    }

    /// Records that the receiver has all of transfer `number`.
    pub(super) fn record_delivery(&mut self, number: u64) -> Result<(), LaneError> {
        // The current transfer cannot have been delivered while some of its frames are unsent.
        let fully_sent_below = self.next_started - u64::from(self.current_frames.len() > 0);
        let transfer_bit = || 1u64 << (number - self.delivered_below);
        let is_sent_and_in_window = number >= self.delivered_below && number < fully_sent_below;
        let is_in_flight = is_sent_and_in_window && self.delivered_bitmap & transfer_bit() == 0;
        if !is_in_flight {
            return Err(LaneError::NotInFlight { class: self.class, number });
        }
        self.delivered_bitmap |= transfer_bit();
        // Slide the window past the delivered transfers at its start. A shift by all 64 bits leaves 0.
        let advance = self.delivered_bitmap.trailing_ones();
        self.delivered_below += u64::from(advance);
        self.delivered_bitmap = self.delivered_bitmap.checked_shr(advance).unwrap_or(0);
        assert!(self.delivered_below <= self.next_started, "what is delivered was started");
        Ok(())
    }

    /// Adds the credit that the receiver has returned for `frames` frames.
    pub(super) fn add_credit(&mut self, frames: u32) -> Result<(), LaneError> {
        if frames > self.credit_max - self.credit {
            return Err(LaneError::CreditOverrun { class: self.class, frames });
        }
        self.credit += frames;
        Ok(())
    }

    /// The number of transfers that have started and are not delivered.
    #[cfg(test)]
    pub(super) fn in_flight(&self) -> u32 {
        let started = u32::try_from(self.next_started - self.delivered_below).expect("at most a window");
        started - self.delivered_bitmap.count_ones()
    }

    pub(super) const fn queued_frames(&self) -> u32 {
        self.queued_frames
    }

    /// The transfers that were pushed and are not delivered, in push order.
    #[cfg(test)]
    pub(super) fn undelivered(&self) -> impl Iterator<Item = TransferId> {
        let is_delivered = |number: u64| {
            let offset = number - self.delivered_below;
            offset < WINDOW_MAX && self.delivered_bitmap & (1 << offset) != 0
        };
        let undelivered =
            (self.delivered_below..self.next_pushed).filter(move |number| !is_delivered(*number));
        undelivered.map(|number| TransferId { class: self.class, number })
    }
}
