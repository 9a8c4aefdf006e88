//! Counts what each kind of fault or attack cost the messages of the workload.
//!
//! A cost is *traced* to the fault that [`Causes`] names for it, and to none if nothing was recorded. Each cost
//! counts once, so the kinds never add up to more than the run's totals.
//!
//! A message *meets* a fault if it is in flight while the fault is in effect at its sender, its receiver, a relay or
//! a link that it uses. That shows what a fault has tested, and never assigns a cost.

pub(crate) mod outages;
mod recoveries;
mod summary;

pub use recoveries::{LOCKOUT, lockout_ns};
pub(crate) use recoveries::{UnseenRecovery, adopt_recoveries};
pub use summary::{EFFECT_PREFIX, FaultEffect, OTHER_CAUSES};

use crate::ledger::causes::{Causes, Route};
use crate::ledger::loss::LossCause;
use crate::ledger::spans::{Lifetime, Period, PeriodId, Site};
use crate::sorted::SortedMap;
use crate::units::{MessageId, NodeId, SimTime};
use outages::{Outages, is_probe};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The reason of a message that has neither arrived nor failed.
const IN_FLIGHT: &str = "in-flight";

/// How a copy of a message failed, with the reason.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure {
    Refused(&'static str),
    Lost(&'static str),
    /// Its sender was down.
    Unsent(&'static str),
}

impl Failure {
    pub fn of_loss(cause: LossCause) -> Self {
        match cause {
            // A full lane is a capacity limit, so it counts as a refusal.
            LossCause::LANE_FULL => Self::Refused(cause.id()),
            LossCause::NOT_READY | LossCause::SENDER_CRASH => Self::Unsent(cause.id()),
            _ => Self::Lost(cause.id()),
        }
    }

    const fn reason(self) -> &'static str {
        let (Self::Refused(reason) | Self::Lost(reason) | Self::Unsent(reason)) = self;
        reason
    }
}

/// The failure that kept a message from arriving in time. It is the first, because later copies mostly fail as its
/// consequence: they are replays, or have expired.
struct Setback {
    failure: Failure,
    fault: Option<PeriodId>,
    /// The faults that the message had met by its latest failure.
    met: SmallVec<[PeriodId; 4]>,
}

/// What has happened to an undelivered message.
pub(super) struct Journey {
    pub route: Route,
    /// The fault behind the failure that is about to be recorded.
    pub traced: Option<PeriodId>,
    /// The fault because of which it became mail.
    pub diverted_by: Option<PeriodId>,
    setback: Option<Box<Setback>>,
}

impl Journey {
    pub const fn new(route: Route) -> Self {
        Self { route, traced: None, diverted_by: None, setback: None }
    }

    pub fn failed_by(&self) -> Option<PeriodId> {
        self.setback.as_ref()?.fault
    }
}

pub(super) struct FaultEffects {
    pub causes: Causes,
    pub outages: Outages,
    /// The reasons for which a copy fails in the normal course of a delivery, so that a later failure decides.
    pub routine_reasons: Vec<&'static str>,
    /// For each sender and receiver, when the newest of the delivered messages was offered.
    newest_delivered: FxHashMap<(NodeId, NodeId), SimTime>,
    costs: SortedMap<&'static str, FaultEffect>,
    /// The faults that a message has met, each with the time of its last cost, if it had one.
    last_cost_at: FxHashMap<PeriodId, SimTime>,
    /// The undelivered messages that are traced to no fault, by reason.
    other_causes: BTreeMap<&'static str, u64>,
}

impl FaultEffects {
    pub fn new(causes: Causes) -> Self {
        Self {
            causes,
            outages: Outages::default(),
            routine_reasons: vec![LossCause::LINK_LOSS.id(), LossCause::REFUSED.id()],
            newest_delivered: FxHashMap::default(),
            costs: SortedMap::new(),
            last_cost_at: FxHashMap::default(),
            other_causes: BTreeMap::new(),
        }
    }

    pub fn fail(&mut self, message: MessageId, journey: &mut Journey, failure: Failure) {
        let mut fault = journey.traced.take().or(journey.diverted_by);
        if is_probe(message) {
            // The sender has not been served since that fault.
            fault = fault.or_else(|| self.outages.current_fault(&journey.route));
        }
        let is_decided = journey.setback.as_ref().is_some_and(|setback| {
            setback.fault.is_some() || !self.routine_reasons.contains(&setback.failure.reason())
        });
        // A later copy shows that an outage goes on only if it fails as the first did.
        let is_repeated = |setback: &Setback| setback.failure == failure && setback.fault == fault;
        if !is_decided || journey.setback.as_deref().is_some_and(is_repeated) {
            self.record_outage(message, &journey.route, failure, fault);
        }
        let setback =
            journey.setback.get_or_insert_with(|| Box::new(Setback { failure, fault, met: SmallVec::new() }));
        let Causes { spans, server, now, .. } = &self.causes;
        if !is_decided {
            setback.failure = failure;
            setback.fault = fault;
            if let Some(fault) = fault {
                self.last_cost_at.insert(fault, *now);
            }
        } else if setback.failure == Failure::of_loss(LossCause::REFUSED) {
            // The reason of a sender's refusal follows its event.
            setback.failure = failure;
        }
        journey.route.add_met(spans, *server, &mut setback.met);
        if setback.fault.is_none() {
            // What a restart has erased, or what a flood or damage has left, can fail a message long afterwards.
            for node in [journey.route.sender, journey.route.receiver].into_iter().chain(*server) {
                let floods =
                    spans.latest_at(Site::Node(node)).filter(|id| spans.get(*id).lifetime == Lifetime::Flood);
                let state = self.causes.node(node);
                setback.met.extend(floods.chain(state.stop).chain(state.latest_damage));
            }
            setback.met.sort_unstable();
            setback.met.dedup();
        }
    }

    fn record_outage(
        &mut self,
        message: MessageId,
        route: &Route,
        failure: Failure,
        fault: Option<PeriodId>,
    ) {
        let is_refusal =
            matches!(failure, Failure::Refused(reason) if !self.routine_reasons.contains(&reason));
        let is_lockout =
            (is_refusal || failure.reason() == "failed-batch") && self.causes.plan.ending().probes_recovery;
        if (fault.is_some() || is_lockout)
            && self.outages.fail(message, route, fault, &self.causes)
            && let Some(fault) = fault
        {
            self.last_cost_at.insert(fault, self.causes.now);
        }
    }

    /// Counts a message that is delivered now.
    pub fn deliver(&mut self, message: MessageId, journey: &Journey) {
        let route = &journey.route;
        self.outages.serve(route, &self.causes, |fault, at| {
            let last_cost_at = self.last_cost_at.entry(fault).or_default();
            *last_cost_at = at.max(*last_cost_at);
        });
        if is_probe(message) {
            return;
        }
        if self.causes.spans.is_empty() {
            return self.causes.record_usual_latency(route);
        }
        let newest = self.newest_delivered.entry((route.sender, route.receiver)).or_default();
        let is_overtaken = *newest > route.offered_at;
        *newest = route.offered_at.max(*newest);

        let mut met = self.met_by(route);
        let holder = self.causes.holder(route);
        match journey.failed_by().or(holder).or(journey.diverted_by) {
            Some(fault) if self.causes.is_late(route) => {
                if let Some(holder) = holder {
                    self.causes.hold_followers(route, holder);
                }
                met.push(fault);
                self.last_cost_at.insert(fault, self.causes.now);
                let latency_ns = self.causes.now.0 - route.offered_at.0;
                let effect = self.costs_of(fault);
                effect.delayed += 1;
                effect.overtaken += u64::from(is_overtaken);
                effect.longest_latency_ns = effect.longest_latency_ns.max(latency_ns);
            }
            Some(_) => {}
            None => self.deliver_untraced(journey, &met),
        }
        self.count_by_kind(&met, |effect| &mut effect.met);
    }

    fn deliver_untraced(&mut self, journey: &Journey, met: &[PeriodId]) {
        let is_suspect =
            |id: &PeriodId| journey.setback.is_some() || may_delay_unseen(self.causes.spans.get(*id));
        let suspects = Vec::from_iter(met.iter().copied().filter(is_suspect));
        if !suspects.is_empty() && self.causes.is_late(&journey.route) {
            self.count_by_kind(&suspects, |effect| &mut effect.untraced_late);
        } else if journey.setback.is_none() {
            self.causes.record_usual_latency(&journey.route);
        }
    }

    /// Counts a message that a fault has caused to be acted on again.
    pub fn duplicate(&mut self, fault: PeriodId) {
        self.last_cost_at.insert(fault, self.causes.now);
        self.costs_of(fault).duplicated += 1;
    }

    /// Counts a message that is undelivered at the end of the run.
    pub fn never_delivered(&mut self, message: MessageId, journey: &Journey) {
        let route = &journey.route;
        let (failure, fault, mut met) = match &journey.setback {
            Some(setback) => (Some(setback.failure), setback.fault, setback.met.clone()),
            None if route.is_mail => {
                let stall = self.causes.custody_stall(route.receiver);
                (None, stall.or(journey.diverted_by), self.met_by(route))
            }
            None => (None, self.causes.delay(route), self.met_by(route)),
        };
        met.extend(fault);
        self.count_by_kind(&met, |effect| &mut effect.met);
        let Some(fault) = fault else {
            *self.other_causes.entry(failure.map_or(IN_FLIGHT, Failure::reason)).or_default() += 1;
            return self.count_by_kind(&met, |effect| &mut effect.untraced);
        };
        if failure.is_none() && !is_probe(message) {
            self.record_outage(message, route, Failure::Lost(IN_FLIGHT), Some(fault));
        }
        let effect = self.costs_of(fault);
        match failure {
            Some(Failure::Refused(_)) => effect.refused += 1,
            Some(Failure::Lost(_)) => effect.lost += 1,
            Some(Failure::Unsent(_)) => effect.unsent += 1,
            None => effect.waiting += 1,
        }
    }

    fn met_by(&self, route: &Route) -> SmallVec<[PeriodId; 4]> {
        let mut met = SmallVec::new();
        route.add_met(&self.causes.spans, self.causes.server, &mut met);
        met
    }

    fn costs_of(&mut self, fault: PeriodId) -> &mut FaultEffect {
        self.costs.entry(self.causes.spans.get(fault).kind).or_default()
    }

    /// Counts a message once for each kind of fault that it met.
    fn count_by_kind(&mut self, met: &[PeriodId], column: fn(&mut FaultEffect) -> &mut u64) {
        let mut kinds: SmallVec<[&str; 4]> = SmallVec::new();
        for &fault in met {
            let Period { kind, parent, .. } = *self.causes.spans.get(fault);
            self.last_cost_at.entry(parent.unwrap_or(fault)).or_default();
            if !kinds.contains(&kind) {
                kinds.push(kind);
                *column(self.costs_of(fault)) += 1;
            }
        }
    }
}

/// Whether a fault can hold messages in ways that the world does not record: by the work that a flood causes, or
/// inside a protection.
fn may_delay_unseen(period: &Period) -> bool {
    let is_own = period.planned.is_some() && period.effect().is_none();
    period.lifetime == Lifetime::Flood || (is_own && period.lifetime == Lifetime::Timed)
}
