//! The reference model of one registry. It repeats the registry's steps for each submission, and compares the
//! results.

use super::{
    CERTIFICATE_SUPERSEDED, DEFAULT_FULL, EXPIRED_IN_AUTHENTICATION, EXPIRED_ON_ARRIVAL, FORGERY_REFUSED,
    HANDLER_CANCELLED, HANDLER_OUTLIVED_ID, TOO_FAR_AHEAD,
};
use crate::registry::Config;
use crate::registry::calls::{Admission, Authentication, Call, RegistryId, Step, Verdict};
use groundhog_core::invariants::retention::{ClockReadings, RETENTION_MS};
use groundhog_core::sorted::{SharedSort, SortedMap, SortedSet};
use groundhog_core::words::plain;
use groundhog_engine::registry::{Certificate, Message, MessageId, NotReserved, Rejection};
use groundhog_engine::units::{MonotonicNs, WallMs};
use rustc_hash::FxHashSet;

/// `Ok` with the coverage point that a call reached, if any, or `Err` with how it differs from the model.
pub type Comparison = Result<Option<&'static str>, String>;

/// What a registry remembers about one signer.
#[derive(Clone, Copy)]
struct NewestCertificate {
    number: u64,
    /// The latest expiry of the signer's reserved messages, which decides the order in which signers are
    /// forgotten.
    last_expiry_s: u32,
}

/// The expected state of one registry.
pub struct RegistryModel {
    pub(super) clock: ClockReadings,
    /// The ids that count against the limit, each after its expiry in seconds. Messages with the same id have
    /// the same expiry, so an id appears once.
    reserved: SortedSet<(u32, MessageId)>,
    /// The ids in `reserved` whose handlers are running.
    running: FxHashSet<MessageId>,
    /// Ids that expired while their handlers were running. They no longer count against the limit, but are
    /// still refused until the handler ends.
    overdue: FxHashSet<MessageId>,
    /// The other expired ids that are not forgotten yet.
    retained: SortedSet<(u32, MessageId)>,
    /// The ids that have expired in the current call. `check` compares and clears them.
    expired: Vec<MessageId>,
    /// The latest expiry of a forgotten id.
    watermark_s: Option<u32>,
    /// The newest certificate of each remembered signer, by its key.
    newest_certificates: SortedMap<[u8; 32], NewestCertificate>,
    /// The signer of the latest reserved message, which cannot be the one that makes room for it.
    latest_signer: [u8; 32],
    /// The caller sets this at the first difference, after which the model no longer describes the registry.
    pub has_diverged: bool,
}

impl Default for RegistryModel {
    fn default() -> Self {
        Self {
            clock: ClockReadings::new(RETENTION_MS, MonotonicNs(0)),
            reserved: SortedSet::new(),
            running: FxHashSet::default(),
            overdue: FxHashSet::default(),
            retained: SortedSet::new(),
            expired: Vec::new(),
            watermark_s: None,
            newest_certificates: SortedMap::new(),
            latest_signer: [0; 32],
            has_diverged: false,
        }
    }
}

impl RegistryModel {
    /// Applies one step of a submission, and compares it with the model. `reported_expired` holds the ids
    /// that the engine has reported as expired during this step.
    pub fn check(
        &mut self,
        config: &Config,
        call: &Call,
        mut reported_expired: Vec<MessageId>,
    ) -> Comparison {
        let &Call { registry, message, stored_ids, last_evicted_signer, delay_ns, ref step } = call;
        let id = message.id;
        // A submission may wait only for its own authentication and handler, never for another submission.
        if delay_ns > 0 {
            return Err(format!(
                "delayed message {id} by {delay_ns} ns outside its authentication and handler"
            ));
        }
        self.follow_removals(step, &reported_expired);
        let coverage_point = match step {
            Step::Decided(admission, verdict) => self.check_decision(config, message, *admission, verdict)?,
            Step::Ended { handler, returned, .. } => {
                self.check_end(registry, message, handler.as_ref(), returned.as_ref())?
            }
        };
        self.check_eviction(config, last_evicted_signer)?;
        self.forget(config, stored_ids);
        let expected_ids = self.stored_ids();
        if stored_ids != expected_ids {
            return Err(format!(
                "has an id table of size {stored_ids} after message {id}; the model expects {expected_ids}"
            ));
        }
        let mut expired = std::mem::take(&mut self.expired);
        expired.order();
        reported_expired.order();
        if reported_expired != expired {
            return Err(format!(
                "reported {} as expired; the model expects {}",
                plain(&reported_expired),
                plain(&expired)
            ));
        }
        Ok(coverage_point)
    }

    fn stored_ids(&self) -> usize {
        self.reserved.len() + self.overdue.len() + self.retained.len()
    }

