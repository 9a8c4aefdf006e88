//! The invariants that apply to every protection: node code neither panics nor starts a thread.

use super::{About, Invariant, InvariantKind, View};
use crate::cases::CaseCounts;
use crate::ledger::event::Event;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::outcome::Violation;
use crate::units::SimTime;

/// Wraps [`NoPanic`] or [`NoThread`] to count its cases. Each boot is one case.
#[derive(Default)]
#[doc(hidden)]
pub struct PerBoot<I> {
    invariant: I,
    boots: u64,
}

impl<I: Invariant> Invariant for PerBoot<I> {
    fn about(&self) -> &'static About {
        self.invariant.about()
    }

    fn event_kinds(&self) -> EventMask {
        event_kinds![Booted, Panicked, ThreadStarted]
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, violations: &mut Vec<Violation>) {
        if matches!(event, Event::Booted { .. }) {
            self.boots += 1;
        }
        self.invariant.event(at, event, view, violations);
    }

    fn cases(&self) -> Option<CaseCounts> {
        Some(CaseCounts::new(self.boots, 0))
    }
}

/// Checks that no task of a node panics.
#[derive(Default)]
#[doc(hidden)]
pub struct NoPanic;

impl NoPanic {
    /// Its id and statement.
    pub const ABOUT: About = About {
        id: "engine/no-panic",
        kind: InvariantKind::Outcome,
        states: "No task of a node panics: the engine returns errors instead.",
    };
}

impl Invariant for NoPanic {
    fn about(&self) -> &'static About {
        &Self::ABOUT
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, _: &dyn View, violations: &mut Vec<Violation>) {
        if let Event::Panicked { node, life, message } = event {
            let description = format!("a task of {node} panicked in boot {}: {message}", life.0);
            violations.push(Violation { invariant: Self::ABOUT.id, at, node: Some(*node), saw: description });
        }
    }
}

/// Checks that no task of a node starts a thread.
#[derive(Default)]
#[doc(hidden)]
pub struct NoThread;

impl NoThread {
    /// Its id and statement.
    pub const ABOUT: About = About {
        id: "engine/no-thread",
        kind: InvariantKind::Outcome,
        states: "No task of a node starts an operating-system thread, because a run with threads cannot be repeated from its \
                 seed.",
    };
}

impl Invariant for NoThread {
    fn about(&self) -> &'static About {
        &Self::ABOUT
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, _: &dyn View, violations: &mut Vec<Violation>) {
        if let Event::ThreadStarted { node, life, task } = event {
            let description =
                format!("an operating-system thread was started by task `{task}`, in boot {}", life.0);
            violations.push(Violation { invariant: Self::ABOUT.id, at, node: Some(*node), saw: description });
        }
    }
}
