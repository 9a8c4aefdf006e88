//! Tests whether an HTTP service has lost a message because a newer one overtook it.
//!
//! A service that takes every number below its highest for a duplicate loses a retry just as one does that claims
//! an id before its effect. Only a run without the newer messages tells them apart.

use super::experiment::{record_of, without_later_actions};
use super::record::Request;
use super::story::{Handling, Story};
use groundhog_core::plan::Plan;
use groundhog_core::units::{MessageId, SimTime};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// A newer message has reached the service before the request that should have had the effect.
#[derive(Clone, Debug)]
pub struct Overtaking {
    message: MessageId,
    intended_at: SimTime,
    /// The first request for a newer message, if possible from the same sender.
    pub newer: Request,
    /// The writes of the earlier requests that a fault struck.
    struck_writes: Vec<usize>,
    /// Whether a fault followed the overtaken request, and so may have lost its work.
    precedes_fault: bool,
    has_written: bool,
    /// The advice that holds only if the message is lost without the newer ones too.
    pub withheld_advice: Vec<String>,
}

impl Overtaking {
    pub fn find(story: &Story<'_>, overtaken: &Handling, precedes_fault: bool) -> Option<Self> {
        let Story { record, message, .. } = *story;
        let own = &record.messages[&message];
        let newer = record.requests.iter().filter(|request| {
            record.messages[&request.message].intended_at > own.intended_at
                && request.asked_at < overtaken.request.asked_at
                && (request.node == overtaken.request.node || record.server.is_some())
        });
        let newer = newer.min_by_key(|request| record.messages[&request.message].sender != own.sender)?;
        Some(Self {
            message,
            intended_at: own.intended_at?,
            newer: newer.clone(),
            struck_writes: struck_writes(story, overtaken.request.asked_at),
            precedes_fault,
            has_written: overtaken.request.file_writes + overtaken.writes() > 0,
            withheld_advice: Vec::new(),
        })
    }

    pub fn follows_struck_request(&self) -> bool {
        !self.struck_writes.is_empty()
    }

    /// Whether the overtaking has caused the loss. `None` if the run without the newer messages does not show that,
    /// because its faults strike differently.
    pub fn is_cause(&self, plan: &Plan, stop: &Arc<AtomicBool>) -> Option<bool> {
        let record = record_of(without_later_actions(plan, self.intended_at.as_us()), stop)?;
        let story = Story::of(&record, self.message)?;
        if record.messages[&self.message].lacks_effect {
            return Some(false);
        }
        let last = story.requests.last()?;
        let was_ignored = !self.has_written && story.requests.iter().any(|handling| handling.writes() > 0);
        let is_struck_alike = struck_writes(&story, last.request.asked_at) == self.struck_writes;
        (is_struck_alike && (was_ignored || !self.precedes_fault)).then_some(true)
    }
}

fn struck_writes(story: &Story<'_>, before: SimTime) -> Vec<usize> {
    let struck = story.requests.iter().filter(|handling| {
        handling.request.asked_at < before
            && (handling.is_interrupted() || handling.request.disk_error.is_some())
    });
    struck.map(Handling::writes).collect()
}
