//! Finds the crashes behind a violation, what they lost, and the files that they left.
//!
//! An [`Investigation`] reads the timeline of a run, one [`Line`] per event, and keeps a [`History`] of each
//! node's crashes and of the actions that it must not repeat. At the first violation it selects the crashes
//! that can explain it, and [`cause`] turns those into sentences.
//!
//! The program under test is driven by *requests*, such as one to decide a packet, and gives an *answer* to
//! each. If it is *traced*, its file operations are known.
//!
//! The usual violation is a repetition, such as accepting a message twice. The request that performed the
//! action first should have stored that fact, so the suspects are the crashes between the two occurrences.
//!
//! A *replica* is a node that keeps its state on a shared server. Only a crash of the server can lose that
//! state, so the acceptances of all replicas are also added to the server's history.

use super::cause::{self, Crash, FirstRequest};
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
use crate::sorted::SortedMap;
use crate::words::time;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

/// Describes an acceptance in `FirstRequest::action`, which reports print after "the request that first".
const ACCEPTED: &str = "accepted the message";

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

/// Something that a node must do at most once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum AtMostOnceAction {
    Acceptance(MessageId),
    /// Giving `number` to a packet for the receiver `to`.
    Number {
        to: NodeId,
        number: u64,
    },
}

/// One occurrence of an [`AtMostOnceAction`].
struct Occurrence {
    /// The number of crashes before it, which is also the index of the next one in [`History::crashes`].
    crashes_before: usize,
    /// The request that performed it, which is the first request if the action is later repeated.
    first_request: FirstRequest,
}

/// One node's history up to the violation.
#[derive(Default)]
struct History {
    crashes: Vec<Crash>,
    /// The operations since the latest answer.
    unanswered: Vec<Operation>,
    /// The file operations of the latest request that was answered.
    latest_request: Arc<RequestWork>,
    /// The latest occurrence of each action.
    occurrences: SortedMap<AtMostOnceAction, Occurrence>,
    /// The previous occurrence of the action that the node's latest event repeats. It is reset at every
    /// event, so a violation finds it set only if the violating event itself is a repetition.
    repeated: Option<Occurrence>,
    /// The number of crashes when the node last became ready.
    crash_count_when_ready: usize,
    /// The program's standard error, if it has exited since it last became ready.
    stderr: Vec<String>,
}

impl History {
    /// Updates the history with an event of `node`.
    fn record_event(&mut self, node: NodeId, line: &Line<'_>) {
        self.repeated = None;
        match *line.event {
            Event::Ready { .. } => {
                self.crash_count_when_ready = self.crashes.len();
                self.stderr.clear();
            }
            Event::Died { death: kind, fault, .. } => {
                let interrupted = std::mem::take(&mut self.unanswered);
                let is_fault = fault.is_some();
                self.crashes.push(Crash::new(node, line.at, kind, is_fault, interrupted));
            }
            _ => {}
        }
        if let Some(NodeEvent::Acted { message, .. }) = line.event.seen::<NodeEvent>() {
            self.record_action(AtMostOnceAction::Acceptance(message), ACCEPTED);
        }
        let Some((_, step)) = ProgramEvent::node_and_step(line.event) else { return };
        // The next boot reports what the latest crash left and what it lost.
        match (step, self.crashes.last_mut()) {
            (Step::Started(files), Some(crash)) if is_traced() => crash.files = Some(files),
            (Step::Lost(losses), Some(crash)) => crash.losses = losses,
            (Step::File(operation), _) => self.unanswered.push(operation),
            (Step::Answered(request), _) => {
                self.unanswered.clear();
                self.latest_request = request;
            }
            (Step::Numbered { to, number }, _) => {
                self.record_action(AtMostOnceAction::Number { to, number }, "used the number")
            }
            (Step::Exited { stderr, .. }, _) => self.stderr = stderr,
            _ => {}
        }
    }

    fn record_action(&mut self, action: AtMostOnceAction, description: &'static str) {
        let first_request = FirstRequest { action: description, work: Arc::clone(&self.latest_request) };
        self.repeated =
            self.occurrences.insert(action, Occurrence { crashes_before: self.crashes.len(), first_request });
    }

    fn has_repeated_without_crash(&self) -> bool {
        self.repeated.as_ref().is_some_and(|earlier| earlier.crashes_before == self.crashes.len())
    }

