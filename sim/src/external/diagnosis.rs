//! Finds the crashes behind a violation, what they lost, and the files that they left.
//!
//! An [`Investigation`] reads the timeline of a run, one [`Line`] per event, and keeps a [`History`] for each
//! node. At the first violation, it asks the history of the violating node for a [`Diagnosis`].
//!
//! Only a crash of a shared server can lose the state of its replicas, so their acceptances are also added to
//! the server's history, which explains them.

use super::directory::Directory;
use super::history::History;
use super::repetition::Repetitions;
use super::server_use::{Acceptance, ServerUse};
use crate::ledger::LedgerOptions;
use crate::ledger::observer::Line;
use crate::outcome::Violation;
use crate::program::prelude::*;
use crate::run::{RunOptions, run};
use crate::sorted::SortedMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

/// The evidence for one violation.
#[derive(Clone, Debug, Default)]
pub struct Diagnosis {
    /// Descriptions of all file operations that the crashes behind the violation lost, the most relevant
    /// first.
    pub lost: Vec<String>,
    /// The first and the last lines of standard error, if the program exited.
    pub stderr: Vec<String>,
    /// A short account of those crashes and their losses, one sentence each. Empty if no crash is known to be
    /// involved. If replicas accepted a message twice and no crash of their server explains it, this
    /// describes their requests instead.
    pub crashes: Vec<String>,
    /// Whether the node did something twice without crashing in between.
    pub needs_no_crash: bool,
    /// If the node accepted a message twice: the kind of the second packet, and how many newer ones it had
    /// accepted by then.
    pub repetition: Option<String>,
    /// The files that the most relevant crash left.
    pub(super) files: Option<Arc<Directory>>,
}

impl Diagnosis {
    /// Creates `folder` with the files that the crash left. Returns false if no traced crash preceded the
    /// violation.
    ///
    /// # Errors
    /// If `folder` exists or cannot be written.
    pub fn write_files(&self, folder: &Path) -> std::io::Result<bool> {
        self.files.as_ref().map_or(Ok(false), |files| files.write_to(folder).map(|()| true))
    }
}

/// Collects the evidence for the first violation of one invariant from the lines of a run.
pub struct Investigation {
    invariant: String,
    histories: SortedMap<NodeId, History>,
    repetitions: Repetitions,
    server_use: ServerUse,
    /// The diagnosis of the first violation, once that has happened.
    first_diagnosis: Option<Diagnosis>,
    /// When the invariant was first violated by a repetition that no crash explains.
    repeated_without_crash_at: Option<SimTime>,
}

impl Investigation {
    /// Starts an investigation of the invariant with this id. Pass it every line of the run.
    pub fn new(invariant: &str) -> Self {
        let invariant = invariant.to_owned();
        Self {
            invariant,
            histories: SortedMap::new(),
            repetitions: Repetitions::default(),
            server_use: ServerUse::default(),
            first_diagnosis: None,
            repeated_without_crash_at: None,
        }
    }

    /// Processes the next line of the run's timeline.
    pub fn follow(&mut self, line: &Line<'_>) {
        let repetition = self.repetitions.describe_repetition(line.event);
        if let Some(node) = line.node {
            self.histories.entry(node).or_default().record_event(node, line);
        }
        let replica_acceptance = self.server_use.record_event(line);
        if let Some(acceptance) = &replica_acceptance {
            self.record_at_server(acceptance);
        }
        for violation in line.broken {
            if violation.invariant == self.invariant {
                self.record_violation(violation, replica_acceptance.as_ref(), repetition.as_deref());
            }
        }
    }

    /// Adds a replica's acceptance to the history of the server, whose disk holds the record of the message.
    fn record_at_server(&mut self, acceptance: &Acceptance) {
        let Some(server) = self.server_use.server else { return };
        self.histories.entry(server).or_default().record_replica_acceptance(acceptance);
    }

    /// `replica_acceptance` is set if the violating event is an acceptance by a replica. `repetition`
    /// describes the packet if the node has accepted its message before.
    fn record_violation(
        &mut self,
        violation: &Violation,
        replica_acceptance: Option<&Acceptance>,
        repetition: Option<&str>,
    ) {
        if self.first_diagnosis.is_none() {
            let server_diagnosis =
                replica_acceptance.and_then(|acceptance| self.diagnosis_at_server(acceptance));
            let diagnosis = server_diagnosis.unwrap_or_else(|| self.diagnosis_at_node(violation));
            self.first_diagnosis = Some(Diagnosis { repetition: repetition.map(str::to_owned), ..diagnosis });
        }
        // The crashes of a replica do not matter, because its state is on the server.
        if replica_acceptance.is_none()
            && self.history(violation).is_some_and(History::has_repeated_without_crash)
        {
            self.repeated_without_crash_at.get_or_insert(violation.at);
        }
    }

    /// Explains why replicas have accepted a message twice. `None` if this is its first acceptance.
    fn diagnosis_at_server(&self, acceptance: &Acceptance) -> Option<Diagnosis> {
        let server = self.server_use.server?;
        self.histories.get(&server)?.diagnose_replica_acceptance(acceptance, &self.invariant)
    }

    /// Explains `violation`, which must be the run's first of the invariant.
    pub fn conclude(&self, violation: &Violation) -> Diagnosis {
        // A violation that is found at the end of the run has no line.
        let mut diagnosis = self.first_diagnosis.clone().unwrap_or_else(|| self.diagnosis_at_node(violation));
        // The diagnosis blames a crash. If another repetition needed none, warn that durability is not the
        // only problem.
        if let Some(at) = self.repeated_without_crash_at
            && !diagnosis.crashes.is_empty()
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
        self.history(violation).map(|history| history.diagnose(&self.invariant)).unwrap_or_default()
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
