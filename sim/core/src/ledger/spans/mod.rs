//! Follows when and where faults and attacks are in effect. The outcome, the costs of faults and the capacity
//! metrics all read this record.

mod period;

pub use period::Attack;
pub use period::Lifetime;
pub use period::Period;
pub use period::PeriodId;
pub use period::Site;
pub(crate) use period::{CommonFault, Periods, counted_kind};

use super::event::Event;
use crate::outcome::FaultSpan;
use crate::plan::{LinkFault, Plan};
use crate::units::{FaultId, NodeId, SimTime};
use rustc_hash::FxHashMap;

/// Builds a [`FaultSpan`] for each fault from the events of a run.
#[derive(Default)]
pub struct FaultSpans {
    periods: Vec<Period>,
    by_fault: FxHashMap<FaultId, PeriodId>,
    by_site: FxHashMap<Site, SiteHistory>,
}

#[derive(Default)]
struct SiteHistory {
    open: Vec<PeriodId>,
    /// In the order in which they closed.
    closed: Vec<PeriodId>,
    /// The latest period of each kind, the newest last.
    latest: Vec<PeriodId>,
}

impl FaultSpans {
    /// Reads one event of a run of `plan`.
    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>, plan: &Plan) {
        match *event {
            Event::FaultBegan { fault } => self.begin_fault(at, fault, plan),
            Event::FaultEnded { fault } => {
                if let Some(id) = self.of_fault(fault)
                    && self.get(id).lifetime == Lifetime::Timed
                {
                    self.close(at, id);
                }
            }
            Event::Booted { node, .. } => {
                if let Some(id) = self.downtime(node) {
                    self.periods[id.0 as usize].ended_at = Some(at);
                }
            }
            Event::Ready { node, .. } => self.end_downtime(at, node),
            Event::Quiesced => self.end_faults(at),
            _ => {}
        }
    }

    /// Closes the open spans at the end of the run, and returns all spans in order of start.
    pub fn finish(&mut self, at: SimTime) -> Vec<FaultSpan> {
        std::mem::take(self).of_planned_faults(at)
    }

    /// The spans of the plan's faults in a run that ended at `end`.
    pub(crate) fn of_planned_faults(&self, end: SimTime) -> Vec<FaultSpan> {
        let span = |period: &Period| {
            let planned = period.planned.as_ref()?;
            Some(FaultSpan {
                fault: planned.id,
                kind: planned.description.kind,
                label: planned.description.label(),
                from: period.from,
                until: period.ended_at.unwrap_or(end),
            })
        };
        self.periods.iter().filter_map(span).collect()
    }

    fn begin_fault(&mut self, at: SimTime, fault: FaultId, plan: &Plan) {
        let Some(planned) = plan.faults.iter().find(|planned| planned.id == fault) else { return };
        let id = self.begin(Period::of_fault(plan, planned, at));
        self.by_fault.insert(fault, id);
    }

    fn end_downtime(&mut self, at: SimTime, node: NodeId) {
        if let Some(id) = self.downtime(node) {
            self.close(at, id);
        }
    }

    fn end_faults(&mut self, at: SimTime) {
        for id in (0..self.periods.len() as u32).map(PeriodId) {
            let period = self.get(id);
            let site = period.site;
            if period.lifetime == Lifetime::Timed {
                self.close(at, id);
            } else if period.effect() == Some(CommonFault::Clock) {
                // The clock is corrected now, so later messages do not meet its step.
                self.by_site.entry(site).or_default().latest.retain(|latest| *latest != id);
            }
        }
    }

    pub fn begin(&mut self, period: Period) -> PeriodId {
        let Period { from, lifetime, site, .. } = period;
        if let (Lifetime::Downtime, Site::Node(node)) = (lifetime, site) {
            // The node may not have recovered from its previous stop.
            self.end_downtime(from, node);
        }
        let id = PeriodId(self.periods.len() as u32);
        let history = self.by_site.entry(site).or_default();
        history.open.push(id);
        if period.parent.is_none() {
            history.latest.retain(|earlier| self.periods[earlier.0 as usize].kind != period.kind);
            history.latest.push(id);
        }
        self.periods.push(period);
        if matches!(lifetime, Lifetime::Instant | Lifetime::Change | Lifetime::Packets | Lifetime::Flood) {
            self.close(from, id);
        }
        id
    }

    pub fn close(&mut self, at: SimTime, id: PeriodId) {
        let period = &mut self.periods[id.0 as usize];
        if period.closed_at.is_some() {
            return;
        }
        period.ended_at.get_or_insert(at);
        period.closed_at = Some(at);
        let history = self.by_site.entry(period.site).or_default();
        history.open.retain(|open| *open != id);
        if history.closed.last() != Some(&id) {
            history.closed.push(id);
        }
    }

    /// Records an attack. A packet extends the period of the previous one, if that is at most `max_gap_ns` ago.
    pub(crate) fn attack(&mut self, at: SimTime, attack: Attack, site: Site, max_gap_ns: u64) -> PeriodId {
        let period = Period::new(attack.kind, attack.lifetime, site, at);
        if !matches!(attack.lifetime, Lifetime::Packets | Lifetime::Flood) {
            return self.begin(period);
        }
        let is_recent = |id: &PeriodId| self.get(*id).closed_at.is_some_and(|end| at.0 - end.0 <= max_gap_ns);
        let id = self.latest(site, attack.kind).filter(is_recent).unwrap_or_else(|| self.begin(period));
        let period = &mut self.periods[id.0 as usize];
        period.packets += 1;
        period.ended_at = None;
        period.closed_at = None;
        self.close(at, id);
        id
    }

    /// Records that a disk fault has hit an operation.
    pub(crate) fn strike(&mut self, at: SimTime, id: PeriodId) {
        self.periods[id.0 as usize].struck_at.get_or_insert(at);
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.periods.is_empty()
    }

    pub fn get(&self, id: PeriodId) -> &Period {
        &self.periods[id.0 as usize]
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (PeriodId, &Period)> {
        (0..).map(PeriodId).zip(&self.periods)
    }

    /// The latest period of a planned fault.
    pub(crate) fn of_fault(&self, fault: FaultId) -> Option<PeriodId> {
        self.by_fault.get(&fault).copied()
    }

    pub(crate) fn open_at(&self, site: Site) -> impl Iterator<Item = PeriodId> {
        self.by_site.get(&site).map_or(&[][..], |history| &history.open).iter().copied()
    }

    pub fn open_at_inbox(&self, node: NodeId, lifetime: Lifetime) -> Option<PeriodId> {
        self.open_at(Site::Inbox(node)).find(|id| self.get(*id).lifetime == lifetime)
    }

    /// The latest period of each kind at a site, the newest first.
    pub fn latest_at(&self, site: Site) -> impl Iterator<Item = PeriodId> {
        self.by_site.get(&site).map_or(&[][..], |history| &history.latest).iter().rev().copied()
    }

    pub fn latest(&self, site: Site, kind: &str) -> Option<PeriodId> {
        self.latest_at(site).find(|id| self.get(*id).kind == kind)
    }

    /// The period in which the node is down or starting again now.
    pub(crate) fn downtime(&self, node: NodeId) -> Option<PeriodId> {
        self.open_at(Site::Node(node)).find(|id| self.get(*id).lifetime == Lifetime::Downtime)
    }

    /// The faults that apply to traffic on one direction of a link now. See [`Period::applies_to`] for `channel`.
    pub(crate) fn link_faults(
        &self,
        from: NodeId,
        to: NodeId,
        channel: Option<u8>,
    ) -> impl Iterator<Item = (PeriodId, LinkFault)> {
        self.open_at(Site::link(from, to)).filter_map(move |id| {
            let Some(CommonFault::Link { fault, .. }) = self.get(id).effect() else { return None };
            self.get(id).applies_to(from, channel).then_some((id, fault))
        })
    }

    /// Visits each period that has been in effect at a site at some time from `since` on, possibly more than once.
    pub fn visit(&self, site: Site, since: SimTime, mut visitor: impl FnMut(PeriodId, &Period)) {
        let Some(history) = self.by_site.get(&site) else { return };
        let recent = history.closed.iter().rev().take_while(|id| self.get(**id).closed_at >= Some(since));
        let changes = history.latest.iter().filter(|id| self.get(**id).lifetime == Lifetime::Change);
        history.open.iter().chain(recent).chain(changes).for_each(|id| visitor(*id, self.get(*id)));
    }
}
