//! The trait for writing a program's invariants.
//!
//! A [`Judge`] reads the events of a run and reports through a [`Found`]: violations, and the cases that it
//! checked or had to skip. [`judged`] wraps it as an [`Invariant`], which keeps the counts and what the nodes
//! have declared.

use super::Abilities;
use super::prelude::*;
use super::transport::arrivals::RefusedCopy;
use crate::cases::CaseCounts;
use crate::invariants::findings::Findings;
use crate::invariants::{Effect, EffectCause, Explanation, InvariantKind, View};
use crate::outcome::Violation;
use std::any::{Any, TypeId};

/// An invariant of a program. Wrap it with [`judged`] and return it from [`Program::invariants`].
///
/// ```
/// use groundhog_sim::program::prelude::*;
///
/// struct OriginalsNotBlamed;
///
/// impl Judge for OriginalsNotBlamed {
///     const ID: &'static str = "guard/originals-not-blamed";
///     const STATES: &'static str = "A node never blames a peer for the first copy of a message.";
///
///     fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
///         match event.seen::<NodeEvent>() {
///             Some(NodeEvent::Acted { copy: 0, .. } | NodeEvent::Refused { copy: 0, .. }) => found.checked(),
///             Some(NodeEvent::Blamed { node, message, copy: 0, .. }) => {
///                 found.did_wrong(node, format!("blamed the sender of message {message}"));
///             }
///             _ => {}
///         }
///     }
/// }
/// ```
pub trait Judge: Send + 'static {
    /// Its id, such as `program/acted-once`.
    const ID: &'static str;

    /// What must hold, in a sentence.
    const STATES: &'static str;

    /// Its description in listings.
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Outcome, states: Self::STATES };

    /// Coverage points to report even if their count is zero.
    const POINTS: &'static [&'static str] = &[];

    /// Whether it calls [`Found::checked`] and [`Found::skipped`]. If so, reports list it even if it had no
    /// case to check.
    const COUNTS_CASES: bool = false;

    /// The [`EventKind`](crate::ledger::event::EventKind)s that it needs. Naming fewer only saves time.
    #[doc(hidden)]
    const EVENT_KINDS: EventMask = EventMask::ALL;

    /// Whether it implements [`Judge::observation`]. False only saves time.
    #[doc(hidden)]
    const READS_OBSERVATIONS: bool = true;

    /// Called before the first event.
    fn begin(&mut self, _plan: &Plan) {}

    /// Reads one event.
    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>);

    /// Reads a value that `node` passed to [`Peer::observe`].
    fn observation(&mut self, _node: NodeId, _value: &dyn Any, _found: &mut Found<'_>) {}

    /// Called at the end of the run, unless the run was cut short.
    fn end(&mut self, _found: &mut Found<'_>) {}

    /// Its metrics, in display order.
    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        Vec::new()
    }
}

/// Gives a [`Judge`] the context of an event and collects its findings.
pub struct Found<'a> {
    /// The time of the event.
    pub at: SimTime,
    /// The nodes' stores, clocks and published state.
    pub view: &'a dyn View,
    violations: &'a mut Vec<Violation>,
    findings: &'a mut Findings,
    declarations: &'a Declarations,
}

/// The name by which an external program knows a message. A node sends it with `Peer::observe`.
pub(super) struct MessageName {
    pub message: MessageId,
    pub name: String,
}

/// What the nodes have declared about themselves, and what is known about their messages.
#[derive(Default)]
struct Declarations {
    is_external: bool,
    abilities: SortedMap<NodeId, Abilities>,
    names: SortedMap<MessageId, String>,
    refused_copies: SortedMap<MessageId, RefusedCopy>,
    node_count: usize,
}

/// Whether an observation belongs in the [`Declarations`], which every judge has.
pub(super) fn is_declaration(value: &dyn Any) -> bool {
    [TypeId::of::<Abilities>(), TypeId::of::<MessageName>(), TypeId::of::<RefusedCopy>()]
        .contains(&value.type_id())
}

