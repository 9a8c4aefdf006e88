//! Follows each sender from a failed message until it is served again. That time is an *outage*.
//!
//! ```text
//!    first_failed_at        last_failed_at          ended_by
//! ---------x------x---------------x---------------------o-------> time
//!                                 |<- the end is here ->|
//! ```
//!
//! The last failure is only a lower bound on the end of an outage, and the next served message an upper bound. If
//! they are far apart, the end is *unseen*.
//!
//! Messages overtake each other, so the times of their *offers* decide which is the newer one. An outage ends when
//! a message is served that is no older than any that has failed.

use crate::ledger::causes::{Causes, Trail};
use crate::ledger::spans::{Lifetime, PeriodId};
use crate::sorted::{SharedSort, SortedMap, SortedSet};
use crate::units::{MessageId, NodeId, Route, SimTime};
use rustc_hash::FxHashMap;

/// The end of an outage is seen if its bounds differ by at most the recovery time, divided by this.
pub(crate) const PRECISION_DIVISOR: u64 = 32;

/// A node counts as out of service if messages for it still fail this long after their fault has ended: an hour.
pub const LONG_OUTAGE_NS: u64 = 3_600_000_000_000;

/// The messages of a route that travel as mail, or the others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Flow {
    pub route: Route,
    pub is_mail: bool,
}

impl Flow {
    const fn of(trail: &Trail) -> Self {
        Self { route: trail.route(), is_mail: trail.is_mail }
    }
}

/// A message, and when the workload meant to send it. The newer one is the greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Offer {
    pub at: SimTime,
    pub message: MessageId,
}

#[derive(Clone, Copy)]
pub struct Outage {
    pub flow: Flow,
    /// `None` for refusals that are traced to no fault.
    pub fault: Option<PeriodId>,
    /// Whether the fault has changed the sender's store, so that it may be reusing numbers.
    pub is_sender_damaged: bool,
    first_failed_at: SimTime,
    pub last_failed_at: SimTime,
    /// `None` until the sender is served again.
    ended_by: Option<SimTime>,
    pub newest_failed: Offer,
    /// Whether a later fault of another kind also made the sender fail, so that the end of this outage is unknown.
    pub(super) is_end_hidden: bool,
}

impl Outage {
    /// When its recovery began. `None` while the fault lasts.
    pub(crate) fn recovering_since(&self, causes: &Causes) -> Option<SimTime> {
        self.fault.map_or(Some(self.first_failed_at), |fault| causes.spans.get(fault).recovering_since())
    }

    /// Whether the sender was served within about `recovery_ns`.
    pub(super) fn ends_within(&self, recovery_ns: u64, since: SimTime) -> bool {
        self.ended_by.is_some_and(|at| at <= since.plus_ns(recovery_ns + recovery_ns / PRECISION_DIVISOR))
    }

    /// Whether the sender was served again, and had failed only while a node was down or a fault was active.
    pub(super) fn has_ended_with_fault(&self, causes: &Causes) -> bool {
        let Some(period) = self.fault.map(|fault| causes.spans.get(fault)) else { return false };
        matches!(period.lifetime, Lifetime::Timed | Lifetime::Downtime)
            && Some(self.last_failed_at) <= period.closed_at
            && self.ended_by.is_some()
    }

    pub(super) const fn is_open(&self) -> bool {
        self.ended_by.is_none()
    }
}

#[derive(Default)]
struct FlowState {
    /// When the newest of the delivered messages was offered.
    newest_served: Option<SimTime>,
    /// One for each fault, the latest last.
    open: Vec<Outage>,
}

/// The longest times after which the senders of one kind of fault were served again.
#[derive(Clone, Copy, Default)]
pub(super) struct Served {
    pub after_ns: u64,
    /// The same maximum, over the outages whose last failure was a probe.
    pub after_probes_ns: u64,
}

#[derive(Default)]
pub(crate) struct Outages {
    flows: FxHashMap<Flow, FlowState>,
    /// The outages that are over, but whose ends were not seen.
    unseen: Vec<Outage>,
    /// By the kind of fault, if there is one.
    pub(super) served: SortedMap<Option<&'static str>, Served>,
    /// For each fault, when the last of its senders was served whose last failure was a probe.
    pub(super) probe_served_at: FxHashMap<PeriodId, SimTime>,
    /// The longest time for which messages failed without a fault.
    pub(super) longest_untraced_ns: u64,
    /// The receivers that had a long outage.
    pub(super) out_of_service: SortedSet<NodeId>,
    /// Whether probes look for the ends that matter.
    pub has_probes: bool,
}

