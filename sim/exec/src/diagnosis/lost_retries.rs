//! Decides by experiment whether a program has lost a retry because it marked a message that it failed to store.
//!
//! Each experiment repeats the run up to the refusal, and ends the faults there. A mark is proved if the program
//! answers the retry as it answers a true duplicate, accepts it after a restart, and does not accept it after any
//! wait. A store that has stopped fails the first test, a write that has landed the second, and a lease the third.

use super::experiment::{record_of, without_later_actions};
use super::record::{ACCEPTED, Record, Request};
use crate::protocol::UNSPECIFIED_REASON;
use groundhog_core::figures::{Figure, Shape};
use groundhog_core::invariants::Explanation;
use groundhog_core::outcome::{Cut, Outcome, Violation};
use groundhog_core::plan::{Action, Death, Entry, Fault, FaultKind, Plan, When};
use groundhog_core::program::attacks::ReplaySelection;
use groundhog_core::program::service::{horizon_ms, may_forget};
use groundhog_core::program::{Accepted, Act, Burst, CHALLENGE, Judge, LostRetry};
use groundhog_core::units::{ActionId, FaultId, MessageId, REPLAYED};
use groundhog_core::untested::UNJUDGED_LOSSES;
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Each retry takes up to four runs, so only the first ones of a run are judged.
const MAX_JUDGED: usize = 4;

/// One new message is not enough, because only a part of a store may have stopped.
const NEW_MESSAGES: u32 = 8;

/// Without a reason, only a refused new message shows that a part has stopped, and that part may be one of dozens.
const NEW_MESSAGES_WITHOUT_REASON: u32 = 256;

/// The number of new messages that get duplicates. Two show which parts of a reply depend on the message.
const DUPLICATED: u32 = 2;

/// The longest wait for a back-off or a lease to end. Each earlier wait is a quarter of the next.
const LONGEST_WAIT_US: u64 = 16 * 60 * 1_000_000;
const EARLIER_WAITS: u32 = 5;

/// The time between two packets of an experiment, besides the jitter that could reorder them.
const PAUSE_US: u64 = 50_000;

#[derive(PartialEq)]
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
        "{node} refused the retry of message {name} as {why}, like a duplicate, although it had failed to store \
         that message ({proof}) and never acted on it; a failed write must not leave the message marked as seen"
    );
    Violation { invariant: Accepted::ID, at: *at, node: Some(node), saw }
}

