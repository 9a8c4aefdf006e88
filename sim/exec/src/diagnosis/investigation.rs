//! Finds the crashes behind a violation, what they lost, and the files that they left.
//!
//! An [`Investigation`] reads the timeline of a run, one [`Line`] per event. It keeps a [`Record`] of the requests
//! and calls, and a [`History`] of each node's files. At the first violation, the [`narrator`] and the history of
//! the violating node make a [`Diagnosis`].
//!
//! Only a crash of a shared server can lose the state of its replicas, so their acceptances are also added to
//! the server's history, which explains them.

use super::acceptances::{causes_without_server_crash, describe_own_timeout, describe_repetition};
use super::evidence::{Diagnosis, Incident};
use super::history::History;
use super::invariants::NoExit;
use super::narrator::{self, Narration};
use super::packets::{describe_lost_reply, describe_wrap};
use super::record::{Acceptance, Crash, Decision, Record, ServerUse};
use super::service_invariants::Acknowledged;
use super::shared_key::SharedKey;
use super::story::Story;
use crate::boot::event::{ProgramEvent, Step};
use crate::command::ExternalProgram;
use crate::command::request_file::{Acted, RequestFile};
use groundhog_core::invariants::of_world::READY;
use groundhog_core::ledger::LedgerOptions;
use groundhog_core::ledger::observer::Line;
use groundhog_core::outcome::Violation;
use groundhog_core::program::Delivers;
use groundhog_core::program::drills::StallManner;
use groundhog_core::program::prelude::*;
use groundhog_core::program::service_events::Finding;
use groundhog_core::run::{RunOptions, run};
use std::sync::{Arc, Mutex, PoisonError};

/// Collects the evidence for the first violation of each invariant from the lines of a run.
#[derive(Default)]
pub struct Investigation {
    /// The only invariant to investigate, or `None` for all.
    invariant: Option<String>,
    histories: SortedMap<NodeId, History>,
    record: Record,
    unmatched_sample: Vec<String>,
    /// The explanation of the server's latest exit, unless a replica has accepted a message since.
    server_exit: Option<Diagnosis>,
    /// The replica that was stalled, and since when.
    stall: Option<(NodeId, SimTime)>,
    /// The diagnosis of the first violation of each invariant.
    first_diagnoses: SortedMap<&'static str, Diagnosis>,
    /// When each invariant was first violated by a repetition that no crash explains.
    repeated_without_crash_at: SortedMap<&'static str, SimTime>,
}

/// What is known about the event that caused a violation.
struct ViolatingEvent {
    decision: Option<(MessageId, Decision)>,
    /// Whether that decision is an acceptance, and so the latest one of the record.
    is_acceptance: bool,
    finding: Option<Finding>,
}

impl Investigation {
    /// Starts an investigation of only the invariant with this id. Pass it every line of the run.
    pub fn new(invariant: &str) -> Self {
        Self { invariant: Some(invariant.to_owned()), ..Self::default() }
    }

    /// Processes the next line of the run's timeline.
    pub fn follow(&mut self, line: &Line<'_>) {
        let acceptance_count = self.record.acceptances.len();
        let decision = self.record.follow(line);
        let is_acceptance = self.record.acceptances.len() > acceptance_count;
        if let Some((_, Step::Unmatched(sample))) = ProgramEvent::node_and_step(line.event) {
            self.unmatched_sample = sample;
        }
        if let Some(node) = line.node {
            self.histories.entry(node).or_default().record_event(node, line);
        }
        if let Some(NodeEvent::Noted { node, what, .. }) = line.event.seen()
            && StallManner::is_beginning(what)
        {
            self.stall.get_or_insert((node, line.at));
        }
        if is_acceptance {
            self.record_at_server();
            self.server_exit = None;
        } else if let Some((node, Step::Exited { .. })) = ProgramEvent::node_and_step(line.event)
            && Some(node) == self.record.server
        {
            self.server_exit = Some(self.histories[&node].diagnose_server_exit());
        }
        let event = ViolatingEvent { decision, is_acceptance, finding: line.event.seen() };
        for violation in line.broken {
            if self.invariant.as_ref().is_none_or(|invariant| invariant == violation.invariant) {
                self.record_violation(violation, &event);
            }
        }
    }

    /// Adds the latest acceptance to the history of the server, whose disk holds the record of the message.
    fn record_at_server(&mut self) {
        let (Some(server), Some(acceptance)) = (self.record.server, self.record.acceptances.last()) else {
            return;
        };
        let unused = ServerUse::default();
        let server_use = acceptance.request.map_or(&unused, |index| &self.record.requests[index].server_use);
        self.histories.entry(server).or_default().record_replica_acceptance(acceptance.message, server_use);
    }

    fn record_violation(&mut self, violation: &Violation, event: &ViolatingEvent) {
        if !self.first_diagnoses.contains_key(&violation.invariant) {
            let mut diagnosis = self.diagnose_event(violation, event);
            diagnosis.wrap = event.decision.and_then(|(message, _)| describe_wrap(&self.record, message));
            self.first_diagnoses.insert(violation.invariant, diagnosis);
        }
        // The crashes of a replica do not matter, because its state is on the server.
        if !(event.is_acceptance && self.record.server.is_some())
            && self.history(violation).is_some_and(History::has_repeated_without_crash)
        {
            self.repeated_without_crash_at.entry(violation.invariant).or_insert(violation.at);
        }
    }

