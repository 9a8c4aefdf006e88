//! Checks `recovery/delivers`, by sending new messages in rounds on each route that has not been served.
//!
//! A route that is refused without a [`Reason`] must be served within the first rounds. Any other is retried until
//! every lifetime has passed, and then the final rounds decide. The links are perfect by then, so chance is never a
//! reason.

use super::extra_messages::{ExtraMessage, Purpose};
use super::{FailedRetry, MAX_WAIT_MS, Reason, Symptom, has_hidden_state, stored_state_subject};
use crate::invariants::of_world::DELIVERS;
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::ledger::subject::ViolationSubject;
use crate::metrics::WITHHELD;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{MessageId, NodeId, Route, SimTime};
use crate::words::{counted, round_time};
use crate::world::timeline::QueueEntry;
use crate::world::{World, end};
use std::cell::RefCell;

const SECOND_NS: u64 = 1_000_000_000;

/// The waits after the first rounds.
const SHORT_WAITS_NS: [u64; 3] = [SECOND_NS / 100, SECOND_NS / 10, 10 * SECOND_NS];

/// Two waits for every lifetime follow, because the retry between them can leave an entry behind.
const FIRST_FINAL_ROUND: usize = SHORT_WAITS_NS.len() + 2;

/// A node may notice a past fault only when it next uses its disk, and then refuses that message and the next.
const DECISIVE_ROUNDS: usize = 3;

/// A retry after a long wait can start a quarantine, which a node forgets if the next comes too late. So the pauses
/// of the final rounds double this often, unless they reach every lifetime earlier.
const MAX_DOUBLINGS: usize = 24;

/// The longest wait for the last retries, if a disk, a processor or a link is still busy: a year.
const MAX_BUSY_NS: u64 = 365 * 86_400 * SECOND_NS;

/// A program's own timers can make a long wait expensive, so that for its clock ends after this many polls.
const MAX_POLLS_FOR_CLOCK: u64 = 20_000;

/// An observation through which a program's checker adds advice and causes to a violation.
pub(crate) struct RefusalReport {
    pub reason: &'static str,
    pub text: RefCell<String>,
    pub subject: RefCell<ViolationSubject>,
}

#[derive(Clone, Copy)]
struct Failure {
    at: SimTime,
    node: NodeId,
    symptom: Symptom,
    reason: Option<Reason>,
}

/// How much a failure reveals. The highest one decides a route.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Loss,
    Refusal,
    Explained,
}

impl Failure {
    const fn evidence(self) -> Evidence {
        match (self.reason, self.symptom) {
            (None, Symptom::Lost(_)) => Evidence::Loss,
            (None, Symptom::Refused(_)) => Evidence::Refusal,
            (Some(_), _) => Evidence::Explained,
        }
    }
}

struct Series {
    repeats: MessageId,
    sent: u64,
    /// The retries that were refused without a reason since the last one that had a reason.
    refused: SortedSet<MessageId>,
    /// The refusals that had no reason, or only a temporary one.
    unexplained: SortedSet<(MessageId, &'static str)>,
    /// Whether a refusal that should be temporary has come after every lifetime.
    has_lapsed: bool,
    /// What decides the route. The final rounds begin without it.
    failure: Option<Failure>,
}

impl Series {
    fn is_overdue(&self) -> bool {
        self.refused.len() >= DECISIVE_ROUNDS
    }

    fn reason(&self) -> Option<Reason> {
        self.failure?.reason
    }

    fn takes_part_in(&self, round: usize, has_doubled: bool) -> bool {
        let may_be_quarantined = self.has_lapsed && self.reason().is_none() && has_doubled;
        !self.is_overdue() && (round < FIRST_FINAL_ROUND + DECISIVE_ROUNDS || may_be_quarantined)
    }
}

#[derive(Default)]
pub(super) struct Retries {
    began_at: SimTime,
    lifetimes_ns: u64,
    unserved: SortedMap<Route, Series>,
    next_round: usize,
    /// The routes that the current round has yet to retry.
    due: Vec<Route>,
    rounds_ended_at: Option<SimTime>,
    /// The run's polls when the wait for a clock began.
    polls_before_clock_wait: Option<u64>,
    /// The nodes that have served a retry. The final rounds begin with none.
    pub serving: SortedSet<NodeId>,
    /// The node, the reason and the sender of each refusal. The final rounds begin with none.
    pub refusals: SortedSet<(NodeId, &'static str, NodeId)>,
}

impl Retries {
    const fn is_final(&self) -> bool {
        self.next_round > FIRST_FINAL_ROUND
    }

