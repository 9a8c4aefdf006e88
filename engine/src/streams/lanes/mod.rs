//! The outbound scheduler of one connection: four lanes, one a class.
//!
//! Promise: the frames of a lane leave in push order and its transfers one after the other; transfer k of a lane starts only
//! once k-8 and all before it are delivered; control goes first, but at most four frames in a row while another lane could
//! go. No clock, no host: whoever owns the connection asks for the next frame.

mod lane;

use super::key::Class;
use crate::bugs::{Bug, Bugs};
use lane::Lane;
use smallvec::SmallVec;

/// Transfers of one lane in flight: from the first frame handed to the channel until the receiver's transport has the
/// whole transfer. Below the 32 slots of the replay window.
pub const LANE_WINDOW: u64 = 8;

/// The widest window of [`Outbound::with_window`]. Its receive credit equals the replay window.
pub const MAX_LANE_WINDOW: u64 = super::window::WINDOW_SLOTS / 2;

/// The receive credit of a lane, which grows in proportion to its window.
pub const fn credit_frames(window: u64) -> u32 {
    (window * RECEIVE_CREDIT_FRAMES as u64 / LANE_WINDOW) as u32
}

/// Control frames in a row while a lower class is runnable.
pub const CONTROL_BURST: u8 = 4;

/// Frames of one lane that a receiver takes before it has handled any.
pub const RECEIVE_CREDIT_FRAMES: u32 = 16;

/// The widest pool of channels of a connection.
pub const POOL_MAX_CHANNELS: u8 = 4;

/// The longest frame in bytes; whoever cuts a message into frames keeps to it.
pub const FRAME_MAX_BYTES: usize = 64 * 1024;

const _: () =
    assert!(LANE_WINDOW < super::window::WINDOW_SLOTS, "the lane's window stays below the replay window");

/// One transfer of one lane of one connection: a message, in one frame or more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransferId {
    /// The lane.
    pub class: Class,
    /// Counted from zero in push order, a lane for itself.
    pub number: u64,
}

/// A frame that may leave now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outgoing<T> {
    /// What the caller pushed.
    pub frame: T,
    /// The channel of the pool that it leaves by.
    pub channel: u8,
    /// Its transfer.
    pub transfer: TransferId,
    /// Whether it begins its transfer.
    pub is_first: bool,
    /// Whether it ends its transfer.
    pub is_last: bool,
}

/// What a connection's scheduler is set up with.
#[derive(Clone, Copy, Debug)]
pub struct LanesConfig {
    /// Channels of the connection, 1 to [`POOL_MAX_CHANNELS`].
    pub pool_channels: u8,
    /// Frames that may wait in one lane.
    pub queue_max_frames: u32,
    /// The known-bad behaviours asked for.
    pub bugs: Bugs,
}

/// Why a scheduler did not do what was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum LaneError {
    /// The lane's queue has no room for the whole transfer; none of it was taken.
    #[error("the {class} lane holds {queued} frames of {limit} and cannot take {frames} more")]
    QueueFull { class: Class, queued: u32, limit: u32, frames: usize },
    /// A transfer has at least one frame.
    #[error("a transfer of the {class} lane has no frame")]
    Empty { class: Class },
    /// The transfer was not wholly sent, or is delivered already.
    #[error("transfer {number} of the {class} lane is not in flight")]
    NotInFlight { class: Class, number: u64 },
    /// The receiver gave back more credit than it was asked for.
    #[error("{frames} frames of credit are more than the {class} lane has outstanding")]
    CreditOverrun { class: Class, frames: u32 },
}

/// The scheduler of one direction of one connection.
#[derive(Debug)]
pub struct Outbound<T> {
    lanes: [Lane<T>; 4],
    pool_channels: u8,
    control_in_a_row: u8,
    /// The lower classes, in the order in which they are asked.
    lower: [Class; 3],
    /// Frames sent, for the injected bug that spreads a class over the pool.
    sent: u64,
    bugs: Bugs,
}

