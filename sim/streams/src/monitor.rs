//! The trait for writing the invariants, coverage points and metrics of streams.
//!
//! A [`Monitor`] receives each event together with [`Now`], the state of the run at that moment, and records
//! its results in [`Found`]. A *case* is one occasion on which an invariant applies. Cases are counted, so
//! that a report can show how much evidence a pass rests on.

use super::coverage::{COVERAGE_POINTS, CoveragePoint};
use super::event::Event;
use super::model::SharedModel;
use super::subject::Subject;
use crate::Plan;
use groundhog_core::figures::Figure;
use groundhog_core::invariants::View;
use groundhog_core::invariants::findings::Findings;
use groundhog_core::ledger::mask::EventMask;
use groundhog_core::outcome::Violation;
use groundhog_core::outcome::measurements::Measurements;
use groundhog_core::units::{NodeId, SimTime};
use std::ops::Deref;

/// Reads typed streams events, with access to the shared model.
pub trait Monitor: Send {
    /// The kinds of events that it receives.
    fn reads(&self) -> EventMask;
    /// Called before the first event. Return false to receive no events in this run.
    fn begin(&mut self, _: &Plan) -> bool {
        true
    }
    /// Reads one event.
    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found);
    /// Called at the end of the run, unless the run was cut short.
    fn end(&mut self, _: &Now<'_>, _: &mut Found) {}
    /// Records what it has measured for Groundhog's own reports. Called before [`Self::figures`].
    fn measure(&self, _: &mut Measurements) {}
    /// Its metrics, in display order.
    fn figures(&mut self, _: &Now<'_>) -> Vec<(&'static str, Figure)> {
        Vec::new()
    }
}

/// Implements [`Monitor::reads`] from a list of event variants, grouped by their enum:
/// `reads!(World { Booted Ready } Seen { Answered })`. `World` events come from the simulated world, and
/// `Seen` events are observed outside the engine.
macro_rules! reads {
    ($($set:ident { $($event:ident)+ })*) => {
        fn reads(&self) -> groundhog_core::ledger::mask::EventMask {
            $crate::event::kinds![$($($set::$event),+),*]
        }
    };
}
pub(crate) use reads;

/// The context of an event. It dereferences to the shared model.
#[derive(Clone, Copy)]
pub struct Now<'a> {
    /// True simulated time.
    pub at: SimTime,
    /// The nodes' stores, clocks and published state.
    pub view: &'a dyn View,
    pub(super) model: &'a SharedModel,
}

impl Deref for Now<'_> {
    type Target = SharedModel;

    fn deref(&self) -> &SharedModel {
        self.model
    }
}

/// Collects the findings of one monitor.
pub struct Found {
    pub(super) core: Findings,
    /// The time of the current event.
    pub(super) at: SimTime,
    /// The violations from the current event, each with the record that it is about, if it names one.
    pub(super) pending: Vec<(Violation, Option<Subject>)>,
    /// How often each coverage point was reached. Boxing this array keeps `Found` small, so that the `Found`s
    /// of all monitors, which every event touches, fit into few cache lines.
    reached: Box<[u64; COVERAGE_POINTS.len()]>,
}

impl Found {
    pub(super) fn new(invariant: &'static str) -> Self {
        Self {
            core: Findings::new(invariant),
            at: SimTime(0),
            pending: Vec::new(),
            reached: Box::new([0; COVERAGE_POINTS.len()]),
        }
    }

    /// Counts a case that the invariant judged, whatever the result.
    pub fn checked(&mut self) {
        self.core.cases.checked += 1;
    }

    /// Counts a case that the invariant applies to but cannot judge.
    pub fn skipped(&mut self) {
        self.core.cases.skipped += 1;
    }

    /// Counts a case as checked if it can be judged and as skipped otherwise. Returns `can_judge`.
    pub(crate) fn checked_if(&mut self, can_judge: bool) -> bool {
        self.core.cases.count(can_judge)
    }

    /// Reports a violation, at `node` if one is given. Does nothing if `description` is `None`.
    pub fn violation(&mut self, node: impl Into<Option<NodeId>>, description: impl Into<Option<String>>) {
        if let Some(description) = description.into() {
            let violation = Violation {
                invariant: self.core.invariant,
                at: self.at,
                node: node.into(),
                saw: description,
            };
            self.pending.push((violation, None));
        }
    }

    /// Reports a violation at `node`. `mistake` is the rest of a sentence that starts with the node's name. Does
    /// nothing if it is `None`.
    pub(crate) fn did_wrong(&mut self, node: NodeId, mistake: impl Into<Option<String>>) {
        self.violation(node, mistake.into().map(|mistake| format!("{node} {mistake}")));
    }

    /// Reports a violation about a record that no deviation excuses.
    pub(crate) fn violation_about(&mut self, subject: Subject, description: String) {
        self.violation_unless_excused(None, subject.node, subject, description);
    }

    /// Reports a violation at `node` that is about the record `subject`. If `excuse` names a tolerated
    /// deviation, counts that instead.
    pub(crate) fn violation_unless_excused(
        &mut self,
        excuse: Option<&'static str>,
        node: NodeId,
        subject: impl Into<Option<Subject>>,
        description: String,
    ) {
        if let Some(deviation) = excuse {
            return self.tolerated(deviation);
        }
        let violation =
            Violation { invariant: self.core.invariant, at: self.at, node: Some(node), saw: description };
        self.pending.push((violation, subject.into()));
    }

    /// Counts a tolerated deviation instead of a violation. Such a case is no evidence that the invariant
    /// holds. If it was counted as checked, it is therefore recounted as skipped when the event ends.
    pub fn tolerated(&mut self, deviation: &'static str) {
        self.core.tolerate(deviation);
    }

    /// Counts a coverage point.
    #[inline]
    pub fn reached(&mut self, point: CoveragePoint) {
        self.reached[point as usize] += 1;
    }

    /// Counts a coverage point if the condition holds.
    #[inline]
    pub(crate) fn reached_if(&mut self, condition: bool, point: CoveragePoint) {
        self.reached[point as usize] += u64::from(condition);
    }

    /// How often each [`CoveragePoint`] was reached; those never reached are absent.
    pub(super) fn coverage(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let reached = COVERAGE_POINTS.iter().zip(*self.reached).filter(|(_, count)| *count > 0);
        reached.map(|(point, count)| (point.id, count))
    }
}