    fn diagnose_event(&self, violation: &Violation, event: &ViolatingEvent) -> Diagnosis {
        if let Some(diagnosis) = event.finding.and_then(|finding| self.diagnose_finding(finding, violation)) {
            return diagnosis;
        }
        let Some((message, violating)) = event.decision else { return self.diagnosis_at_node(violation) };
        let mut diagnosis = if event.is_acceptance {
            self.diagnose_acceptance(message, violation)
        } else {
            // A refusal can be judged late, at the decision of another node.
            let is_own = Some(violating.node) == violation.node;
            let incident = is_own.then_some(Incident { message, earlier: None, violating });
            let suspected_key = SharedKey::find(&self.record, message);
            let mut diagnosis = Diagnosis { incident, suspected_key, ..self.diagnosis_at_node(violation) };
            if violation.invariant == Acknowledged::ID {
                diagnosis.crashes.extend(describe_lost_reply(&self.record, message));
            }
            diagnosis
        };
        self.add_own_timeout(&mut diagnosis, message);
        diagnosis
    }

    /// Explains a violation at the latest acceptance, which is of `message`.
    fn diagnose_acceptance(&self, message: MessageId, violation: &Violation) -> Diagnosis {
        let record = &self.record;
        let latest = record.acceptances.len() - 1;
        let second = &record.acceptances[latest];
        let node = second.decision.node;
        let mut previous = record.acceptances_of(message).skip(1);
        // Unless the scope is `group`, only an acceptance by the same node is a violation.
        let by_same_node = previous.clone().find(|index| record.acceptances[*index].decision.node == node);
        let previous = previous.next();
        let at_server = previous.and_then(|index| self.diagnosis_at_server(index, latest, violation));
        let mut diagnosis = at_server.unwrap_or_else(|| self.diagnosis_at_node(violation));
        if Some(node) != violation.node {
            return diagnosis;
        }
        let earlier = by_same_node.or(previous).map(|index| record.acceptances[index].decision);
        if let Some(earlier) = earlier {
            if earlier.node != node && record.server.is_none() {
                let advice = format!(
                    "{} accepted it first, and the nodes share no storage without --server",
                    earlier.node
                );
                diagnosis = Diagnosis { crashes: vec![advice], is_only_advice: true, ..Diagnosis::default() };
            } else if record.may_race(earlier, second.decision) && !diagnosis.blames_race_or_fault() {
                let race = "the second request began before the first was answered, so look for a race";
                diagnosis = Diagnosis { crashes: vec![race.to_owned()], ..Diagnosis::default() };
            }
        }
        if let Some(index) = by_same_node.or(previous)
            && ExternalProgram::http().is_none()
        {
            self.compare_packets(&mut diagnosis, &record.acceptances[index], second);
        }
        diagnosis.repetition = by_same_node.and_then(|index| describe_repetition(record, index, latest));
        diagnosis.incident = Some(Incident { message, earlier, violating: second.decision });
        let is_logged = ExternalProgram::http().is_some_and(|file| matches!(file.acted, Acted::Log(_)));
        match Story::of(record, message) {
            Some(story) if is_logged => narrator::explain_second_line(diagnosis, &story, second),
            _ => diagnosis,
        }
    }

    /// Begins the cause with how two accepted packets differ. If that is enough to explain the second acceptance,
    /// drops the crashes that lost only the writes of other messages.
    fn compare_packets(&self, diagnosis: &mut Diagnosis, first: &Acceptance, second: &Acceptance) {
        let fields = |acceptance: &Acceptance| Some(self.record.requests[acceptance.request?].fields);
        let Some((earlier, later)) = fields(first).zip(fields(second)) else { return };
        let Some(difference) = earlier.describe_difference(later) else { return };
        let is_kept =
            self.record.server.is_none() && self.histories[&second.decision.node].has_kept_repeated_action();
        if earlier.has_other_identity(later) && is_kept && !diagnosis.blamed_crashes.is_empty() {
            *diagnosis = Diagnosis { lost: std::mem::take(&mut diagnosis.lost), ..Diagnosis::default() };
        }
        let lost_reply = describe_lost_reply(&self.record, second.message);
        diagnosis.is_only_advice = !diagnosis.blames_race_or_fault() && lost_reply.is_none();
        diagnosis.crashes.splice(..0, [difference].into_iter().chain(lost_reply));
    }

