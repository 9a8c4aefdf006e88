//! Describes the packet that a node accepted for the second time, and how much it had accepted in between.
//!
//! The sentence ends the `cause` of a failure. The counts show, for example, whether the replay had fallen
//! out of a window.

use crate::program::prelude::*;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::REPLAYED;
use crate::words::{count, counted};

/// One acceptance of a message by a node.
#[derive(Clone, Copy)]
struct Acceptance {
    /// 0 for the original, [`REPLAYED`] for a replay, and otherwise the number of the retry.
    copy: u32,
    /// The number of packets that the node had accepted from the message's sender, including this one.
    from_sender: u64,
    /// The same count over all senders.
    from_anyone: u64,
}

/// Follows the acceptances of all nodes.
#[derive(Default)]
pub struct Repetitions {
    /// The sender of each message.
    senders: SortedMap<MessageId, NodeId>,
    /// The messages of which a copy other than the original was sent.
    retried: SortedSet<MessageId>,
    /// The number of accepted packets by receiver and sender.
    accepted_counts: SortedMap<NodeId, SortedMap<NodeId, u64>>,
    /// The latest acceptance, by receiver and message.
    latest: SortedMap<(NodeId, MessageId), Acceptance>,
}

impl Repetitions {
    /// Records an event. Returns a sentence if it is a node's acceptance of a message that the node had
    /// accepted before.
    pub fn describe_repetition(&mut self, event: &Event<'_>) -> Option<String> {
        match *event {
            Event::Intended { message, node, .. } => _ = self.senders.insert(message, node),
            Event::FrameSent { message: Some(message), copy: 1.., .. } => _ = self.retried.insert(message),
            _ => {}
        }
        let NodeEvent::Acted { message, node, copy, .. } = event.seen::<NodeEvent>()? else { return None };
        let sender = *self.senders.get(&message)?;
        let accepted_counts = self.accepted_counts.entry(node).or_default();
        *accepted_counts.entry(sender).or_default() += 1;
        let current = Acceptance {
            copy,
            from_sender: accepted_counts[&sender],
            from_anyone: accepted_counts.values().sum(),
        };
        let previous = self.latest.insert((node, message), current)?;
        let packet = self.describe_second_packet(message, previous, current);
        // Count the acceptances strictly between the two.
        let from_sender = current.from_sender - previous.from_sender - 1;
        let from_others = current.from_anyone - previous.from_anyone - 1 - from_sender;
        let newer = counted(from_sender, "newer packet");
        let mut sentence =
            format!("the second acceptance was of {packet}, after {node} had accepted {newer} from {sender}");
        if from_others > 0 {
            sentence += &format!(" and {} from other senders", count(from_others));
        }
        Some(sentence)
    }

    fn describe_second_packet(
        &self,
        message: MessageId,
        first: Acceptance,
        second: Acceptance,
    ) -> &'static str {
        match second.copy {
            REPLAYED if self.retried.contains(&message) => "a replay of the message or of its retry",
            REPLAYED => "a replay",
            // The sender sends each numbered copy once, so only the network can have repeated this one.
            copy if copy == first.copy => "a duplicate from the network",
            0 => "the original, which another copy had overtaken",
            _ => "a retry by the sender",
        }
    }
}
