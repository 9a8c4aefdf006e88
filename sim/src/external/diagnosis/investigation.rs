//! Finds the crashes behind a violation, what they lost, and the files that they left.
//!
//! An [`Investigation`] reads the timeline of a run, one [`Line`] per event, and keeps a [`History`] for each
//! node. At the first violation, it asks the history of the violating node for a [`Diagnosis`].
//!
//! Only a crash of a shared server can lose the state of its replicas, so their acceptances are also added to
//! the server's history, which explains them.

use super::effects::{self, Account};
use super::evidence::Diagnosis;
use super::history::History;
use super::repetition::{Decisions, Incident, Repetitions};
use super::server_use::{Acceptance, ServerUse};
use super::story::Stories;
use crate::external::command::ExternalProgram;
use crate::external::command::request_file::{Acted, RequestFile};
use crate::ledger::LedgerOptions;
use crate::ledger::observer::Line;
use crate::outcome::Violation;
use crate::program::drills::StallManner;
use crate::program::prelude::*;
use crate::program::service_events::{Fact, Finding};
use crate::run::{RunOptions, run};
use crate::sorted::SortedMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Collects the evidence for the first violation of each invariant from the lines of a run.
#[derive(Default)]
pub struct Investigation {
    /// The only invariant to investigate, or `None` for all.
    invariant: Option<String>,
    histories: SortedMap<NodeId, History>,
    decisions: Decisions,
    repetitions: Repetitions,
    server_use: ServerUse,
    stories: Stories,
    /// The replica that was stalled, and since when.
    stall: Option<(NodeId, SimTime)>,
    /// The diagnosis of the first violation of each invariant.
    first_diagnoses: SortedMap<&'static str, Diagnosis>,
    /// When each invariant was first violated by a repetition that no crash explains.
    repeated_without_crash_at: SortedMap<&'static str, SimTime>,
}

/// What is known about the event that caused a violation.
struct ViolatingEvent {
    incident: Option<Incident>,
    /// Set if the event is an acceptance by a replica.
    replica_acceptance: Option<Acceptance>,
    /// Describes the packet if the node has accepted its message before.
    repetition: Option<String>,
    finding: Option<Finding>,
    /// The message that the event acts on.
    acted_on: Option<MessageId>,
}

impl Investigation {
    /// Starts an investigation of only the invariant with this id. Pass it every line of the run.
    pub fn new(invariant: &str) -> Self {
        Self { invariant: Some(invariant.to_owned()), ..Self::default() }
    }

    /// Processes the next line of the run's timeline.
    pub fn follow(&mut self, line: &Line<'_>) {
        let incident = self.decisions.record_event(line);
        let repetition = self.repetitions.describe_repetition(line.event);
        if ExternalProgram::http().is_some() {
            self.stories.follow(line);
        }
        if let Some(node) = line.node {
            self.histories.entry(node).or_default().record_event(node, line);
        }
        if let Some(NodeEvent::Noted { node, what, .. }) = line.event.seen()
            && StallManner::is_beginning(what)
        {
            self.stall.get_or_insert((node, line.at));
        }
        let replica_acceptance = self.server_use.record_event(line);
        if let Some(acceptance) = &replica_acceptance {
            self.record_at_server(acceptance);
        }
        let finding = line.event.seen();
        let acted_on = line.event.dispatched();
        let event = ViolatingEvent { incident, replica_acceptance, repetition, finding, acted_on };
        for violation in line.broken {
            if self.invariant.as_ref().is_none_or(|invariant| invariant == violation.invariant) {
                self.record_violation(violation, &event);
            }
        }
    }

    /// Adds a replica's acceptance to the history of the server, whose disk holds the record of the message.
    fn record_at_server(&mut self, acceptance: &Acceptance) {
        let Some(server) = self.server_use.server else { return };
        self.histories.entry(server).or_default().record_replica_acceptance(acceptance);
    }

    fn record_violation(&mut self, violation: &Violation, event: &ViolatingEvent) {
        if !self.first_diagnoses.contains_key(&violation.invariant) {
            let diagnosis = self.diagnose_event(violation, event);
            self.first_diagnoses.insert(violation.invariant, diagnosis);
        }
        // The crashes of a replica do not matter, because its state is on the server.
        if event.replica_acceptance.is_none()
            && self.history(violation).is_some_and(History::has_repeated_without_crash)
        {
            self.repeated_without_crash_at.entry(violation.invariant).or_insert(violation.at);
        }
    }

