//! The small cases that have only the message of an [`Incident`], with its copy and the faults that it met.

use super::*;
use crate::command::ExternalProgram;
use crate::command::request_file::RequestFile;
use crate::diagnosis::evidence::Incident;
use crate::diagnosis::record::Decision;
use groundhog_core::plan::{Fault, When};
use groundhog_core::program::attacks::holds::Hold;
use groundhog_core::program::{RecordedPacket, ReplayMode};
use groundhog_core::units::SimTime;

/// A longer time between two requests may be what the failure needs, as with an expiry.
const LONG_GAP_US: u64 = 10 * PAUSE_US;

const MAX_HOLDS: usize = 8;

/// When each node gets the packet in a case.
#[derive(Clone, Copy)]
pub struct Arrivals {
    pub original_us: u64,
    /// The node that gets a copy, and the time.
    pub copy: Option<(NodeId, u64)>,
}

pub struct CaseBuilder<'a> {
    pub plan: &'a Plan,
    pub outcome: &'a Outcome,
    pub incident: Incident,
    pub diagnosis: &'a Diagnosis,
    /// The time from the arrival of a packet until the program has finished with it, with a margin.
    pub request_us: u64,
    /// The action that sent the message, and its burst.
    pub send: &'a Action,
    pub burst: Burst,
}

impl<'a> CaseBuilder<'a> {
    /// `None` unless the message is from an ordinary burst, or from a drill that met a race or a loss.
    pub fn new(
        plan: &'a Plan,
        outcome: &'a Outcome,
        incident: Incident,
        diagnosis: &'a Diagnosis,
    ) -> Option<Self> {
        let send = plan.actions.iter().find(|action| action.id == incident.message.action)?;
        let burst = match send.act.read().ok()? {
            Act::Send(burst) => burst,
            Act::Probe { to } | Act::Jobs { to, .. } | Act::Stall { to, .. } | Act::Hold(Hold { to, .. })
                if incident.is_overlap() || !diagnosis.story.is_empty() =>
            {
                Burst::new(to, 1, 0, 0)
            }
            _ => return None,
        };
        // Whole pauses keep the times of a case round.
        let request_us = PAUSE_US + diagnosis.usual_request_us * 2 / PAUSE_US * PAUSE_US;
        Some(Self { plan, outcome, incident, diagnosis, request_us, send, burst })
    }

    /// The cases for a message that was accepted twice. Those without a race or a fault come first, so that a
    /// minimal case has one only if it was needed.
    pub fn repetition_cases(&self, earlier: Decision) -> Vec<Plan> {
        let observed = self.observed_arrivals(earlier);
        let mut cases = vec![self.plain_replay(earlier)];
        if self.diagnosis.was_retried_late {
            cases.splice(..0, self.late_retry(earlier));
        }
        if self.diagnosis.had_repeated_header {
            cases.splice(..0, self.retry(earlier, 0));
        }
        cases.push(self.repeated_replay(earlier));
        cases.extend(self.holds());
        cases.extend(self.struck_work());
        if self.diagnosis.was_altered {
            cases.extend(self.altered_replays(earlier));
        }
        cases.extend(self.crashes_between(earlier, Some(self.copy_target(earlier))));
        if !self.incident.is_overlap() {
            cases.extend(self.interruptions(Some(self.copy_target(earlier))));
        }
        let is_long_gap = self.incident.violating.asked_at.as_us() > earlier.at.as_us() + LONG_GAP_US;
        let without_faults = without_faults(self.case(observed, Vec::new()));
        let with_faults = self.cases_with_faults(observed);
        if self.incident.is_overlap() {
            cases.extend(self.races(earlier));
            cases.extend(self.interruptions(Some(self.copy_target(earlier))));
            cases.extend(with_faults);
            cases.extend(with_several_seeds(without_faults));
        } else {
            if is_long_gap {
                cases.push(without_faults);
            }
            cases.extend(with_faults);
        }
        cases.push(self.with_original_attacks());
        cases
    }

