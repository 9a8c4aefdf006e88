//! The [`Visit`] of a node's registries.

use crate::program::Peer;
use crate::protections::registry::Config;
use crate::protections::registry::calls::wall_s;
use crate::world::liveness::{Answer, Reason, Visit, visitor_keys};
use groundhog_engine::registry::{Certificate, Message, MessageId, Registry};
use std::sync::Arc;

pub(crate) struct Visited {
    pub peer: Peer,
    pub registries: Vec<Registry>,
}

impl Visited {
    pub async fn visit(self: Arc<Self>) -> Visit {
        let signer = visitor_keys().public().0;
        let Ok(expires_at_s) = u32::try_from(wall_s(&self.peer) + 1) else {
            // No message is valid after the year 2106, so none can make the registry remove an id.
            return Visit::skipped(Answer::Excused("expired", Reason::Settings));
        };
        let message = Message { id: MessageId(signer), expires_at_s };
        let has_room = self.peer.config::<Config>().entry_limit() > 0;
        let mut answer = Answer::Served;
        let mut expired_ids = 0;
        for registry in &self.registries {
            let authenticate = async { Ok(Some(Certificate { signer, number: 0 })) };
            let result = registry.submit::<()>(message, authenticate, async { Ok(()) }).await;
            let ids =
                registry.stored_ids().max(registry.counters().ids).max(registry.snapshot().reserved.len());
            expired_ids += ids.saturating_sub(result.is_ok().into());
            if let Err(reason) = result {
                answer = if has_room {
                    Answer::Refused(reason.id())
                } else {
                    Answer::Excused(reason.id(), Reason::Settings)
                };
            }
        }
        Visit { answer, expired: vec![(expired_ids, "expired id")] }
    }
}