    /// Explains a violation at this point of the history. Considers only the crashes since the node was last
    /// known to be correct. If that time is unknown, it blames none.
    fn diagnosis(&self, invariant: &str) -> Diagnosis {
        // This slice is empty if the node has never crashed.
        let latest_crash = &self.crashes[self.crashes.len().saturating_sub(1)..];
        let diagnosis = match &self.repeated {
            // The node did not become ready. Any crash since it last was ready may have left files that it
            // cannot start from. Nothing was repeated, so there is no first request.
            _ if invariant == READY.id => {
                cause::describe_crashes(&self.crashes[self.crash_count_when_ready..], None)
            }
            // The program exited. The suspect is the crash that left the files for its current boot.
            _ if invariant == NoExit::ID => cause::describe_crashes(latest_crash, None),
            _ if self.has_repeated_without_crash() => {
                Diagnosis { needs_no_crash: true, ..Diagnosis::default() }
            }
            // The node repeated an action, and crashed between the two occurrences.
            Some(earlier) => {
                // Without tracing, it is unknown what the request wrote.
                let first_request = is_traced().then_some(&earlier.first_request);
                cause::describe_crashes(&self.crashes[earlier.crashes_before..], first_request)
            }
            // The violation is not a repeated action, so no crash is blamed.
            None => Diagnosis {
                files: latest_crash.first().and_then(|crash| crash.files.clone()),
                ..Diagnosis::default()
            },
        };
        Diagnosis { stderr: self.stderr.clone(), ..diagnosis }
    }
}

/// Collects the evidence for the first violation of one invariant from the lines of a run.
pub struct Investigation {
    invariant: String,
    histories: SortedMap<NodeId, History>,
    /// Describes the second packet of a message that is accepted twice.
    repetitions: Repetitions,
    /// Follows the calls of replicas, if the run has a shared server.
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
        // `broken` holds the violations that this event caused.
        let violations = line.broken.iter();
        for violation in violations.filter(|violation| violation.invariant == self.invariant) {
            if self.first_diagnosis.is_none() {
                let server_diagnosis =
                    replica_acceptance.as_ref().and_then(|acceptance| self.diagnosis_at_server(acceptance));
                let diagnosis = server_diagnosis.unwrap_or_else(|| self.diagnosis_at_node(violation));
                self.first_diagnosis = Some(Diagnosis { repetition: repetition.clone(), ..diagnosis });
            }
            // The crashes of a replica do not matter, because its state is on the server.
            if replica_acceptance.is_none()
                && self.history(violation).is_some_and(History::has_repeated_without_crash)
            {
                self.repeated_without_crash_at.get_or_insert(violation.at);
            }
        }
    }

    /// Adds a replica's acceptance to the history of the server, whose disk holds the record of the message.
    fn record_at_server(&mut self, acceptance: &Acceptance) {
        let Some(server) = self.server_use.server else { return };
        let history = self.histories.entry(server).or_default();
        let first_request = FirstRequest { action: ACCEPTED, work: Arc::clone(&acceptance.work) };
        let occurrence = Occurrence { crashes_before: acceptance.server_crashes, first_request };
        history.repeated =
            history.occurrences.insert(AtMostOnceAction::Acceptance(acceptance.message), occurrence);
    }

    /// Explains why replicas have accepted a message twice. `None` if this is its first acceptance.
    fn diagnosis_at_server(&self, acceptance: &Acceptance) -> Option<Diagnosis> {
        let history = self.histories.get(&self.server_use.server?)?;
        let earlier = history.repeated.as_ref()?;
        let diagnosis_with = |sentences| Some(Diagnosis { crashes: sentences, ..Diagnosis::default() });
        // The replicas' calls may already explain it, for example by a race.
        if !acceptance.causes.is_empty() {
            return diagnosis_with(acceptance.causes.clone());
        }
        let apart = time(round_down_to_ms(acceptance.since_previous_us));
        let advice = format!(
            "the two times are {apart} apart, so look for expiry, eviction or a call that removes the record"
        );
        if history.has_repeated_without_crash() {
            return diagnosis_with(vec![format!("the server did not crash in between; {advice}")]);
        }
        let mut diagnosis = history.diagnosis(&self.invariant);
        if cause::has_request_survived(&history.crashes[earlier.crashes_before..], &earlier.first_request) {
            diagnosis.crashes =
                vec![format!("no crash of the server lost what it wrote for the first acceptance; {advice}")];
        }
        Some(diagnosis)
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
        self.history(violation).map(|history| history.diagnosis(&self.invariant)).unwrap_or_default()
    }
}

/// Rounds down to whole milliseconds, unless that would give 0. The result is in microseconds.
fn round_down_to_ms(duration_us: u64) -> u64 {
    if duration_us < 1_000 { duration_us } else { duration_us / 1_000 * 1_000 }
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
