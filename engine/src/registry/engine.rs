//! The registry that all connections of a server share.
//!
//! A submission checks the message's lifetime, authenticates it, reserves its id under a lock, and runs the
//! handler outside the lock. The reservation is a drop guard, so the end of the handler is recorded even if
//! the submission is cancelled.

use super::events::{Ending, RegistryEvent};
use super::reservations::{Reservations, Snapshot};
use super::{Certificate, Counters, Message, NotReserved, RegistryConfig, Rejection, WhenRejected};
use crate::bugs::Bug;
use crate::host::Host;
use crate::locked;
use crate::retention::{ClockHistory, RETENTION_MS};
use futures_util::FutureExt;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The registry of one server. Clones share their state; give one to each connection.
#[derive(Debug)]
pub struct Registry {
    host: Host,
    config: RegistryConfig,
    reservations: Arc<Mutex<Reservations>>,
}

impl Clone for Registry {
    fn clone(&self) -> Self {
        if self.config.bugs.has(Bug::RegistryPerConnection) {
            return Self::new(&self.host, self.config);
        }
        Self { host: self.host.clone(), config: self.config, reservations: Arc::clone(&self.reservations) }
    }
}

impl Registry {
    /// An empty registry.
    pub fn new(host: &Host, config: RegistryConfig) -> Self {
        let retention_ms = if config.bugs.has(Bug::ForgottenAtOnce) { 0 } else { RETENTION_MS };
        let reservations = Reservations::new(config, ClockHistory::new(retention_ms, host));
        Self { host: host.clone(), config, reservations: Arc::new(Mutex::new(reservations)) }
    }

    /// The number of ids in memory. An expired id stays for an hour, unless a new one needs its room.
    pub fn stored_ids(&self) -> usize {
        locked(&self.reservations).stored()
    }

    /// The signer that was evicted last. A reference model follows the choice among equal candidates with it.
    #[doc(hidden)]
    pub fn last_evicted_signer(&self) -> Option<[u8; 32]> {
        locked(&self.reservations).last_evicted_signer()
    }

    /// Copies the ids.
    #[doc(hidden)]
    pub fn snapshot(&self) -> Snapshot {
        locked(&self.reservations).snapshot()
    }

    /// The counters of this registry and its clones.
    pub fn counters(&self) -> Counters {
        locked(&self.reservations).counters()
    }

    /// Submits a received message. `authenticate` runs if its lifetime is valid, and returns the signer's
    /// certificate if there is one. `handle` runs if this is the first delivery of the id.
    ///
    /// Dropping the future cancels the handler, and the id stays reserved until it expires.
    ///
    /// # Errors
    /// If the registry, `authenticate` or `handle` rejects the message.
    pub async fn submit<E>(
        &self,
        message: Message,
        authenticate: impl Future<Output = Result<Option<Certificate>, E>>,
        handle: impl Future<Output = Result<(), E>>,
    ) -> Result<(), Rejection<E>> {
        let admitted = self.authenticate_and_reserve(message, authenticate).await;
        let mut reservation = admitted.inspect_err(|reason| {
            *locked(&self.reservations).counts.refused.entry(reason.id()).or_default() += 1;
            self.host.report(&RegistryEvent::Refused { id: message.id, reason: reason.id() });
        })?;
        let handled = AssertUnwindSafe(handle).catch_unwind().await;
        let (ending, result) = match handled {
            Ok(Ok(())) => (Ending::Accepted, Ok(())),
            Ok(Err(reason)) => (Ending::Rejected, Err(Rejection::Rejected(reason))),
            Err(_) => (Ending::Panicked, Err(Rejection::Panicked)),
        };
        // The reservation is dropped on return, which records this ending and may release the id.
        reservation.ending = ending;
        result
    }

    async fn authenticate_and_reserve<E>(
        &self,
        message: Message,
        authenticate: impl Future<Output = Result<Option<Certificate>, E>>,
    ) -> Result<Reservation<'_>, Rejection<E>> {
        self.config.check_lifetime(&message, self.host.wall_now())?;
        if self.config.bugs.has(Bug::ReservedBeforeAuthentication) {
            let reservation = self.reserve(message, None).await?;
            return authenticate.await.map(|_| reservation).map_err(Rejection::Invalid);
        }
        let certificate = authenticate.await.map_err(Rejection::Invalid)?;
        Ok(self.reserve(message, certificate).await?)
    }

    /// Reserves an id. The check and the insertion happen under one lock.
    async fn reserve(
        &self,
        message: Message,
        certificate: Option<Certificate>,
    ) -> Result<Reservation<'_>, NotReserved> {
        {
            let mut reservations = locked(&self.reservations);
            let now = reservations.clock.read(&self.host);
            if self.config.bugs.has(Bug::CertificateWithoutReservation) {
                reservations.record_certificate(&message, certificate);
            }
            for id in reservations.expire(now) {
                self.host.report(&RegistryEvent::Expired { id });
            }
            reservations.check(&message, certificate, now).inspect_err(|_| reservations.forget())?;
            if !self.config.bugs.has(Bug::NotAtomic) {
                return Ok(self.insert_checked(&mut reservations, message, certificate));
            }
        }
        // The injected bug `NotAtomic` lets another delivery run between the check and the insertion.
        self.host.sleep(Duration::from_millis(1)).await;
        Ok(self.insert_checked(&mut locked(&self.reservations), message, certificate))
    }

    /// Inserts the id of a message that has passed the checks, and returns its drop guard.
    fn insert_checked(
        &self,
        reservations: &mut Reservations,
        message: Message,
        certificate: Option<Certificate>,
    ) -> Reservation<'_> {
        reservations.insert(&message, certificate);
        let Message { id, expires_at_s } = message;
        let held = reservations.len() as u64;
        self.host.report(&RegistryEvent::Reserved { id, expires_at_s, held });
        Reservation { registry: self, message, ending: Ending::Abandoned }
    }
}

/// A reservation whose handler may run. Dropping it records how the handler ended.
struct Reservation<'a> {
    registry: &'a Registry,
    message: Message,
    /// `Abandoned` until the handler ends, so that a cancelled submission is recorded as such.
    ending: Ending,
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        let Self { registry: Registry { host, config, reservations }, message, ending } = self;
        let is_rejected = match ending {
            Ending::Accepted | Ending::Abandoned => false,
            Ending::Rejected => true,
            Ending::Panicked => !config.bugs.has(Bug::PanicKeepsId),
        };
        let is_freed = is_rejected && config.when_rejected == WhenRejected::Release;
        let mut reservations = locked(reservations);
        reservations.end_handler(message, is_freed);
        match ending {
            Ending::Accepted => reservations.counts.accepted += 1,
            Ending::Rejected | Ending::Panicked => reservations.counts.rejected += 1,
            Ending::Abandoned => reservations.counts.cancelled += 1,
        }
        host.report(&RegistryEvent::Handled { id: message.id, ending: *ending, is_freed });
    }
}