    /// The cases for a message that was refused or lost.
    pub fn refusal_cases(&self) -> Vec<Plan> {
        let arrivals = Arrivals { original_us: self.incident.violating.asked_at.as_us(), copy: None };
        let alone = without_faults(self.case(arrivals, Vec::new()));
        let mut cases = vec![alone.clone()];
        if self.plan.actions.iter().any(|action| matches!(action.act.read(), Ok(Act::Alter { .. }))) {
            cases.extend(with_attack(&alone, |to| Act::Alter { to, order: Order::Before }));
        }
        if self.diagnosis.story.is_empty() {
            return cases;
        }
        if self.diagnosis.was_forged {
            cases.extend(with_forgeries(&alone, 0));
        }
        cases.extend(self.struck_work());
        cases.extend(self.interruptions(None));
        cases.extend(self.crashes_between(self.incident.violating, None));
        cases.push(self.with_original_attacks());
        cases
    }

    pub fn plain_replay(&self, earlier: Decision) -> Plan {
        let original_us = earlier.asked_at.as_us();
        let copy = Some((self.copy_target(earlier), original_us + self.request_us));
        without_faults(self.case(Arrivals { original_us, copy }, Vec::new()))
    }

    pub fn repeated_replay(&self, earlier: Decision) -> Plan {
        let mut case = self.plain_replay(earlier);
        let replay = case.actions[1].clone();
        case.actions.push(Action { id: ActionId(2), at_us: replay.at_us + self.request_us, ..replay });
        case.end_us += self.request_us;
        case
    }

    fn late_retry(&self, earlier: Decision) -> Option<Plan> {
        let after_us = self.plan.actions.iter().find_map(|action| match action.act.read() {
            Ok(Act::Retry { after_us, .. }) => Some(after_us),
            _ => None,
        })?;
        self.retry(earlier, after_us)
    }

    /// The message loses its acknowledgement.
    fn retry(&self, earlier: Decision, after_us: u64) -> Option<Plan> {
        let arrivals = Arrivals { original_us: earlier.asked_at.as_us(), copy: None };
        with_attack(&without_faults(self.case(arrivals, Vec::new())), |to| Act::Retry { to, after_us })
    }

    fn altered_replays(&self, earlier: Decision) -> Vec<Plan> {
        let latest = ReplaySelection::latest(1);
        let spellings = ExternalProgram::http().map_or(&[][..], RequestFile::other_spellings);
        let respelled =
            spellings.iter().map(|&spelling| ReplaySelection { spelling: Some(spelling), ..latest });
        let case = |selection| {
            let mut case = self.plain_replay(earlier);
            case.actions[1].node = self.burst.to;
            case.actions[1].act = Entry::of(&Act::ReplayAccepted(selection));
            case
        };
        [ReplaySelection { altered: true, ..latest }].into_iter().chain(respelled).map(case).collect()
    }

    /// If the message was held: that hold alone. A new connection makes more calls, so later ones are tried too.
    fn holds(&self) -> Vec<Plan> {
        let Ok(Act::Hold(hold)) = self.send.act.read() else { return Vec::new() };
        let (held_call, copy_call) = hold.calls_of(self.incident.message.ordinal);
        let case = |call| {
            let calls = Hold { first_call: call, last_call: call, ..hold };
            let act = Entry::of(&Act::Hold(Hold {
                first_copy_call: copy_call,
                last_copy_call: copy_call,
                ..calls
            }));
            let actions = vec![Action { at_us: PAUSE_US, act, ..self.send.clone() }];
            ended_at(without_faults(Plan { actions, ..self.plan.clone() }), 2 * PAUSE_US)
        };
        (held_call..=hold.last_call).take(MAX_HOLDS).map(case).collect()
    }

