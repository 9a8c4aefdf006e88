//! Checks `registry/matches-model` with a reference model of the rules in `docs/registry.md`.
//!
//! The model predicts exactly one verdict for each submission, even after a clock step, so it tolerates no
//! deviation.
//!
//! Each [`Call`] that a node observes is passed to the [`RegistryModel`] of its registry, which repeats the
//! registry's steps and compares the results.
//!
//! A *submission* passes one message to a registry, which authenticates it, *reserves* its id and runs its
//! handler. A *probed* registry is a separate one with its own limits, which receives only direct test calls
//! instead of the workload. A signer's *certificates* are numbered, and a message is refused if the registry
//! remembers a newer certificate of its signer.

use crate::invariants::InvariantKind;
use crate::program::prelude::*;
use crate::protections::registry::Config;
use crate::protections::registry::calls::{Admission, Authentication, Call, RegistryId, Step, Verdict};
use crate::sorted::{SortedMap, SortedSet};
use groundhog_engine::registry::events::RegistryEvent;
use groundhog_engine::registry::{self as engine, Certificate, Message, NotReserved, Rejection};
use rustc_hash::FxHashSet;
use std::any::Any;

#[cfg(test)]
mod tests;

// The coverage points that the model counts.
pub const EXPIRED_ON_ARRIVAL: &str = "registry/expired-on-arrival";
pub const EXPIRED_IN_AUTHENTICATION: &str = "registry/expired-in-authentication";
pub const TOO_FAR_AHEAD: &str = "registry/too-far-ahead";
pub const FORGERY_REFUSED: &str = "registry/forgery-refused";
pub const CERTIFICATE_SUPERSEDED: &str = "registry/certificate-superseded";
pub const HANDLER_OUTLIVED_ID: &str = "registry/handler-outlived-id";
pub const DEFAULT_FULL: &str = "registry/default-size-full";
pub const HANDLER_CANCELLED: &str = "registry/handler-cancelled";

#[derive(Default)]
pub struct MatchesModel {
    config: Config,
    registries: SortedMap<(NodeId, RegistryId), RegistryModel>,
    /// The ids that the engine has reported as expired during the current call.
    reported_expired: Vec<engine::MessageId>,
}

impl Judge for MatchesModel {
    const ID: &'static str = "registry/matches-model";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every verdict, every reported expiry and the number of stored ids match a reference \
         model. A message is authenticated only if its lifetime is valid on arrival. A submission waits for nothing but its \
         own authentication and handler.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };

    fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, _: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.registries.retain(|(owner, _), _| owner != node);
        } else if let Some((_, RegistryEvent::Forgotten { id })) = event.reported() {
            self.reported_expired.push(*id);
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        // A probed registry's reports arrive here, because they are not recorded as events.
        if let Some(RegistryEvent::Forgotten { id }) = value.downcast_ref() {
            self.reported_expired.push(*id);
        }
        let Some(call) = value.downcast_ref::<Call>() else { return };
        let reported_expired = std::mem::take(&mut self.reported_expired);
        let model = self.registries.entry((node, call.registry)).or_default();
        // A diverged model cannot judge the call, which then counts as skipped.
        if !found.checked_if(!model.has_diverged) {
            return;
        }
        let config = call.registry.probed.map_or(self.config, |probed| self.config.with_limits_of(probed));
        match model.check(&config, call, reported_expired) {
            Ok(Some(point)) => found.reached(point),
            Ok(None) => {}
            Err(difference) => {
                model.has_diverged = true;
                let article = if call.registry.probed.is_some() { "a probed" } else { "the" };
                found.violation_about(
                    ViolationSubject::new(node, format!("{article} registry of {node}")),
                    difference,
                );
            }
        }
    }
}

/// The coverage point that a call reached, or how it differs from the model.
type Comparison = Result<Option<&'static str>, String>;

/// What a registry remembers about one signer.
#[derive(Clone, Copy)]
struct NewestCertificate {
    number: u64,
    /// The latest expiry of the signer's reserved messages.
    until_s: u32,
}

/// The expected state of one registry.
#[derive(Default)]
struct RegistryModel {
    /// The ids that count against the limit, ordered by their expiry in seconds. An id determines its expiry.
    reserved: SortedSet<(u32, engine::MessageId)>,
    /// Reserved ids whose handlers are running.
    running: FxHashSet<engine::MessageId>,
    /// Expired ids whose handlers are still running.
    overdue: FxHashSet<engine::MessageId>,
    /// The ids that have expired during the current call.
    expired: Vec<engine::MessageId>,
    /// By the signer's key.
    newest_certificates: SortedMap<[u8; 32], NewestCertificate>,
    /// After the first difference, the model no longer describes the registry.
    has_diverged: bool,
}

