//! What is known about one violation, as sentences for a report.

use super::overtaking::Overtaking;
use super::record::{Call, Decision};
use super::shared_key::SharedKey;
use super::story::Handling;
use crate::command::settings::Config;
use crate::command::{ExternalProgram, Role};
use crate::files::directory::Directory;
use crate::process::stderr::mentions_certificate;
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::Action;
use groundhog_core::plan::keys::program::EXEC;
use groundhog_core::program::prelude::*;
use groundhog_core::program::survey::cause::describe_forgetting;
use groundhog_core::program::{Act, clock_leads_ms};
use groundhog_core::units::FaultId;
use groundhog_core::words::round_time;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

const OVERTAKING_ADVICE: &str = "the message has its effect unless a newer one overtakes it, so look for a check that \
    takes every number or timestamp below the highest for a duplicate";

/// The requests that a violation is about.
#[derive(Clone, Copy, Debug)]
pub struct Incident {
    pub message: MessageId,
    /// The first acceptance, if the message was accepted twice.
    pub earlier: Option<Decision>,
    /// The decision that violated the invariant.
    pub violating: Decision,
}

impl Incident {
    /// Whether the message was accepted twice by requests that were in progress at the same time.
    pub fn is_overlap(&self) -> bool {
        self.earlier.is_some_and(|earlier| self.violating.asked_at < earlier.at)
    }
}

/// A call whose reply a small case may lose.
#[derive(Clone, Debug)]
pub struct SuspectCall {
    pub call: Call,
    /// Whether a worker made it, which may run on any replica.
    pub is_background: bool,
}

/// The evidence for one violation.
#[derive(Clone, Debug, Default)]
pub struct Diagnosis {
    /// Descriptions of all file operations that the crashes behind the violation lost, the most relevant
    /// first.
    pub lost: Vec<String>,
    /// The first and the last lines of standard error, if the program exited or is blamed for a refusal.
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
    /// A sentence if the packet numbers had wrapped.
    pub(super) wrap: Option<String>,
    /// It is stated only once an experiment has confirmed it.
    pub(super) suspected_key: Option<SharedKey>,
    /// A sentence if the message fails because another sender had used its key.
    pub(super) shared_key: Option<String>,
    /// The files that the most relevant crash left.
    pub(super) files: Option<Arc<Directory>>,
    /// The planned crashes that `crashes` names, the likeliest cause first.
    pub(super) blamed_crashes: Vec<FaultId>,
    /// A planned crash that followed the first request, even if it is not blamed.
    pub(super) suspect_crash: Option<FaultId>,
    /// Whether `crashes` only suggests where to look, and blames neither a race nor a fault.
    pub(super) is_only_advice: bool,
    /// Whether a crash really lost the record of the repeated action, or found it unwritten.
    pub(super) has_evidence: bool,
    pub(super) incident: Option<Incident>,
    /// Whether a replica began a TLS handshake, and none ever accepted a message.
    pub(super) has_only_tls_handshakes: bool,
    /// The replica whose stall began before the violation.
    pub(super) stalled: Option<NodeId>,
    /// The usual time that the program took for a message that it accepted.
    pub(super) usual_request_us: u64,
    /// For an HTTP service: what happened to the message, in sentences.
    pub(super) story: Vec<String>,
    /// The first request for the message that a fault interrupted.
    pub(super) interrupted: Option<Handling>,
    pub(super) calls: Vec<SuspectCall>,
    pub(super) overtaking: Option<Overtaking>,
    pub(super) was_forged: bool,
    pub(super) was_retried_late: bool,
    pub(super) was_work_struck: bool,
    pub(super) had_repeated_header: bool,
    pub(super) was_altered: bool,
    pub(super) unmatched_sample: Vec<String>,
}

impl Diagnosis {
    /// Some answers and some output of an HTTP service, if its `acted` has not matched in the run.
    pub fn unmatched_sample(&self) -> &[String] {
        &self.unmatched_sample
    }

    /// The sentences about the message that hold whatever the cause.
    pub fn describe_message(&self) -> Vec<String> {
        self.shared_key.iter().chain(&self.repetition).chain(&self.story).chain(&self.wrap).cloned().collect()
    }

    /// Whether it names a race or a fault.
    pub fn blames_race_or_fault(&self) -> bool {
        !self.crashes.is_empty() && !self.is_only_advice
    }

    /// Whether faults are suspected only because they preceded the violation.
    pub fn suspects_faults(&self) -> bool {
        let is_repetition = self.incident.is_some_and(|incident| incident.earlier.is_some());
        let is_explained = is_repetition && self.blamed_crashes.is_empty();
        !self.has_evidence && !self.needs_no_crash && !is_explained
    }