    fn begin_round(&mut self) {
        let round = self.next_round;
        let has_doubled = self.doubled_pause_ns().is_some();
        self.next_round += 1;
        if round == FIRST_FINAL_ROUND {
            self.serving.clear();
            self.refusals.clear();
        }
        for (route, series) in
            self.unserved.iter_mut().filter(|(_, series)| series.takes_part_in(round, has_doubled))
        {
            if round == FIRST_FINAL_ROUND {
                series.failure = None;
            }
            self.due.push(*route);
        }
    }

    /// The time from a retry to the next. Later rounds are spread out, so that their own load is no cause of refusals.
    fn pause_ns(&self) -> u64 {
        match (SHORT_WAITS_NS.get(self.next_round - 1), self.due.is_empty()) {
            (Some(_), false) => 0,
            (Some(&wait_ns), true) => wait_ns,
            (None, true) if !self.is_final() => self.lifetimes_ns,
            (None, true) => self.doubled_pause_ns().unwrap_or(SECOND_NS),
            (None, false) => SECOND_NS,
        }
    }

    fn doubled_pause_ns(&self) -> Option<u64> {
        let doublings =
            self.next_round.checked_sub(FIRST_FINAL_ROUND + 1).filter(|count| *count <= MAX_DOUBLINGS)?;
        Some(SECOND_NS << doublings).filter(|pause_ns| *pause_ns <= self.lifetimes_ns)
    }

    /// Whether a violation is likely, so that a timeline should show the retries.
    fn is_suspicious(&self) -> bool {
        let is_late = self.next_round > FIRST_FINAL_ROUND + 1;
        self.unserved
            .values()
            .any(|series| !series.refused.is_empty() || (is_late && series.reason().is_none()))
    }
}

impl World {
    pub(super) fn begin_retries(&mut self) {
        self.links.network.make_perfect();
        // The three long waits together give a program as much time as its backlog has had.
        let settle_ns = (self.plan.end_us - self.plan.quiesce_us).saturating_mul(1_000);
        let mut lifetimes_ns = settle_ns.max(end::MIN_TIMEOUT_NS) / 3;
        if !has_hidden_state(&self.plan) {
            lifetimes_ns = lifetimes_ns.max(self.every_lifetime_ns());
        }
        let mut retries = Retries { began_at: self.now(), lifetimes_ns, ..Retries::default() };
        for (route, traffic) in self.liveness.routes.sorted() {
            let Some(is_served) = traffic.is_served(&self.plan) else { continue };
            let unready = [route.from, route.to].into_iter().filter(|node| !self.is_ready(*node));
            // Only a lack of space ends by itself.
            let obstacle =
                unready.map(|node| self.reason_to_be_unready(node)).find(|why| *why != Some(Reason::NoSpace));
            match obstacle {
                _ if is_served => self.liveness.count(DELIVERS, None),
                Some(Some(reason)) => self.liveness.count(DELIVERS, Some(reason)),
                // `recovery/ready` has reported that node.
                Some(None) => {}
                None => {
                    let series = Series {
                        repeats: traffic.latest,
                        sent: 0,
                        has_lapsed: false,
                        refused: SortedSet::new(),
                        unexplained: SortedSet::new(),
                        failure: None,
                    };
                    retries.unserved.insert(route, series);
                }
            }
        }
        self.liveness.retries = Some(retries);
        self.continue_retries();
    }

