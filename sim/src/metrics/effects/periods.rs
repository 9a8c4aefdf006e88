//! Records when and where faults were in effect, and finds those that a message has met.

use super::causes::{Cause, Family};
use crate::plan::{FaultKind, Plan};
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use std::cmp::Reverse;

/// The kind of a stop that no fault explains, such as a node's exit after an error.
const RESTART: &str = "restart";

/// A place at which a fault can affect traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Site {
    Node(NodeId),
    /// The lower node comes first.
    Link(NodeId, NodeId),
    /// The mail that waits for a node.
    Inbox(NodeId),
}

impl Site {
    pub fn link(one: NodeId, other: NodeId) -> Self {
        Self::Link(one.min(other), one.max(other))
    }

    pub fn of_fault(kind: &FaultKind) -> Self {
        match *kind {
            FaultKind::Link { from, to, .. } => Self::link(from, to),
            _ => Self::Node(kind.nodes()[0]),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Hop {
    pub from: NodeId,
    pub to: NodeId,
    pub channel: u8,
}

/// Where a message has been since it was offered.
pub(super) struct Route {
    pub offered_at: SimTime,
    pub sender: NodeId,
    pub receiver: NodeId,
    pub hops: SmallVec<[Hop; 2]>,
    pub is_mail: bool,
}

impl Route {
    pub fn new(offered_at: SimTime, sender: NodeId, receiver: NodeId) -> Self {
        Self { offered_at, sender, receiver, hops: SmallVec::new(), is_mail: false }
    }
}

pub(super) type PeriodIndex = u32;

/// The time in which one fault was in effect. Packets of an attacker that follow each other closely share one.
pub(super) struct Period {
    pub cause: Cause,
    pub from: SimTime,
    /// When the fault ended. For a crash, that is when the node booted.
    pub ended_at: Option<SimTime>,
    /// When it stopped affecting new messages. For a crash, that is when the node was ready.
    pub closed_at: Option<SimTime>,
    /// The last time at which a message that it delayed arrived, or at which it made one fail.
    pub last_cost_at: SimTime,
    pub has_met_message: bool,
}

impl Period {
    fn overlaps(&self, route: &Route) -> bool {
        self.closed_at.is_none_or(|closed_at| closed_at >= route.offered_at)
    }

    fn affects(&self, route: &Route) -> bool {
        let Some(stalled) = self.cause.stalled_channel else { return true };
        route.hops.iter().any(|hop| {
            Site::link(hop.from, hop.to) == self.cause.site
                && hop.channel == stalled.channel
                && stalled.from.is_none_or(|from| from == hop.from)
        })
    }
}

/// The periods of one site.
#[derive(Default)]
struct History {
    open: Vec<PeriodIndex>,
    /// In the order in which they closed.
    closed: Vec<PeriodIndex>,
    /// The latest period of each kind and family, the newest last.
    latest: Vec<PeriodIndex>,
    /// The fault that last delayed a message to this node, and when that message arrived.
    backlog: Option<(PeriodIndex, SimTime)>,
}

pub(super) struct Periods {
    pub all: Vec<Period>,
    /// When the faults end.
    pub quiesce: SimTime,
    by_site: FxHashMap<Site, History>,
    latest_by_family: SortedMap<Family, PeriodIndex>,
    /// The node that keeps the state of all others, so that every message depends on it.
    server: Option<NodeId>,
    /// The longest gap between two packets of one period.
    max_gap_ns: u64,
}

impl Periods {
    pub fn new(plan: &Plan, max_gap_ns: u64) -> Self {
        Self {
            all: Vec::new(),
            quiesce: SimTime::from_us(plan.quiesce_us),
            by_site: FxHashMap::default(),
            latest_by_family: SortedMap::new(),
            server: plan.protection.server(plan),
            max_gap_ns,
        }
    }

    pub const fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    fn get(&self, index: PeriodIndex) -> &Period {
        &self.all[index as usize]
    }

    pub fn kind(&self, index: PeriodIndex) -> &'static str {
        self.get(index).cause.kind
    }

    /// The latest period of each kind at a site, the newest first.
    pub fn latest_at(&self, site: Site) -> impl Iterator<Item = PeriodIndex> {
        self.by_site.get(&site).into_iter().flat_map(|history| history.latest.iter().rev().copied())
    }

    pub fn open(&mut self, now: SimTime, cause: Cause) {
        let index = self.all.len() as PeriodIndex;
        let history = self.by_site.entry(cause.site).or_default();
        history.open.push(index);
        history.latest.retain(|earlier| {
            let earlier = &self.all[*earlier as usize].cause;
            (earlier.kind, earlier.family) != (cause.kind, cause.family)
        });
        history.latest.push(index);
        self.latest_by_family.insert(cause.family, index);
        self.all.push(Period {
            cause,
            from: now,
            ended_at: None,
            closed_at: None,
            last_cost_at: now,
            has_met_message: false,
        });
    }

    #[cfg(feature = "streams")]
    pub fn is_open(&self, site: Site, family: Family) -> bool {
        let has_family = |index: &PeriodIndex| self.get(*index).cause.family == family;
        self.by_site.get(&site).is_some_and(|history| history.open.iter().any(has_family))
    }

    /// Closes the open periods of a site that `should_close` selects.
    pub fn close(&mut self, now: SimTime, site: Site, should_close: impl Fn(&Cause) -> bool) {
        let Some(history) = self.by_site.get_mut(&site) else { return };
        for index in history.open.extract_if(.., |index| should_close(&self.all[*index as usize].cause)) {
            history.closed.push(index);
        }
        for index in history.closed.iter().rev() {
            let period = &mut self.all[*index as usize];
            if period.closed_at.is_some() {
                break;
            }
            period.ended_at.get_or_insert(now);
            period.closed_at = Some(now);
        }
    }

    /// Records something that has no duration. A packet extends the period of the previous one, if that is close.
    pub fn strike(&mut self, now: SimTime, cause: Cause) {
        let site = cause.site;
        let is_extended = |index: &PeriodIndex| {
            let period = self.get(*index);
            let is_close = period.closed_at.is_some_and(|at| now.0 - at.0 <= self.max_gap_ns);
            !cause.is_counted && period.cause.kind == cause.kind && is_close
        };
        let extended = self.latest_at(site).find(is_extended);
        let index = extended.unwrap_or(self.all.len() as PeriodIndex);
        if extended.is_none() {
            self.open(now, cause);
        }
        let history = self.by_site.entry(site).or_default();
        history.open.retain(|open| *open != index);
        if history.closed.last() != Some(&index) {
            history.closed.push(index);
        }
        let period = &mut self.all[index as usize];
        period.ended_at = Some(now);
        period.closed_at = Some(now);
    }

    /// Opens the downtime of a node. `planned` is the fault of the plan that stopped it, if there is one.
    pub fn stop_node(&mut self, now: SimTime, node: NodeId, planned: Option<&Cause>) {
        let site = Site::Node(node);
        // The node may not have recovered from its previous stop.
        self.close(now, site, |cause| cause.family == Family::Down);
        // Without a planned fault, the node has stopped because of its store, or was made to by an action.
        let mut earlier = self.latest_at(site).map(|index| self.get(index));
        let explains_stop = |period: &&Period| match period.cause.family {
            Family::Down => period.cause.fault.is_none() && period.cause.kind != RESTART,
            family => family == Family::Storage || (period.from == now && family == Family::Stall),
        };
        let cause = match (planned, earlier.find(explains_stop)) {
            (Some(crash), _) if crash.family == Family::Down => Cause { site, ..crash.clone() },
            (Some(cause), _) | (None, Some(Period { cause, .. })) => Cause {
                label: format!("downtime ({}), {node}", cause.kind.replace('-', " ")),
                is_counted: false,
                ..Cause::new(cause.kind, Family::Down, site)
            },
            (None, None) => Cause::new(RESTART, Family::Down, site),
        };
        drop(earlier);
        self.open(now, cause);
    }

    pub fn boot_node(&mut self, now: SimTime, node: NodeId) {
        let Some(history) = self.by_site.get(&Site::Node(node)) else { return };
        for index in &history.open {
            let period = &mut self.all[*index as usize];
            if period.cause.family == Family::Down {
                period.ended_at = Some(now);
            }
        }
    }

    /// Closes every period but those that only a recovery ends.
    pub fn end_faults(&mut self, now: SimTime) {
        let open = self.all.iter().filter(|period| period.closed_at.is_none());
        for site in Vec::from_iter(open.map(|period| period.cause.site)) {
            self.close(now, site, |cause| !matches!(cause.family, Family::Down | Family::Custody));
        }
    }

    fn sites_of(&self, route: &Route) -> SmallVec<[Site; 8]> {
        let Route { sender, receiver, .. } = *route;
        let mut sites = SmallVec::from_slice(&[Site::Node(sender), Site::Node(receiver)]);
        sites.extend(self.server.map(Site::Node));
        if route.is_mail {
            sites.push(Site::Inbox(receiver));
        }
        if route.hops.is_empty() {
            sites.push(Site::link(sender, receiver));
        }
        for hop in &route.hops {
            for site in [Site::link(hop.from, hop.to), Site::Node(hop.to)] {
                if !sites.contains(&site) {
                    sites.push(site);
                }
            }
        }
        sites
    }

    /// The periods that a message has met so far. One can appear more than once.
    pub fn met_by(&self, route: &Route) -> SmallVec<[PeriodIndex; 8]> {
        let mut met = SmallVec::new();
        for history in self.sites_of(route).iter().filter_map(|site| self.by_site.get(site)) {
            let overlapping =
                history.closed.iter().rev().take_while(|index| self.get(**index).overlaps(route));
            met.extend(
                history
                    .open
                    .iter()
                    .chain(overlapping)
                    .copied()
                    .filter(|index| self.get(*index).affects(route)),
            );
            if route.offered_at < self.quiesce {
                met.extend(
                    history.latest.iter().copied().filter(|index| self.get(*index).cause.family.lingers()),
                );
            }
        }
        met
    }

    /// Of the periods in `met` whose family `is_candidate`, the one with the likeliest family, and then the longest
    /// overlap with the message.
    pub fn likeliest(
        &self,
        now: SimTime,
        route: &Route,
        met: &[PeriodIndex],
        is_candidate: impl Fn(Family) -> bool,
    ) -> Option<PeriodIndex> {
        let candidates = met.iter().map(|index| (*index, self.get(*index)));
        let overlapping =
            candidates.filter(|(_, period)| is_candidate(period.cause.family) && period.overlaps(route));
        let likeliest = overlapping.min_by_key(|(_, period)| {
            let overlap_ns = period.closed_at.unwrap_or(now).0 - period.from.max(route.offered_at).0;
            (period.cause.family, Reverse(overlap_ns))
        });
        likeliest.map(|(index, _)| index)
    }

    /// The latest period of a family at the message's receiver or else at its sender, however long ago.
    pub fn latest_at_ends(&self, route: &Route, family: Family) -> Option<PeriodIndex> {
        let mut latest =
            [route.receiver, route.sender].into_iter().flat_map(|node| self.latest_at(Site::Node(node)));
        latest.find(|index| self.get(*index).cause.family == family)
    }

    /// The latest period of a family at any site, unless the message was offered after the faults had ended and
    /// after that period.
    pub fn latest_anywhere(&self, route: &Route, family: Family) -> Option<PeriodIndex> {
        let index = *self.latest_by_family.get(&family)?;
        (route.offered_at < self.quiesce || self.get(index).overlaps(route)).then_some(index)
    }

    /// The fault whose delayed messages were still on their way to the receiver when this one was offered.
    pub fn backlog_met_by(&self, route: &Route) -> Option<PeriodIndex> {
        let (index, until) = self.by_site.get(&Site::Node(route.receiver))?.backlog?;
        (route.offered_at <= until).then_some(index)
    }

    pub fn record_meeting(&mut self, index: PeriodIndex) {
        self.all[index as usize].has_met_message = true;
    }

    pub fn record_cost(&mut self, now: SimTime, index: PeriodIndex) {
        self.all[index as usize].last_cost_at = now;
    }

    /// Records that a message which a fault delayed has now reached `receiver`.
    pub fn record_delay(&mut self, now: SimTime, index: PeriodIndex, receiver: NodeId) {
        self.record_cost(now, index);
        self.by_site.entry(Site::Node(receiver)).or_default().backlog = Some((index, now));
    }
}