    /// Explains the verdict on a message to an HTTP service.
    fn diagnose_finding(&self, finding: Finding, violation: &Violation) -> Option<Diagnosis> {
        let is_log = matches!(ExternalProgram::http()?.acted, Acted::Log(_));
        let story = Story::of(&self.record, finding.message)?;
        let Narration { mut diagnosis, mut crash, server_use } =
            narrator::explain_verdict(&story, finding.fact, is_log);
        let is_innocent = |crash: &mut Crash| {
            Some(crash.node) == self.record.server && self.histories[&crash.node].has_kept(&server_use)
        };
        if crash.take_if(is_innocent).is_some() {
            diagnosis.crashes.clear();
        }
        let Some(crash) = crash else {
            self.add_own_timeout(&mut diagnosis, finding.message);
            if diagnosis.stderr.is_empty() {
                diagnosis.stderr = self.diagnosis_at_node(violation).stderr;
            }
            return Some(diagnosis);
        };
        let earlier_crashes =
            self.record.crashes.iter().filter(|other| other.node == crash.node && other.at < crash.at);
        let of_crash = self.histories.get(&crash.node)?.describe_crash(earlier_crashes.count());
        diagnosis.crashes.extend(of_crash.crashes);
        Some(Diagnosis {
            lost: of_crash.lost,
            files: of_crash.files,
            blamed_crashes: Vec::from_iter(crash.fault),
            ..diagnosis
        })
    }

    fn add_own_timeout(&self, diagnosis: &mut Diagnosis, message: MessageId) {
        if let Some(timeout) = describe_own_timeout(&self.record, message) {
            diagnosis.is_only_advice |= diagnosis.crashes.is_empty();
            diagnosis.has_evidence = true;
            diagnosis.crashes.insert(0, timeout);
        }
    }

    /// Explains two acceptances of a message by replicas, given their indices. `None` without a server.
    fn diagnosis_at_server(&self, first: usize, second: usize, violation: &Violation) -> Option<Diagnosis> {
        let history = self.histories.get(&self.record.server?)?;
        let [first, second] = [first, second].map(|index| &self.record.acceptances[index]);
        let causes = causes_without_server_crash(&self.record, first, second);
        if !causes.is_empty() {
            return Some(Diagnosis { crashes: causes, ..Diagnosis::default() });
        }
        let apart_us = second.decision.at.as_us() - first.decision.at.as_us();
        history.diagnose_replica_acceptance(apart_us, violation.invariant)
    }

    /// Explains `violation`, which must be the run's first of its invariant.
    pub fn conclude(&self, violation: &Violation) -> Diagnosis {
        // A violation that is found at the end of the run has no line.
        let first_diagnosis = self.first_diagnoses.get(&violation.invariant).cloned();
        let mut diagnosis = first_diagnosis.unwrap_or_else(|| self.diagnosis_at_node(violation));
        // No replica can work without its server, so a replica's log shows only the consequences.
        let is_outage = [READY.id, NoExit::ID, Acknowledged::ID, Delivers::ID].contains(&violation.invariant);
        if is_outage
            && violation.node != self.record.server
            && let Some(server_exit) = &self.server_exit
        {
            diagnosis = server_exit.clone();
        }
        diagnosis.usual_request_us = self.record.usual_request_us();
        diagnosis.has_only_tls_handshakes = self.record.has_seen_tls && self.record.acceptances.is_empty();
        diagnosis.unmatched_sample.clone_from(&self.unmatched_sample);
        diagnosis.stalled = self.stall.filter(|(_, began)| *began <= violation.at).map(|(node, _)| node);
        if let Some(repetition) = &mut diagnosis.repetition
            && let Some(advice) = ExternalProgram::http().and_then(RequestFile::cached_answer_advice)
        {
            *repetition += &format!("\n{advice}");
        }
        // The diagnosis blames a crash. If another repetition needed none, warn that durability is not the
        // only problem.
        if let Some(at) = self.repeated_without_crash_at.get(&violation.invariant)
            && !diagnosis.blamed_crashes.is_empty()
        {
            let sentence =
                format!("it also happened with no crash in between (t={at}), so no fsync would be enough");
            diagnosis.lost.insert(0, sentence.clone());
            diagnosis.crashes.insert(0, sentence);
        }
        diagnosis
    }

    fn history(&self, violation: &Violation) -> Option<&History> {
        self.histories.get(&violation.node?)
    }

    /// Explains a violation from the history of its node so far.
    fn diagnosis_at_node(&self, violation: &Violation) -> Diagnosis {
        self.history(violation).map(|history| history.diagnose(violation.invariant)).unwrap_or_default()
    }
}

/// Runs the plan again and explains its first violation of `invariant`. Returns `None` if the violation does
/// not recur.
pub fn diagnose(plan: &Plan, invariant: &str) -> Option<Diagnosis> {
    let investigation = Arc::new(Mutex::new(Investigation::new(invariant)));
    let shared = Arc::clone(&investigation);
    let sink =
        Box::new(move |line: &Line<'_>| shared.lock().unwrap_or_else(PoisonError::into_inner).follow(line));
    let ledger = LedgerOptions { sink: Some(sink), ..LedgerOptions::default() };
    let outcome = run(plan, RunOptions { ledger, ..RunOptions::default() }).ok()?;
    let violation = outcome.violations.iter().find(|violation| violation.invariant == invariant)?;
    Some(investigation.lock().unwrap_or_else(PoisonError::into_inner).conclude(violation))
}
