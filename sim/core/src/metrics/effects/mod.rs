//! Counts what each kind of fault or attack cost the messages of the workload.
//!
//! A cost is *traced* to the fault that [`Causes`] names for it, and to none if nothing was recorded. Each cost
//! counts once, so the kinds never add up to more than the run's totals.
//!
//! A message *meets* a fault if it is in flight while the fault is in effect at its sender, its receiver, a relay or
//! a link that it uses. That shows what a fault has tested, and never assigns a cost.

pub mod delays;
pub mod experiment;
pub mod outages;
pub mod recoveries;
pub mod summary;
pub mod unmet_entries;
mod without;

pub use experiment::Removal;
pub use recoveries::LOCKOUT;
pub(crate) use recoveries::{UnseenRecovery, adopt_recoveries};
pub use summary::{EFFECT_PREFIX, FaultEffect, OTHER_CAUSES};
pub use unmet_entries::unmet_entries;
pub(crate) use without::plan_without;

use super::EVICTED_BY_OTHER_SENDER;
use super::journey::{Failure, Journey, Setback};
use crate::ledger::causes::{Causes, Trail};
use crate::ledger::spans::{Lifetime, Period, PeriodId, Periods};
use crate::outcome::account::FailureKind;
use crate::sorted::SortedMap;
use crate::units::{MessageId, NodeId, SimTime};
use outages::Outages;
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use unmet_entries::StalledLinks;

pub(super) struct FaultEffects {
    pub causes: Causes,
    pub outages: Outages,
    /// For each sender and receiver, when the newest of the delivered messages was offered.
    newest_delivered: FxHashMap<(NodeId, NodeId), SimTime>,
    costs: SortedMap<&'static str, FaultEffect>,
    /// The faults that a message has met, each with the time of its last cost, if it had one.
    last_cost_at: FxHashMap<PeriodId, SimTime>,
    /// The fault that has last dropped the answer to a message, such as its receipt.
    pub lost_answers: FxHashMap<MessageId, PeriodId>,
    /// Only a plan with a script needs them.
    pub stalled_links: Option<StalledLinks>,
}

impl FaultEffects {
    pub fn new(causes: Causes) -> Self {
        Self {
            lost_answers: FxHashMap::default(),
            stalled_links: causes.plan.has_script().then(StalledLinks::default),
            causes,
            outages: Outages::default(),
            newest_delivered: FxHashMap::default(),
            costs: SortedMap::new(),
            last_cost_at: FxHashMap::default(),
        }
    }

    pub fn fail(&mut self, message: MessageId, journey: &mut Journey, failure: Failure) {
        let mut fault = journey.traced.take();
        if failure.reason != EVICTED_BY_OTHER_SENDER {
            fault = fault.or(journey.diverted_by);
        }
        if message.is_probe() {
            // The sender has not been served since that fault.
            fault = fault.or_else(|| self.outages.current_fault(&journey.trail));
        }
        let setback = journey.fail(failure, fault, &self.causes);
        // A later copy shows that an outage goes on only if it fails as the first did.
        if *setback.failure != failure || setback.fault != fault {
            return;
        }
        if let Some(fault) = fault {
            let last_cost_at = self.last_cost_at.entry(fault).or_default();
            *last_cost_at = setback.at.max(*last_cost_at);
        }
        let is_lockout = failure.kind == FailureKind::Refused && !failure.is_routine;
        if fault.is_some() || (is_lockout && self.causes.plan.ending.probes_recovery) {
            self.record_outage(message, &journey.trail, fault);
        }
    }

    fn record_outage(&mut self, message: MessageId, trail: &Trail, fault: Option<PeriodId>) {
        if self.outages.fail(message, trail, fault, &self.causes)
            && let Some(fault) = fault
        {
            self.last_cost_at.insert(fault, self.causes.now);
        }
    }

