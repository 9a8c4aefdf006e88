//! The events that an operator should see in a real node's log.

use super::RecordName;
use crate::identity::Did;

/// Marks an event for the log of a real node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Alert {
    /// What happened, in kebab case. The log is rate-limited per topic.
    pub topic: &'static str,
    /// The record to inspect or clear.
    pub record: Option<RecordName>,
    /// The peer that is concerned.
    pub peer: Option<Did>,
    /// Whether it is reported only once each time the record store is opened. Such an alert is logged as an
    /// error, and is never suppressed.
    pub is_once_per_open: bool,
}

impl Alert {
    /// An alert without a record or a peer.
    pub const fn new(topic: &'static str) -> Self {
        Self { topic, record: None, peer: None, is_once_per_open: false }
    }

    /// An alert that concerns a peer.
    pub const fn of_peer(topic: &'static str, peer: Did) -> Self {
        Self { peer: Some(peer), ..Self::new(topic) }
    }

    /// An alert about a record that was found to be unusable when the store was opened.
    pub(crate) const fn of_unusable_record(
        topic: &'static str,
        record: RecordName,
        peer: Option<Did>,
    ) -> Self {
        Self { topic, record: Some(record), peer, is_once_per_open: true }
    }
}