    /// Forgets the earliest expired ids that have no room. Then follows the engine down to `stored_ids`, as far as the
    /// retention allows.
    fn forget(&mut self, config: &Config, stored_ids: usize) {
        while let Some(&(expiry_s, _)) = self.retained.first() {
            let needs_room = self.reserved.len() + self.retained.len() > config.entry_limit();
            let last_valid = WallMs(u64::from(expiry_s) * 1_000 + 999);
            if !(needs_room || (self.stored_ids() > stored_ids && self.clock.is_retention_over(last_valid))) {
                return;
            }
            self.retained.pop_first();
            self.watermark_s = self.watermark_s.max(Some(expiry_s));
        }
    }

    /// A registry must expire ids before it reserves one, and may expire them at any other step.
    fn follow_removals(&mut self, step: &Step, reported: &[MessageId]) {
        let (Step::Decided(Admission { decided_s: now_s, .. }, _) | Step::Ended { ended_s: now_s, .. }) =
            step;
        if !reported.is_empty() {
            let reported = FxHashSet::from_iter(reported);
            self.remove_expired(*now_s, &|id| reported.contains(id));
        }
    }

    /// Checks the end of a submission whose handler has started. The registry must have `returned` the result
    /// of the `handler`. Both are `None` if the submission was cancelled.
    fn check_end(
        &mut self,
        registry: RegistryId,
        message: Message,
        handler: Option<&Verdict>,
        returned: Option<&Verdict>,
    ) -> Comparison {
        if let (Some(expected), Some(returned)) = (handler, returned) {
            compare_verdicts(message, returned, expected)?;
        }
        let Message { id, expires_at_s } = message;
        self.running.remove(&id);
        let is_rejected = matches!(handler, Some(Err(_)));
        let is_released = is_rejected && registry.releases_rejected;
        if is_released {
            self.reserved.remove(&(expires_at_s, id));
        }
        if self.overdue.remove(&id) {
            if !is_released {
                self.retained.insert((expires_at_s, id));
            }
            return Ok(Some(HANDLER_OUTLIVED_ID));
        }
        Ok(returned.is_none().then_some(HANDLER_CANCELLED))
    }

    /// Predicts whether the registry starts the handler or refuses the message, and compares that with
    /// `verdict`.
    fn check_decision(
        &mut self,
        config: &Config,
        message: Message,
        admission: Admission,
        verdict: &Verdict,
    ) -> Comparison {
        let Admission { submitted_s, decided_s, authentication } = admission;
        let id = message.id;
        let on_arrival = check_lifetime(config, message, submitted_s);
        let expected = match (on_arrival, authentication) {
            (Err(refusal), Authentication::NotRun) => Err(refusal.into()),
            (Err(refusal), _) => {
                return Err(format!(
                    "authenticated message {id} instead of refusing it on arrival: {refusal}"
                ));
            }
            (Ok(()), Authentication::NotRun) => {
                return Err(format!(
                    "answered message {id} with {} before authenticating it",
                    describe(verdict)
                ));
            }
            (Ok(()), Authentication::Failed) => Err(Rejection::Invalid(())),
            (Ok(()), Authentication::Passed(certificate)) => {
                self.reserve(config, message, certificate, decided_s, verdict).map_err(Rejection::from)
            }
        };
        compare_verdicts(message, verdict, &expected)?;
        Ok(match expected.map_err(|refusal| refusal.id()) {
            // The message was valid on arrival, so it expired while it was being authenticated.
            Err("expired") if on_arrival.is_ok() => Some(EXPIRED_IN_AUTHENTICATION),
            Err("expired") => Some(EXPIRED_ON_ARRIVAL),
            Err("too-far") => Some(TOO_FAR_AHEAD),
            // A limit of 0 selects the default size.
            Err("full") if config.max_entries == 0 => Some(DEFAULT_FULL),
            Err("invalid") => Some(FORGERY_REFUSED),
            Err("old-certificate") => Some(CERTIFICATE_SUPERSEDED),
            _ => None,
        })
    }

