//! Runs one experiment, and records what became of its messages.

use super::bench::Bench;
use super::experiment::Experiment;
use crate::invariants::InvariantSelection;
use crate::ledger::LedgerOptions;
use crate::ledger::event::Event;
use crate::ledger::observer::Line;
use crate::program::service_events::{Fact, Finding, Response};
use crate::program::{CHALLENGE, NodeEvent};
use crate::run::{RunError, RunOptions, run};
use crate::units::{ActionId, MessageId, REPLAYED};
use crate::untested::Topic;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// Task polls for each unit of work. This bounds a Rust program whose timers never rest.
const POLLS_PER_WORK: u64 = 250;

#[derive(Clone, Copy, Default)]
pub(super) struct MessageRecord {
    sent_us: u64,
    /// The time until its first answer other than a challenge.
    pub latency_us: Option<u64>,
    pub challenges: u64,
    /// The reason of that answer, or its status. `None` for a plain acceptance.
    pub answer: Option<&'static str>,
    pub effects: u64,
    /// Whether a count did not find its effect.
    pub is_missing: bool,
    /// The time and the reason or status of the answer to its replay.
    replay: Option<(u64, Option<&'static str>)>,
}

impl MessageRecord {
    pub const fn has_effect(&self) -> bool {
        self.effects > 0 && !self.is_missing
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplayResult {
    Accepted,
    Refused,
    /// The run does not show it.
    Unknown,
}

#[derive(Default)]
pub(super) struct Observations {
    /// The originals in order, and then the message that closes the experiment.
    messages: Vec<MessageRecord>,
    /// The numbers of originals in the first action, and in all of them.
    burst: usize,
    original_count: usize,
    /// The work since the first message.
    pub work: u64,
    has_accepted_replay: bool,
    has_late_effects: bool,
    /// Whether some expiry may follow a clock that is not simulated.
    pub has_real_clock: bool,
    pub error: Option<RunError>,
}

impl Observations {
    /// Runs until a replay is accepted, the work exceeds `budget`, or the caller sets `stop`.
    pub fn of(bench: &Bench, experiment: &Experiment, budget: u64, stop: &Arc<AtomicBool>) -> Self {
        if stop.load(Ordering::Relaxed) {
            return Self::default();
        }
        let shared = Arc::new(Mutex::new(Self {
            burst: experiment.burst as usize,
            original_count: experiment.originals_before(u64::MAX),
            has_late_effects: bench.has_late_effects,
            ..Self::default()
        }));
        let mut options = RunOptions { poll_budget: budget * POLLS_PER_WORK, ..RunOptions::default() };
        let recorded = Arc::clone(&shared);
        let callers_stop = Arc::clone(stop);
        let own_stop = Arc::clone(&options.stop);
        let plan = bench.plan(experiment);
        let protection = plan.protection;
        let sink = Box::new(move |line: &Line<'_>| {
            let mut seen = recorded.lock().expect("recording does not panic");
            seen.record(line.at.as_us(), line.event);
            if !seen.messages.is_empty() {
                seen.work += protection.work_of(line.event);
            }
            if seen.has_accepted_replay || seen.work > budget || callers_stop.load(Ordering::Relaxed) {
                own_stop.store(true, Ordering::Relaxed);
            }
        });
        options.ledger =
            LedgerOptions { invariants: InvariantSelection::None, unhashed: true, sink: Some(sink) };
        let result = run(&plan, options);
        let mut seen = std::mem::take(&mut *shared.lock().expect("recording does not panic"));
        match result {
            Ok(outcome) => {
                let tested = outcome.tested();
                let real_clocks = [Topic::RealClock, Topic::IgnoredClock, Topic::OutsideServer];
                seen.has_real_clock = real_clocks.into_iter().any(|topic| tested.is_ruled_out(topic));
            }
            Err(error) => {
                // An aborted run has not counted the effects.
                if bench.has_late_effects {
                    seen.messages.clear();
                }
                seen.error = Some(error);
            }
        }
        seen
    }

    /// `None` for a message that a liveness check has added to an action.
    fn message(
        &mut self,
        MessageId { action: ActionId(action), ordinal }: MessageId,
    ) -> Option<&mut MessageRecord> {
        let index = match (action as usize, ordinal as usize) {
            (0, ordinal) if ordinal < self.burst => ordinal,
            (action @ 1.., 0) => self.burst + action - 1,
            _ => return None,
        };
        self.messages.resize(self.messages.len().max(index + 1), MessageRecord::default());
        self.messages.get_mut(index)
    }

    fn record(&mut self, at_us: u64, event: &Event<'_>) {
        if let Event::Intended { message, .. } = *event
            && let Some(record) = self.message(message)
        {
            record.sent_us = at_us;
        }
        if let Some(Finding { message, fact, .. }) = event.seen::<Finding>()
            && let Some(record) = self.message(message)
        {
            match fact {
                Fact::Repeated(effects) => record.effects = effects,
                _ => record.is_missing = fact.is_absence(),
            }
        }
        let decision = event.seen::<NodeEvent>();
        if let Some(NodeEvent::Acted { message, .. }) = decision
            && let Some(record) = self.message(message)
        {
            record.effects += 1;
        }
        let (message, copy, answer) = match (event.seen::<Response>(), decision) {
            (Some(Response { message, copy, status, .. }), _) => (message, copy, Some(status)),
            (None, Some(NodeEvent::Refused { message, copy, why, .. })) => (message, copy, Some(why)),
            // Only the response of a service answers a request.
            (None, Some(NodeEvent::Acted { message, copy, .. })) if !self.has_late_effects => {
                (message, copy, None)
            }
            _ => return,
        };
        let Some(record) = self.message(message) else { return };
        if copy == REPLAYED {
            record.replay = Some((at_us, answer));
            let is_repeated = record.effects > 1;
            self.has_accepted_replay |= is_repeated;
        } else if answer == Some(CHALLENGE) {
            record.challenges += 1;
        } else if record.latency_us.is_none() {
            record.latency_us = Some(at_us - record.sent_us);
            record.answer = answer;
        }
    }

    /// The originals that were sent.
    pub fn originals(&self) -> &[MessageRecord] {
        &self.messages[..self.messages.len().min(self.original_count)]
    }

    /// What became of the replay of the original at this index.
    pub fn replay_of(&self, index: usize) -> ReplayResult {
        let Some(record) = self.originals().get(index) else { return ReplayResult::Unknown };
        let Some((at_us, answer)) = record.replay else { return ReplayResult::Unknown };
        // A service that answers as it did to the original may have queued a job. The effect of a later message
        // shows that its worker has got past that.
        let is_overtaken =
            || self.messages.iter().rev().any(|later| later.sent_us >= at_us && later.has_effect());
        if record.effects > 1 {
            ReplayResult::Accepted
        } else if record.has_effect() && (answer != record.answer || is_overtaken()) {
            ReplayResult::Refused
        } else {
            ReplayResult::Unknown
        }
    }
}
