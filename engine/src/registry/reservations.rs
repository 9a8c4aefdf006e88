//! The table of reserved ids. The caller provides the time and the locking.
//!
//! A submission calls `expire`, `check` and `insert` under one lock, runs its handler, and then calls
//! `end_handler`. An id stays reserved until its message expires, unless it is released after a rejection.
//! It is forgotten only [later](crate::retention).

use super::certificates::Certificates;
use super::{Certificate, Counters, Message, MessageId, NotReserved, RegistryConfig};
use crate::bugs::Bug;
use crate::retention::ClockHistory;
use crate::units::WallMs;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// The state of the handler of a reserved id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HandlerState {
    Running,
    Ended,
}

/// A copy of what a registry holds, for a developer to look at.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// The messages whose ids count against the limit, in order of expiry.
    pub reserved: Vec<Message>,
    /// The number of handlers that are running.
    pub running: usize,
    /// The number of signers whose newest certificate is known.
    pub signers: usize,
    /// The registry's settings.
    pub config: RegistryConfig,
    /// The limit on ids.
    pub capacity: usize,
}

/// The ids that no other delivery may use.
#[derive(Debug)]
pub(super) struct Reservations {
    config: RegistryConfig,
    pub clock: ClockHistory,
    /// Each id, and whether its handler is running. An id that expires during its handler stays until the
    /// handler ends, so it never has two concurrent handlers.
    ids: FxHashMap<MessageId, HandlerState>,
    /// The unexpired ids as `(expires_at_s, id)`, ordered by expiry. Only these count against the limit.
    unexpired: BTreeSet<(u32, MessageId)>,
    /// The same for the expired ids whose handlers have ended. They use the room that the others leave.
    expired: BTreeSet<(u32, MessageId)>,
    /// The latest expiry of a forgotten id. A clock that is set back makes such a message valid again.
    watermark_s: Option<u32>,
    /// The newest certificate number of signers that have had a message reserved.
    certificates: Certificates,
    /// The counts of results. Its table sizes stay 0 here; [`Self::counters`] fills them in.
    pub counts: Counters,
}

impl Reservations {
    pub fn new(config: RegistryConfig, clock: ClockHistory) -> Self {
        Self {
            config,
            clock,
            ids: FxHashMap::default(),
            unexpired: BTreeSet::new(),
            expired: BTreeSet::new(),
            watermark_s: None,
            certificates: Certificates::default(),
            counts: Counters::default(),
        }
    }

    /// How many ids count against the limit.
    pub fn len(&self) -> usize {
        self.unexpired.len()
    }

    /// How many ids are in memory.
    pub fn stored(&self) -> usize {
        self.ids.len()
    }

    pub const fn last_evicted_signer(&self) -> Option<[u8; 32]> {
        self.certificates.last_evicted
    }

    pub fn counters(&self) -> Counters {
        Counters { ids: self.len(), signers: self.certificates.len(), ..self.counts.clone() }
    }

    pub fn snapshot(&self) -> Snapshot {
        Snapshot {
            reserved: self.unexpired.iter().map(|&(expires_at_s, id)| Message { id, expires_at_s }).collect(),
            running: self.ids.values().filter(|handler| **handler == HandlerState::Running).count(),
            signers: self.certificates.len(),
            config: self.config,
            capacity: self.config.capacity(),
        }
    }

    /// Expires every id whose message is no longer valid, and returns those ids.
    pub fn expire(&mut self, now: WallMs) -> Vec<MessageId> {
        let config = self.config;
        let mut ids = Vec::new();
        if config.bugs.has(Bug::NeverMakesRoom) && self.len() >= config.capacity() {
            return ids;
        }
        while let Some(&(expires_at_s, id)) = self.unexpired.first()
            && config.is_forgettable(expires_at_s, now)
        {
            ids.push(id);
            self.unexpired.pop_first();
            // If the handler is still running, `end_handler` deals with the id later.
            let is_running = self.ids.get(&id) == Some(&HandlerState::Running);
            // Keeping the id would hide the injected bugs that forget a valid id or accept an expired one.
            let is_kept = u64::from(expires_at_s) < now.0 / 1_000 && !config.bugs.has(Bug::LifetimeUnchecked);
            match (is_running, is_kept) {
                // The injected bug lets `end_handler` remove a newer reservation of the same id.
                (true, _) if config.bugs.has(Bug::LateEndFreesNewer) => self.remove(id),
                (true, _) => {}
                (false, true) => _ = self.expired.insert((expires_at_s, id)),
                (false, false) => self.remove(id),
            }
        }
        ids
    }

    /// Forgets the expired ids whose retention has ended or whose room is needed, earliest first.
    pub fn forget(&mut self) {
        let forget_before_s = self.clock.forget_before().0 / 1_000;
        while let Some(&(expires_at_s, id)) = self.expired.first()
            && (u64::from(expires_at_s) < forget_before_s
                || self.unexpired.len() + self.expired.len() > self.config.capacity())
        {
            self.expired.pop_first();
            self.watermark_s = self.watermark_s.max(Some(expires_at_s));
            self.remove(id);
        }
    }

