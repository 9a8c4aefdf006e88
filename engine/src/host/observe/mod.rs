//! The events that an engine reports about itself, and the ids and counts that appear in them.
//!
//! An invariant that checks how an engine works internally may read these events. One that checks outcomes,
//! such as at-most-once delivery, may not, so that it still catches an engine that misreports.
//!
//! An engine's behaviour never depends on whether it is observed. All durable engines report
//! [`CommitEvent`]s, and each protection's own events implement [`Reported`].

mod alert;
#[doc(hidden)]
pub mod commit;
#[doc(hidden)]
pub mod encode;

pub use alert::Alert;
pub(crate) use commit::CommitEvent;
pub(crate) use encode::{Encode, Event, number};

pub(crate) use crate::identity::NodeLookup;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::cmp::Ordering;
use std::fmt;

/// Replaces the digest in [`CommitEvent::BatchFailed`] if the machine does not need it.
pub const NO_STATE_DIGEST: [u8; 32] = [u8::MAX; 32];

/// A type-erased event of a protection, which can be compared, hashed and displayed. Code that knows the
/// protection can downcast it.
pub trait Reported: Event + Any + fmt::Debug {
    /// Writes the rest of the event's timeline line, after the word that names its kind. `node_of` maps a
    /// DID (the identifier of an account) to the number of its node, if that is known.
    ///
    /// # Errors
    /// If writing to `out` fails.
    fn say(&self, out: &mut dyn fmt::Write, node_of: NodeLookup<'_>) -> fmt::Result;

    /// How a real node logs the event. By default it does not.
    fn alert(&self) -> Option<Alert> {
        None
    }

    /// Writes the message of the event's [`alert`](Self::alert), for an operator. By default it is the
    /// timeline line.
    ///
    /// # Errors
    /// If writing to `out` fails.
    fn describe_alert(&self, out: &mut dyn fmt::Write) -> fmt::Result {
        write!(out, "{} ", self.word())?;
        // A real machine has no node numbers, so DIDs are shown in hex.
        self.say(out, &|_| None)
    }
}

/// The kind of a stored record: whether it tracks sequences that the node issued or accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
pub enum Table {
    /// Sequences that this node issues.
    Sender,
    /// Sequences that this node admits.
    Receiver,
}

impl Table {
    /// Its name in lower case.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Sender => "sender",
            Self::Receiver => "receiver",
        }
    }
}

/// A record's name: the first 20 bytes of SHA-256 of its storage key. Its file's name is this in hex.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct RecordName(pub [u8; 20]);

/// The order of the bytes. Comparing the first eight as an integer nearly always saves a call to `memcmp`.
impl Ord for RecordName {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let prefix = |name: &Self| name.0.first_chunk().copied().map(u64::from_be_bytes);
        prefix(self).cmp(&prefix(other)).then_with(|| self.0.cmp(&other.0))
    }
}

impl PartialOrd for RecordName {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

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

/// A batch's number, which increases by one per batch across all boots of a store. It is stored in the header
/// of each record that the batch writes, as the record's generation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchNumber(pub u64);

/// The number of a transition, which is one atomic operation on an engine's in-memory tables. Transitions are
/// counted from 0 in each boot, in the order in which they take the tables' lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransitionNumber(pub u64);

crate::named! {
    /// A point in writing a batch or opening a store at which a crash can be injected ("after the third
    /// rename of batch 5"). The string after each variant is its `id()`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    #[repr(u8)]
    pub enum Step {
        /// A transition has joined the next batch, whose write has not begun. Once per transition.
        Gathering = "gathering",
        /// A record's temporary file is written and flushed. Once per record.
        TemporaryFlushed = "temporary-flushed",
        /// A record's temporary file is renamed into place. Once per record.
        Renamed = "renamed",
        /// The directory flush that makes the renames durable has returned. Once per batch.
        DirectoryFlushed = "directory-flushed",
        /// The batch is durable, and none of its results is released yet. Once per batch.
        BeforeRelease = "before-release",
        /// A presence marker is created. Once per new record.
        Marked = "marked",
        /// Open: the store's directory or an ancestor is flushed. Once per directory.
        OpenDirectoryFlushed = "open-directory-flushed",
        /// Open: a stale temporary file is removed.
        OpenTemporaryRemoved = "open-temporary-removed",
        /// Open: a record that an earlier boot may have left visible but not durable is rewritten and renamed
        /// into place.
        OpenRewritten = "open-rewritten",
        /// Open: a missing presence marker is created.
        OpenMarked = "open-marked",
        /// Open: complete, but no result has been returned yet.
        Opened = "opened",
    }
}

impl Step {
    /// Every step, in declaration order.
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

/// The numbers of sender records (leases) and receiver records (windows) that an operation touches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// Sender records touched.
    pub leases: u32,
    /// Receiver records touched.
    pub windows: u32,
}

impl Roles {
    /// Counts one record for each item of `tables`.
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
