//! Tests whether a message was refused or lost because another sender had used its key.
//!
//! Senders count from the same number, so such a rival exists whether or not the program reads the number. Only a run
//! in which the keys differ shows that it does.

use super::experiment::record_of;
use super::record::{Record, Request};
use crate::command::ExternalProgram;
use crate::command::request_file::{Acted, RequestFile};
use groundhog_core::plan::Plan;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::units::{MessageId, NodeId};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Another sender had used the key of a message that was not acted on.
#[derive(Clone, Debug)]
pub struct SharedKey {
    message: MessageId,
    sender: NodeId,
    pub sentence: String,
    /// The advice that is wrong if the key is the cause.
    pub other_advice: Vec<String>,
    /// Whether the newer message that overtook this one is also the other sender's, so that its key explains that too.
    pub explains_overtaking: bool,
}

impl SharedKey {
    /// `None` if the program has shown that it tells such messages apart.
    pub fn find(record: &Record, message: MessageId) -> Option<Self> {
        let key =
            ExternalProgram::http().map_or(Some("`number`".to_owned()), RequestFile::shared_key_field)?;
        let sender = |request: &Request| record.messages[&request.message].sender;
        // With `acted.command`, an acceptance is only presumed, and a write is better evidence.
        let is_presumed = ExternalProgram::http().is_some_and(|file| matches!(file.acted, Acted::Command(_)));
        let was_accepted = |request: &&Request| {
            if is_presumed {
                request.message != message
                    && (request.file_writes > 0 || !request.server_use.work.changed.is_empty())
            } else {
                !record.messages[&request.message].acceptances.is_empty()
            }
        };
        let find_rival = |own: &Request| {
            record.requests.iter().find(|other| {
                other.asked_at <= own.asked_at
                    && other.fields.number == own.fields.number
                    && sender(other) != sender(own)
                    && (other.node == own.node || record.server.is_some())
            })
        };
        let own = &record.requests[*record.messages.get(&message)?.requests.first()?];
        let rival = find_rival(own)?;
        let tells_apart = record
            .requests
            .iter()
            .filter(was_accepted)
            .any(|request| find_rival(request).filter(was_accepted).is_some());
        if tells_apart || was_accepted(&own) {
            return None;
        }
        let sentence = format!(
            "another sender's request had the same key: {} had sent {} in {key} (t={}), so look for a key that does not include its sender",
            sender(rival)?,
            rival.fields.number,
            rival.asked_at
        );
        Some(Self {
            message,
            sender: sender(own)?,
            sentence,
            other_advice: Vec::new(),
            explains_overtaking: false,
        })
    }

    /// Whether the message is acted on if its sender's numbers differ from all others.
    pub fn is_cause(&self, plan: &Plan, stop: &Arc<AtomicBool>) -> bool {
        let mut plan = plan.clone();
        plan.own.change(|fields: &mut PlanFields| fields.renumbered_sender = Some(self.sender));
        let Some(record) = record_of(plan, stop) else { return false };
        record
            .messages
            .get(&self.message)
            .is_some_and(|facts| !facts.lacks_effect && !facts.acceptances.is_empty())
    }
}
