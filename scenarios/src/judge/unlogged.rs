//! Recognises disagreements that an admission missing from the log can cause.
//!
//! A node logs a verdict after the admission is durable. If it is killed in between, it restarts knowing
//! messages that the engine has never seen. The log cannot tell that from a defect, so such a disagreement is
//! *unexplained*. Knowing more messages never makes a node accept a replay, so that remains a disagreement.

use super::Answer;
use crate::input::logs::{keywords, spellings};
use std::collections::BTreeMap;

/// How far ahead the clock of a sender without accepted messages is assumed to be at most.
const MAX_UNKNOWN_LEAD_MS: u64 = 300_000;

/// Disagreements that an unlogged admission can cause in a protection.
pub struct Divergence {
    /// The engine's verdicts or reasons.
    pub engine: &'static [&'static str],
    /// What the node may have observed instead of any of them. `reject` stands for its synonyms too.
    pub node: &'static [&'static str],
    /// Whether the unlogged message must be the judged one or a later one of its sender. The judged message
    /// was then signed before the restart.
    pub needs_old_message: bool,
}

/// The times of a record with a signed message.
#[derive(Clone, Copy)]
pub struct MessageTimes {
    pub at_ms: u64,
    /// When it was signed, by the sender's clock.
    pub stamp_ms: u64,
    /// The latest time that the node's clock had shown at the last restart, if there was one.
    pub restarted_ms: Option<u64>,
}

/// Follows the answers of one log in order.
pub struct UnloggedAdmissions {
    divergences: &'static [Divergence],
    /// How far each sender's accepted messages show its clock to be ahead of the node's.
    leads_ms: BTreeMap<String, u64>,
}

impl UnloggedAdmissions {
    pub const fn new(divergences: &'static [Divergence]) -> Self {
        Self { divergences, leads_ms: BTreeMap::new() }
    }

    /// Learns about the sender's clock from an accepted message.
    pub fn note_accepted(&mut self, sender: &str, times: MessageTimes) {
        let lead_ms = times.stamp_ms.saturating_sub(times.at_ms);
        match self.leads_ms.get_mut(sender) {
            Some(known_ms) => *known_ms = lead_ms.max(*known_ms),
            None => _ = self.leads_ms.insert(sender.to_owned(), lead_ms),
        }
    }

    /// Whether an unlogged admission can make a correct node observe `observed` instead of `answer`.
    pub fn can_cause(&self, sender: &str, times: MessageTimes, answer: &Answer, observed: &str) -> bool {
        let Some(restarted_ms) = times.restarted_ms else { return false };
        let lead_ms = match self.leads_ms.get(sender) {
            Some(lead_ms) => *lead_ms,
            // A stamp in the future shows that the sender's clock is ahead, but not how far.
            None if times.stamp_ms > times.at_ms => MAX_UNKNOWN_LEAD_MS,
            None => 0,
        };
        let may_be_old = times.stamp_ms.saturating_sub(lead_ms) <= restarted_ms;
        let observed = if spellings::outcome(observed) == Some(false) { "reject" } else { observed };
        self.divergences.iter().any(|divergence| {
            divergence.engine.contains(&answer.reason().unwrap_or(answer.verdict))
                && keywords::find(observed, divergence.node).is_some()
                && (may_be_old || !divergence.needs_old_message)
        })
    }
}
