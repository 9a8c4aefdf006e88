//! Follows the crashes of one node and the actions that it must not repeat, and selects the crashes that can
//! explain a violation. [`cause`] turns those crashes into sentences.
//!
//! The usual violation is a repetition, such as accepting a message twice. The request that performed the
//! action first should have stored that fact, so the suspects are the crashes between the two occurrences.
//!
//! If replicas share a server, the server stores that fact. Its history then also records the acceptances of
//! all its replicas, and its own crashes are the suspects.

use super::cause::{self, Crash, FirstRequest};
use super::evidence::Diagnosis;
use super::invariants::NoExit;
use super::record::ServerUse;
use super::service_invariants::Acknowledged;
use crate::boot::event::{ProgramEvent, Step};
use crate::command::settings::is_traced;
use crate::files::operation::Operation;
use groundhog_core::invariants::of_world::READY;
use groundhog_core::ledger::observer::Line;
use groundhog_core::program::prelude::*;
use groundhog_core::program::{Accepted, Delivers};
use groundhog_core::words::time;
use std::sync::Arc;

/// Completes the phrase "the request that first ..." in a report about an acceptance.
const ACCEPTED: &str = "accepted the message";

/// Something that a node must do at most once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum AtMostOnceAction {
    Acceptance(MessageId),
    /// Giving `number` to a packet for the receiver `to`.
    Number {
        to: NodeId,
        number: u64,
    },
}

/// One node's history up to the violation.
#[derive(Default)]
pub struct History {
    crashes: Vec<Crash>,
    /// The operations since the latest answer.
    unanswered: Vec<Operation>,
    /// The first call that has failed with a disk error since the latest answer.
    unanswered_error: Option<String>,
    /// The latest request that was answered. The node's next action is attributed to it.
    latest_request: FirstRequest,
    latest_action: Option<AtMostOnceAction>,
    /// The latest occurrence of each action.
    occurrences: SortedMap<AtMostOnceAction, FirstRequest>,
    /// The previous occurrence of the action that the node's latest event repeats. It is reset at every
    /// event, so a violation finds it set only if the violating event itself is a repetition.
    repeated: Option<FirstRequest>,
    /// The number of crashes when the node last became ready.
    crash_count_when_ready: usize,
    /// The program's standard error, if it has exited since it last became ready.
    stderr: Vec<String>,
    /// The program's standard error when it last refused a new packet.
    stderr_at_refusal: Vec<String>,
}

impl History {
    /// Updates the history with an event of `node`.
    pub fn record_event(&mut self, node: NodeId, line: &Line<'_>) {
        self.repeated = None;
        match *line.event {
            Event::Ready { .. } => {
                self.crash_count_when_ready = self.crashes.len();
                self.stderr.clear();
            }
            Event::Died { death: kind, fault, .. } => {
                let interrupted = std::mem::take(&mut self.unanswered);
                self.unanswered_error = None;
                self.crashes.push(Crash::new(node, line.at, kind, fault, interrupted));
            }
            _ => {}
        }
        if let Some(NodeEvent::Acted { message, .. }) = line.event.seen::<NodeEvent>() {
            self.record_action(AtMostOnceAction::Acceptance(message), ACCEPTED);
        }
        if let Some((_, step)) = ProgramEvent::node_and_step(line.event) {
            self.record_step(step);
        }
    }

    fn record_step(&mut self, step: Step) {
        match (step, self.crashes.last_mut()) {
            // A boot begins with these two steps, which report what the latest crash left and what it lost.
            (Step::Started(files), Some(crash)) if is_traced() => crash.files = Some(files),
            (Step::Lost(losses), Some(crash)) => crash.losses = losses,
            (Step::File(operation), _) => self.unanswered.push(operation),
            (Step::Answered(work), _) => {
                self.unanswered.clear();
                if let Some(previous) =
                    self.latest_action.take().and_then(|action| self.occurrences.get_mut(&action))
                {
                    previous.next_start = Some(work.operations.start);
                }
                let disk_error = self.unanswered_error.take().filter(|_| !work.is_shared);
                self.latest_request = FirstRequest { work, disk_error, ..FirstRequest::default() };
            }
            (Step::DiskError(failure), _) => _ = self.unanswered_error.get_or_insert(failure),
            (Step::Numbered { to, number }, _) => {
                self.record_action(AtMostOnceAction::Number { to, number }, "used the number")
            }
            (Step::Exited { stderr, .. }, _) => self.stderr = stderr,
            (Step::Stderr(stderr), _) => self.stderr_at_refusal = stderr,
            _ => {}
        }
    }

    fn record_action(&mut self, action: AtMostOnceAction, description: &'static str) {
        let crashes_before = self.crashes.len();
        let request = FirstRequest { action: description, crashes_before, ..self.latest_request.clone() };
        self.repeated = self.occurrences.insert(action, request);
        self.latest_action = Some(action);
    }

    pub fn has_repeated_without_crash(&self) -> bool {
        self.repeated.as_ref().is_some_and(|earlier| earlier.crashes_before == self.crashes.len())
    }

    /// Whether the latest event repeats an action whose writes no fault has touched.
    pub fn has_kept_repeated_action(&self) -> bool {
        self.repeated.as_ref().is_some_and(|earlier| {
            earlier.disk_error.is_none() && !cause::has_lost_write_of(self.crashes_since(earlier), earlier)
        })
    }