impl<T> Outbound<T> {
    /// An empty scheduler with full credit.
    ///
    /// # Panics
    /// When the pool is not of 1 to [`POOL_MAX_CHANNELS`] channels, or a queue takes no frame: both come from the
    /// node's own configuration.
    pub fn new(config: LanesConfig) -> Self {
        Self::with_window(config, LANE_WINDOW)
    }

    /// Like [`new`](Self::new), with `window` transfers in flight per lane and the receive credit of [`credit_frames`].
    ///
    /// # Panics
    /// As [`new`](Self::new), or if `window` is not from 1 to [`MAX_LANE_WINDOW`].
    pub fn with_window(config: LanesConfig, window: u64) -> Self {
        assert!((1..=MAX_LANE_WINDOW).contains(&window), "a lane window of {window}");
        let LanesConfig { pool_channels, queue_max_frames, bugs } = config;
        assert!((1..=POOL_MAX_CHANNELS).contains(&pool_channels), "a pool of {pool_channels} channels");
        assert!(queue_max_frames > 0, "a queue of no frames");
        // Credit that stays at 16 would cap the wide window.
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

    /// Queues a transfer of one frame or more behind everything that its lane holds.
    ///
    /// # Errors
    /// [`LaneError::QueueFull`] or [`LaneError::Empty`]; nothing was queued then.
    pub fn push(
        &mut self,
        class: Class,
        frames: impl Into<SmallVec<[T; 1]>>,
    ) -> Result<TransferId, LaneError> {
        self.lanes[class.index()].push(frames.into())
    }

    /// The frame to send now, if any may leave.
    pub fn next_frame(&mut self) -> Option<Outgoing<T>> {
        let class = self.next_class()?;
        let lane = if self.bugs.has(Bug::ClassSpreadOverChannels) { self.sent } else { class.index() as u64 };
        self.sent += 1;
        let channel = u8::try_from(lane % u64::from(self.pool_channels)).expect("below the pool's size");
        Some(self.lanes[class.index()].pop(channel))
    }

    fn next_class(&mut self) -> Option<Class> {
        let is_runnable = |class: &Class| self.lanes[class.index()].is_runnable();
        let control = is_runnable(&Class::Control);
        match self.lower.iter().position(is_runnable) {
            Some(place) if !control || self.control_in_a_row >= CONTROL_BURST => {
                self.control_in_a_row = 0;
                // It is asked last from now on, and first who comes after it.
                self.lower.rotate_left(place + 1);
                self.lower.last().copied()
            }
            _ if control => {
                self.control_in_a_row = self.control_in_a_row.saturating_add(1);
                Some(Class::Control)
            }
            _ => None,
        }
    }

    /// The receiver's transport has a whole transfer.
    ///
    /// # Errors
    /// [`LaneError::NotInFlight`] when it was not wholly sent or is delivered already; nothing changed then.
    pub fn delivered(&mut self, transfer: TransferId) -> Result<(), LaneError> {
        self.lanes[transfer.class.index()].delivered(transfer.number)
    }

    /// The receiver has handled `frames` frames of a lane.
    ///
    /// # Errors
    /// [`LaneError::CreditOverrun`] when that is more than is outstanding; nothing changed then.
    pub fn credit(&mut self, class: Class, frames: u32) -> Result<(), LaneError> {
        self.lanes[class.index()].credit(frames)
    }

    /// Transfers of a lane that began to leave and are not delivered.
    #[cfg(test)]
    pub(super) fn in_flight(&self, class: Class) -> u32 {
        self.lanes[class.index()].in_flight()
    }

    /// Frames that wait in a lane.
    pub fn queued_frames(&self, class: Class) -> u32 {
        self.lanes[class.index()].queued_frames()
    }

    /// Ends the connection: every transfer that was pushed and is not delivered, lane by lane in push order.
    #[cfg(test)]
    pub(super) fn close(self) -> Vec<TransferId> {
        self.lanes.iter().flat_map(Lane::undelivered).collect()
    }
}

#[cfg(test)]
mod tests;