impl Outages {
    /// Records that a message fails now. Returns `false` if a newer one has been served, so that it is no outage.
    pub(super) fn fail(
        &mut self,
        message: MessageId,
        trail: &Trail,
        fault: Option<PeriodId>,
        causes: &Causes,
    ) -> bool {
        let flow = Flow::of(trail);
        let FlowState { newest_served, open } = self.flows.entry(flow).or_default();
        if *newest_served > Some(trail.offered_at) {
            return false;
        }
        let mut outage = Outage {
            flow,
            fault,
            is_sender_damaged: fault.is_some() && fault == causes.node(trail.sender).latest_damage,
            first_failed_at: causes.now,
            last_failed_at: causes.now,
            ended_by: None,
            newest_failed: Offer { at: trail.offered_at, message },
            is_end_hidden: false,
        };
        if let Some(index) = open.iter().rposition(|earlier| earlier.fault == fault) {
            let earlier = open.remove(index);
            outage.first_failed_at = earlier.first_failed_at;
            // A copy of an older message can fail after a newer message.
            outage.newest_failed = outage.newest_failed.max(earlier.newest_failed);
        }
        let kind_of = |fault: Option<PeriodId>| fault.map(|fault| causes.spans.get(fault).kind);
        for earlier in open.iter_mut() {
            earlier.is_end_hidden |= kind_of(earlier.fault) != kind_of(fault);
        }
        open.push(outage);
        if outage.recovering_since(causes).is_some_and(|since| causes.now >= since.plus_ns(LONG_OUTAGE_NS)) {
            self.out_of_service.insert(flow.route.to);
        }
        if fault.is_none() {
            self.longest_untraced_ns = self.longest_untraced_ns.max(causes.now.0 - outage.first_failed_at.0);
        }
        true
    }

    /// Records a delivery.
    pub(super) fn serve(&mut self, trail: &Trail, causes: &Causes) {
        let FlowState { newest_served, open } = self.flows.entry(Flow::of(trail)).or_default();
        *newest_served = Some(trail.offered_at).max(*newest_served);
        let latest_failure_at = open.last().map(|outage| outage.last_failed_at);
        for mut outage in open.extract_if(.., |outage| outage.newest_failed.at <= trail.offered_at) {
            // Mail can be offered long before its receiver fetches it.
            let ended_by = if trail.is_mail {
                causes.now
            } else {
                trail.handed_over_at(causes).max(outage.last_failed_at)
            };
            outage.ended_by = Some(ended_by);
            let Some(since) = outage.recovering_since(causes) else { continue };
            let period = outage.fault.map(|fault| causes.spans.get(fault));
            if period.is_some_and(|period| period.exact_recovery_ns().is_some()) {
                continue;
            }
            let is_latest = Some(outage.last_failed_at) == latest_failure_at;
            let served = self.served.entry(period.map(|period| period.kind)).or_default();
            let after_ns = ended_by.0.saturating_sub(since.0);
            // Otherwise a later fault of the same kind has taken the outage over.
            if is_latest || outage.is_end_hidden {
                served.after_ns = served.after_ns.max(after_ns);
            }
            let least_recovery_ns = outage.last_failed_at.0.saturating_sub(since.0);
            if outage.newest_failed.message.is_probe() && is_latest {
                served.after_probes_ns = served.after_probes_ns.max(after_ns);
                if let Some(fault) = outage.fault {
                    let served_at = self.probe_served_at.entry(fault).or_default();
                    *served_at = ended_by.max(*served_at);
                }
            } else if !outage.ends_within(least_recovery_ns, since) {
                self.unseen.push(outage);
            }
        }
    }

    /// The latest outage of a flow, unless it is being served.
    pub fn current(&self, flow: Flow) -> Option<&Outage> {
        self.flows.get(&flow)?.open.last()
    }

    /// The fault under which a probe counts if it fails for no recorded cause. An outage without a fault comes
    /// first, because a fault that interrupts it does not explain it.
    pub(super) fn current_fault(&self, trail: &Trail) -> Option<PeriodId> {
        let open = &self.flows.get(&Flow::of(trail))?.open;
        open.iter().min_by_key(|outage| (outage.fault.is_some(), outage.first_failed_at))?.fault
    }

    /// Whether a message that was offered at `offered_at` or later has been served.
    pub(crate) fn has_served(&self, flow: Flow, offered_at: SimTime) -> bool {
        self.flows.get(&flow).is_some_and(|state| state.newest_served >= Some(offered_at))
    }

    /// The outages whose ends may be unseen, in a fixed order.
    pub(super) fn into_unseen(mut self) -> Vec<Outage> {
        self.unseen.extend(self.flows.into_values().flat_map(|state| state.open));
        self.unseen.order_by_key(|outage| (outage.flow, outage.last_failed_at, outage.fault));
        self.unseen
    }
}