    /// Explains a violation at this point of the history.
    pub fn diagnose(&self, invariant: &str) -> Diagnosis {
        let mut diagnosis = self.blame_crashes(invariant);
        if let Some(FirstRequest { disk_error: Some(failure), action, .. }) = &self.repeated {
            let sentence =
                format!("{failure} in the request that first {action}, so look for an error that is ignored");
            diagnosis.crashes.insert(0, sentence);
            diagnosis.has_evidence = true;
        }
        let is_about_refusals = [Accepted::ID, Delivers::ID, Acknowledged::ID].contains(&invariant);
        let stderr = if is_about_refusals { &self.stderr_at_refusal } else { &self.stderr };
        Diagnosis { stderr: stderr.clone(), ..diagnosis }
    }

    /// Describes the crashes since the node was last known to be correct. If that time is unknown, no crash
    /// is blamed.
    fn blame_crashes(&self, invariant: &str) -> Diagnosis {
        if invariant == READY.id {
            // The node did not become ready. Any crash since it was last ready may have left files that it
            // cannot start from.
            return cause::describe_crashes(&self.crashes[self.crash_count_when_ready..], None);
        }
        if invariant == NoExit::ID {
            // The program exited. The suspect is the crash, if any, that left the files for its current boot.
            let latest_crash = &self.crashes[self.crashes.len().saturating_sub(1)..];
            return cause::describe_crashes(latest_crash, None);
        }
        let Some(earlier) = &self.repeated else {
            // The violation is not a repetition, so only show the files that the latest crash left.
            let files = self.crashes.last().and_then(|crash| crash.files.clone());
            return Diagnosis { files, ..Diagnosis::default() };
        };
        if self.has_repeated_without_crash() {
            return Diagnosis { needs_no_crash: true, ..Diagnosis::default() };
        }
        // Without tracing, it is unknown what the request wrote.
        cause::describe_crashes(self.crashes_since(earlier), is_traced().then_some(earlier))
    }

    /// In the history of a shared server: explains why it has exited.
    pub fn diagnose_server_exit(&self) -> Diagnosis {
        let latest_fault = self.crashes.iter().rposition(Crash::is_planned).unwrap_or(0);
        let mut diagnosis = cause::describe_crashes(&self.crashes[latest_fault..], None);
        diagnosis
            .crashes
            .insert(0, "the server has exited and not recovered, and the stderr below is its log".to_owned());
        Diagnosis { stderr: self.stderr.clone(), ..diagnosis }
    }

    /// Describes one crash by what it lost. `number` counts the node's crashes from 0.
    pub fn describe_crash(&self, number: usize) -> Diagnosis {
        cause::describe_crashes(&self.crashes[number..=number], None)
    }

    /// In the history of a shared server: whether it wrote something for a request, and no crash has harmed that.
    pub fn has_kept(&self, server_use: &ServerUse) -> bool {
        cause::has_request_survived(&self.crashes[server_use.server_crashes..], &at_server(server_use))
    }

    fn crashes_since(&self, request: &FirstRequest) -> &[Crash] {
        &self.crashes[request.crashes_before..]
    }

    /// In the history of a shared server: records that one of its replicas has accepted a message.
    pub fn record_replica_acceptance(&mut self, message: MessageId, server_use: &ServerUse) {
        self.repeated = self.occurrences.insert(AtMostOnceAction::Acceptance(message), at_server(server_use));
    }

    /// In the history of a shared server: explains the acceptance that was just recorded, which came `apart_us`
    /// after the previous one. Returns `None` if no replica had accepted the message before.
    pub fn diagnose_replica_acceptance(&self, apart_us: u64, invariant: &str) -> Option<Diagnosis> {
        let earlier = self.repeated.as_ref()?;
        let advice_only =
            |sentence| Diagnosis { crashes: vec![sentence], is_only_advice: true, ..Diagnosis::default() };
        let apart = time(round_down_to_ms(apart_us));
        let advice = format!(
            "the two times are {apart} apart, so look for expiry, eviction, a reply that is ignored, a call \
             that removes the record, or calls that use different keys"
        );
        if self.has_repeated_without_crash() {
            return Some(advice_only(format!("the server did not crash in between; {advice}")));
        }
        let diagnosis = self.diagnose(invariant);
        if cause::has_request_survived(self.crashes_since(earlier), earlier) {
            let sentence =
                format!("no crash of the server lost what it wrote for the first acceptance; {advice}");
            return Some(Diagnosis { lost: diagnosis.lost, files: diagnosis.files, ..advice_only(sentence) });
        }
        Some(diagnosis)
    }
}

/// The server's side of a request that a replica has accepted.
fn at_server(&ServerUse { ref work, server_crashes: crashes_before, .. }: &ServerUse) -> FirstRequest {
    let work = Arc::clone(work);
    FirstRequest { action: ACCEPTED, work, is_at_server: true, crashes_before, ..FirstRequest::default() }
}

/// Rounds down to whole milliseconds, unless that would give 0. The result is in microseconds.
fn round_down_to_ms(duration_us: u64) -> u64 {
    if duration_us < 1_000 { duration_us } else { duration_us / 1_000 * 1_000 }
}
