//! A copy of what a node's tables hold, for a developer to look at.

use super::Tables;
use crate::identity::Did;
use crate::streams::record::Stored;
use crate::streams::slots::{SlotIndex, SlotLimits};
use crate::units::Sequence;

/// The tables of one node, including changes that are not durable yet.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// Each stream, as its record would be written now.
    pub streams: Vec<Stored>,
    /// The number of records that are missing or damaged.
    pub unrestorable: usize,
    /// The peer and the slot of each connection.
    pub connections: Vec<(Did, SlotIndex)>,
    /// The maximum number of streams in each table.
    pub capacity: usize,
    /// Each introducer's share of the receiver table.
    pub slots: SlotLimits,
    /// The maximum number of mails in custody.
    pub custody_limit: usize,
}

impl Tables {
    pub(in crate::streams) fn snapshot(&self, connections: Vec<(Did, SlotIndex)>) -> Snapshot {
        let senders = self.senders.iter().map(|(key, sender)| Stored::Sender {
            key: *key,
            leased: Sequence(sender.counter.lease().unwrap_or_default()),
        });
        let receivers = self.receivers.iter().map(|(key, receiver)| Stored::Receiver {
            key: *key,
            window: receiver.window.clone(),
            custody: receiver.custody.clone(),
            introducer: receiver.introducer,
            spent: receiver.spent,
            issued: receiver.issued,
        });
        Snapshot {
            streams: senders.chain(receivers).collect(),
            unrestorable: self.unrestorable.len(),
            connections,
            capacity: self.config.capacity,
            slots: self.config.slots,
            custody_limit: self.config.custody_entries.get(),
        }
    }
}
