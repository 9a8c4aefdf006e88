//! Stores the trigger "after a result" in [`When`], which cannot gain a variant, as a poll that no run reaches.

use crate::plan::When;
use crate::units::{Life, NodeId};

const POLL_OF_FIRST_RESULT: u64 = 1_000_000_000_000;

impl When {
    /// After the incarnation's result with this number, counted from 0.
    pub(crate) const fn after_result(node: NodeId, life: Life, number: u64) -> Self {
        Self::Poll { node, life, poll: POLL_OF_FIRST_RESULT + number }
    }

    /// The number that was passed to [`Self::after_result`], if this is such a trigger.
    pub(crate) const fn result_number(&self) -> Option<u64> {
        match self {
            Self::Poll { poll, .. } => poll.checked_sub(POLL_OF_FIRST_RESULT),
            _ => None,
        }
    }
}
