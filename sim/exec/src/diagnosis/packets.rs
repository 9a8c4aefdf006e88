//! Compares the packets that a program has got.

use super::record::Record;
use crate::boot::event::PacketFields;
use groundhog_core::plan::keys::program::EXEC;
use groundhog_core::units::MessageId;

impl PacketFields {
    /// Whether a program that has kept its record of this packet can still take `later` for a new one.
    pub fn has_other_identity(self, later: Self) -> bool {
        (self.number, self.unsigned) != (later.number, later.unsigned)
    }

    pub fn describe_difference(self, later: Self) -> Option<String> {
        let fields = [
            ("number", self.number, later.number),
            ("unsigned", self.unsigned, later.unsigned),
            ("stamp_ms", self.stamp_ms, later.stamp_ms),
        ];
        let changed = fields.into_iter().filter(|(_, old, new)| old != new);
        let parts =
            Vec::from_iter(changed.map(|(name, old, new)| format!("`{name}` {new} instead of {old}")));
        (!parts.is_empty()).then(|| format!("the second packet had {}", parts.join(", and ")))
    }
}

pub fn describe_lost_reply(record: &Record, message: MessageId) -> Option<String> {
    let at = record.messages[&message].reply_lost_at?;
    Some(format!(
        "a reply was lost, and the sender retried without it (t={at}); if your replies cannot be lost, set {}=0",
        EXEC.lost_replies.path
    ))
}

/// A sentence if the numbers of the message's sender have crossed their wrap.
pub fn describe_wrap(record: &Record, message: MessageId) -> Option<String> {
    let facts = record.messages.get(&message)?;
    let own = &record.requests[*facts.requests.first()?];
    let on_route = record.requests.iter().filter(|request| {
        request.node == own.node && record.messages[&request.message].sender == facts.sender
    });
    let numbers = on_route.map(|request| request.fields.number);
    let highest = own.fields.wraps_after?;
    let sender = facts.sender?;
    // A sender uses at most half of the range, so numbers that are further apart are on both sides of the wrap.
    let has_wrapped = numbers.clone().max()? - numbers.min()? > highest / 2;
    has_wrapped.then(|| format!("the numbers from {sender} had crossed their wrap from {highest} to 0"))
}
