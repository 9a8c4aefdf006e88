//! The events of a run.
//!
//! The ledger passes every event once, in order, to the fingerprint and to the protection's `EventReader`, which
//! runs the checkers. With each event, the checkers get a `View`.
//!
//! A run whose timeline is wanted also has a *sink*: a callback that receives each event as a `Line`, with
//! its text and the violations that it caused.

#[doc(hidden)]
pub mod actor;
#[doc(hidden)]
pub mod alias;
#[doc(hidden)]
pub mod causes;
#[doc(hidden)]
pub mod compare;
#[doc(hidden)]
pub mod effects;
pub mod event;
pub(crate) mod fingerprint;
pub mod loss;
#[doc(hidden)]
pub mod mask;
#[doc(hidden)]
pub mod names;
pub(crate) mod narrator;
#[doc(hidden)]
pub mod observer;
#[doc(hidden)]
pub mod paged_map;
pub(crate) mod selection;
#[doc(hidden)]
pub mod spans;
#[doc(hidden)]
pub mod subject;
#[doc(hidden)]
pub mod totals;
#[doc(hidden)]
pub mod view;

use crate::outcome::{Outcome, Violation};
use crate::sorted::SharedSort;
use crate::units::{NodeId, SimTime};
use actor::Actor;
use alias::Alias;
use event::Event;
use fingerprint::Fingerprint;
use names::Names;
use narrator::{Annotation, Narrator};
use observer::{Line, Sink, Subjects};
use std::any::Any;
use view::View;

/// The ledger's single connection to a protection. It receives every event and produces the outcome.
pub trait EventReader: Send {
    /// Reads one event, and appends any violations to `violations`.
    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, violations: &mut Vec<Violation>);
    /// Reads a value that `node` shows to the checkers without recording an event. The default ignores it.
    fn observation(&mut self, _at: SimTime, _node: NodeId, _value: &dyn Any, _view: &dyn View) {}
    /// Produces the outcome. End-of-run checks apply only if `is_complete`, which is false for a run that was
    /// cut short.
    fn finish(
        &mut self,
        at: SimTime,
        view: &dyn View,
        is_complete: bool,
        violations: &mut Vec<Violation>,
    ) -> Outcome;
    /// The number of messages that are neither delivered nor lost yet. A run continues past its planned end
    /// while this keeps falling. It must not depend on which invariants are selected. The default ends every
    /// run as planned.
    fn backlog(&self) -> u64 {
        0
    }
    /// Whether it still reads events and observations after [`EventReader::finish`].
    fn outlasts_work(&self) -> bool {
        false
    }
    /// The boxed `Instrument` that counts the messages if the protection supplies none.
    fn instrument(&self) -> Option<Box<dyn Any>> {
        None
    }
}

/// The readers of a run's events. A protection supplies them to check and describe those events.
pub struct Readers {
    /// Runs the checkers.
    pub monitor: Box<dyn EventReader>,
    /// The names to use in a timeline.
    pub names: Names,
    /// Determines which traffic an event is about, so that a timeline can be filtered.
    pub subjects: Box<dyn Subjects>,
}

/// Options for checking and observing events.
#[derive(Default)]
pub struct LedgerOptions {
    /// Which invariants are checked.
    pub invariants: selection::InvariantSelection,
    /// Skips hashing, to measure its cost. The fingerprint is then that of an empty run.
    pub unhashed: bool,
    /// Receives every event as a timeline line.
    #[doc(hidden)]
    pub sink: Option<Sink>,
}

/// The ledger of one run.
pub struct Ledger {
    fingerprint: Fingerprint,
    is_hashed: bool,
    readers: Readers,
    sink: Option<Sink>,
    muted_sink: Option<Sink>,
    narrator: Narrator,
    shows_aliases: bool,
    violations: Vec<Violation>,
    /// Whether the monitor has stopped reading. Later events are only hashed and passed to the sink.
    is_finished: bool,
}

impl Ledger {
    /// Creates an empty ledger. See [`LedgerOptions`] for `unhashed` and `sink`.
    pub fn new(readers: Readers, unhashed: bool, sink: Option<Sink>) -> Self {
        Self {
            fingerprint: Fingerprint::default(),
            is_hashed: !unhashed,
            readers,
            sink,
            muted_sink: None,
            narrator: Narrator::default(),
            shows_aliases: false,
            violations: Vec::new(),
            is_finished: false,
        }
    }

    /// Whether the [`Actor`] of an event, the task that caused it, is used. Only the sink uses it.
    pub(crate) fn needs_actor(&self) -> bool {
        self.sink.is_some()
    }

    /// See [`EventReader::backlog`].
    pub(crate) fn backlog(&self) -> u64 {
        self.readers.monitor.backlog()
    }

