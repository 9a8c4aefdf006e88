//! The common form in which the engine's decision and the model's prediction are compared.

use crate::model::prelude::*;
use std::fmt;

/// The part of a decision that the tables determine.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ruling {
    Refused(&'static str),
    OverLimit(CapacityLimit),
    /// The first sequence that was reserved.
    Reserved(u64),
    NewStream,
    KnownStream,
    Redelivered,
    Taken,
}

impl Ruling {
    /// The ruling that the engine has made.
    pub const fn from_decision(decision: Decision, limit_met: Option<CapacityLimit>) -> Self {
        match (decision, limit_met) {
            (Decision::Refused { .. }, Some(limit)) => Self::OverLimit(limit),
            (Decision::Refused { reason }, None) => Self::Refused(reason),
            (Decision::Reserved { first, .. }, _) => Self::Reserved(first.0),
            (Decision::Verdict { verdict: VerdictKind::First, .. }, _) => Self::NewStream,
            (Decision::Verdict { verdict: VerdictKind::Redelivered, .. }, _) => Self::Redelivered,
            (Decision::Verdict { .. }, _) => Self::KnownStream,
            (Decision::Taken { .. }, _) => Self::Taken,
        }
    }

    pub fn check_equals(self, expected: Self) -> Result<(), String> {
        if self == expected { Ok(()) } else { Err(format!("{self}, but should have {expected}")) }
    }
}

impl fmt::Display for Ruling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(reason) => write!(f, "refused a call as {reason}"),
            Self::OverLimit(limit) => write!(f, "refused a stream because the introducer reached {limit}"),
            Self::Reserved(sequence) => write!(f, "reserved sequence {sequence}"),
            Self::NewStream => f.write_str("started a new stream"),
            Self::KnownStream => f.write_str("used the stream's window"),
            Self::Redelivered => f.write_str("redelivered mail from custody"),
            Self::Taken => f.write_str("handed over mail from custody"),
        }
    }
}
