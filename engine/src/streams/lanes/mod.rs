//! The outbound scheduler of one connection, with one lane per traffic class.
//!
//! A *transfer* is one message, in one or more frames. A lane sends its frames in push order, one transfer
//! after another. A lane is *runnable* if it has a frame that two limits allow it to send:
//!
//! - The *lane window* bounds reordering. By default, transfer k starts only once transfer k-8 and all
//!   earlier ones are delivered. It is distinct from the receiver's replay window.
//! - *Credit* bounds the receiver's memory. Each frame uses one unit, which the receiver returns once it has
//!   handled the frame.
//!
//! Control frames have priority, but at most four are sent in a row while another lane is runnable. The three
//! *lower* classes take turns. The scheduler needs no clock or host: the connection's owner polls it for the
//! next frame, and sends that on one of the connection's *pool* of channels.

mod lane;

use super::key::Class;
use crate::bugs::{Bug, Bugs};
use lane::Lane;
use smallvec::SmallVec;

/// The maximum number of transfers in flight per lane. A transfer is in flight from when its first frame is
/// handed to the channel until the receiver's transport has all of it. The limit is below the 32 sequences of
/// the replay window, so that reordering cannot make a transaction stale.
pub const LANE_WINDOW: u64 = 8;

/// The widest lane window that [`Outbound::with_window`] accepts. A lane's credit is twice its window, so at
/// this width the credit equals the 32 sequences of the receiver's replay window.
pub const MAX_LANE_WINDOW: u64 = super::window::WINDOW_SLOTS / 2;

/// The receive credit of a lane with this `window`: [`RECEIVE_CREDIT_FRAMES`] for the default
/// [`LANE_WINDOW`], and proportional to it otherwise.
pub const fn credit_frames(window: u64) -> u32 {
    (window * RECEIVE_CREDIT_FRAMES as u64 / LANE_WINDOW) as u32
}

/// The maximum number of consecutive control frames while a lower class is runnable.
pub const CONTROL_BURST: u8 = 4;

/// The number of unhandled frames that a receiver accepts per lane.
pub const RECEIVE_CREDIT_FRAMES: u32 = 16;

/// The maximum number of channels in a connection's pool.
pub const POOL_MAX_CHANNELS: u8 = 4;

/// The maximum frame length in bytes. The code that splits messages into frames must respect it.
pub const FRAME_MAX_BYTES: usize = 64 * 1024;

const _: () =
    assert!(LANE_WINDOW < super::window::WINDOW_SLOTS, "the lane's window stays below the replay window");

/// One transfer of one lane of one connection: a message, in one frame or more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransferId {
    /// The lane.
    pub class: Class,
    /// The transfer's index in its lane, in push order from zero.
    pub number: u64,
}

/// A frame that may be sent now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outgoing<T> {
    /// What the caller pushed.
    pub frame: T,
    /// The channel to send it on.
    pub channel: u8,
    /// Its transfer.
    pub transfer: TransferId,
    /// Whether it begins its transfer.
    pub is_first: bool,
    /// Whether it ends its transfer.
    pub is_last: bool,
}

/// The configuration of a connection's scheduler.
#[derive(Clone, Copy, Debug)]
pub struct LanesConfig {
    /// Channels of the connection, 1 to [`POOL_MAX_CHANNELS`].
    pub pool_channels: u8,
    /// Frames that may wait in one lane.
    pub queue_max_frames: u32,
    /// The enabled injected bugs.
    pub bugs: Bugs,
}

/// Why a scheduler call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum LaneError {
    /// The lane's queue has no room for the whole transfer. None of it was queued.
    #[error("the {class} lane holds {queued} frames of {limit} and cannot take {frames} more")]
    QueueFull { class: Class, queued: u32, limit: u32, frames: usize },
    /// A transfer has at least one frame.
    #[error("a transfer of the {class} lane has no frame")]
    Empty { class: Class },
    /// The transfer has not been fully sent, or was already delivered.
    #[error("transfer {number} of the {class} lane is not in flight")]
    NotInFlight { class: Class, number: u64 },
    /// The receiver returned more credit than is outstanding.
    #[error("{frames} frames of credit are more than the {class} lane has outstanding")]
    CreditOverrun { class: Class, frames: u32 },
}

/// The scheduler of one direction of one connection.
#[derive(Debug)]
pub struct Outbound<T> {
    /// Indexed by [`Class::index`].
    lanes: [Lane<T>; 4],
    pool_channels: u8,
    /// Control frames sent since the last frame of a lower class.
    control_in_a_row: u8,
    /// The non-control classes, in their current round-robin order.
    lower: [Class; 3],
    /// Frames sent, for the injected bug that spreads a class over the pool.
    sent: u64,
    bugs: Bugs,
}