/// Whether `request` got the same answer as `duplicates`, apart from the ids and times that differ among their replies.
fn is_answered_like(request: &Request, duplicates: &[&Request]) -> bool {
    let words = |request: &Request| -> Vec<String> {
        let reply = request.reply.as_ref().map(ToString::to_string).unwrap_or_default();
        reply.split(|character: char| !character.is_alphanumeric()).map(str::to_owned).collect()
    };
    let own = words(request);
    let others: Vec<Vec<String>> = duplicates.iter().copied().map(words).collect();
    let fits = |(index, word): (usize, &String)| {
        let varies = others.iter().any(|other| other[index] != others[0][index]);
        *word == others[0][index] || (varies && word.contains(char::is_numeric))
    };
    !duplicates.is_empty()
        && duplicates.iter().all(|duplicate| duplicate.answer() == request.answer())
        && others.iter().all(|other| other.len() == own.len())
        && own.iter().enumerate().all(fits)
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
        let at_first = self.compare_with_duplicates(NEW_MESSAGES, stop);
        if at_first == Judgement::Recovers {
            return at_first;
        }
        if !self.retry.are_files_unchanged && !self.accepts_after_restart(stop) {
            return Judgement::Unknown;
        }
        match (at_first, self.accepts_after_waiting(stop)) {
            (Judgement::Unknown, Some(true)) => Judgement::Recovers,
            (Judgement::MarkedOnly, Some(false)) if self.retry.why == UNSPECIFIED_REASON => {
                self.compare_with_duplicates(NEW_MESSAGES_WITHOUT_REASON, stop)
            }
            (Judgement::MarkedOnly, Some(false)) => Judgement::MarkedOnly,
            // A refusal that looks like that of a duplicate and ends may be a lease, or a mark that expires.
            _ => Judgement::Unknown,
        }
    }

    /// Hands the program the retry before and after `count` new messages, some of which are retried and replayed.
    fn compare_with_duplicates(&self, count: u32, stop: &Arc<AtomicBool>) -> Judgement {
        let LostRetry { message, at, packet, .. } = *self.retry;
        let mut plan = self.start.clone();
        self.add_action(&mut plan, self.cut_us, &Act::Replay(packet));
        let retry = Act::Retry { to: packet.to, after_us: self.interval_us };
        for _ in 0..DUPLICATED {
            self.add_action(&mut plan, self.cut_us, &retry);
        }
        let action = self.add_messages(&mut plan, self.cut_us, count);
        let replay_us = self.cut_us + self.interval_us * u64::from(count);
        let selection = ReplaySelection::latest(DUPLICATED);
        self.add_action(&mut plan, replay_us, &Act::ReplayAccepted(selection));
        plan.actions.last_mut().expect("an action was just added").node = packet.to;
        let Some(record) = self.finish(plan, replay_us, stop) else { return Judgement::Unknown };
        if record.has_accepted(message) {
            return Judgement::Recovers;
        }
        let copies = record.requests.iter().filter(|request| {
            request.message == message && request.copy == REPLAYED && request.asked_at > at
        });
        let refusals: Vec<&Request> = self.find_refusal(&record).into_iter().chain(copies).collect();
        // A program may answer the replay of a packet in one way, and the retry of a message in another.
        let (replays, retries): (Vec<&Request>, Vec<&Request>) = record
            .requests
            .iter()
            .filter(|request| request.message.action == action && request.copy > 0)
            .filter(|request| request.answer().is_some_and(|answer| ![ACCEPTED, CHALLENGE].contains(&answer)))
            .partition(|request| request.copy == REPLAYED);
        let is_duplicate =
            |refusal: &&Request| is_answered_like(refusal, &replays) || is_answered_like(refusal, &retries);
        let is_proved = refusals.len() > 2
            && refusals.iter().all(is_duplicate)
            && (0..count).all(|ordinal| record.has_accepted(MessageId { action, ordinal }))
            && !record.crashes.iter().any(|crash| crash.node == packet.to && crash.at >= at);
        if is_proved { Judgement::MarkedOnly } else { Judgement::Unknown }
    }

    /// Hands the program only the retry, at growing intervals. New messages could make it too old for a window.
    fn accepts_after_waiting(&self, stop: &Arc<AtomicBool>) -> Option<bool> {
        // At the horizon, a mark expires too.
        let limit_us = horizon_ms(&self.start).map_or(u64::MAX, |horizon_ms| horizon_ms * 1_000 / 4 * 3);
        // A stored record that expires must not look like one that only the restart has removed.
        let longest_us = limit_us.min(LONGEST_WAIT_US).max(self.restart_wait_us());
        let mut plan = self.start.clone();
        for power in (1..=EARLIER_WAITS).rev() {
            let at_us = self.cut_us + longest_us / 4_u64.pow(power);
            self.add_action(&mut plan, at_us, &Act::Replay(self.retry.packet));
        }
        Some(self.finish(plan, self.cut_us + longest_us, stop)?.has_accepted(self.retry.message))
    }

    fn restart_wait_us(&self) -> u64 {
        self.interval_us * u64::from(NEW_MESSAGES)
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
        plan.faults.push(Fault::new(id, When::Time { us: self.cut_us }, kind, None));
        let record = self.finish(plan, self.cut_us + self.restart_wait_us(), stop);
        record.is_some_and(|record| record.has_accepted(self.retry.message))
    }

    /// Ends `plan` with a copy of the retry at `copy_us`, and runs it. Returns `None` unless it repeats the refusal.
    fn finish(&self, mut plan: Plan, copy_us: u64, stop: &Arc<AtomicBool>) -> Option<Record> {
        self.add_action(&mut plan, copy_us, &Act::Replay(self.retry.packet));
        // A run waits for a message, but not for a copy.
        plan.end_us = copy_us + self.interval_us;
        self.add_messages(&mut plan, copy_us + self.interval_us, 1);
        record_of(plan, stop).filter(|record| self.find_refusal(record).is_some())
    }

    fn find_refusal<'r>(&self, record: &'r Record) -> Option<&'r Request> {
        let LostRetry { message, why, at, .. } = *self.retry;
        record.requests.iter().find(|request| {
            request.message == message
                && request.answer() == Some(why)
                && request.end.is_some_and(|(answered_at, _)| answered_at == at)
        })
    }

    fn add_messages(&self, plan: &mut Plan, at_us: u64, count: u32) -> ActionId {
        let burst = Burst::new(self.retry.packet.to, count, self.interval_us, 16);
        self.add_action(plan, at_us, &Act::Send(burst))
    }

    fn add_action(&self, plan: &mut Plan, at_us: u64, act: &impl Serialize) -> ActionId {
        let id = ActionId(plan.actions.last().map_or(0, |action| action.id.0 + 1));
        plan.actions.push(Action { id, at_us, node: self.retry.packet.from, act: Entry::of(act) });
        id
    }
}
