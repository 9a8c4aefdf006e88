//! What an engine says about itself: reported events, which mechanism invariants may read and outcome invariants may not.
//!
//! Promise: observing is write-only. Nothing an engine does depends on whether anybody listens. What every durable engine
//! has in common is a [`CommitEvent`]; what is a protection's own is [`Reported`].

mod commit;
mod encode;

pub use crate::compat::observe::*;

pub use commit::{CommitEvent, CommitKind};
pub use encode::{Encode, Event, number};

pub use crate::identity::Whose;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::fmt;

/// One thing that a protection reports, whatever it is: enough to tell it apart, to hash it and to read it. Whoever knows the
/// protection finds the event itself behind it.
pub trait Reported: Event + Any + fmt::Debug {
    /// Says in words what happened, as the line goes on.
    ///
    /// # Errors
    /// Those of `out`.
    fn say(&self, out: &mut dyn fmt::Write, whose: Whose<'_>) -> fmt::Result;
}

/// Whose record: of what its node issued, or of what it accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
pub enum Table {
    /// What this node signs for.
    Sender,
    /// What this node admits.
    Receiver,
}

/// A record's name: the first 20 bytes of SHA-256 of its storage key. Its file's name is this in hex.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordName(pub [u8; 20]);

impl fmt::Display for RecordName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for RecordName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// A batch's number. Rises by one a batch over all lives of a store, and is the generation of every record value that
/// the batch writes: the frame of a record file carries it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchNumber(pub u64);

/// One transition of one life of an engine, numbered in lock order from zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransitionNumber(pub u64);

crate::named! {
    /// A place in the writing of one batch where a life may be ended ("after the third rename of batch 5").
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    #[repr(u8)]
    pub enum Step {
        /// A transition has joined the gathering batch, which nothing has begun to write. Once a transition.
        Gathering = "gathering",
        /// One record's temporary is written and flushed. Once a record.
        TemporaryFlushed = "temporary-flushed",
        /// One record's temporary is renamed into place. Once a record.
        Renamed = "renamed",
        /// The directory flush that makes the renames durable has returned. Once a batch.
        DirectoryFlushed = "directory-flushed",
        /// The batch is durable and nothing of it is released yet. Once a batch.
        BeforeRelease = "before-release",
        /// One presence marker is created. Once a new record.
        Marked = "marked",
        /// Open: an ancestor or the directory is flushed. Once a directory.
        OpenDirectoryFlushed = "open-directory-flushed",
        /// Open: one stale temporary is removed.
        OpenTemporaryRemoved = "open-temporary-removed",
        /// Open: one record of the last batch is written anew and renamed into place.
        OpenRewritten = "open-rewritten",
        /// Open: one unmarked record is marked.
        OpenMarked = "open-marked",
        /// Open: everything is done but the first result.
        Opened = "opened",
    }
}

impl Step {
    /// Every step, in its order.
    pub const ALL: &'static [Step] = &[
        Step::Gathering,
        Step::TemporaryFlushed,
        Step::Renamed,
        Step::DirectoryFlushed,
        Step::BeforeRelease,
        Step::Marked,
        Step::OpenDirectoryFlushed,
        Step::OpenTemporaryRemoved,
        Step::OpenRewritten,
        Step::OpenMarked,
        Step::Opened,
    ];
}

/// Which roles a batch or a record serves: a sender's leases, a receiver's windows, or both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// Sender records touched.
    pub leases: u32,
    /// Receiver records touched.
    pub windows: u32,
}

impl Roles {
    /// One record of each of `tables`.
    pub fn of(tables: impl IntoIterator<Item = Table>) -> Self {
        let mut roles = Self::default();
        for table in tables {
            match table {
                Table::Sender => roles.leases += 1,
                Table::Receiver => roles.windows += 1,
            }
        }
        roles
    }
}
