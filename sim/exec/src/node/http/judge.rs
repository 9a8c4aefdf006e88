//! Turns the [`History`] of a message or a forgery into its result, and decides whether `acted` works at all.
//!
//! One rule is elsewhere. The lines of a log have times and nodes, like the acts of any program, so
//! [`ActedOnce`](groundhog_core::program::ActedOnce) compares them.

use super::TIMED_OUT;
use super::history::{AttemptState, History, Moment};
use super::matching::Matching;
use groundhog_core::program::service_events::Fact;
use groundhog_core::program::{Accepted, Delivers, Judge};
use groundhog_core::units::SimTime;
use std::collections::BTreeMap;

/// The invariant that reports [`Fact::Lost`].
pub const NOT_LOST: &str = "exec/not-lost";

/// The coverage points that count the runs in which `acted` has named a message, and those in which it should have.
pub const MATCHED: &str = "acted-matched";
pub const UNMATCHED: &str = "acted-unmatched";

pub const NS_PER_MS: u64 = 1_000_000;

/// What the request file and the plan require.
#[derive(Clone, Copy)]
pub struct Rules {
    /// Whether the request file has statuses that promise an effect.
    pub is_acknowledged: bool,
    /// How long senders retry until they get one. `None` if they do not.
    pub retry_ms: Option<u64>,
    /// Whether a command lists the effects. The lines of a log have times, so `program/acted-once` compares those.
    pub is_listed: bool,
    /// The end of the last fault or stall.
    pub calm_since: SimTime,
    /// The time to commit the effect of an acknowledged message.
    pub recovery_ms: u64,
    /// How much longer a missing effect is awaited, to tell a late one from a lost one.
    pub overtime_ms: u64,
    pub may_be_late: bool,
    pub horizon_ms: Option<u64>,
    /// Whether the guarantee ends at a restart.
    pub may_forget: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum Verdict {
    /// The history does not decide it yet.
    Open,
    /// Its effect is missing, and is late from `due` on. At `until`, it is lost.
    Awaited {
        due: SimTime,
        until: SimTime,
    },
    /// It has taken effect in time, and no more often than it may.
    Done,
    Found(Fact),
}

pub fn judge(history: &History, rules: &Rules) -> Verdict {
    let effects = history.effects();
    if effects > 1 && rules.is_listed && !rules.may_repeat(history) {
        return Verdict::Found(Fact::Repeated(effects));
    }
    let timed_out = || needless_timeout(history, rules).map(|status| (status, 0));
    if let Some((status, limit_ms)) = history.given_up.or_else(timed_out) {
        let attempts = history.attempts.len() as u32;
        return Verdict::Found(Fact::NeverAcknowledged {
            attempts,
            status,
            limit_ms,
            has_effect: effects > 0,
        });
    }
    if effects > 0 {
        return lateness(history, rules).map_or(Verdict::Done, Verdict::Found);
    }
    let active_at = history.answers.last().map(|answer| answer.at).or(history.first_asked_at);
    let (Some(count), Some(active_at)) = (history.counts.last(), active_at) else {
        return Verdict::Open;
    };
    match count.moment {
        Moment::CutShort => return Verdict::Found(Fact::Excused),
        Moment::Settled if count.at >= active_at => {}
        Moment::Settled | Moment::Busy => return Verdict::Open,
    }
    if history.late_retry_at.is_some() {
        // The service has acknowledged it. If the effect stays missing, the sender retries early.
        let began_at = history.latest_attempt().began_at;
        let until = rules.end_of_wait(began_at);
        let awaited = Verdict::Awaited { due: rules.deadline(began_at), until };
        return if count.at < until { awaited } else { Verdict::Open };
    }
    let Some(promise) = history.promise() else {
        let is_refused = rules.retry_ms.is_none() && !history.answers.is_empty();
        return Verdict::Found(if is_refused { Fact::Refused } else { Fact::Excused });
    };
    if !rules.is_effect_owed(history) {
        return Verdict::Found(Fact::Excused);
    }
    let due = rules.deadline(promise.at);
    let until = rules.end_of_wait(promise.at);
    if count.at < until {
        Verdict::Awaited { due, until }
    } else if rules.judges_loss() {
        Verdict::Found(Fact::Lost {
            status: promise.status,
            waited_ms: (count.at.0 - promise.at.0) / NS_PER_MS,
        })
    } else {
        Verdict::Found(Fact::Refused)
    }
}

/// A forgery may have no effect at any count.
pub fn is_forgery_accepted(history: &History) -> bool {
    history.counts.iter().any(|count| count.effects > 0)
}

/// Whether `acted` has named a message in a run. `None` if it had no reason to.
pub fn has_acted_matched<'h>(
    matching: &Matching,
    mut histories: impl Iterator<Item = &'h History>,
    is_listed: bool,
) -> Option<bool> {
    let has_looked = !is_listed || histories.any(|history| !history.counts.is_empty());
    (matching.has_matched || (matching.has_success && has_looked)).then_some(matching.has_matched)
}