impl RegistryModel {
    /// Applies one step of a submission, and compares it with the model. `reported_expired` holds the ids
    /// that the engine has reported as expired during this step.
    fn check(
        &mut self,
        config: &Config,
        call: &Call,
        mut reported_expired: Vec<engine::MessageId>,
    ) -> Comparison {
        let &Call { registry, message, stored_ids, delay_ns, ref step } = call;
        let id = message.id;
        if delay_ns > 0 {
            return Err(format!(
                "delayed message {id} by {delay_ns} ns outside its authentication and handler"
            ));
        }
        let point = match step {
            Step::Decided(admission, verdict) => self.check_decision(config, message, *admission, verdict)?,
            Step::Ended { handler, returned } => {
                // The registry must return its handler's result. Both are `None` after a cancellation.
                if let (Some(expected), Some(returned)) = (handler, returned) {
                    compare_verdicts(message, returned, expected)?;
                }
                self.running.remove(&id);
                // Such a registry frees the id of a message that its handler rejects, so that it can be
                // submitted again.
                if registry.releases_rejected && matches!(handler, Some(Err(_))) {
                    self.reserved.remove(&(message.expires_at_s, id));
                }
                if self.overdue.remove(&id) {
                    Some(HANDLER_OUTLIVED_ID)
                } else {
                    returned.is_none().then_some(HANDLER_CANCELLED)
                }
            }
        };
        let expected_ids = self.reserved.len() + self.overdue.len();
        if stored_ids != expected_ids {
            return Err(format!(
                "has an id table of size {stored_ids} after message {id}; the model expects {expected_ids}"
            ));
        }
        let mut expired = std::mem::take(&mut self.expired);
        expired.sort_unstable();
        reported_expired.sort_unstable();
        if reported_expired != expired {
            return Err(format!("reported {reported_expired:?} as expired; the model expects {expired:?}"));
        }
        Ok(point)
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
                self.reserve(config, message, certificate, decided_s).map_err(Rejection::from)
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
    /// it.
    fn reserve(
        &mut self,
        config: &Config,
        message: Message,
        certificate: Option<Certificate>,
        now_s: u64,
    ) -> Result<(), NotReserved> {
        let clamped_now_s = u32::try_from(now_s).unwrap_or(u32::MAX);
        while let Some(&(expiry_s, expired)) = self.reserved.first()
            && expiry_s < clamped_now_s
        {
            self.reserved.pop_first();
            self.expired.push(expired);
            if self.running.remove(&expired) {
                self.overdue.insert(expired);
            }
        }
        check_lifetime(config, message, now_s)?;
        let Message { id, expires_at_s } = message;
        if self.reserved.contains(&(expires_at_s, id)) || self.overdue.contains(&id) {
            Err(NotReserved::AlreadyReceived { id })
        } else if self.reserved.len() == config.entry_limit() {
            Err(NotReserved::Full { entries: config.entry_limit() })
        } else if let Some(Certificate { signer, number }) = certificate
            && let Some(&NewestCertificate { number: newest, .. }) = self.newest_certificates.get(&signer)
            && newest > number
        {
            Err(NotReserved::OldCertificate { number, newest })
        } else {
            if let Some(certificate) = certificate {
                self.remember_certificate(certificate, expires_at_s, config.entry_limit());
            }
            self.reserved.insert((expires_at_s, id));
            self.running.insert(id);
            Ok(())
        }
    }

    /// Records a signer's newest certificate. Beyond `limit` signers, forgets the other signer whose messages
    /// expire first.
    fn remember_certificate(
        &mut self,
        Certificate { signer, number }: Certificate,
        expires_at_s: u32,
        limit: usize,
    ) {
        let previous = self.newest_certificates.remove(&signer);
        if self.newest_certificates.len() == limit {
            let signers = self.newest_certificates.iter().map(|(signer, newest)| (newest.until_s, *signer));
            let (_, evicted) = signers.min().expect("a registry that reserves has room for one id");
            self.newest_certificates.remove(&evicted);
        }
        let until_s = previous.map_or(expires_at_s, |newest| newest.until_s.max(expires_at_s));
        self.newest_certificates.insert(signer, NewestCertificate { number, until_s });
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
