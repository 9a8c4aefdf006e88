//! Which ids are reserved: pure logic, without a clock of its own and without a lock.

use super::{Certificate, Message, MessageId, NotReserved, RegistryConfig};
use crate::bugs::Bug;
use crate::units::WallMs;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// The ids that no other delivery may use.
#[derive(Debug, Default)]
pub(super) struct Reservations {
    config: RegistryConfig,
    /// Each id, and whether its handler runs. One whose handler outlives its message stays until that ends, so that no id
    /// ever has two handlers at once.
    ids: FxHashMap<MessageId, bool>,
    /// Those whose messages are valid, the first to expire first. These alone count against the limit.
    live: BTreeSet<(u32, MessageId)>,
    /// The newest certificate of each signer: one for each signer whose messages were authentic.
    certificates: FxHashMap<[u8; 32], u64>,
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

    /// Forgets every id whose message is no longer valid, and says which.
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

    /// Whether a message's id may be reserved now. Expired ids are forgotten already.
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
            self.has_room()?;
        }
        if bugs.has(Bug::CertificateBeforeDuplicate) {
            self.is_current(certificate)?;
        }
        self.is_new(message.id)?;
        self.has_room()?;
        self.is_current(certificate)
    }

    fn is_new(&self, id: MessageId) -> Result<(), NotReserved> {
        match self.ids.get(&id) {
            Some(true) if self.config.bugs.has(Bug::ReservedAfterHandler) => Ok(()),
            Some(_) if !self.config.bugs.has(Bug::NoRegistry) => Err(NotReserved::AlreadyReceived { id }),
            _ => Ok(()),
        }
    }

    fn has_room(&self) -> Result<(), NotReserved> {
        let entries = self.config.entries();
        let is_full = self.len() >= entries && !self.config.bugs.has(Bug::EvictsOldest);
        if is_full { Err(NotReserved::Full { entries }) } else { Ok(()) }
    }

    fn is_current(&self, certificate: Option<Certificate>) -> Result<(), NotReserved> {
        let Some(Certificate { signer, number }) = certificate else { return Ok(()) };
        match self.certificates.get(&signer) {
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
        self.saw(certificate);
    }

    /// A certificate was used.
    pub fn saw(&mut self, certificate: Option<Certificate>) {
        if let Some(Certificate { signer, number }) = certificate {
            let newest = self.certificates.entry(signer).or_default();
            *newest = number.max(*newest);
        }
    }

    /// The handler of a reserved id ended. Its id is free then if it is to be, and if its message expired meanwhile.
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