    /// A sentence that denies a race and a fault, if a message was accepted twice without either.
    pub fn describe_plain_repetition(&self, plan: &Plan, outcome: &Outcome) -> Option<String> {
        let incident = self.incident?;
        let earlier = incident.earlier?;
        let second = incident.violating;
        if incident.is_overlap() || self.blames_race_or_fault() || follows_fault(plan, outcome, second.at) {
            return None;
        }
        Some(format!(
            "no race or fault is needed: {} got the copy after {} had answered",
            second.node, earlier.node
        ))
    }

    /// Runs small experiments, and returns a sentence if they show that the id expired or was evicted.
    pub fn test_forgetting(&self, plan: &Plan, stop: &Arc<AtomicBool>) -> Option<String> {
        let incident = self.incident?;
        if incident.is_overlap() || self.blames_race_or_fault() {
            return None;
        }
        let age_us = incident.violating.at.as_us().checked_sub(incident.earlier?.asked_at.as_us())?;
        describe_forgetting(plan, age_us, self.usual_request_us, stop)
    }

    /// If another message may explain the lost one, runs `plan` without that influence, and gives `cause` the advice
    /// that this supports.
    pub fn test_other_messages(&mut self, plan: &Plan, stop: &Arc<AtomicBool>, cause: &mut Vec<String>) {
        if let Some(key) = self.suspected_key.take().filter(|key| key.is_cause(plan, stop)) {
            self.overtaking.take_if(|_| key.explains_overtaking);
            self.crashes.retain(|sentence| !key.other_advice.contains(sentence));
            cause.retain(|sentence| !key.other_advice.contains(sentence));
            cause.insert(0, key.sentence.clone());
            self.shared_key = Some(key.sentence);
        }
        let Some(overtaking) = self.overtaking.take() else { return };
        match overtaking.is_cause(plan, stop) {
            Some(true) => *cause = [vec![OVERTAKING_ADVICE.to_owned()], self.describe_message()].concat(),
            Some(false) => _ = cause.splice(..0, overtaking.withheld_advice),
            None => {}
        }
    }

    /// A sentence with the simulated date, if a rejected certificate may be the cause.
    pub fn describe_start_date(&self, plan: &Plan) -> Option<String> {
        if !self.has_only_tls_handshakes && !mentions_certificate(&self.stderr) {
            return None;
        }
        Some(plan.config.read::<Config>().ok()?.certificate_advice())
    }

    /// A sentence for each fault of `plan` that the diagnosis does not name already.
    pub fn describe_other_faults(&self, plan: &Plan) -> Vec<String> {
        let clock_errors = plan.initial_clock_faults().into_iter().map(|fault| fault.what);
        let unnamed = plan.faults.iter().filter(|fault| !self.blamed_crashes.contains(&fault.id));
        let stalls = self.stalled.map(|node| format!("{node} was cut off from the server in a stall"));
        let senders_ahead = clock_leads_ms(plan).into_iter().map(|(_, lead_ms)| {
            let lead = round_time(lead_ms * 1_000);
            format!(
                "a sender's clock is {lead} ahead; if yours cannot be, set {}=0",
                EXEC.sender_ahead_ms.path
            )
        });
        clock_errors
            .chain(senders_ahead)
            .chain(unnamed.map(|fault| plan.fault_sentence(fault)))
            .chain(stalls)
            .collect()
    }

    /// Creates `folder` with the files that the crash left. Returns false if no traced crash preceded the
    /// violation. The files of `--image` that the run has not changed are left out, because they can hold secrets.
    ///
    /// # Errors
    /// If `folder` exists or cannot be written.
    pub fn write_files(&self, folder: &Path) -> std::io::Result<bool> {
        let Some(files) = &self.files else { return Ok(false) };
        let mut files = Directory::clone(files);
        if let Some(image) = ExternalProgram::installed().and_then(|program| program.image(Role::Server)) {
            files.remove_files_if(|bytes| image.has_file_with(bytes));
        }
        files.write_to(folder).map(|()| true)
    }
}

/// Whether any fault had taken effect by `at`.
pub(super) fn follows_fault(plan: &Plan, outcome: &Outcome, at: SimTime) -> bool {
    let is_earlier_stall = |action: &Action| is_stall(action) && action.at_us <= at.as_us();
    outcome.fault_spans.iter().any(|span| span.from <= at)
        || !plan.initial_clock_faults().is_empty()
        || plan.actions.iter().any(is_earlier_stall)
}

pub(super) fn is_stall(action: &Action) -> bool {
    matches!(action.act.read(), Ok(Act::Stall { .. }))
}
