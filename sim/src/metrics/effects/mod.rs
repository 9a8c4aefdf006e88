//! Measures what each kind of fault or attack did to the messages of the workload.
//!
//! A message *meets* a fault if it is in flight while the fault is in effect at its sender, its receiver, a
//! relay or a link that it uses. If the message is then late or never arrives, that cost is *traced* to one
//! of the faults that it met. Each cost counts once, so the kinds never add up to more than the run's totals.

mod causes;
mod periods;
mod summary;

pub(crate) use causes::{Attack, Family};
pub(crate) use periods::Site;
pub use summary::{EFFECT_PREFIX, FaultEffect};

use super::series::UndeliveredCause;
use super::slices::Slices;
use crate::figures::Figure;
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::Plan;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, NodeId, SimTime};
use causes::{Cause, PlannedFault};
use hdrhistogram::Histogram;
use periods::{Hop, PeriodIndex, Periods, Route};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

/// A message is late if it takes more than this many times the [`USUAL_QUANTILE`] of the latencies of the
/// earlier messages that no fault could delay.
const LATE_FACTOR: u64 = 2;
const USUAL_QUANTILE: f64 = 0.9;

/// How a copy of a message failed.
#[derive(Clone, Copy)]
pub(super) enum Failure {
    Refused(&'static str),
    /// The simulator knows the cause of its own losses, but not of those that a protection reports.
    Lost(Option<LossCause>),
    /// Its receiver took it for a message that it had seen, or could not record it.
    #[cfg(feature = "streams")]
    Discarded,
    #[cfg(feature = "streams")]
    LostAtCarriers,
}

/// What has happened to an undelivered message.
pub(super) struct Journey {
    route: Route,
    /// The fault to which its latest failure was traced.
    failed_by: Option<PeriodIndex>,
    /// Whether its latest failure was that its sender was down.
    is_unsent: bool,
    /// The reason of its latest failure, if that was a refusal which points to no family of faults.
    general_refusal: Option<&'static str>,
}

impl Journey {
    pub fn new(offered_at: SimTime, sender: NodeId, receiver: NodeId) -> Self {
        Self {
            route: Route::new(offered_at, sender, receiver),
            failed_by: None,
            is_unsent: false,
            general_refusal: None,
        }
    }

    pub const fn offered_at(&self) -> SimTime {
        self.route.offered_at
    }

    pub fn add_hop(&mut self, from: NodeId, to: NodeId, channel: u8) {
        let hop = Hop { from, to, channel };
        if !self.route.hops.contains(&hop) {
            self.route.hops.push(hop);
        }
    }

    /// Records that carriers hold the message until its receiver fetches it.
    #[cfg(feature = "streams")]
    pub const fn become_mail(&mut self) {
        self.route.is_mail = true;
    }
}

/// The latencies of the messages that no fault could delay.
struct UsualLatency {
    histogram: Histogram<u64>,
    /// The latency above which a message is late. `None` if it must be computed again.
    late_after_ns: Option<u64>,
}

impl UsualLatency {
    fn new() -> Self {
        Self { histogram: Histogram::new(1).expect("one significant digit is valid"), late_after_ns: None }
    }

    fn record(&mut self, latency_ns: u64) {
        // A latency beyond the histogram's range is no usual one.
        let _ = self.histogram.record(latency_ns);
        self.late_after_ns = None;
    }

    /// Without any usual latency so far, every message is late.
    fn is_late(&mut self, latency_ns: u64) -> bool {
        let compute = || self.histogram.value_at_quantile(USUAL_QUANTILE).saturating_mul(LATE_FACTOR);
        latency_ns > *self.late_after_ns.get_or_insert_with(compute)
    }
}

pub(crate) struct FaultEffects {
    planned: SortedMap<FaultId, PlannedFault>,
    periods: Periods,
    /// The family of faults that each declared reason for a refusal points to.
    refusal_families: SortedMap<&'static str, Family>,
    /// For each other reason, the refusals during a fault minus those without one.
    refusal_balances: SortedMap<&'static str, i64>,
    usual: UsualLatency,
    /// For each sender and receiver, when the newest of the delivered messages was offered.
    newest_delivered: FxHashMap<(NodeId, NodeId), SimTime>,
    /// The costs of each kind of fault.
    costs: SortedMap<&'static str, FaultEffect>,
}

impl FaultEffects {
    pub(super) fn new(plan: &Plan, slices: Slices) -> Self {
        let mut periods = Periods::new(plan, slices.width_ns());
        for node in &plan.nodes {
            for description in node.clock_faults() {
                periods.open(SimTime(0), Cause::described(&description, Family::Clock, Site::Node(node.id)));
            }
        }
        Self {
            planned: plan.faults.iter().map(|fault| (fault.id, PlannedFault::new(plan, fault))).collect(),
            periods,
            refusal_families: SortedMap::new(),
            refusal_balances: SortedMap::new(),
            usual: UsualLatency::new(),
            newest_delivered: FxHashMap::default(),
            costs: SortedMap::new(),
        }
    }

