//! Finds the crashes behind a violation, what they lost, and the files that they left.

use super::account::{self, Crash, FirstTime};
use super::directory::Directory;
use super::event::{ProgramEvent, Step};
use super::invariants::NoExit;
use super::losses::RequestWork;
use super::operation::Operation;
use super::repetition::Repetitions;
use super::server_use::{Acceptance, ServerUse};
use super::settings::is_traced;
use crate::ledger::LedgerOptions;
use crate::ledger::observer::Line;
use crate::outcome::Violation;
use crate::program::prelude::*;
use crate::recovery::READY;
use crate::run::{RunOptions, run};
use crate::words::time;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

const ACCEPTED: &str = "accepted the message";

/// The evidence for one violation.
#[derive(Clone, Debug, Default)]
pub struct Diagnosis {
    /// Descriptions of all file operations that the crashes behind the violation lost, the most relevant first.
    pub lost: Vec<String>,
    /// The first and the last lines of standard error, if the program exited.
    pub stderr: Vec<String>,
    /// A short account of those crashes and their losses, one sentence each. Empty if no crash is known to be involved.
    /// If replicas accepted a message twice and no crash of their server explains it, this describes their requests instead.
    pub crashes: Vec<String>,
    /// Whether the node did something twice without crashing in between.
    pub needs_no_crash: bool,
    /// If the node accepted a message twice: the kind of the second packet, and how many newer ones it had accepted by then.
    pub repetition: Option<String>,
    pub(super) files: Option<Arc<Directory>>,
}

impl Diagnosis {
    /// Creates `folder` with the files that the crash left. Returns false if no traced crash preceded the violation.
    ///
    /// # Errors
    /// If `folder` exists or cannot be written.
    pub fn write_files(&self, folder: &Path) -> std::io::Result<bool> {
        self.files.as_ref().map_or(Ok(false), |files| files.write_to(folder).map(|()| true))
    }
}

/// Something that a node must do at most once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Unique {
    Acceptance(MessageId),
    Number(NodeId, u64),
}

/// One occurrence of a [`Unique`] action.
struct Occurrence {
    /// The number of crashes before it.
    crashes: usize,
    first_time: FirstTime,
}

/// One node's history up to the violation.
#[derive(Default)]
struct History {
    crashes: Vec<Crash>,
    /// The operations since the latest answer.
    unanswered: Vec<Operation>,
    latest_request: Arc<RequestWork>,
    done: BTreeMap<Unique, Occurrence>,
    /// If the node's latest event repeats an action, its previous occurrence.
    repeated: Option<Occurrence>,
    /// The number of crashes when the node last became ready.
    crashes_when_ready: usize,
    stderr: Vec<String>,
}

impl History {
    fn follow(&mut self, node: NodeId, line: &Line<'_>) {
        self.repeated = None;
        match *line.event {
            Event::Ready { .. } => {
                self.crashes_when_ready = self.crashes.len();
                self.stderr.clear();
            }
            Event::Died { death, fault, .. } => {
                let interrupted = std::mem::take(&mut self.unanswered);
                self.crashes.push(Crash::new(node, line.at, death, fault.is_some(), interrupted));
            }
            _ => {}
        }
        if let Some(NodeEvent::Acted { message, .. }) = line.event.seen() {
            self.occurs(Unique::Acceptance(message), ACCEPTED);
        }
        let Some((_, step)) = ProgramEvent::of(line.event) else { return };
        match (step, self.crashes.last_mut()) {
            (Step::Started(files), Some(crash)) if is_traced() => crash.files = Some(files),
            (Step::Lost(losses), Some(crash)) => crash.losses = losses,
            (Step::File(operation), _) => self.unanswered.push(operation),
            (Step::Answered(request), _) => {
                self.unanswered.clear();
                self.latest_request = request;
            }
            (Step::Numbered { to, number }, _) => self.occurs(Unique::Number(to, number), "used the number"),
            (Step::Exited { stderr, .. }, _) => self.stderr = stderr,
            _ => {}
        }
    }

    fn occurs(&mut self, action: Unique, did: &'static str) {
        let first_time = FirstTime { did, request: Arc::clone(&self.latest_request) };
        self.repeated = self.done.insert(action, Occurrence { crashes: self.crashes.len(), first_time });
    }

    fn has_repeated_without_crash(&self) -> bool {
        self.repeated.as_ref().is_some_and(|earlier| earlier.crashes == self.crashes.len())
    }

