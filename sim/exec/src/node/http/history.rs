//! The facts about one message to a service: its attempts, its answers, and the counts of its effects.
//!
//! A run only adds facts. What they mean is up to the [judge](super::judge).

use groundhog_core::units::{Life, NodeId, SimTime};

/// A sender's attempt to deliver a message.
#[derive(Clone, Copy)]
pub struct Attempt {
    pub target: NodeId,
    pub began_at: SimTime,
    pub state: AttemptState,
}

#[derive(Clone, Copy)]
pub enum AttemptState {
    /// It is queued at its target, unless it was lost.
    Sent,
    Taken {
        boot: Life,
        at: SimTime,
    },
    Answered(&'static str),
}

/// A response to any copy, and when it took effect.
#[derive(Clone, Copy)]
pub struct Answer {
    pub node: NodeId,
    pub status: &'static str,
    pub at: SimTime,
    /// Whether it is a success that reached the sender.
    pub is_promise: bool,
}

/// The number of effects at one time.
#[derive(Clone, Copy)]
pub struct Count {
    pub at: SimTime,
    pub effects: u64,
    pub moment: Moment,
    /// The latest crash or failed call that can have destroyed the work on the message.
    pub last_fault_at: Option<SimTime>,
}

/// The state of the run at a count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// Requests may be in progress.
    Busy,
    /// The faults have ended, no sender retries, and all nodes have been idle for `time.settle_ms`.
    Settled,
    /// The run ends before it has settled, because it has failed or was stopped.
    CutShort,
}

/// Each list is in order of time.
pub struct History {
    /// The original and its retries. The index is the number of the copy.
    pub attempts: Vec<Attempt>,
    /// How the last attempt failed and for how many milliseconds the sender retried, if it has given up.
    pub given_up: Option<(&'static str, u64)>,
    /// When the sender will retry, while it waits for a late retry.
    pub late_retry_at: Option<SimTime>,
    pub first_asked_at: Option<SimTime>,
    /// The first crash since then of a node that may hold its id.
    pub restarted_at: Option<SimTime>,
    pub answers: Vec<Answer>,
    pub counts: Vec<Count>,
}

impl History {
    pub fn new(target: NodeId, sent_at: SimTime) -> Self {
        let attempts = vec![Attempt { target, began_at: sent_at, state: AttemptState::Sent }];
        Self {
            attempts,
            given_up: None,
            late_retry_at: None,
            first_asked_at: None,
            restarted_at: None,
            answers: Vec::new(),
            counts: Vec::new(),
        }
    }

    pub fn latest_attempt(&self) -> Attempt {
        self.attempts[self.attempts.len() - 1]
    }

    /// The first answer that told the sender that the message is taken care of.
    pub fn promise(&self) -> Option<Answer> {
        self.answers.iter().find(|answer| answer.is_promise).copied()
    }

    /// The number of effects at the latest count.
    pub fn effects(&self) -> u64 {
        self.counts.last().map_or(0, |count| count.effects)
    }

    /// The node that last responded, or else the target of the latest attempt.
    pub fn last_node(&self) -> NodeId {
        self.answers.last().map_or(self.latest_attempt().target, |answer| answer.node)
    }
}