    /// The violations so far.
    pub(crate) fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// See [`EventReader::observation`].
    pub(crate) fn observe(&mut self, at: SimTime, node: NodeId, value: &dyn Any, view: &dyn View) {
        if !self.is_finished {
            self.readers.monitor.observation(at, node, value, view);
        }
    }

    /// Adds a detail that an event does not hold, such as the files of a disk operation, to the line of the
    /// next event of that kind. `annotation` is called only if there is a sink.
    #[inline]
    pub(crate) fn annotate(&mut self, annotation: impl FnOnce() -> Annotation) {
        if self.sink.is_some() {
            self.narrator.annotate(annotation());
        }
    }

    /// Passes each [`Alias`] (a protection's own name for a message) to the sink from now on.
    pub(crate) const fn enable_aliases(&mut self) {
        self.shows_aliases = true;
    }

    /// Whether the sink receives logs and aliases.
    pub(crate) const fn shows_logs(&self) -> bool {
        self.shows_aliases
    }

    /// Passes an alias to the sink. `make_alias` is called only if aliases are enabled.
    #[inline]
    pub(crate) fn show_alias(
        &mut self,
        at: SimTime,
        actor: &Actor,
        make_alias: impl FnOnce(&Names) -> Alias,
    ) {
        if self.shows_aliases {
            let alias = make_alias(&self.readers.names);
            self.emit_log_line(at, &Event::Seen { event: &alias }, actor);
        }
    }

    /// Passes a line, such as a log message, to the sink without hashing or checking its event.
    pub(crate) fn emit_log_line(&mut self, at: SimTime, event: &Event<'_>, actor: &Actor) {
        let Some(sink) = &mut self.sink else { return };
        let names = &self.readers.names;
        let (node, _boot) = event.place();
        sink(&Line {
            // The line is not counted as an event, so it gets the index of the next one.
            index: self.fingerprint.events(),
            at,
            node,
            doer: *actor,
            subjects: &[],
            lanes: names.lanes,
            event,
            text: &names.line(at, event),
            encoded: &[],
            broken: &[],
        });
    }

    /// Records an event that `actor` caused at `at`.
    #[inline]
    pub fn record(&mut self, at: SimTime, event: &Event<'_>, actor: &Actor, view: &dyn View) {
        if self.is_hashed {
            self.fingerprint.record(at, event);
        } else {
            self.fingerprint.skip();
        }
        let violations_before = self.violations.len();
        if !self.is_finished {
            self.readers.monitor.event(at, event, view, &mut self.violations);
        }
        if self.violations.len() > violations_before {
            on_violation(&self.violations[violations_before..]);
            self.unmute_sink();
        }
        if let Some(sink) = &mut self.sink {
            let Readers { names, subjects, .. } = &mut self.readers;
            let (node, _boot) = event.place();
            let new_violations = &self.violations[violations_before..];
            sink(&Line {
                index: self.fingerprint.events() - 1,
                at,
                node,
                doer: *actor,
                // The traffic that the event is about, by which a timeline can be filtered.
                subjects: subjects.of(at, event, names),
                lanes: names.lanes,
                event,
                text: &self.narrator.line(at, event, names),
                encoded: self.fingerprint.last_encoded(),
                broken: new_violations,
            });
        }
    }

    /// Produces the outcome. `is_complete` is false if the run was cut short.
    pub fn finish(&mut self, at: SimTime, view: &dyn View, is_complete: bool) -> Outcome {
        let outcome = self.readers.monitor.finish(at, view, is_complete, &mut self.violations);
        let mut violations = std::mem::take(&mut self.violations);
        violations.order_by_key(|violation| violation.at);
        self.is_finished = !self.readers.monitor.outlasts_work();
        self.with_fingerprint(Outcome { violations, ..outcome })
    }

    /// The violations since [`Self::finish`].
    pub(crate) fn take_late_violations(&mut self) -> Vec<Violation> {
        std::mem::take(&mut self.violations)
    }

    /// Leaves events out of the timeline, until one violates an invariant or [`Self::unmute_sink`] is called.
    pub(crate) fn mute_sink(&mut self) {
        self.muted_sink = self.sink.take();
    }

    pub(crate) fn unmute_sink(&mut self) {
        self.sink = self.sink.take().or(self.muted_sink.take());
    }

    /// Gives an outcome the fingerprint of all events so far.
    pub(crate) fn with_fingerprint(&self, outcome: Outcome) -> Outcome {
        let events = self.fingerprint.events();
        // Checkpoints are intermediate hashes, which show where two runs begin to differ.
        let (fingerprint, checkpoints) = self.fingerprint.clone().finish();
        Outcome { fingerprint, checkpoints, events, ..outcome }
    }
}

/// A place for a debugger's breakpoint, which the manual names. The stack still has the code that caused the event.
#[cold]
#[inline(never)]
fn on_violation(violations: &[Violation]) {
    std::hint::black_box(violations);
}