/// Whether runs with this coverage show only that `acted` is wrong: the service has acknowledged messages, no
/// effect was ever found, and each of the `violated` invariants follows from that. One run cannot tell that from a
/// service that has lost every message.
pub fn has_never_matched<'i>(
    coverage: &BTreeMap<&str, u64>,
    mut violated: impl Iterator<Item = &'i str>,
) -> bool {
    coverage.contains_key(UNMATCHED)
        && !coverage.contains_key(MATCHED)
        && violated.all(|invariant| [NOT_LOST, Accepted::ID, Delivers::ID].contains(&invariant))
}

/// [`TIMED_OUT`], if the only attempt of a sender that never retries has timed out after the faults.
fn needless_timeout(history: &History, rules: &Rules) -> Option<&'static str> {
    let attempt = history.latest_attempt();
    let has_timed_out =
        matches!(attempt.state, AttemptState::Answered(TIMED_OUT)) && history.promise().is_none();
    (has_timed_out && rules.retry_ms.is_none() && attempt.began_at > rules.calm_since).then_some(TIMED_OUT)
}

/// An effect is late only if a count has missed it when it was due.
fn lateness(history: &History, rules: &Rules) -> Option<Fact> {
    let promise = history.promise()?;
    let missed = history.counts.iter().rposition(|count| count.effects == 0)?;
    let found_at = history.counts[missed + 1].at;
    let is_late = history.counts[missed].at >= rules.deadline(promise.at) && rules.is_effect_owed(history);
    is_late.then(|| Fact::Late {
        status: promise.status,
        promised_at: promise.at,
        waited_ms: (found_at.0 - promise.at.0).div_ceil(NS_PER_MS),
        is_allowed: rules.may_be_late,
    })
}

impl Rules {
    /// The end of the recovery limit for something that began at `start`. The limit does not run during faults.
    pub fn deadline(&self, start: SimTime) -> SimTime {
        start.max(self.calm_since).plus_ns(self.recovery_ms * NS_PER_MS)
    }

    /// When a queue has had the time to redeliver a job that began at `start`.
    pub fn end_of_wait(&self, start: SimTime) -> SimTime {
        self.deadline(start).plus_ns(self.overtime_ms * NS_PER_MS)
    }

    /// With only a log, a success without a line may be the way in which a service refuses.
    pub const fn judges_loss(&self) -> bool {
        self.is_acknowledged || self.is_listed
    }

    /// Without `acknowledged`, a service only promises not to act twice, so a fault may lose its work in progress.
    pub fn is_effect_owed(&self, history: &History) -> bool {
        let last_fault_at = history.counts.last().and_then(|count| count.last_fault_at);
        history.promise().is_some() && (self.is_acknowledged || last_fault_at < history.first_asked_at)
    }

    /// Whether the service was allowed to act again on some copy. A count cannot tell which copy an effect is from.
    pub fn may_repeat(&self, history: &History) -> bool {
        let answered_at = history.answers.last().map(|answer| answer.at);
        let spans_restart = history.restarted_at.is_some_and(|at| Some(at) <= answered_at);
        (self.may_forget && spans_restart) || self.is_beyond_horizon(history)
    }

