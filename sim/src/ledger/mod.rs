//! What did happen: events in their order, and the fingerprint of them all.
//!
//! Promise: every event goes once, in order, to the fingerprint and to the monitors of the run's protection; none of them can
//! change what the run does.

pub mod actor;
pub mod compare;
pub(crate) mod deliveries;
pub mod event;
pub mod fingerprint;
pub mod loss;
pub mod mask;
pub mod names;
pub mod observer;
pub(crate) mod selection;
pub mod spans;
pub(crate) mod totals;
pub(crate) mod view;

#[doc(hidden)]
pub use crate::compat::modules::ledger::*;
#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::ledger::*;

use crate::outcome::{Outcome, Violation};
use crate::units::SimTime;
use actor::Doer;
use event::Event;
use fingerprint::Fingerprint;
use names::Names;
use observer::{Line, Sink, Subjects};
use view::View;

/// Reads events as they happen, and keeps what it needs of them: invariants, coverage points and figures.
pub trait Monitor: Send {
    /// Takes one event, and says what is broken by it.
    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, broken: &mut Vec<Violation>);
    /// The run is over; with `whole`, by its plan: what had to happen until then and did not is broken too. Gives all
    /// figures that are counted from events.
    fn finish(&mut self, at: SimTime, view: &dyn View, whole: bool, broken: &mut Vec<Violation>) -> Outcome;
    /// The number of messages that are neither delivered nor lost yet. A run continues past its planned end while this
    /// keeps falling. It must not depend on which invariants are selected. The default ends every run as planned.
    fn backlog(&self) -> u64 {
        0
    }
}

/// How a run's protection reads its events.
pub struct Readers {
    /// Judges and counts.
    pub monitor: Box<dyn Monitor>,
    /// What a timeline calls things.
    pub names: Names,
    /// Which traffic an event is about.
    pub subjects: Box<dyn Subjects>,
}

/// What a ledger keeps beside the outcome.
#[derive(Default)]
pub struct LedgerOptions {
    /// Which invariants are checked.
    pub invariants: selection::InvariantSelection,
    /// No fingerprint is taken, and the outcome's is that of no events: to measure what it costs.
    pub unhashed: bool,
    /// Takes every event as a line of the timeline.
    pub sink: Option<Sink>,
}

/// The ledger of one run.
pub struct Ledger {
    fingerprint: Fingerprint,
    hashed: bool,
    readers: Readers,
    sink: Option<Sink>,
    broken: Vec<Violation>,
}

impl Ledger {
    /// An empty ledger for one run.
    pub fn new(readers: Readers, unhashed: bool, sink: Option<Sink>) -> Self {
        Self { fingerprint: Fingerprint::default(), hashed: !unhashed, readers, sink, broken: Vec::new() }
    }

    /// Whether somebody looks on who wants to know who is at work.
    pub fn asks_who(&self) -> bool {
        self.sink.is_some()
    }

    /// See [`Monitor::backlog`].
    pub(crate) fn backlog(&self) -> u64 {
        self.readers.monitor.backlog()
    }

    /// Passes a line to the sink without recording it.
    pub(crate) fn show(&mut self, at: SimTime, event: &Event<'_>, doer: &Doer) {
        let Some(sink) = &mut self.sink else { return };
        let names = &self.readers.names;
        sink(&Line {
            index: self.fingerprint.events(),
            at,
            node: event.place().0,
            doer: *doer,
            subjects: &[],
            lanes: names.lanes,
            event,
            text: &names.line(at, event),
            encoded: &[],
            broken: &[],
        });
    }

    /// Takes one event, which happens at `at` while `doer` is at work.
    #[inline]
    pub fn record(&mut self, at: SimTime, event: &Event<'_>, doer: &Doer, view: &dyn View) {
        if self.hashed {
            self.fingerprint.record(at, event);
        } else {
            self.fingerprint.skip();
        }
        let broken_before = self.broken.len();
        self.readers.monitor.event(at, event, view, &mut self.broken);
        if let Some(sink) = &mut self.sink {
            let Readers { names, subjects, .. } = &mut self.readers;
            sink(&Line {
                index: self.fingerprint.events() - 1,
                at,
                node: event.place().0,
                doer: *doer,
                subjects: subjects.of(at, event, names),
                lanes: names.lanes,
                event,
                text: &names.line(at, event),
                encoded: self.fingerprint.last_encoded(),
                broken: &self.broken[broken_before..],
            });
        }
    }

    /// The run is over; `whole` unless it was cut short: then what it saw stands, but what was still to come is not lost.
    pub fn finish(&mut self, at: SimTime, view: &dyn View, whole: bool) -> Outcome {
        let figures = self.readers.monitor.finish(at, view, whole, &mut self.broken);
        let mut violations = std::mem::take(&mut self.broken);
        violations.sort_by_key(|violation| violation.at);
        let events = self.fingerprint.events();
        let (fingerprint, checkpoints) = std::mem::take(&mut self.fingerprint).finish();
        Outcome { fingerprint, checkpoints, events, violations, ..figures }
    }
}