    /// Sends the next retry, waits for the last ones, or judges the routes.
    pub(in crate::world) fn continue_retries(&mut self) {
        let now = self.now();
        if let Some(wait_ns) = self.wait_for_clock_ns() {
            return self.timeline.schedule(now.plus_ns(wait_ns), QueueEntry::Retry);
        }
        let Some(retries) = &mut self.liveness.retries else { return };
        if retries.unserved.is_empty() {
            return self.end_retries();
        }
        if retries.due.is_empty() {
            retries.begin_round();
            if retries.is_suspicious() {
                self.ledger.unmute_sink();
            }
        }
        let Some(route) = retries.due.pop() else {
            let waited_ns = now.0 - retries.rounds_ended_at.get_or_insert(now).0;
            if waited_ns > 0 && (!self.timeline.is_hardware_busy() || waited_ns > MAX_BUSY_NS) {
                return self.end_retries();
            }
            return self
                .timeline
                .schedule(now.plus_ns(retries.lifetimes_ns.max(waited_ns)), QueueEntry::Retry);
        };
        self.timeline.schedule(now.plus_ns(retries.pause_ns()), QueueEntry::Retry);
        if let Some(series) = retries.unserved.get(&route) {
            let original = series.repeats;
            self.send_extra(Purpose::Retry, original, route);
        }
    }

    /// How much longer the long waits are put off, because a clock that is ahead excuses a route. Those of a built-in
    /// protection include that time.
    fn wait_for_clock_ns(&mut self) -> Option<u64> {
        let retries = self.liveness.retries.as_ref()?;
        if !has_hidden_state(&self.plan)
            || retries.next_round != SHORT_WAITS_NS.len()
            || !retries.due.is_empty()
        {
            return None;
        }
        let mut excused =
            retries.unserved.iter().filter(|(_, series)| series.reason() == Some(Reason::Clock));
        let is_ahead = excused.any(|(route, series)| {
            series
                .failure
                .is_some_and(|failure| self.likely_reason(route.from, failure.node) == Some(Reason::Clock))
        });
        let waited_ns = self.now().0 - retries.began_at.0;
        let polls = self.tasks.ready.polls();
        let polls_before = *self.liveness.retries.as_mut()?.polls_before_clock_wait.get_or_insert(polls);
        let is_affordable = polls - polls_before < MAX_POLLS_FOR_CLOCK && waited_ns < MAX_WAIT_MS * 1_000_000;
        (is_ahead && is_affordable).then_some(waited_ns / 2)
    }

    pub(super) fn follow_retries(&mut self, event: &Event<'_>) {
        let Some(retries) = &mut self.liveness.retries else { return };
        let route_of = |message| Some(self.liveness.extra_messages.get(message)?.route);
        match *event {
            Event::Intended { message, .. } if let Some(route) = route_of(message) => {
                retries.unserved.get_mut(&route).expect("only an unserved route is retried").sent += 1;
            }
            Event::NotSent { message, node, cause: LossCause::REFUSED } => {
                self.record_failure(message, Some(node), Symptom::Refused(WITHHELD));
            }
            Event::NotSent { message, cause, .. }
            | Event::FrameLost { message: Some(message), cause, .. } => {
                self.record_failure(message, None, Symptom::Lost(cause));
            }
            // An overtaken copy may be refused for that alone, so only the first one counts.
            Event::Seen { event }
                if let Some((message, reason)) = event.refused()
                    && !event.is_overtaken() =>
            {
                self.record_failure(message, event.place().0, Symptom::Refused(reason));
            }
            Event::Seen { event } => {
                let Some(route) = event.dispatched().and_then(route_of) else { return };
                retries.serving.extend(event.place().0);
                if retries.unserved.remove(&route).is_none() {
                    return;
                }
                if retries.unserved.is_empty() {
                    // The wait lets a second dispatch show.
                    self.timeline.schedule(self.now().plus_ns(SHORT_WAITS_NS[0]), QueueEntry::Retry);
                }
                self.liveness.count(DELIVERS, None);
            }
            _ => {}
        }
    }