    fn is_beyond_horizon(&self, history: &History) -> bool {
        let (Some(horizon_ms), Some(first), Some(last)) =
            (self.horizon_ms, history.first_asked_at, history.answers.last())
        else {
            return false;
        };
        // Clocks report whole milliseconds, so a correct store can expire an id one early.
        last.at >= first.plus_ns((horizon_ms - 1) * NS_PER_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::super::history::{Answer, Attempt, Count};
    use super::*;
    use groundhog_core::units::NodeId;

    const RETRIED: Rules = Rules {
        is_acknowledged: true,
        retry_ms: Some(60_000),
        is_listed: true,
        calm_since: SimTime(0),
        recovery_ms: 60_000,
        overtime_ms: 100_000,
        may_be_late: true,
        horizon_ms: None,
        may_forget: false,
    };

    /// Reads facts of the form `SECOND:WHAT`. A number is a settled count, and the message is first asked at 1 s.
    fn history(facts: &str) -> History {
        let seconds = |count: u64| SimTime::from_us(count * 1_000_000);
        let mut history = History { first_asked_at: Some(seconds(1)), ..History::new(NodeId(0), SimTime(0)) };
        let mut last_fault_at = None;
        for (second, what) in facts.split(' ').map(|fact| fact.split_once(':').unwrap()) {
            let at = seconds(second.parse().unwrap());
            let answer = |status, is_promise| Answer { node: NodeId(0), status, at, is_promise };
            let count = |effects, moment| Count { at, effects, moment, last_fault_at };
            match what {
                "ok" => history.answers.push(answer("status-200", true)),
                "error" => history.answers.push(answer("status-409", false)),
                "gives-up" => history.given_up = Some(("status-409", 5_000)),
                "waits" => history.late_retry_at = Some(at),
                "timeout" => {
                    let state = AttemptState::Answered(TIMED_OUT);
                    history.attempts[0] = Attempt { target: NodeId(0), began_at: at, state };
                }
                "restart" => history.restarted_at = Some(at),
                "crash" => last_fault_at = Some(at),
                "busy" => history.counts.push(count(0, Moment::Busy)),
                "cut" => history.counts.push(count(0, Moment::CutShort)),
                effects => history.counts.push(count(effects.parse().unwrap(), Moment::Settled)),
            }
        }
        history
    }

    #[test]
    fn each_history_has_its_verdict() {
        let strict = Rules { may_be_late: false, ..RETRIED };
        let sent_once = Rules { retry_ms: None, ..RETRIED };
        let unretried = Rules { is_acknowledged: false, ..sent_once };
        let logged = Rules { is_listed: false, ..unretried };
        let stalled = Rules { calm_since: SimTime::from_us(100_000_000), ..RETRIED };
        let expiring = Rules { horizon_ms: Some(5_000), ..RETRIED };
        let forgetful = Rules { may_forget: true, ..RETRIED };
        for (rules, facts, expected) in [
            (RETRIED, "1:ok", "Open"),
            (RETRIED, "1:ok 2:1", "Done"),
            (RETRIED, "1:ok 2:2", "Repeated(2)"),
            (RETRIED, "1:error 2:gives-up 2:2", "Repeated(2)"),
            (expiring, "1:ok 3:ok 9:2", "Repeated(2)"),
            (expiring, "1:ok 8:ok 9:2", "Done"),
            (logged, "1:ok 2:2", "Done"),
            (RETRIED, "1:error 61:gives-up 61:busy", "limit_ms: 5000, has_effect: false"),
            (RETRIED, "1:error 61:gives-up 61:1", "has_effect: true"),
            (RETRIED, "1:ok 61:0", "Awaited"),
            (RETRIED, "1:ok 161:0", "Lost { status: \"status-200\", waited_ms: 160000 }"),
            (RETRIED, "1:ok 2:1 3:crash 161:0", "Lost"),
            (RETRIED, "1:ok 161:busy", "Open"),
            (RETRIED, "1:ok 9:cut", "Excused"),
            (stalled, "1:ok 161:0", "Awaited"),
            (RETRIED, "1:ok 60:0 70:1", "Done"),
            (RETRIED, "1:ok 61:0 91:1 95:1", "waited_ms: 90000, is_allowed: true"),
            (strict, "1:ok 61:0 91:1", "waited_ms: 90000, is_allowed: false"),
            (RETRIED, "1:error 900:waits 2:0", "Awaited"),
            (RETRIED, "1:error 900:waits 160:0", "Open"),
            (RETRIED, "1:ok 2:restart 3:ok 4:2", "Repeated(2)"),
            (forgetful, "1:ok 2:restart 3:ok 4:2", "Done"),
            (forgetful, "1:ok 2:ok 3:restart 4:2", "Repeated(2)"),
            (sent_once, "1:ok 2:crash 161:0", "Lost"),
            (sent_once, "1:error 2:0", "Refused"),
            (sent_once, "0:timeout 20:1", "Done"),
            (sent_once, "1:timeout 20:1", "NeverAcknowledged"),
            (unretried, "1:error 2:1", "Done"),
            (unretried, "1:crash 2:0", "Excused"),
            (unretried, "1:error 2:0", "Refused"),
            (unretried, "1:error 2:0 3:error", "Open"),
            (unretried, "0:crash 1:ok 161:0", "Lost"),
            (unretried, "1:ok 2:crash 3:0", "Excused"),
            (logged, "1:ok 161:0", "Refused"),
        ] {
            let verdict = format!("{:?}", judge(&history(facts), &rules));
            assert!(verdict.contains(expected), "{facts}: {verdict}");
        }
    }
}
