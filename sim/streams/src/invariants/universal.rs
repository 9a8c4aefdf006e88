//! Adapts `engine/no-panic` and `engine/no-thread` to streams.
//!
//! Every protection has these two invariants, and they implement the general `Invariant` trait. The wrapper
//! passes them the world's events and forwards their violations.

use super::prelude::*;
use groundhog_core::invariants::Invariant;

/// Wraps a protection-independent invariant as a monitor.
#[derive(Default)]
pub(crate) struct UniversalMonitor<I>(pub I);

impl<I: Invariant> Monitor for UniversalMonitor<I> {
    reads!(World { Booted Panicked ThreadStarted });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        // Each boot counts as one checked case.
        if let Event::World(World::Booted { .. }) = event {
            findings.checked();
        }
        let mut violations = Vec::new();
        if let Event::World(event) = event {
            self.0.event(now.at, event, now.view, &mut violations);
        }
        for violation in violations {
            findings.violation(violation.node, violation.saw);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::Ledger;
    use groundhog_core::ledger::actor::Task;

    #[test]
    fn panics_and_threads_violate_their_invariants_but_a_crash_does_not() {
        let task = Task::Program { does: "sender", of: "control", peer: None };
        for (id, expected) in [
            ("engine/no-panic", "a task of node 2 panicked in boot 1: a window with no top"),
            (
                "engine/no-thread",
                "an operating-system thread was started by task `sender of control`, in boot 1",
            ),
        ] {
            let mut ledger = Ledger::checking(id, Ledger::plan());
            let node = NodeId(2);
            // The node crashes and starts boot 1, which must add no violation.
            ledger.restarted(node.0);
            let life = ledger.life(node.0);
            // An arbitrary panic message.
            let message = "a window with no top";
            ledger.event(&Event::World(World::Panicked { node, life, message }));
            ledger.event(&Event::World(World::ThreadStarted { node, life, task }));
            // Each invariant sees both events, and reports only its own.
            assert_eq!(ledger.finish(), [expected]);
        }
    }
}
