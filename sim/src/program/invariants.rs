//! Invariants of programs: each says what must hold, and what it meets is counted here for all of them. And those that hold
//! for whoever decides about packets.

use super::prelude::*;
use crate::cases::CaseCounts;
use crate::invariants::{InvariantKind, View};
use crate::outcome::Violation;
use crate::world::network::REPLAYED;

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

/// A node acts on each message at most once.
#[derive(Debug, Default)]
pub struct ActedOnce(BTreeMap<(NodeId, MessageId), SimTime>);

impl Judge for ActedOnce {
    const ID: &'static str = "program/acted-once";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node acts on each message at most once, across crashes and restarts.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(Seen::Acted { message, node, .. }) = event.seen::<Seen>() else { return };
        found.checked();
        if let Some(before) = self.0.insert((node, message), found.at) {
            found.did_wrong(node, format!("acted on message {message} twice (t={before}, t={})", found.at));
        }
    }
}

/// Nothing is lost without a cause.
#[derive(Debug, Default)]
pub struct Explained(BTreeSet<MessageId>);

impl Explained {
    /// Updates the set of messages that are neither decided nor lost.
    pub(super) fn track(&mut self, event: &Event<'_>) {
        match *event {
            Event::Intended { message, .. } => drop(self.0.insert(message)),
            Event::NotSent { message, .. } | Event::FrameLost { message: Some(message), .. } => {
                self.0.remove(&message);
            }
            _ => {
                if let Some(Seen::Acted { message, copy, .. } | Seen::Refused { message, copy, .. }) =
                    event.seen::<Seen>()
                    && copy != REPLAYED
                {
                    self.0.remove(&message);
                }
            }
        }
    }

    /// The size of that set.
    pub(super) fn unresolved(&self) -> u64 {
        self.0.len() as u64
    }
}

impl Judge for Explained {
    const ID: &'static str = "program/explained";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Each message is acted on, refused for a reason, or lost for a known cause.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Intended { .. } = event {
            found.checked();
        }
        self.track(event);
    }

    fn end(&mut self, found: &mut Found<'_>) {
        if let Some(first) = self.0.first() {
            let more = self.0.len();
            let saw =
                format!("message {first} was neither acted on nor refused nor lost; {more} such in all");
            found.broken(None::<NodeId>, saw);
        }
    }
}

/// What is honest is not refused. A protection that gives some new messages up after a restart, so that it need not save each,
/// has invariants of its own instead.
#[derive(Debug, Default)]
pub struct Accepted;

impl Judge for Accepted {
    const ID: &'static str = "program/accepted";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node does not refuse a message that arrives for the first time and in order, across crashes and restarts.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Seen::Acted { .. } | Seen::Refused { .. }) = event.seen::<Seen>() {
            found.checked();
        }
        if let Some(Seen::Refused { message, node, in_order: true, why, .. }) = event.seen::<Seen>() {
            let did = format!("refused message {message}, which had arrived first and in order: {why}");
            found.did_wrong(node, did);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::loss::LossCause;
    use crate::units::{ActionId, FrameNumber, Lane};
    use crate::world::disk::Disk;
    use crate::world::view::DiskView;
    use groundhog_engine::host::disk::DiskPath;

    const HERE: NodeId = NodeId(1);

    fn message(ordinal: u32) -> MessageId {
        MessageId { action: ActionId(0), ordinal }
    }

    fn acted(ordinal: u32, copy: u32) -> Seen {
        Seen::Acted { message: message(ordinal), node: HERE, life: Life(0), copy, intended_ns: 0, sent_ns: 0 }
    }

    fn refused(ordinal: u32, in_order: bool) -> Seen {
        Seen::Refused {
            message: message(ordinal),
            node: HERE,
            life: Life(0),
            copy: 0,
            in_order,
            why: "replay",
        }
    }

    /// How often these events break the invariant.
    fn broken(judge: impl Judge, intended: u32, lost: &[u32], seen: &[Seen]) -> usize {
        let (mut invariant, disks, root) = (judged(judge), Vec::<Disk>::new(), DiskPath::root());
        let (view, at, mut broken) = (DiskView::new(&disks, &[], &root), SimTime(1), Vec::new());
        for ordinal in 0..intended {
            let event =
                Event::Intended { message: message(ordinal), node: NodeId(0), to: HERE, lane: Lane(0) };
            invariant.event(at, &event, &view, &mut broken);
        }
        for ordinal in lost {
            let (frame, cause) = (FrameNumber(0), LossCause::LINK_LOSS);
            let event = Event::FrameLost { frame, message: Some(message(*ordinal)), cause };
            invariant.event(at, &event, &view, &mut broken);
        }
        seen.iter().for_each(|seen| invariant.event(at, &Event::Seen { event: seen }, &view, &mut broken));
        invariant.end(at, &view, &mut broken);
        broken.len()
    }

    #[test]
    fn a_message_that_is_acted_on_again_breaks_it_and_another_does_not() {
        assert_eq!(broken(ActedOnce::default(), 2, &[], &[acted(0, 0), acted(1, 0)]), 0);
        assert_eq!(broken(ActedOnce::default(), 2, &[], &[acted(0, 0), acted(0, REPLAYED)]), 1);
    }

    #[test]
    fn a_message_of_which_nothing_is_known_breaks_it_and_one_that_was_lost_or_refused_does_not() {
        assert_eq!(broken(Explained::default(), 3, &[0], &[refused(1, false), acted(2, 0)]), 0);
        assert_eq!(broken(Explained::default(), 2, &[0], &[acted(1, REPLAYED)]), 1);
    }

    #[test]
    fn only_what_arrives_first_and_in_order_must_not_be_refused() {
        assert_eq!(broken(Accepted, 1, &[], &[refused(0, false)]), 0);
        assert_eq!(broken(Accepted, 1, &[], &[refused(0, true)]), 1);
    }
}