    /// Does what the registry does under its lock: removes expired ids, and then reserves the id or refuses
    /// it. A full registry may also refuse an old certificate as such, so the engine's `verdict` decides that.
    fn reserve(
        &mut self,
        config: &Config,
        message: Message,
        certificate: Option<Certificate>,
        now_s: u64,
        verdict: &Verdict,
    ) -> Result<(), NotReserved> {
        self.remove_expired(now_s, &|_| true);
        check_lifetime(config, message, now_s)?;
        let Message { id, expires_at_s } = message;
        if let Some(forgotten_s) = self.watermark_s.filter(|forgotten_s| expires_at_s <= *forgotten_s) {
            return Err(NotReserved::Forgotten { expires_at_s, forgotten_s });
        }
        let entry = (expires_at_s, id);
        if self.reserved.contains(&entry) || self.retained.contains(&entry) || self.overdue.contains(&id) {
            return Err(NotReserved::AlreadyReceived { id });
        }
        if let Some(certificate) = certificate
            && matches!(verdict, Err(Rejection::NotReserved(NotReserved::OldCertificate { .. })))
        {
            self.check_certificate(certificate)?;
        }
        let limit = config.entry_limit();
        if self.reserved.len() == limit {
            return Err(NotReserved::Full { entries: limit });
        }
        if let Some(certificate) = certificate {
            self.check_certificate(certificate)?;
            self.remember_certificate(certificate, expires_at_s);
        }
        self.reserved.insert(entry);
        self.running.insert(id);
        Ok(())
    }

    /// Expires the selected ids whose last valid second is before `now_s`. Those with a running handler become
    /// overdue.
    fn remove_expired(&mut self, now_s: u64, is_selected: &dyn Fn(&MessageId) -> bool) {
        let now_s = u32::try_from(now_s).unwrap_or(u32::MAX);
        let expired = self.reserved.iter().copied().take_while(|(expiry_s, _)| *expiry_s < now_s);
        for (expiry_s, id) in Vec::from_iter(expired.filter(|(_, id)| is_selected(id))) {
            self.reserved.remove(&(expiry_s, id));
            self.expired.push(id);
            if self.running.remove(&id) {
                self.overdue.insert(id);
            } else {
                self.retained.insert((expiry_s, id));
            }
        }
    }

    /// Refuses a certificate if a newer one of the same signer is remembered.
    fn check_certificate(&self, Certificate { signer, number }: Certificate) -> Result<(), NotReserved> {
        match self.newest_certificates.get(&signer) {
            Some(newest) if newest.number > number => {
                Err(NotReserved::OldCertificate { number, newest: newest.number })
            }
            _ => Ok(()),
        }
    }

    /// Beyond the limit, forgets the signer that the engine has `evicted`. It must be one whose messages expire
    /// first.
    fn check_eviction(&mut self, config: &Config, evicted: Option<[u8; 32]>) -> Result<(), String> {
        if self.newest_certificates.len() <= config.entry_limit() {
            return Ok(());
        }
        let others = self.newest_certificates.iter().filter(|(signer, _)| **signer != self.latest_signer);
        let first_expiry_s = others.map(|(_, newest)| newest.last_expiry_s).min();
        let evicted = evicted.filter(|signer| *signer != self.latest_signer);
        match evicted.and_then(|signer| self.newest_certificates.remove(&signer)) {
            Some(newest) if Some(newest.last_expiry_s) == first_expiry_s => Ok(()),
            Some(_) => Err("evicted a signer although the messages of another expire earlier".to_owned()),
            None => Err("evicted no signer although its table of signers was full".to_owned()),
        }
    }

    /// Records a signer's newest certificate.
    fn remember_certificate(&mut self, Certificate { signer, number }: Certificate, expires_at_s: u32) {
        self.latest_signer = signer;
        let previous = self.newest_certificates.get(&signer);
        let last_expiry_s = previous.map_or(expires_at_s, |newest| newest.last_expiry_s.max(expires_at_s));
        self.newest_certificates.insert(signer, NewestCertificate { number, last_expiry_s });
    }
}

/// Refuses a message that has expired at `now_s`, or whose expiry is too far ahead.
fn check_lifetime(
    config: &Config,
    Message { expires_at_s, .. }: Message,
    now_s: u64,
) -> Result<(), NotReserved> {
    match u64::from(expires_at_s).checked_sub(now_s) {
        None => Err(NotReserved::Expired { expires_at_s, now_s }),
        Some(remaining_s) if remaining_s <= config.lifetime_limit_s() => Ok(()),
        Some(_) => {
            Err(NotReserved::TooFarAhead { expires_at_s, now_s, longest_s: config.lifetime_limit_s() as u32 })
        }
    }
}

fn compare_verdicts(message: Message, actual: &Verdict, expected: &Verdict) -> Result<(), String> {
    if actual == expected {
        return Ok(());
    }
    Err(format!(
        "answered message {} with {}; the model expects {}",
        message.id,
        describe(actual),
        describe(expected)
    ))
}

fn describe(verdict: &Verdict) -> String {
    match verdict {
        Ok(()) => "accept".to_owned(),
        Err(Rejection::NotReserved(refusal)) => format!("{} ({refusal})", refusal.id()),
        Err(Rejection::Panicked) => "rejected (the handler panicked)".to_owned(),
        Err(rejection) => rejection.id().to_owned(),
    }
}