    /// The message in a race. The observed times seldom make one, because an idle node answers sooner.
    fn races(&self, earlier: Decision) -> Vec<Plan> {
        let (to, target) = (self.burst.to, self.copy_target(earlier));
        let case = self.plain_replay(earlier);
        let send = &case.actions[0];
        let stages = if target == to { 0..1 } else { 0..3 };
        let race = |after_calls| {
            let act = Entry::of(&Act::Race { to, target, after_calls });
            let actions = vec![Action { act, ..send.clone() }, Action { id: ActionId(1), ..send.clone() }];
            Plan { actions, ..case.clone() }
        };
        stages.map(race).collect()
    }

    /// The message, then the blamed crash, and then a replay to `copy_target`, with a pause between each.
    fn crashes_between(&self, first: Decision, copy_target: Option<NodeId>) -> Vec<Plan> {
        let blamed = self.diagnosis.blamed_crashes.first().or(self.diagnosis.suspect_crash.as_ref());
        let Some(fault) = self.plan.faults.iter().find(|fault| Some(&fault.id) == blamed) else {
            return Vec::new();
        };
        let FaultKind::Crash { down_us, .. } = fault.kind else { return Vec::new() };
        let original_us = first.asked_at.as_us();
        // A lost message may have been waiting for work in the background, which a pause would let finish.
        let crash_us =
            match (copy_target, self.outcome.fault_spans.iter().find(|span| span.fault == fault.id)) {
                (None, Some(span)) => span.from.as_us().clamp(original_us, original_us + self.request_us),
                _ => original_us + self.request_us,
            };
        let restarted_us = crash_us + down_us + PAUSE_US;
        let copy = copy_target.map(|target| (target, restarted_us));
        let mut case = without_faults(self.case(Arrivals { original_us, copy }, Vec::new()));
        case.faults.push(Fault { at: When::Time { us: crash_us }, until_us: None, ..fault.clone() });
        case.end_us = case.end_us.max(restarted_us);
        if case.protection.server(&case).is_some()
            && let Some(replay) = case.actions.get(1).cloned()
        {
            // A replica may refuse the first replay, because only then does it find its connection broken.
            case.actions.push(Action { id: ActionId(2), at_us: replay.at_us + LONG_GAP_US, ..replay });
            case.end_us += LONG_GAP_US;
        }
        case.quiesce_us = case.end_us;
        let mut cases = Vec::new();
        if copy_target.is_none() {
            // An idle service finishes its background work sooner than it did in the run.
            let mut at_once = case.clone();
            at_once.faults[0].at = When::Time { us: crash_us.min(first.at.as_us() + 1) };
            cases.push(at_once);
        }
        cases.extend(with_several_seeds(case));
        cases
    }

    /// The cases with the faults that the requests can have met: first without those of clocks, which seldom
    /// matter, and then with them.
    fn cases_with_faults(&self, arrivals: Arrivals) -> Vec<Plan> {
        let faults = self.faults_since(SimTime::from_us(arrivals.original_us));
        let mut other_faults = faults.clone();
        other_faults.retain(|fault| !matches!(fault.kind, FaultKind::Clock { .. }));
        let mut cases = Vec::new();
        if !other_faults.is_empty() {
            cases.push(self.case(arrivals, other_faults));
        }
        cases.push(self.case(arrivals, faults));
        cases
    }

    /// The faults that were in effect at some time from `start` to the violation. A crash is set to its
    /// observed time, because its trigger counts operations that the case no longer has.
    fn faults_since(&self, start: SimTime) -> Vec<Fault> {
        let mut faults = Vec::new();
        for fault in &self.plan.faults {
            let Some(span) = self.outcome.fault_spans.iter().find(|span| span.fault == fault.id) else {
                continue;
            };
            // The error of a clock outlasts the step that caused it.
            let has_ended = span.until < start && !matches!(fault.kind, FaultKind::Clock { .. });
            if has_ended || span.from > self.incident.violating.at {
                continue;
            }
            faults.push(match fault.kind {
                FaultKind::Crash { .. } => {
                    Fault { at: When::Time { us: span.from.as_us() }, until_us: None, ..fault.clone() }
                }
                _ => fault.clone(),
            });
        }
        faults
    }