    /// Checks whether a message's id may be reserved. Call [`Self::expire`] first.
    pub fn check(
        &self,
        message: &Message,
        certificate: Option<Certificate>,
        now: WallMs,
    ) -> Result<(), NotReserved> {
        let bugs = self.config.bugs;
        // Check the lifetime again, because the message may have expired while it was being authenticated.
        if !bugs.has(Bug::LifetimeCheckedOnce) {
            self.config.check_lifetime(message, now)?;
            let expires_at_s = message.expires_at_s;
            if let Some(forgotten_s) = self.watermark_s.filter(|forgotten_s| expires_at_s <= *forgotten_s) {
                return Err(NotReserved::Forgotten { expires_at_s, forgotten_s });
            }
        }
        // These two injected bugs run a check too early. The correct order is that of the last three lines.
        if bugs.has(Bug::FullBeforeDuplicate) {
            self.check_capacity()?;
        }
        if bugs.has(Bug::CertificateBeforeDuplicate) {
            self.check_certificate(certificate)?;
        }
        self.check_not_reserved(message.id)?;
        self.check_capacity()?;
        self.check_certificate(certificate)
    }

    fn check_not_reserved(&self, id: MessageId) -> Result<(), NotReserved> {
        let Some(&handler) = self.ids.get(&id) else { return Ok(()) };
        let bugs = self.config.bugs;
        let is_running = handler == HandlerState::Running;
        if bugs.has(Bug::NoRegistry) || (is_running && bugs.has(Bug::ReservedAfterHandler)) {
            return Ok(());
        }
        Err(NotReserved::AlreadyReceived { id })
    }

    fn check_capacity(&self) -> Result<(), NotReserved> {
        let entries = self.config.capacity();
        let is_full = self.len() >= entries && !self.config.bugs.has(Bug::EvictsOldest);
        if is_full { Err(NotReserved::Full { entries }) } else { Ok(()) }
    }

    fn check_certificate(&self, certificate: Option<Certificate>) -> Result<(), NotReserved> {
        let Some(Certificate { signer, number }) = certificate else { return Ok(()) };
        match &self.certificates.newest_number(&signer) {
            Some(newest) if number < *newest => Err(NotReserved::OldCertificate { number, newest: *newest }),
            _ => Ok(()),
        }
    }

    /// Reserves the id of a message that was checked.
    pub fn insert(&mut self, message: &Message, certificate: Option<Certificate>) {
        if self.config.bugs.has(Bug::EvictsOldest)
            && self.len() >= self.config.capacity()
            && let Some((_, oldest)) = self.unexpired.pop_first()
        {
            self.remove(oldest);
        }
        self.ids.insert(message.id, HandlerState::Running);
        self.unexpired.insert((message.expires_at_s, message.id));
        self.record_certificate(message, certificate);
        self.forget();
    }

    /// Advances the signer's newest certificate number. Only an injected bug calls this without `insert`.
    pub(crate) fn record_certificate(&mut self, message: &Message, certificate: Option<Certificate>) {
        if let Some(certificate) = certificate {
            self.certificates.record(certificate, message.expires_at_s, self.config.capacity());
        }
    }

    /// Records the end of a handler. The caller sets `is_freed` to release the id after a rejection.
    pub(crate) fn end_handler(&mut self, message: &Message, is_freed: bool) {
        let expiry_entry = (message.expires_at_s, message.id);
        if is_freed {
            self.unexpired.remove(&expiry_entry);
            return self.remove(message.id);
        }
        self.ids.insert(message.id, HandlerState::Ended);
        if !self.unexpired.contains(&expiry_entry) {
            self.expired.insert(expiry_entry);
            self.forget();
        }
    }

    fn remove(&mut self, id: MessageId) {
        tracing::debug!("removes the id of message {id}");
        self.ids.remove(&id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::memory::MemoryMachine;
    use crate::retention::RETENTION_MS;
    use groundhog_filter::{Item, Promise, Refuses, check};

    const LIFETIME_S: u64 = 60;

    /// Submits `item` as a message whose handler ends immediately. Returns whether its id was reserved.
    fn submit(reservations: &mut Reservations, item: &Item) -> bool {
        let expires_at_s = (item.issued_ms / 1_000 + LIFETIME_S) as u32;
        let message = Message { id: MessageId(item.nonce()), expires_at_s };
        let now = WallMs(item.now_ms);
        reservations.expire(now);
        if reservations.check(&message, None, now).is_err() {
            return false;
        }
        reservations.insert(&message, None);
        reservations.end_handler(&message, false);
        true
    }

    /// `groundhog_filter::check` generates items with ids and times, offers them to new tables, and compares
    /// the verdicts with a `Promise`. This table promises to refuse expired items, and new ids when full.
    #[test]
    fn an_id_is_reserved_once_while_its_message_is_valid_and_up_to_the_limit() {
        let host = MemoryMachine::new().host();
        for entries in [1, 2, 64, 1_000] {
            // Expiry times are whole seconds.
            let granularity_ms = 1_000;
            let promise = Promise::capacity(entries, Refuses).lifetime(LIFETIME_S * 1_000, granularity_ms);
            let config = RegistryConfig {
                max_entries: entries as i64,
                max_lifetime_s: LIFETIME_S as u32,
                ..RegistryConfig::default()
            };
            check(promise.refuses_expired(), || {
                let mut reservations = Reservations::new(config, ClockHistory::new(RETENTION_MS, &host));
                move |item: &Item| submit(&mut reservations, item)
            });
        }
    }
}
