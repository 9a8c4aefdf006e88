//! Describes the packet that a node accepted for the second time, and how much it had accepted in between.

use crate::program::prelude::*;
use crate::units::REPLAYED;
use crate::words::{count, counted};

/// The numbers of packets that a node had accepted when it accepted one copy of a message.
#[derive(Clone, Copy)]
struct Acceptance {
    copy: u32,
    from_sender: u64,
    from_anyone: u64,
}

/// Follows the acceptances of all nodes.
#[derive(Default)]
pub struct Repetitions {
    senders: BTreeMap<MessageId, NodeId>,
    retried: BTreeSet<MessageId>,
    /// The number of accepted packets by receiver and sender.
    accepted: BTreeMap<NodeId, BTreeMap<NodeId, u64>>,
    latest: BTreeMap<(NodeId, MessageId), Acceptance>,
}

impl Repetitions {
    /// Returns a sentence if this event is a node's acceptance of a message that it had accepted before.
    pub fn follow(&mut self, event: &Event<'_>) -> Option<String> {
        match *event {
            Event::Intended { message, node, .. } => _ = self.senders.insert(message, node),
            Event::FrameSent { message: Some(message), copy: 1.., .. } => _ = self.retried.insert(message),
            _ => {}
        }
        let NodeEvent::Acted { message, node, copy, .. } = event.seen::<NodeEvent>()? else { return None };
        let sender = *self.senders.get(&message)?;
        let accepted = self.accepted.entry(node).or_default();
        *accepted.entry(sender).or_default() += 1;
        let second =
            Acceptance { copy, from_sender: accepted[&sender], from_anyone: accepted.values().sum() };
        let first = self.latest.insert((node, message), second)?;
        let packet = match copy {
            REPLAYED if self.retried.contains(&message) => "a replay of the message or of its retry",
            REPLAYED => "a replay",
            _ if copy == first.copy => "a duplicate from the network",
            0 => "the original, which another copy had overtaken",
            _ => "a retry by the sender",
        };
        let from_sender = second.from_sender - first.from_sender - 1;
        let from_others = second.from_anyone - first.from_anyone - 1 - from_sender;
        let newer = counted(from_sender, "newer packet");
        let mut sentence =
            format!("the second acceptance was of {packet}, after {node} had accepted {newer} from {sender}");
        if from_others > 0 {
            sentence += &format!(" and {} from other senders", count(from_others));
        }
        Some(sentence)
    }
}
