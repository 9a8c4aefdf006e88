//! The table of reserved ids. The caller provides the time and the locking.

use super::certificates::Certificates;
use super::{Certificate, Counters, Message, MessageId, NotReserved, RegistryConfig};
use crate::bugs::Bug;
use crate::units::WallMs;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// The ids that no other delivery may use.
#[derive(Debug, Default)]
pub(super) struct Reservations {
    config: RegistryConfig,
    /// Each id, and whether its handler is running. An id that expires during its handler stays until the
    /// handler ends, so it never has two concurrent handlers.
    ids: FxHashMap<MessageId, bool>,
    /// The unexpired ids, ordered by expiry. Only these count against the limit.
    live: BTreeSet<(u32, MessageId)>,
    /// The newest certificate number of signers that have had a message reserved.
    certificates: Certificates,
    /// The counts of answers. The table sizes in it are not maintained.
    pub answers: Counters,
}

impl Reservations {
    pub fn new(config: RegistryConfig) -> Self {
        Self { config, ..Self::default() }
    }

    /// How many ids count against the limit.
    pub fn len(&self) -> usize {
        self.live.len()
    }

    /// How many ids are in memory.
    pub fn stored(&self) -> usize {
        self.ids.len()
    }

    pub fn counters(&self) -> Counters {
        Counters { ids: self.len(), signers: self.certificates.len(), ..self.answers.clone() }
    }

    /// Expires every id whose message is no longer valid, and returns those ids.
    pub fn forget_expired(&mut self, now: WallMs) -> Vec<MessageId> {
        let config = self.config;
        let mut forgotten = Vec::new();
        if config.bugs.has(Bug::NeverMakesRoom) && self.len() >= config.entries() {
            return forgotten;
        }
        while let Some(&(_, id)) = self.live.first().filter(|first| config.is_forgettable(first.0, now)) {
            forgotten.push(id);
            if self.ids.get(&id) != Some(&true) || config.bugs.has(Bug::LateEndFreesNewer) {
                self.remove(id);
            }
            self.live.pop_first();
        }
        forgotten
    }

    /// Checks whether a message's id may be reserved. Call [`Self::forget_expired`] first.
    pub fn check(
        &self,
        message: &Message,
        certificate: Option<Certificate>,
        now: WallMs,
    ) -> Result<(), NotReserved> {
        let bugs = self.config.bugs;
        if !bugs.has(Bug::LifetimeCheckedOnce) {
            self.config.check_lifetime(message, now)?;
        }
        if bugs.has(Bug::FullBeforeDuplicate) {
            self.check_capacity()?;
        }
        if bugs.has(Bug::CertificateBeforeDuplicate) {
            self.check_certificate(certificate)?;
        }
        self.is_new(message.id)?;
        self.check_capacity()?;
        self.check_certificate(certificate)
    }

    fn is_new(&self, id: MessageId) -> Result<(), NotReserved> {
        match self.ids.get(&id) {
            Some(true) if self.config.bugs.has(Bug::ReservedAfterHandler) => Ok(()),
            Some(_) if !self.config.bugs.has(Bug::NoRegistry) => Err(NotReserved::AlreadyReceived { id }),
            _ => Ok(()),
        }
    }

    fn check_capacity(&self) -> Result<(), NotReserved> {
        let entries = self.config.entries();
        let is_full = self.len() >= entries && !self.config.bugs.has(Bug::EvictsOldest);
        if is_full { Err(NotReserved::Full { entries }) } else { Ok(()) }
    }

    fn check_certificate(&self, certificate: Option<Certificate>) -> Result<(), NotReserved> {
        let Some(Certificate { signer, number }) = certificate else { return Ok(()) };
        match &self.certificates.newest(&signer) {
            Some(newest) if number < *newest => Err(NotReserved::OldCertificate { number, newest: *newest }),
            _ => Ok(()),
        }
    }

    /// Reserves the id of a message that was checked.
    pub fn insert(&mut self, message: &Message, certificate: Option<Certificate>) {
        if self.config.bugs.has(Bug::EvictsOldest)
            && self.len() >= self.config.entries()
            && let Some((_, oldest)) = self.live.pop_first()
        {
            self.remove(oldest);
        }
        self.ids.insert(message.id, true);
        self.live.insert((message.expires_at_s, message.id));
        self.record_certificate(message, certificate);
    }

    /// Advances the signer's newest certificate number.
    pub fn record_certificate(&mut self, message: &Message, certificate: Option<Certificate>) {
        if let Some(certificate) = certificate {
            self.certificates.record(certificate, message.expires_at_s, self.config.entries());
        }
    }

    /// Records the end of a handler. The id is removed if `is_freed` is set or its message has expired.
    pub fn handled(&mut self, message: &Message, is_freed: bool) {
        let reserved = (message.expires_at_s, message.id);
        if is_freed {
            self.live.remove(&reserved);
        }
        if self.live.contains(&reserved) {
            self.ids.insert(message.id, false);
        } else {
            self.remove(message.id);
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
    use groundhog_filter::{Item, Promise, Refuses, check};

    #[test]
    fn an_id_is_reserved_once_while_its_message_is_valid_and_up_to_the_limit() {
        let lifetime_s = 60;
        for entries in [1, 2, 64, 1_000] {
            let promise = Promise::capacity(entries, Refuses).lifetime(lifetime_s * 1_000, 1_000);
            check(promise.refuses_expired(), || {
                let config = RegistryConfig {
                    max_entries: entries as i64,
                    max_lifetime_s: lifetime_s as u32,
                    ..RegistryConfig::default()
                };
                let mut reservations = Reservations::new(config);
                move |item: &Item| {
                    let expires_at_s = (item.issued_ms / 1_000 + lifetime_s) as u32;
                    let (message, now) =
                        (Message { id: MessageId(item.nonce()), expires_at_s }, WallMs(item.now_ms));
                    reservations.forget_expired(now);
                    let is_new = reservations.check(&message, None, now).is_ok();
                    if is_new {
                        reservations.insert(&message, None);
                        reservations.handled(&message, false);
                    }
                    is_new
                }
            });
        }
    }
}
