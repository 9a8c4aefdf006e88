//! The invariants that an external program has in addition to those of every program.

use crate::boot::event::{ProgramEvent, Step};
use crate::command::settings::is_traced;
use groundhog_core::program::prelude::*;
use groundhog_core::world::liveness::{has_read_corruption, stored_state_subject};

/// What a run without strace leaves untested.
pub const NOT_TESTED_WITHOUT_TRACE: &str = "Not tested without tracing: power failures, missing fsyncs, torn writes, crashes during a \
    request, and attempts to reach an outside server.";

/// A packet number of one sender for one receiver.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PacketNumber {
    from: NodeId,
    to: NodeId,
    number: u64,
}

/// Checks that a sender never reuses a packet number.
#[derive(Default)]
pub struct NumberOnce {
    last_used_at: SortedMap<PacketNumber, SimTime>,
}

impl Judge for NumberOnce {
    const ID: &'static str = "exec/number-once";
    const STATES: &'static str = "A program that numbers its own packets never uses a number twice for one receiver, across crashes and restarts.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some((node, Step::Numbered { to, number })) = ProgramEvent::node_and_step(event) else { return };
        found.checked();
        let previous_use = self.last_used_at.insert(PacketNumber { from: node, to, number }, found.at);
        if let Some(first_at) = previous_use {
            // What faults did to the sender's files, and its latest crash, can explain the reuse only if they
            // came after the first use.
            let mut effects = found.view.effects(node, Life(0));
            effects.retain(|effect| effect.at >= first_at);
            let subject = ViolationSubject::new(node, format!("the counter of {node} for {to}"));
            let description = format!("used number {number} for {to} twice (t={first_at}, t={})", found.at);
            found.violation_about(subject.with_paths(&effects).with_crash(first_at), description);
        }
    }
}

/// Checks that a ready program keeps running, and counts how often it was started.
#[derive(Default)]
pub struct NoExit {
    starts: u64,
    /// The exits that are no violation, by their excuse.
    excused_exits: BTreeMap<&'static str, u64>,
}

impl Judge for NoExit {
    const ID: &'static str = "exec/no-exit";
    const STATES: &'static str = "Once it is ready, the program answers each request instead of exiting. It may exit after a disk error, if it started from data that a fault had corrupted, if the request had a malformed signature, or if its reply was lost although it has not declared lossy_replies.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        match ProgramEvent::node_and_step(event) {
            Some((_, Step::Started(_))) => self.starts += 1,
            Some((_, Step::Exited { excuse: Some(excuse), .. })) => {
                *self.excused_exits.entry(excuse.id()).or_default() += 1;
            }
            // A program may exit if its data is corrupt.
            Some((node, Step::Exited { status, was_ready: true, .. }))
                if !has_read_corruption(found.view, node) =>
            {
                found.violation_about(
                    stored_state_subject(found.view, node),
                    format!("exited instead of answering ({status})"),
                );
            }
            _ => {}
        }
    }

    /// Reports the metric `program_starts`, with a warning if tracing is off.
    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        let (kind, note) = if is_traced() { ("traced", "") } else { ("untraced", NOT_TESTED_WITHOUT_TRACE) };
        let starts = Figure::new("Program starts", "processes", Shape::Counts([(kind, self.starts)].into()));
        let mut figures = vec![("program_starts", Figure { note, ..starts })];
        if !self.excused_exits.is_empty() {
            let exits = Shape::Counts(std::mem::take(&mut self.excused_exits));
            figures.push(("exits", Figure::new("Exits that are no violation", "processes", exits)));
        }
        figures
    }
}
