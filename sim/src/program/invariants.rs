//! Invariants of programs: each says what must hold, and what it meets is counted here for all of them. And those that hold
//! for whoever decides about packets.

use super::prelude::*;
use crate::cases::CaseCounts;
use crate::invariants::{InvariantKind, View};
use crate::outcome::Violation;

/// What must hold of a program. [`judged`] makes an [`Invariant`] of it.
pub trait Judge: Send + 'static {
    /// Its id, such as `program/acted-once`.
    const ID: &'static str;

    /// What must hold, in a sentence.
    const STATES: &'static str;

    /// What a list says of it.
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Outcome, states: Self::STATES };

    /// Coverage points that are told even where none is reached.
    const POINTS: &'static [&'static str] = &[];

    /// Whether it calls [`Found::checked`] and [`Found::skipped`]. If so, reports list it even if it met no case.
    const COUNTS_CASES: bool = false;

    /// A run of this plan begins.
    fn begin(&mut self, _plan: &Plan) {}

    /// Reads one event.
    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>);

    /// The run is over.
    fn end(&mut self, _found: &mut Found<'_>) {}

    /// What it counted, in the order in which it is shown.
    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        Vec::new()
    }
}

/// What a judge may look at beside an event, and where it says what it finds.
pub struct Found<'a> {
    /// When it is.
    pub at: SimTime,
    /// The disks, and what nodes say when they are asked.
    pub view: &'a dyn View,
    invariant: &'static str,
    broken: &'a mut Vec<Violation>,
    met: &'a mut Met,
}

/// How often each tolerated deviation was met, and each coverage point reached.
struct Met {
    deviations: BTreeMap<&'static str, u64>,
    points: BTreeMap<&'static str, u64>,
    cases: CaseCounts,
}

impl Found<'_> {
    /// Counts a case that the invariant judged, whatever the result.
    pub fn checked(&mut self) {
        self.met.cases.checked += 1;
    }

    /// Counts a case that the invariant applies to but cannot judge.
    pub fn skipped(&mut self) {
        self.met.cases.skipped += 1;
    }

    /// Counts a case as checked if it can be judged and as skipped otherwise. Returns `can_judge`.
    pub fn checked_if(&mut self, can_judge: bool) -> bool {
        self.met.cases.count(can_judge)
    }

    /// The invariant is broken, at one node if it names one.
    pub fn broken(&mut self, node: impl Into<Option<NodeId>>, saw: String) {
        self.broken.push(Violation { invariant: self.invariant, at: self.at, node: node.into(), saw });
    }

    /// A node has broken it: by what it did, in words that follow its name.
    pub fn did_wrong(&mut self, node: NodeId, did: String) {
        self.broken(node, format!("{node} {did}"));
    }

    /// It would be broken, had an act of the plan not licensed this deviation.
    pub fn tolerated(&mut self, deviation: &'static str) {
        *self.met.deviations.entry(deviation).or_default() += 1;
    }

    /// A coverage point is reached.
    pub fn reached(&mut self, point: &'static str) {
        *self.met.points.entry(point).or_default() += 1;
    }
}

struct Judged<J> {
    judge: J,
    met: Met,
}

/// The invariant that a judge is.
pub fn judged<J: Judge>(judge: J) -> Box<dyn Invariant> {
    let points = J::POINTS.iter().map(|point| (*point, 0)).collect();
    Box::new(Judged { judge, met: Met { deviations: BTreeMap::new(), points, cases: CaseCounts::default() } })
}

impl<J: Judge> Invariant for Judged<J> {
    fn about(&self) -> &'static About {
        &J::ABOUT
    }

    fn begin(&mut self, plan: &Plan) {
        self.judge.begin(plan);
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, broken: &mut Vec<Violation>) {
        let met = &mut self.met;
        self.judge.event(event, &mut Found { at, view, invariant: J::ABOUT.id, broken, met });
    }

    fn end(&mut self, at: SimTime, view: &dyn View, broken: &mut Vec<Violation>) {
        let met = &mut self.met;
        self.judge.end(&mut Found { at, view, invariant: J::ABOUT.id, broken, met });
    }

    fn deviations(&self, into: &mut BTreeMap<&'static str, u64>) {
        into.extend(&self.met.deviations);
    }

    fn coverage(&self, into: &mut BTreeMap<&'static str, u64>) {
        into.extend(&self.met.points);
    }

    fn cases(&self) -> Option<CaseCounts> {
        (J::COUNTS_CASES || self.met.cases != CaseCounts::default()).then_some(self.met.cases)
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        self.judge.figures()
    }
}