    fn observed_arrivals(&self, earlier: Decision) -> Arrivals {
        let times_us = [earlier.asked_at.as_us(), self.incident.violating.asked_at.as_us()];
        let original_us = times_us[0].min(times_us[1]);
        // The attacker needs the original to have been sent.
        let copy_us = times_us[0].max(times_us[1]).max(original_us + 1);
        Arrivals { original_us, copy: Some((self.copy_target(earlier), copy_us)) }
    }

    /// The node that accepted the message besides its receiver, or else the receiver.
    fn copy_target(&self, earlier: Decision) -> NodeId {
        let violating = self.incident.violating.node;
        if violating == self.burst.to { earlier.node } else { violating }
    }

    fn latency_us(&self, a: NodeId, b: NodeId) -> Option<u64> {
        let link = self.plan.links.iter().find(|link| (link.a, link.b) == (a.min(b), a.max(b)))?;
        Some(link.latency_us)
    }

    /// A plan in which only the message and its copy arrive, at these times.
    pub fn case(&self, arrivals: Arrivals, faults: Vec<Fault>) -> Plan {
        let to = self.burst.to;
        // If another node gets the copy, it can send the message too, which saves a node.
        let other_node = arrivals.copy.map(|(target, _)| target).filter(|target| *target != to);
        let from = other_node.filter(|node| self.latency_us(*node, to).is_some()).unwrap_or(self.send.node);
        let departure_us = |from, to, arrival_us: u64| {
            arrival_us.saturating_sub(self.latency_us(from, to).unwrap_or_default())
        };
        let send = Action {
            id: ActionId(0),
            at_us: departure_us(from, to, arrivals.original_us),
            node: from,
            act: Entry::of(&Act::Send(Burst { count: 1, ..self.burst })),
        };
        let mut actions = vec![send];
        let mut last_arrival_us = arrivals.original_us;
        if let Some((target, arrival_us)) = arrivals.copy {
            let (attacker, act) = if target == to {
                let packet = RecordedPacket { from, to, number: 0, manner: ReplayMode::Plain };
                (from, Entry::of(&Act::Replay(packet)))
            } else {
                let attacker = if from == target { to } else { from };
                (attacker, Entry::of(&Act::Redirect { from, to, number: 0, target }))
            };
            let at_us = departure_us(attacker, target, arrival_us);
            actions.push(Action { id: ActionId(1), at_us, node: attacker, act });
            last_arrival_us = arrival_us;
        }
        // A fault may have to last as long as the request that met it.
        let last_us = if faults.is_empty() { last_arrival_us } else { self.incident.violating.at.as_us() };
        let end_us = last_us.max(last_arrival_us) + PAUSE_US;
        let mut case = Plan { actions, faults, ..self.plan.clone() };
        for link in &mut case.links {
            link.jitter_us = 0;
        }
        case.crashes.recent_replays = 0;
        ended_at(case, end_us)
    }

    /// The message with every fault and every attack that was armed when it was sent or later. This covers
    /// copies that a plain replay cannot imitate, such as altered ones and retries.
    fn with_original_attacks(&self) -> Plan {
        let offset_us = self.burst.every_us.saturating_mul(self.incident.message.ordinal.into());
        let sent_us = self.send.at_us.saturating_add(offset_us);
        let violated_us = self.incident.violating.at.as_us();
        let act = Entry::of(&Act::Send(Burst { count: 1, ..self.burst }));
        let mut case = self.plan.clone();
        case.faults = self.faults_since(SimTime::from_us(sent_us));
        case.actions.retain(|action| {
            let sends_messages = action.act.common().count > 0;
            action.id == self.send.id || (!sends_messages && (sent_us..=violated_us).contains(&action.at_us))
        });
        for action in case.actions.iter_mut().filter(|action| action.id == self.send.id) {
            *action = Action { at_us: sent_us, act: act.clone(), ..*action };
        }
        ended_at(case, violated_us + PAUSE_US)
    }
}