    /// Counts a message that is delivered now. Returns the fault that made it late, and all that it met.
    pub fn deliver(&mut self, message: MessageId, journey: &Journey) -> (Option<PeriodId>, Periods) {
        let trail = &journey.trail;
        self.outages.serve(trail, &self.causes);
        if message.is_probe() {
            return (None, Periods::new());
        }
        if self.causes.spans.is_empty() {
            self.causes.record_usual_latency(trail);
            return (None, Periods::new());
        }
        let newest = self.newest_delivered.entry((trail.sender, trail.receiver)).or_default();
        let is_overtaken = *newest > trail.offered_at;
        *newest = trail.offered_at.max(*newest);

        let mut met = trail.met(&self.causes);
        let mut delayed_by = None;
        let holder = self.causes.holder(trail);
        match journey.failed_by().or(holder).or(journey.diverted_by) {
            Some(fault) if self.causes.is_late(trail) => {
                if let Some(holder) = holder {
                    self.causes.hold_followers(trail, holder);
                }
                delayed_by = Some(fault);
                self.record_late_arrival(journey, fault);
                let latency_ns = self.causes.now.0 - trail.offered_at.0;
                let effect = self.costs_of(fault);
                effect.delayed += 1;
                effect.overtaken += u64::from(is_overtaken);
                effect.longest_latency_ns = effect.longest_latency_ns.max(latency_ns);
            }
            Some(_) => {}
            None => self.deliver_untraced(journey, &met),
        }
        met.extend(delayed_by);
        self.count_by_kind(&met, |effect| &mut effect.met);
        (delayed_by, met)
    }

    /// Extends the recovery from `fault` until now. If the message is mail that its application has left untaken, the
    /// recovery from its receiver's absence lasts for the rest of its wait.
    fn record_late_arrival(&mut self, journey: &Journey, fault: PeriodId) {
        let now = self.causes.now;
        if let Some(absence) = journey.diverted_by
            && let Some(since) = self.causes.spans.get(absence).ended_at
            && let untaken_ns @ 1.. = self.causes.untaken_ns(journey.trail.receiver, since)
        {
            let last_cost_at = self.last_cost_at.entry(absence).or_default();
            *last_cost_at = SimTime(now.0 - untaken_ns).max(*last_cost_at);
            if absence == fault {
                return;
            }
        }
        self.last_cost_at.insert(fault, now);
    }

    fn deliver_untraced(&mut self, journey: &Journey, met: &[PeriodId]) {
        let is_suspect =
            |id: &PeriodId| journey.setback.is_some() || may_delay_unseen(self.causes.spans.get(*id));
        let suspects = Vec::from_iter(met.iter().copied().filter(is_suspect));
        if !suspects.is_empty() && self.causes.is_late(&journey.trail) {
            self.count_by_kind(&suspects, |effect| &mut effect.untraced_late);
        } else if journey.setback.is_none() {
            self.causes.record_usual_latency(&journey.trail);
        }
    }

    /// Counts a message whose answer has met a fault.
    pub(crate) fn lose_answer(&mut self, message: MessageId, fault: PeriodId) {
        if self.lost_answers.insert(message, fault) != Some(fault) && !message.is_probe() {
            self.count_by_kind(&[fault], |effect| &mut effect.met);
        }
    }

    /// Counts a message that a fault has caused to be acted on again.
    pub fn duplicate(&mut self, fault: PeriodId) {
        self.last_cost_at.insert(fault, self.causes.now);
        self.costs_of(fault).duplicated += 1;
    }

    /// Counts a message that is undelivered at the end of the run.
    pub(crate) fn never_delivered(&mut self, message: MessageId, trail: &Trail, setback: &Setback) {
        self.count_by_kind(&setback.met, |effect| &mut effect.met);
        let Some(fault) = setback.fault else {
            // That cause is known, although it is no fault.
            if setback.failure.reason != EVICTED_BY_OTHER_SENDER {
                self.count_by_kind(&setback.met, |effect| &mut effect.untraced);
            }
            return;
        };
        if setback.failure.kind == FailureKind::Waiting && !message.is_probe() {
            self.record_outage(message, trail, Some(fault));
        }
        let effect = self.costs_of(fault);
        match setback.failure.kind {
            FailureKind::Refused => effect.refused += 1,
            FailureKind::Lost => effect.lost += 1,
            FailureKind::Unsent => effect.unsent += 1,
            FailureKind::Waiting => effect.waiting += 1,
        }
    }

    fn costs_of(&mut self, fault: PeriodId) -> &mut FaultEffect {
        self.costs.entry(self.causes.spans.get(fault).kind).or_default()
    }

    /// Counts a message once for each kind of fault that it met.
    fn count_by_kind(&mut self, met: &[PeriodId], column: fn(&mut FaultEffect) -> &mut u64) {
        let mut kinds: SmallVec<&str, 4> = SmallVec::new();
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

/// Whether a fault can hold messages in ways that the world does not record: inside a protection, or by the work
/// of a flood that is too light to hold a queue.
fn may_delay_unseen(period: &Period) -> bool {
    let is_own = period.planned.is_some() && period.effect().is_none();
    period.lifetime == Lifetime::Flood || (is_own && period.lifetime == Lifetime::Timed)
}
