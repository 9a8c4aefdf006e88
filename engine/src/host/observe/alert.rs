//! The events that an operator should see in a real node's log.

use super::RecordName;
use crate::identity::Did;

/// Marks an event for the log of a real node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Alert {
    /// What happened, in kebab case. The volume of the log is limited for each topic.
    pub topic: &'static str,
    /// The record to inspect or clear. Such an alert is never suppressed, so report it only once per open.
    pub record: Option<RecordName>,
    /// The peer that is concerned.
    pub peer: Option<Did>,
}

impl Alert {
    /// An alert without a record or a peer.
    pub const fn new(topic: &'static str) -> Self {
        Self { topic, record: None, peer: None }
    }

    /// An alert that concerns a peer.
    pub const fn of_peer(topic: &'static str, peer: Did) -> Self {
        Self { topic, record: None, peer: Some(peer) }
    }
}
