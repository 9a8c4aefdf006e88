//! Limits on the number and size of the messages in a plan.
//!
//! Only a protection knows which of its actions send messages, so its validation of a plan calls these
//! checks.

use super::PlanError;
use super::check::ensure;
use crate::units::ActionId;
use crate::words::count;

/// The most messages that a plan may send, including repeated copies of a message.
const MAX_MESSAGES: u64 = 100_000_000;

/// The largest message, unless its protection has a lower limit.
pub(super) const MAX_MESSAGE_BYTES: u32 = 60_000_000;

#[derive(Default)]
pub struct MessageTotal(u64);

impl MessageTotal {
    /// Adds the messages of an action. Fails if the total exceeds the limit.
    pub fn add(&mut self, action: ActionId, messages: u64) -> Result<(), PlanError> {
        self.0 = self.0.saturating_add(messages);
        if self.0 <= MAX_MESSAGES {
            return Ok(());
        }
        let total = count(self.0);
        let limit = count(MAX_MESSAGES);
        let cause = format!(
            "`count` brings the plan to {total} messages (including any copies), but the limit is {limit}"
        );
        Err(PlanError::wrong(format_args!("action {}", action.0), cause))
    }
}

/// Fails if the messages of an action are too large.
pub(crate) fn check_message_size(action: ActionId, bytes: u32) -> Result<(), PlanError> {
    let cause = format_args!("`bytes` is {bytes}, but the limit is {MAX_MESSAGE_BYTES}");
    ensure(bytes <= MAX_MESSAGE_BYTES, format_args!("action {}", action.0), cause)
}