impl<T> Outbound<T> {
    /// An empty scheduler with full credit.
    ///
    /// # Panics
    /// If `pool_channels` is not from 1 to [`POOL_MAX_CHANNELS`], or `queue_max_frames` is zero. Both come
    /// from the node's own configuration.
    pub fn new(config: LanesConfig) -> Self {
        Self::with_window(config, LANE_WINDOW)
    }

    /// Like [`new`](Self::new), with `window` transfers in flight per lane and the receive credit of
    /// [`credit_frames`].
    ///
    /// # Panics
    /// As [`new`](Self::new), or if `window` is not from 1 to [`MAX_LANE_WINDOW`].
    pub fn with_window(config: LanesConfig, window: u64) -> Self {
        assert!((1..=MAX_LANE_WINDOW).contains(&window), "a lane window of {window}");
        let LanesConfig { pool_channels, queue_max_frames, bugs } = config;
        assert!((1..=POOL_MAX_CHANNELS).contains(&pool_channels), "a pool of {pool_channels} channels");
        assert!(queue_max_frames > 0, "a queue of no frames");
        // The injected bug widens the window to 64 transfers. It also raises the credit to 64 frames, because
        // the normal credit would keep the lane from filling that window.
        let (window, credit) = if bugs.has(Bug::LaneWindow64) {
            (lane::WINDOW_MAX, 4 * RECEIVE_CREDIT_FRAMES)
        } else {
            (window, credit_frames(window))
        };
        Self {
            lanes: Class::ALL.map(|class| Lane::new(class, window, credit, queue_max_frames)),
            pool_channels,
            control_in_a_row: 0,
            lower: [Class::Storage, Class::E2e, Class::Application],
            sent: 0,
            bugs,
        }
    }

    /// Appends a transfer of one or more frames to its lane.
    ///
    /// # Errors
    /// [`LaneError::QueueFull`] or [`LaneError::Empty`]. Nothing was queued.
    pub fn push(&mut self, class: Class, frames: impl Into<SmallVec<T, 1>>) -> Result<TransferId, LaneError> {
        self.lanes[class.index()].push(frames.into())
    }

    /// The next frame to send, if any lane is runnable.
    pub fn next_frame(&mut self) -> Option<Outgoing<T>> {
        let class = self.next_class()?;
        // A class stays on one channel, which keeps its frames in order. The injected bug rotates instead.
        let selector =
            if self.bugs.has(Bug::ClassSpreadOverChannels) { self.sent } else { class.index() as u64 };
        self.sent += 1;
        let channel = u8::try_from(selector % u64::from(self.pool_channels)).expect("below the pool's size");
        Some(self.lanes[class.index()].pop(channel))
    }

    /// Chooses the lane that sends next, and counts the turn as taken.
    fn next_class(&mut self) -> Option<Class> {
        let is_runnable = |class: &Class| self.lanes[class.index()].is_runnable();
        let control_is_runnable = is_runnable(&Class::Control);
        match self.lower.iter().position(is_runnable) {
            Some(index) if !control_is_runnable || self.control_in_a_row >= CONTROL_BURST => {
                self.control_in_a_row = 0;
                // Round robin: the chosen class moves to the back, and its successor to the front.
                self.lower.rotate_left(index + 1);
                self.lower.last().copied()
            }
            _ if control_is_runnable => {
                self.control_in_a_row = self.control_in_a_row.saturating_add(1);
                Some(Class::Control)
            }
            _ => None,
        }
    }

    /// Records that the receiver's transport has received a whole transfer.
    ///
    /// # Errors
    /// [`LaneError::NotInFlight`] if it has not been fully sent or was already delivered. Nothing was
    /// changed.
    pub fn delivered(&mut self, transfer: TransferId) -> Result<(), LaneError> {
        self.lanes[transfer.class.index()].record_delivery(transfer.number)
    }

    /// Returns credit for `frames` frames that the receiver has handled.
    ///
    /// # Errors
    /// [`LaneError::CreditOverrun`] if that is more than is outstanding. Nothing was changed.
    pub fn credit(&mut self, class: Class, frames: u32) -> Result<(), LaneError> {
        self.lanes[class.index()].add_credit(frames)
    }

    /// The number of a lane's transfers that have started and are not yet delivered.
    #[cfg(test)]
    pub(super) fn in_flight(&self, class: Class) -> u32 {
        self.lanes[class.index()].in_flight()
    }

    /// The number of frames queued in a lane.
    pub fn queued_frames(&self, class: Class) -> u32 {
        self.lanes[class.index()].queued_frames()
    }

    /// Closes the connection and returns the undelivered transfers, lane by lane in push order.
    #[cfg(test)]
    pub(super) fn close(self) -> Vec<TransferId> {
        self.lanes.iter().flat_map(Lane::undelivered).collect()
    }
}

#[cfg(test)]
mod tests;
