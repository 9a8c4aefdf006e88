//! Decides by experiment whether a program has lost a retry because it marked a message that it failed to store.
//!
//! Each experiment repeats the run up to the refusal, and ends the faults there. The first restarts the process: if
//! it then accepts the retry, the message was not stored. The second shows whether the old process keeps refusing
//! the retry while it accepts new messages, which one that has stopped does not.

use super::experiment::{record_of, without_later_actions};
use super::record::Record;
use crate::figures::{Figure, Shape};
use crate::invariants::Explanation;
use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::{Action, Death, Entry, Fault, FaultKind, Plan, When};
use crate::program::service::may_forget;
use crate::program::{Accepted, Act, Burst, Judge, LostRetry};
use crate::units::{ActionId, FaultId, MessageId, REPLAYED};
use crate::untested::UNJUDGED_LOSSES;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Each retry takes up to two runs, so only the first ones of a run are judged.
const MAX_JUDGED: usize = 4;

/// One new message is not enough, because only a part of a store may have stopped.
const NEW_MESSAGES: u32 = 8;

/// The time between two packets of an experiment, besides the jitter that could reorder them.
const PAUSE_US: u64 = 50_000;

enum Judgement {
    /// The program accepts the retry once the faults have ended.
    Recovers,
    MarkedOnly,
    Unknown,
}

/// Adds to the `outcome` of a pass either a violation, whose explanation it returns, or the number of losses that
/// could not be judged.
pub fn judge_lost_retries(
    plan: &Plan,
    retries: &[LostRetry],
    stop: &Arc<AtomicBool>,
    outcome: &mut Outcome,
) -> Option<Explanation> {
    if retries.is_empty() || !outcome.has_passed() {
        return None;
    }
    let mut unjudged = retries.len() as u64;
    for retry in retries.iter().take(MAX_JUDGED) {
        match Experiments::new(plan, outcome, retry).judge(stop) {
            Judgement::Recovers => unjudged -= 1,
            Judgement::MarkedOnly => {
                outcome.violations.push(violation(retry));
                return Some(Explanation::new(format!("message {}", retry.message), Vec::new()));
            }
            Judgement::Unknown if stop.load(Ordering::Relaxed) => {
                outcome.cut = Some(Cut::Interrupted);
                return None;
            }
            Judgement::Unknown => {}
        }
    }
    if unjudged > 0 {
        let counts = Shape::Counts([("messages", unjudged)].into());
        let figure = Figure::new("Lost messages that could not be judged", "messages", counts);
        outcome.figures.insert(UNJUDGED_LOSSES, figure);
    }
    None
}

fn violation(retry: &LostRetry) -> Violation {
    let LostRetry { name, why, at, packet, .. } = retry;
    let node = packet.to;
    let proof = if retry.are_files_unchanged {
        "its files are unchanged"
    } else {
        "it accepts the retry if restarted"
    };
    let saw = format!(
        "{node} refused the retry of message {name} as {why}, although it had failed to store that message \
         ({proof}) and never acted on it; a failed write must not leave the message marked as seen"
    );
    Violation { invariant: Accepted::ID, at: *at, node: Some(node), saw }
}

struct Experiments<'a> {
    retry: &'a LostRetry,
    /// The plan up to the refusal.
    start: Plan,
    /// The first instant after the refusal.
    cut_us: u64,
    interval_us: u64,
}

impl<'a> Experiments<'a> {
    fn new(plan: &Plan, outcome: &Outcome, retry: &'a LostRetry) -> Self {
        let cut_us = retry.at.as_us() + 1;
        let mut start = without_later_actions(plan, retry.at.as_us());
        start.quiesce_us = cut_us + 1;
        start.faults.retain(|fault| match (&fault.kind, fault.at) {
            // A crash that still waits for its trigger would strike when the faults end.
            (FaultKind::Crash { .. }, _) => {
                outcome.fault_spans.iter().any(|span| span.fault == fault.id && span.from <= retry.at)
            }
            (_, When::Time { us }) => us < cut_us,
            _ => true,
        });
        for fault in &mut start.faults {
            fault.until_us = fault.until_us.map(|until_us| until_us.min(cut_us));
        }
        start.drop_unused_triggers();
        let jitter_us = plan.links.iter().map(|link| link.jitter_us).max().unwrap_or(0);
        Self { retry, start, cut_us, interval_us: PAUSE_US + jitter_us }
    }