    fn record_failure(&mut self, message: MessageId, refuser: Option<NodeId>, symptom: Symptom) {
        let retries = self.liveness.retries.as_ref().expect("the retries are in progress");
        let Some(ExtraMessage { route, sent_at, .. }) = self.liveness.extra_messages.get(message) else {
            return;
        };
        let Route { from, to, .. } = route;
        let retry = FailedRetry { message, from, to, sent_at, node: refuser.unwrap_or(to), symptom };
        let (node, mut reason) = self.reason_to_fail(&retry).unzip();
        let has_lapsed =
            reason.take_if(|reason| *reason == Reason::Temporary && retries.is_final()).is_some();
        let failure = Failure { at: self.now(), node: node.unwrap_or(retry.node), symptom, reason };

        let retries = self.liveness.retries.as_mut().expect("the retries are in progress");
        let is_final = retries.is_final();
        let Some(series) = retries.unserved.get_mut(&route) else { return };
        if let Symptom::Refused(refusal) = symptom {
            retries.refusals.insert((retry.node, refusal, from));
            match reason {
                None | Some(Reason::Temporary) => _ = series.unexplained.insert((message, refusal)),
                // A late copy that has really expired does not explain why the first was refused as expired.
                Some(Reason::Settings) if series.unexplained.contains(&(message, refusal)) => return,
                Some(_) => {}
            }
        }
        match failure.evidence() {
            Evidence::Refusal if has_lapsed => series.has_lapsed = true,
            Evidence::Refusal => _ = series.refused.insert(message),
            Evidence::Explained => series.refused.clear(),
            Evidence::Loss => {}
        }
        // Before the final rounds, the reason of an earlier retry may have lapsed.
        let supersedes = !is_final && failure.evidence() == Evidence::Refusal;
        if supersedes || series.failure.is_none_or(|earlier| earlier.evidence() < failure.evidence()) {
            series.failure = Some(failure);
        }
    }

    fn end_retries(&mut self) {
        let Retries { unserved, began_at, .. } =
            self.liveness.retries.take().expect("the retries are in progress");
        for (route, series) in unserved {
            // A node that lacked space when the retries began may get far enough to read damaged data only later.
            let is_kept_down = |node: &NodeId| {
                !self.is_ready(*node) && self.reason_to_be_unready(*node) == Some(Reason::Damaged)
            };
            match series.failure {
                // A third-party protection need not implement `send_probe`.
                _ if series.sent == 0 => self.liveness.count(DELIVERS, Some(Reason::Settings)),
                Some(Failure { node, reason: Some(reason), .. }) => self.liveness.excuse_route(node, reason),
                // Mail waits for its receiver to start, so nothing fails.
                None if self.liveness.recovery.node(route.to).lacks_space_to_start() => {
                    self.liveness.excuse_route(route.to, Reason::NoSpace);
                }
                _ if let Some(node) = [route.from, route.to].into_iter().find(is_kept_down) => {
                    self.liveness.excuse_route(node, Reason::Damaged);
                }
                _ => self.report_unserved(route, &series, began_at),
            }
        }
        match self.liveness.rest {
            Some(_) => {
                self.timeline.schedule(self.now().plus_ns(self.every_lifetime_ns()), QueueEntry::Visit)
            }
            None => self.end.has_come = true,
        }
    }

    fn report_unserved(&mut self, Route { from, to, .. }: Route, series: &Series, began_at: SimTime) {
        let (at, node) = series.failure.map_or((self.now(), to), |failure| (failure.at, failure.node));
        let mut subject = stored_state_subject(&self.view(), node);
        let fate = match series.failure.map(|failure| failure.symptom) {
            None => "never decided".to_owned(),
            Some(Symptom::Lost(cause)) => format!("lost ({})", cause.id()),
            Some(Symptom::Refused(reason)) => {
                let refuser = if node == to { String::new() } else { format!(" by {node}") };
                let text = format!("refused as {reason}{refuser}").into();
                let report = RefusalReport { reason, text, subject: subject.into() };
                if has_hidden_state(&self.plan) {
                    self.observe(node, &report);
                }
                subject = report.subject.into_inner();
                report.text.into_inner()
            }
        };
        let sent = counted(series.sent, "new message");
        let period = round_time(at.as_us() - began_at.as_us());
        let saw = format!(
            "{to} acted on none of {sent} from {from} in {period} after all faults had ended: they were {fate}"
        );
        self.report_violation(DELIVERS, at, subject, saw);
    }
}
