//! What reads events and keeps state: an invariant, coverage points and figures are one kind of thing.
//!
//! Promise: each is told of every event of the kinds that it names, once and in order, and finds beside it what is worked out
//! once for all.

use super::coverage::{COVERAGE_POINTS, CoveragePoint};
use super::event::Event;
use super::model::Known;
use crate::cases::CaseCounts;
use crate::figures::Figure;
use crate::invariants::View;
use crate::ledger::mask::EventMask;
use crate::outcome::Violation;
use crate::protections::streams::Plan;
use crate::units::{NodeId, SimTime};
use std::collections::BTreeMap;
use std::ops::Deref;

/// See the module.
pub trait Monitor: Send {
    /// The kinds of events that it reads: it is told of no other.
    fn reads(&self) -> EventMask;
    /// A run of this plan begins. Returns whether there is anything in it for this monitor; else it is told of no event.
    fn begin(&mut self, _: &Plan) -> bool {
        true
    }
    /// Reads one event.
    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found);
    /// The run is over, as its plan has it: what had to happen until now and did not is found.
    fn end(&mut self, _: &Now<'_>, _: &mut Found) {}
    /// What it counted, in the order in which it is shown.
    fn figures(&mut self, _: &Now<'_>) -> Vec<(&'static str, Figure)> {
        Vec::new()
    }
}

/// The kinds of events that a monitor always reads.
macro_rules! reads {
    ($($set:ident { $($event:ident)+ })*) => {
        fn reads(&self) -> $crate::ledger::mask::EventMask {
            $crate::protections::streams::event::kinds![$($($set::$event),+),*]
        }
    };
}
pub(crate) use reads;

/// When an event happens, and what is known then.
#[derive(Clone, Copy)]
pub struct Now<'a> {
    /// True simulated time.
    pub at: SimTime,
    /// The disks, and what nodes say when they are asked.
    pub view: &'a dyn View,
    pub(super) known: &'a Known,
}

impl Deref for Now<'_> {
    type Target = Known;

    fn deref(&self) -> &Known {
        self.known
    }
}

/// Collects the findings of one monitor.
pub struct Found {
    /// Empty if the monitor checks no invariant.
    pub(super) invariant: &'static str,
    pub(super) at: SimTime,
    /// Violations from the current event, which the plan may yet license.
    pub(super) pending: Vec<Violation>,
    pub(super) deviations: BTreeMap<&'static str, u64>,
    pub(super) cases: CaseCounts,
    reached: [u64; COVERAGE_POINTS.len()],
}

impl Found {
    pub(super) fn new(invariant: &'static str) -> Self {
        Self {
            invariant,
            at: SimTime(0),
            pending: Vec::new(),
            deviations: BTreeMap::new(),
            cases: CaseCounts::default(),
            reached: [0; COVERAGE_POINTS.len()],
        }
    }

    /// Counts a case that the invariant judged, whatever the result.
    pub fn checked(&mut self) {
        self.cases.checked += 1;
    }

    /// Counts a case that the invariant applies to but cannot judge.
    pub fn skipped(&mut self) {
        self.cases.skipped += 1;
    }

    /// Counts a case as checked if it can be judged and as skipped otherwise. Returns `can_judge`.
    pub fn checked_if(&mut self, can_judge: bool) -> bool {
        self.cases.count(can_judge)
    }

    /// The invariant is broken, at one node or at none in particular: what was seen, in one line; nothing where that is none.
    pub fn broken(&mut self, node: impl Into<Option<NodeId>>, saw: impl Into<Option<String>>) {
        if let Some(saw) = saw.into() {
            self.pending.push(Violation { invariant: self.invariant, at: self.at, node: node.into(), saw });
        }
    }

    /// The invariant would be broken, but for this tolerated deviation.
    pub fn tolerated(&mut self, deviation: &'static str) {
        *self.deviations.entry(deviation).or_default() += 1;
    }

    /// A coverage point is reached.
    #[inline]
    pub fn reached(&mut self, point: CoveragePoint) {
        self.reached_if(true, point);
    }

    /// A coverage point is reached where this is so.
    #[inline]
    pub fn reached_if(&mut self, is_so: bool, point: CoveragePoint) {
        self.reached[point as usize] += u64::from(is_so);
    }

    /// How often each coverage point was reached; those never reached are absent.
    pub(super) fn coverage(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let reached = COVERAGE_POINTS.iter().zip(self.reached).filter(|(_, count)| *count > 0);
        reached.map(|(point, count)| (point.id, count))
    }
}
