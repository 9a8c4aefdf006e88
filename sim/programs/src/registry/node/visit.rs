//! The [`Visit`] of a node's registries.

use crate::registry::Config;
use crate::registry::calls::wall_s;
use groundhog_core::invariants::retention::{RETENTION_MS, outlast};
use groundhog_core::program::Peer;
use groundhog_core::world::liveness::{Answer, Reason, Visit, visitor_keys};
use groundhog_engine::registry::{Certificate, Message, MessageId, Registry};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

pub(crate) struct Visited {
    pub peer: Peer,
    pub registries: Vec<Registry>,
}

impl Visited {
    pub async fn visit(self: Arc<Self>) -> Visit {
        let rounds = AtomicU8::new(0);
        let submit = || self.submit_to_each(rounds.fetch_add(1, Ordering::Relaxed));
        let visit = submit().await;
        if visit.has_leftovers() { outlast(self.peer.host(), RETENTION_MS, submit).await } else { visit }
    }

    /// The visitor has submitted `earlier` messages to each registry before.
    async fn submit_to_each(&self, earlier: u8) -> Visit {
        let signer = visitor_keys().public().0;
        let Ok(expires_at_s) = u32::try_from(wall_s(&self.peer) + 1) else {
            // No message is valid after the year 2106, so none can make the registry remove an id.
            return Visit::skipped(Answer::Excused("expired", Reason::Settings));
        };
        let mut id = signer;
        id[0] ^= earlier;
        let message = Message { id: MessageId(id), expires_at_s };
        let has_room = self.peer.config::<Config>().entry_limit() > 0;
        let mut answer = Answer::Served;
        let mut expired_ids = 0;
        for registry in &self.registries {
            let authenticate = async { Ok(Some(Certificate { signer, number: 0 })) };
            let result = registry.submit::<()>(message, authenticate, async { Ok(()) }).await;
            let unexpired = registry.counters().ids.max(registry.snapshot().reserved.len());
            let ids = unexpired.max(registry.stored_ids().saturating_sub(earlier.into()));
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
