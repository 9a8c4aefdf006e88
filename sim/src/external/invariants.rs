//! The invariants that an external program has in addition to those of every program.

use super::event::{ProgramEvent, Step};
use super::settings::is_traced;
use crate::program::prelude::*;
use crate::recovery::{has_read_corruption, stored_state};

/// What a run without strace leaves untested.
pub const NOT_TESTED_WITHOUT_TRACE: &str = "Not tested without tracing: power failures, missing fsyncs, torn writes, crashes during a \
    request, and state outside the working directory.";

/// When each number was used, by sender and receiver.
#[derive(Default)]
pub struct NumberOnce(BTreeMap<(NodeId, NodeId, u64), SimTime>);

impl Judge for NumberOnce {
    const ID: &'static str = "exec/number-once";
    const STATES: &'static str = "A program that numbers its own packets never uses a number twice for one receiver, across crashes and restarts.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some((node, Step::Numbered { to, number })) = ProgramEvent::of(event) else { return };
        found.checked();
        if let Some(first) = self.0.insert((node, to, number), found.at) {
            let mut effects = found.view.effects(node, Life(0));
            effects.retain(|effect| effect.at >= first);
            let subject = ViolationSubject::new(node, format!("the counter of {node} for {to}"));
            let did = format!("used number {number} for {to} twice (t={first}, t={})", found.at);
            found.violated(subject.with_paths(&effects).with_crash(first), did);
        }
    }
}

#[derive(Default)]
pub struct NoExit {
    starts: u64,
}

impl Judge for NoExit {
    const ID: &'static str = "exec/no-exit";
    const STATES: &'static str = "Once it is ready, the program does not exit instead of answering, unless it started from data that a fault had corrupted.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        match ProgramEvent::of(event) {
            Some((_, Step::Started(_))) => self.starts += 1,
            Some((node, Step::Exited { status, was_ready: true, .. }))
                if !has_read_corruption(found.view, node) =>
            {
                found.violated(
                    stored_state(found.view, node),
                    format!("exited instead of answering ({status})"),
                );
            }
            _ => {}
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        let (kind, note) = if is_traced() { ("traced", "") } else { ("untraced", NOT_TESTED_WITHOUT_TRACE) };
        let starts = Figure::new("Program starts", "processes", Shape::Counts([(kind, self.starts)].into()));
        vec![("program_starts", Figure { note, ..starts })]
    }
}