    /// Considers only the crashes since the node was last known to be correct. If that time is unknown, it blames none.
    fn diagnosis(&self, invariant: &str) -> Diagnosis {
        let latest = &self.crashes[self.crashes.len().saturating_sub(1)..];
        let diagnosis = match &self.repeated {
            _ if invariant == READY.id => account::of_crashes(&self.crashes[self.crashes_when_ready..], None),
            _ if invariant == NoExit::ID => account::of_crashes(latest, None),
            _ if self.has_repeated_without_crash() => {
                Diagnosis { needs_no_crash: true, ..Diagnosis::default() }
            }
            Some(earlier) => {
                // Without tracing, it is unknown what the request wrote.
                let first_time = is_traced().then_some(&earlier.first_time);
                account::of_crashes(&self.crashes[earlier.crashes..], first_time)
            }
            None => Diagnosis {
                files: latest.first().and_then(|crash| crash.files.clone()),
                ..Diagnosis::default()
            },
        };
        Diagnosis { stderr: self.stderr.clone(), ..diagnosis }
    }
}

/// Collects the evidence for the first violation of one invariant from the lines of a run.
pub struct Investigation {
    invariant: String,
    histories: BTreeMap<NodeId, History>,
    repetitions: Repetitions,
    server_use: ServerUse,
    /// The diagnosis of the first violation, once that has happened.
    first: Option<Diagnosis>,
    /// When the invariant was first violated by a repetition that no crash explains.
    repeated_without_crash: Option<SimTime>,
}

impl Investigation {
    /// Starts before the run's first line.
    pub fn new(invariant: &str) -> Self {
        let invariant = invariant.to_owned();
        Self {
            invariant,
            histories: BTreeMap::new(),
            repetitions: Repetitions::default(),
            server_use: ServerUse::default(),
            first: None,
            repeated_without_crash: None,
        }
    }

    /// Takes the next line.
    pub fn follow(&mut self, line: &Line<'_>) {
        let repetition = self.repetitions.follow(line.event);
        if let Some(node) = line.node {
            self.histories.entry(node).or_default().follow(node, line);
        }
        let acceptance = self.server_use.follow(line);
        if let Some((server, acceptance)) = self.server_use.server.zip(acceptance.as_ref()) {
            // The server's disk is what remembers the message.
            let history = self.histories.entry(server).or_default();
            let first_time = FirstTime { did: ACCEPTED, request: Arc::clone(&acceptance.work) };
            let occurrence = Occurrence { crashes: acceptance.crashes, first_time };
            history.repeated = history.done.insert(Unique::Acceptance(acceptance.message), occurrence);
        }
        for violation in line.broken.iter().filter(|violation| violation.invariant == self.invariant) {
            if self.first.is_none() {
                let of_server =
                    acceptance.as_ref().and_then(|acceptance| self.diagnosis_at_server(acceptance));
                let diagnosis = of_server.unwrap_or_else(|| self.diagnosis_now(violation));
                self.first = Some(Diagnosis { repetition: repetition.clone(), ..diagnosis });
            }
            if acceptance.is_none()
                && self.history(violation).is_some_and(History::has_repeated_without_crash)
            {
                self.repeated_without_crash.get_or_insert(violation.at);
            }
        }
    }

    /// Explains why replicas have accepted a message twice.
    fn diagnosis_at_server(&self, acceptance: &Acceptance) -> Option<Diagnosis> {
        let history = self.histories.get(&self.server_use.server?)?;
        let earlier = history.repeated.as_ref()?;
        let only = |account| Some(Diagnosis { crashes: account, ..Diagnosis::default() });
        if !acceptance.causes.is_empty() {
            return only(acceptance.causes.clone());
        }
        let since_first_us = acceptance.since_first_us;
        let apart =
            time(if since_first_us < 1_000 { since_first_us } else { since_first_us / 1_000 * 1_000 });
        let advice = format!(
            "the two times are {apart} apart, so look for expiry, eviction or a call that removes the record"
        );
        if history.has_repeated_without_crash() {
            return only(vec![format!("the server did not crash in between; {advice}")]);
        }
        let mut diagnosis = history.diagnosis(&self.invariant);
        if account::has_survived(&history.crashes[earlier.crashes..], &earlier.first_time) {
            diagnosis.crashes =
                vec![format!("no crash of the server lost what it wrote for the first acceptance; {advice}")];
        }
        Some(diagnosis)
    }

    /// Explains `violation`, which must be the run's first of the invariant.
    pub fn conclude(&self, violation: &Violation) -> Diagnosis {
        // A violation that is found at the end of the run has no line.
        let mut diagnosis = self.first.clone().unwrap_or_else(|| self.diagnosis_now(violation));
        if let Some(at) = self.repeated_without_crash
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

    fn diagnosis_now(&self, violation: &Violation) -> Diagnosis {
        self.history(violation).map(|history| history.diagnosis(&self.invariant)).unwrap_or_default()
    }
}

/// Runs the plan again and explains its first violation of `invariant`. Returns `None` if the violation does not recur.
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