impl Found<'_> {
    /// The name by which the program knows a message, or else its id.
    #[doc(hidden)]
    pub fn name(&self, message: MessageId) -> String {
        self.declarations.names.get(&message).cloned().unwrap_or_else(|| message.to_string())
    }

    /// Whether a node has declared that it is right to refuse new messages for this reason.
    pub(crate) fn is_expected(&self, node: NodeId, reason: &str) -> bool {
        self.declarations.abilities.get(&node).is_some_and(|abilities| abilities.expects_refusal(reason))
    }

    pub(crate) fn has_late_effects(&self, node: NodeId) -> bool {
        self.declarations.abilities.get(&node).is_some_and(|abilities| abilities.has_late_effects)
    }

    /// The attacker's copy of a message that its receiver refused before the original arrived.
    pub(super) fn refused_copy(&self, message: MessageId) -> Option<RefusedCopy> {
        self.declarations.refused_copies.get(&message).copied()
    }

    /// Replaces the advice to declare a refusal as expected, if that could hide lost writes. Those of a sender or
    /// a server can cause a refusal too.
    pub(super) fn lost_writes_hint(&self) -> Option<String> {
        let has_lost_writes = |node: &NodeId| {
            self.view.effects(*node, Life(0)).iter().any(|effect| effect.cause != EffectCause::ReadError)
        };
        let node = (0..).map(NodeId).take(self.declarations.node_count).find(has_lost_writes)?;
        Some(format!("{node} had lost writes before, so check how it recovers its state"))
    }

    /// Tells the author of an external program how to declare a refusal as expected, in its answer to the
    /// `open` request. Returns `None` for a Rust program.
    pub(crate) fn external_refusal_hint(&self, reason: &str) -> Option<String> {
        let reason = serde_json::Value::from(reason);
        if self.declarations.abilities.values().any(|abilities| abilities.is_service) {
            return Some(format!("add expected_refusals = [{reason}] to the file of --http"));
        }
        self.declarations
            .is_external
            .then(|| format!(r#"add "expected_refusals":[{reason}] to the answer to open"#))
    }

    /// Counts a case that the invariant judged, whatever the result.
    pub fn checked(&mut self) {
        self.findings.cases.checked += 1;
    }

    /// Counts a case that the invariant applies to but cannot judge.
    pub fn skipped(&mut self) {
        self.findings.cases.skipped += 1;
    }

    /// Counts a case as checked if it can be judged and as skipped otherwise. Returns `can_judge`.
    pub fn checked_if(&mut self, can_judge: bool) -> bool {
        self.findings.cases.count(can_judge)
    }

    /// Reports a violation, optionally at a node.
    pub fn violation(&mut self, node: impl Into<Option<NodeId>>, description: String) {
        self.violations.push(Violation {
            invariant: self.findings.invariant,
            at: self.at,
            node: node.into(),
            saw: description,
        });
    }

    /// Reports a violation whose description is the node's name followed by `violation_text`.
    pub fn did_wrong(&mut self, node: NodeId, violation_text: String) {
        self.violation(node, format!("{node} {violation_text}"));
    }

    /// Like [`did_wrong`](Self::did_wrong), and names the `subject` of the violation, such as
    /// `the log of node 1`. The `effects` are what faults did to the subject's files; get them from
    /// [`View::effects_on`]. Reports show the latest as the cause.
    pub fn did_wrong_to(
        &mut self,
        node: NodeId,
        violation_text: String,
        subject: String,
        effects: &[Effect],
    ) {
        self.violation_about(ViolationSubject::new(node, subject).with_paths(effects), violation_text);
    }

    /// Reports that the subject's node violated the invariant, and explains the cause from the subject.
    #[doc(hidden)]
    pub fn violation_about(&mut self, subject: ViolationSubject, violation_text: String) {
        self.did_wrong(subject.node, violation_text);
        self.explain(subject);
    }

    /// Explains the violation that was just reported.
    #[doc(hidden)]
    pub fn explain(&self, subject: ViolationSubject) {
        self.attach_explanation(subject.explain(self.view, self.at));
    }

    /// Like [`explain`](Self::explain), for a subject that belongs to no single node.
    pub(crate) fn attach_explanation(&self, explanation: Explanation) {
        self.view.explain(self.violations.last().expect("a violation was reported"), explanation);
    }

    /// Counts a tolerated deviation instead of a violation. If a case was counted as checked for this event,
    /// it counts as skipped instead.
    pub fn tolerated(&mut self, deviation: &'static str) {
        self.findings.tolerate(deviation);
    }

    /// Counts a coverage point.
    pub fn reached(&mut self, point: &'static str) {
        self.findings.reach(point);
    }
}

/// Adapts a [`Judge`] to the [`Invariant`] trait.
struct Judged<J> {
    judge: J,
    findings: Findings,
    declarations: Declarations,
}

/// Wraps a [`Judge`] as an [`Invariant`].
pub fn judged<J: Judge>(judge: J) -> Box<dyn Invariant> {
    let mut findings = Findings::new(J::ABOUT.id);
    findings.coverage.extend(J::POINTS.iter().map(|point| (*point, 0)));
    Box::new(Judged { judge, findings, declarations: Declarations::default() })
}

impl<J: Judge> Judged<J> {
    #[inline]
    fn with_found(
        &mut self,
        at: SimTime,
        view: &dyn View,
        violations: &mut Vec<Violation>,
        call: impl FnOnce(&mut J, &mut Found<'_>),
    ) {
        let checked_before = self.findings.cases.checked;
        let mut found =
            Found { at, view, violations, findings: &mut self.findings, declarations: &self.declarations };
        call(&mut self.judge, &mut found);
        self.findings.end_event(checked_before);
    }
}

impl<J: Judge> Invariant for Judged<J> {
    fn about(&self) -> &'static About {
        &J::ABOUT
    }

    fn event_kinds(&self) -> EventMask {
        J::EVENT_KINDS
    }

    fn reads_observations(&self) -> bool {
        J::READS_OBSERVATIONS
    }

    fn begin(&mut self, plan: &Plan) {
        self.declarations.is_external = plan.protection.is_external();
        self.declarations.node_count = plan.nodes.len();
        self.judge.begin(plan);
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, violations: &mut Vec<Violation>) {
        self.with_found(at, view, violations, |judge, found| judge.event(event, found));
    }

    fn observation(
        &mut self,
        at: SimTime,
        node: NodeId,
        value: &dyn Any,
        view: &dyn View,
        violations: &mut Vec<Violation>,
    ) {
        if let Some(abilities) = value.downcast_ref::<Abilities>() {
            self.declarations.abilities.insert(node, abilities.clone());
        } else if let Some(MessageName { message, name }) = value.downcast_ref() {
            self.declarations.names.insert(*message, name.clone());
        } else if let Some(copy) = value.downcast_ref::<RefusedCopy>() {
            self.declarations.refused_copies.insert(copy.message, *copy);
        } else {
            self.with_found(at, view, violations, |judge, found| judge.observation(node, value, found));
        }
    }

    fn end(&mut self, at: SimTime, view: &dyn View, violations: &mut Vec<Violation>) {
        self.with_found(at, view, violations, J::end);
    }

    fn deviations(&self, into: &mut BTreeMap<&'static str, u64>) {
        into.extend(&self.findings.deviations);
    }

    fn coverage(&self, into: &mut BTreeMap<&'static str, u64>) {
        into.extend(&self.findings.coverage);
    }

    fn cases(&self) -> Option<CaseCounts> {
        let cases = self.findings.cases;
        let counts_cases = J::COUNTS_CASES || cases != CaseCounts::default();
        counts_cases.then_some(cases)
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        self.judge.figures()
    }
}