    fn diagnose_event(&self, violation: &Violation, event: &ViolatingEvent) -> Diagnosis {
        if let Some(diagnosis) = event.finding.and_then(|finding| self.diagnose_finding(finding, violation)) {
            return diagnosis;
        }
        let acceptance = event.replica_acceptance.as_ref();
        let at_server = acceptance.and_then(|acceptance| self.diagnosis_at_server(acceptance, violation));
        let mut diagnosis = at_server.unwrap_or_else(|| self.diagnosis_at_node(violation));
        // A refusal can be judged late, at the decision of another node.
        let incident = event.incident.filter(|incident| Some(incident.violating.node) == violation.node);
        if let Some(Incident { earlier: Some(earlier), violating, .. }) = incident
            && earlier.node != violating.node
            && self.server_use.server.is_none()
        {
            let advice = format!(
                "{} accepted it first, and the nodes share no storage without --server",
                earlier.node
            );
            diagnosis = Diagnosis { crashes: vec![advice], is_only_advice: true, ..Diagnosis::default() };
        } else if let Some(incident) = incident
            && incident.is_overlap()
            && !diagnosis.blames_race_or_fault()
        {
            let race = "the second request began before the first was answered, so look for a race";
            diagnosis = Diagnosis { crashes: vec![race.to_owned()], ..Diagnosis::default() };
        }
        if let Some(incident) = event.incident {
            self.add_own_timeout(&mut diagnosis, incident.message);
        }
        diagnosis = Diagnosis { repetition: event.repetition.clone(), incident, ..diagnosis };
        if let Some(story) = event.acted_on.and_then(|message| self.stories.of(message)) {
            effects::explain_second_line(&mut diagnosis, &self.stories, story, violation.at);
        }
        diagnosis
    }

    /// Explains what a sender or a count has found at an HTTP service.
    fn diagnose_finding(&self, finding: Finding, violation: &Violation) -> Option<Diagnosis> {
        let is_log = matches!(ExternalProgram::http()?.acted, Acted::Log(_));
        let Account { mut diagnosis, crash } =
            effects::explain(&self.stories, finding.message, finding.fact, self.server_use.server, is_log)?;
        let Some(crash) = crash.filter(|_| !matches!(finding.fact, Fact::Refused)) else {
            self.add_own_timeout(&mut diagnosis, finding.message);
            return Some(Diagnosis { stderr: self.diagnosis_at_node(violation).stderr, ..diagnosis });
        };
        let earlier_crashes =
            self.stories.crashes.iter().filter(|other| other.node == crash.node && other.at < crash.at);
        let mut of_crash = self.histories.get(&crash.node)?.describe_crash(earlier_crashes.count());
        if let Fact::Lost { .. } = finding.fact {
            let advice =
                "a crash followed the request, so look for an acknowledgement before the effect is durable";
            of_crash.crashes.insert(0, advice.to_owned());
        }
        Some(Diagnosis {
            crashes: of_crash.crashes,
            lost: of_crash.lost,
            files: of_crash.files,
            blamed_crashes: Vec::from_iter(crash.fault),
            ..diagnosis
        })
    }

    fn add_own_timeout(&self, diagnosis: &mut Diagnosis, message: MessageId) {
        if let Some(timeout) = self.server_use.own_timeouts.get(&message) {
            diagnosis.is_only_advice |= diagnosis.crashes.is_empty();
            diagnosis.has_evidence = true;
            diagnosis.crashes.insert(0, timeout.clone());
        }
    }

    /// Explains why replicas have accepted a message twice. `None` if this is its first acceptance.
    fn diagnosis_at_server(&self, acceptance: &Acceptance, violation: &Violation) -> Option<Diagnosis> {
        let server = self.server_use.server?;
        self.histories.get(&server)?.diagnose_replica_acceptance(acceptance, violation.invariant)
    }

    /// Explains `violation`, which must be the run's first of its invariant.
    pub fn conclude(&self, violation: &Violation) -> Diagnosis {
        // A violation that is found at the end of the run has no line.
        let first_diagnosis = self.first_diagnoses.get(&violation.invariant).cloned();
        let mut diagnosis = first_diagnosis.unwrap_or_else(|| self.diagnosis_at_node(violation));
        diagnosis.usual_request_us = self.decisions.usual_request_us();
        diagnosis.has_only_tls_handshakes = self.server_use.has_only_tls_handshakes();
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
