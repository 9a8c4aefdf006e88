//! Collects the retries whose refusal only an earlier fault excuses.
//!
//! Such a refusal is right if the failed write has landed, or if the program has stopped. It is a bug if the program
//! has only marked the message as seen. One run cannot tell these apart, so experiments judge them afterwards.

use super::accepted::Refusal;
use super::server_requests::RequestFacts;
use crate::program::RecordedPacket;
use crate::program::prelude::*;
use crate::sorted::SharedSort;
use std::any::Any;
use std::cell::RefCell;

/// An observation that a program is about to refuse a packet.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct Refusing {
    pub packet: RecordedPacket,
    /// Whether the verdict has a `reply`.
    pub has_reply: bool,
}

/// The refused retry of a message that was never acted on.
#[doc(hidden)]
pub struct LostRetry {
    pub message: MessageId,
    /// The name by which the program knows the message.
    pub name: String,
    pub packet: RecordedPacket,
    pub why: &'static str,
    pub at: SimTime,
    /// Whether the node's files are as they were before the message's first try.
    pub are_files_unchanged: bool,
    /// Whether the request met a fault and got a reply, so that the program has probably asked for another retry.
    may_be_temporary: bool,
}

/// An observation at the end of a run, which the checker fills with the lost retries, the most suspect first.
#[derive(Default)]
#[doc(hidden)]
pub struct LostRetriesQuery(pub RefCell<Vec<LostRetry>>);

#[derive(Default)]
pub(super) struct LostRetries {
    refusing: Option<Refusing>,
    /// The first such retry of each message, unless it may be temporary and another has followed.
    retries: SortedMap<MessageId, LostRetry>,
}

impl LostRetries {
    pub fn observe(&mut self, value: &dyn Any) {
        if let Some(refusing) = value.downcast_ref() {
            self.refusing = Some(*refusing);
        } else if let Some(LostRetriesQuery(answer)) = value.downcast_ref() {
            let mut retries = Vec::from_iter(std::mem::take(&mut self.retries).into_values());
            retries.order_by_key(|retry| (retry.may_be_temporary, retry.at));
            answer.replace(retries);
        }
    }

    /// Records the excused refusal of a retry.
    pub fn record(&mut self, refusal: Refusal, request: RequestFacts, found: &Found<'_>) {
        let Refusal { message, why, .. } = refusal;
        // An HTTP service has no such observation, because its effects show what it has lost.
        let Some(Refusing { packet, has_reply }) = self.refusing.take() else { return };
        if self.retries.get(&message).is_some_and(|earlier| !earlier.may_be_temporary) {
            return;
        }
        let may_be_temporary = request.has_met_fault && has_reply;
        let are_files_unchanged = request.are_files_unchanged;
        let name = found.name(message);
        let retry =
            LostRetry { message, name, packet, why, at: found.at, are_files_unchanged, may_be_temporary };
        self.retries.insert(message, retry);
    }

    pub fn record_act(&mut self, message: MessageId) {
        self.retries.remove(&message);
    }
}