    /// Declares the reasons for a refusal that a family of faults causes, even after the fault has ended.
    #[cfg(any(feature = "streams", feature = "guard", feature = "registry"))]
    pub fn trace_refusals(&mut self, family: Family, reasons: &[&'static str]) {
        self.refusal_families.extend(reasons.iter().map(|reason| (*reason, family)));
    }

    /// Counts the costs of a planned fault under another kind, for which it only prepares the ground.
    #[cfg(feature = "streams")]
    pub fn count_under(&mut self, fault: FaultId, kind: &'static str) {
        if let Some(planned) = self.planned.get_mut(&fault) {
            planned.cause.kind = kind;
            planned.cause.is_counted = false;
        }
    }

    /// Begins or ends the period in which a node's full custody refuses mail.
    #[cfg(feature = "streams")]
    pub fn set_custody_stalled(&mut self, now: SimTime, node: NodeId, is_stalled: bool) {
        let site = Site::Inbox(node);
        if !is_stalled {
            self.periods.close(now, site, |cause| cause.family == Family::Custody);
        } else if !self.periods.is_open(site, Family::Custody) {
            self.periods.open(now, Cause::new(super::CUSTODY_STALL, Family::Custody, site));
        }
    }

    /// Records an attack, or another disruption that is no fault of the plan.
    pub fn attack(&mut self, now: SimTime, attack: Attack, site: Site) {
        if attack.is_packet {
            self.costs.entry(attack.kind).or_default().packets += 1;
        }
        let cause = Cause { is_counted: !attack.is_packet, ..Cause::new(attack.kind, attack.family, site) };
        self.periods.strike(now, cause);
    }

    /// Records that a disk fault has hit its first operation. Until then, it has no effect.
    pub fn disk_fault_struck(&mut self, now: SimTime, fault: FaultId) {
        self.periods.open(now, self.planned[&fault].cause.clone());
    }

    /// Follows the beginnings and ends of faults.
    #[inline]
    pub(super) fn event(&mut self, now: SimTime, event: &Event<'_>) {
        match *event {
            Event::FaultBegan { fault } => {
                let PlannedFault { cause, begins_at_once, lasts } = &self.planned[&fault];
                match (begins_at_once, lasts) {
                    (true, true) => self.periods.open(now, cause.clone()),
                    (true, false) => self.periods.strike(now, cause.clone()),
                    (false, _) => {}
                }
            }
            Event::FaultEnded { fault } => {
                let site = self.planned[&fault].cause.site;
                self.periods
                    .close(now, site, |cause| cause.fault == Some(fault) && cause.family != Family::Down);
            }
            Event::Died { node, fault, .. } => {
                let cause = fault.and_then(|fault| self.planned.get(&fault)).map(|planned| &planned.cause);
                self.periods.stop_node(now, node, cause);
            }
            Event::Booted { node, .. } => self.periods.boot_node(now, node),
            Event::Ready { node, .. } => {
                self.periods.close(now, Site::Node(node), |cause| cause.family == Family::Down);
            }
            Event::Quiesced => self.periods.end_faults(now),
            _ => {}
        }
    }

    /// Traces the failure of a copy of a message.
    pub(super) fn fail(&mut self, now: SimTime, journey: &mut Journey, failure: Failure) {
        let route = &journey.route;
        let met = self.periods.met_by(route);
        let by_family = |family| self.periods.likeliest(now, route, &met, |other| other == family);
        let by_any = || self.periods.likeliest(now, route, &met, Family::can_fail);
        let period = match failure {
            Failure::Refused(reason) => match self.refusal_families.get(reason) {
                // A message also expires if it is held up.
                Some(Family::Clock) if self.usual.is_late(now.0 - route.offered_at.0) => {
                    by_any().or_else(|| self.periods.latest_at_ends(route, Family::Clock))
                }
                // A fault that damages a store while its node is stopped counts as a stall, because it lasts.
                Some(Family::Storage) => by_family(Family::Storage)
                    .or_else(|| self.periods.latest_at_ends(route, Family::Storage))
                    .or_else(|| self.periods.latest_at_ends(route, Family::Stall)),
                Some(&family) => by_family(family).or_else(|| self.periods.latest_at_ends(route, family)),
                None => by_any(),
            },
            // A sender drops a message after its refusal, which has been traced already.
            Failure::Lost(Some(LossCause::REFUSED)) if journey.failed_by.is_some() => return,
            Failure::Lost(cause) => match cause.and_then(Family::of_loss) {
                Some(Family::Loss) => by_family(Family::Loss),
                // The route lacks a node or link that no frame could be sent to.
                Some(family) => by_family(family).or_else(|| self.periods.latest_anywhere(route, family)),
                None => by_any(),
            },
            #[cfg(feature = "streams")]
            Failure::Discarded => by_any().or_else(|| self.periods.latest_at_ends(route, Family::Storage)),
            #[cfg(feature = "streams")]
            Failure::LostAtCarriers => self.periods.latest_at(Site::Inbox(route.receiver)).next(),
        };
        journey.general_refusal = match failure {
            Failure::Refused(reason) if self.refusal_families.get(reason).is_none() => Some(reason),
            _ => None,
        };
        if let Some(reason) = journey.general_refusal {
            *self.refusal_balances.entry(reason).or_default() += if period.is_some() { 1 } else { -1 };
        }
        if let Some(period) = period
            && !self.is_refused_anyway(journey)
        {
            self.periods.record_cost(now, period);
        }
        journey.failed_by = period;
        journey.is_unsent =
            matches!(failure, Failure::Lost(Some(LossCause::NOT_READY | LossCause::SENDER_CRASH)));
    }

    /// Whether a message was last refused for a reason that mostly occurs without a fault, such as a rate limit
    /// that the load exceeds. A fault that it met is then a coincidence.
    fn is_refused_anyway(&self, journey: &Journey) -> bool {
        let balance = journey.general_refusal.and_then(|reason| self.refusal_balances.get(reason));
        balance.is_some_and(|balance| *balance < 0)
    }

    /// Traces the delay of a message that is delivered now, if it is late.
    pub(super) fn deliver(&mut self, now: SimTime, journey: &Journey) {
        let route = &journey.route;
        let latency_ns = now.0 - route.offered_at.0;
        if self.periods.is_empty() {
            return self.usual.record(latency_ns);
        }
        let newest = self.newest_delivered.entry((route.sender, route.receiver)).or_default();
        let is_overtaken = *newest > route.offered_at;
        *newest = route.offered_at.max(*newest);

        let mut met = self.periods.met_by(route);
        let suspect = journey.failed_by.or_else(|| self.likeliest_delay(now, route, &met));
        match suspect {
            _ if self.is_refused_anyway(journey) => {}
            None => self.usual.record(latency_ns),
            Some(period) if self.usual.is_late(latency_ns) => {
                self.periods.record_delay(now, period, route.receiver);
                met.push(period);
                let effect = self.costs_of(period);
                effect.delayed += 1;
                effect.overtaken += u64::from(is_overtaken);
                effect.longest_latency_ns = effect.longest_latency_ns.max(latency_ns);
            }
            Some(_) => {}
        }
        self.count_meetings(&met);
    }

    /// Counts a message that is undelivered when the run ends at `end`.
    pub(super) fn never_delivered(&mut self, end: SimTime, journey: &Journey, cause: UndeliveredCause) {
        let mut met = self.periods.met_by(&journey.route);
        let period = match cause {
            UndeliveredCause::InFlight => self.likeliest_delay(end, &journey.route, &met),
            UndeliveredCause::Refused | UndeliveredCause::Lost => journey.failed_by,
        };
        let period = period.filter(|_| !self.is_refused_anyway(journey));
        met.extend(period);
        self.count_meetings(&met);
        let Some(period) = period else { return };
        let effect = self.costs_of(period);
        match cause {
            UndeliveredCause::Refused => effect.refused += 1,
            UndeliveredCause::Lost if journey.is_unsent => effect.unsent += 1,
            UndeliveredCause::Lost => effect.lost += 1,
            UndeliveredCause::InFlight => effect.waiting += 1,
        }
    }

    /// The fault that most likely held up a message: one that it met, or else one whose backlog it joined.
    fn likeliest_delay(&self, now: SimTime, route: &Route, met: &[PeriodIndex]) -> Option<PeriodIndex> {
        self.periods
            .likeliest(now, route, met, Family::can_delay)
            .or_else(|| self.periods.backlog_met_by(route))
    }

    fn costs_of(&mut self, period: PeriodIndex) -> &mut FaultEffect {
        self.costs.entry(self.periods.kind(period)).or_default()
    }

    /// Counts a message once for each kind of fault that it met.
    fn count_meetings(&mut self, met: &[PeriodIndex]) {
        let mut kinds: SmallVec<[&str; 4]> = SmallVec::new();
        for &period in met {
            self.periods.record_meeting(period);
            let kind = self.periods.kind(period);
            if !kinds.contains(&kind) {
                kinds.push(kind);
                self.costs_of(period).met += 1;
            }
        }
    }

    /// The metrics of a run that ended at `end`. `idle_faults` began but had no effect.
    pub(super) fn figures(
        self,
        end: SimTime,
        idle_faults: &SortedSet<FaultId>,
    ) -> Vec<(&'static str, Figure)> {
        let mut effects = self.costs;
        // A kind that never struck is reported too.
        for planned in self.planned.values() {
            effects.entry(planned.cause.kind).or_default();
        }
        summary::figures(effects, self.periods, end, idle_faults)
    }
}