    fn judge(&self, stop: &Arc<AtomicBool>) -> Judgement {
        if !self.retry.are_files_unchanged && !self.accepts_after_restart(stop) {
            return Judgement::Unknown;
        }
        let mut plan = self.start.clone();
        self.add_action(&mut plan, self.cut_us, &Act::Replay(self.retry.packet));
        let new_messages = self.add_messages(&mut plan, self.cut_us, NEW_MESSAGES);
        let Some(record) = self.finish(plan, stop) else { return Judgement::Unknown };
        if record.has_accepted(self.retry.message) {
            Judgement::Recovers
        } else if self.refuses_only_retry(&record, new_messages) {
            Judgement::MarkedOnly
        } else {
            Judgement::Unknown
        }
    }

    /// Whether the same process accepted all new messages, and refused the retry as before on both sides of them.
    fn refuses_only_retry(&self, record: &Record, new_messages: ActionId) -> bool {
        let LostRetry { message, why, at, packet, .. } = *self.retry;
        let refusals = record.requests.iter().filter(|request| {
            request.message == message
                && request.copy == REPLAYED
                && request.asked_at > at
                && request.answer() == Some(why)
        });
        refusals.count() >= 2
            && (0..NEW_MESSAGES)
                .all(|ordinal| record.has_accepted(MessageId { action: new_messages, ordinal }))
            && !record.crashes.iter().any(|crash| crash.node == packet.to && crash.at >= at)
    }

    fn accepts_after_restart(&self, stop: &Arc<AtomicBool>) -> bool {
        // Such a program also accepts a message that it has stored.
        if may_forget(&self.start) {
            return false;
        }
        let mut plan = self.start.clone();
        let id = FaultId(plan.faults.iter().map(|fault| fault.id.0 + 1).max().unwrap_or(0));
        // A power failure could undo a write that has landed.
        let death = Death::Process;
        let kind = FaultKind::Crash { node: self.retry.packet.to, death, down_us: 1, survivors: None };
        plan.faults.push(Fault { id, at: When::Time { us: self.cut_us }, kind, until_us: None });
        self.finish(plan, stop).is_some_and(|record| record.has_accepted(self.retry.message))
    }

    /// Ends `plan` with a copy of the retry and runs it. Returns `None` unless it repeats the refusal.
    fn finish(&self, mut plan: Plan, stop: &Arc<AtomicBool>) -> Option<Record> {
        let LostRetry { message, why, at, packet, .. } = *self.retry;
        // Both experiments use this time, so that a record which expires cannot make them differ.
        let copy_us = self.cut_us + self.interval_us * u64::from(NEW_MESSAGES);
        self.add_action(&mut plan, copy_us, &Act::Replay(packet));
        // A run waits for a message, but not for a copy.
        plan.end_us = copy_us + self.interval_us;
        self.add_messages(&mut plan, copy_us + self.interval_us, 1);
        let record = record_of(plan, stop)?;
        let is_repeated = record.requests.iter().any(|request| {
            request.message == message
                && request.answer() == Some(why)
                && request.end.is_some_and(|(answered_at, _)| answered_at == at)
        });
        is_repeated.then_some(record)
    }

    fn add_messages(&self, plan: &mut Plan, at_us: u64, count: u32) -> ActionId {
        let burst = Burst { to: self.retry.packet.to, count, every_us: self.interval_us, bytes: 16 };
        self.add_action(plan, at_us, &Act::Send(burst))
    }

    fn add_action(&self, plan: &mut Plan, at_us: u64, act: &Act) -> ActionId {
        let id = ActionId(plan.actions.last().map_or(0, |action| action.id.0 + 1));
        plan.actions.push(Action { id, at_us, node: self.retry.packet.from, act: Entry::of(act) });
        id
    }
}
