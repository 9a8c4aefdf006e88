//! Explains a violation with the plan in words, its cause, and a sequence diagram. The plan is run once more
//! to collect these.
//!
//! The cause is what faults did to the subject of the violation ([`FaultEffects`]), or else a list of the
//! faults that came before the violation. For an external program, an `Investigation` follows the run, and
//! its `Diagnosis` can give a more precise cause.

use crate::runner::{diagnosis, timeline};
use crate::support::simulate::{RunSettings, gather_explained};
use groundhog_reports::Failure;
use groundhog_reports::timeline::{Diagram, Timeline, Until};
use groundhog_sim::external::{Diagnosis, Investigation};
use groundhog_sim::invariants::Explanation as FaultEffects;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::ledger::loss::LossCause;
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Plan;
use groundhog_sim::protection;
use groundhog_sim::run::RunError;
use groundhog_sim::units::SimTime;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The width of diagrams and text files. It is fixed so that files do not depend on the terminal.
pub const TEXT_COLUMNS: usize = 80;

/// The number of sentences of a plan, and of effects, that a failure lists.
const MAX_SENTENCES: usize = 12;

/// The number of faults that a cause names.
const MAX_FAULTS: usize = 4;

/// When each fault that the plan does not list, such as a lost frame, first occurred. Keyed by its label.
type UnplannedFaults = BTreeMap<String, SimTime>;

/// What an explanation collects from the events of a run.
struct Gathered {
    diagram: Diagram,
    unplanned: UnplannedFaults,
    /// Present only for an external program.
    investigation: Option<Investigation>,
}

impl Gathered {
    fn add(&mut self, line: &Line<'_>) {
        if let Some(investigation) = &mut self.investigation {
            investigation.follow(line);
        }
        self.diagram.take(line, true);
        if let Some(label) = unplanned_fault(line.event) {
            self.unplanned.entry(label).or_insert(line.at);
        }
    }
}

/// The explanation of the first violation of one invariant in a plan.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// The description of the violation, with the message names that the diagram uses.
    pub description: String,
    /// The plan, one action or fault per sentence. Empty for a long plan that was not shrunk.
    pub plan: Vec<String>,
    /// The settings of a minimal case that differ from the defaults. Shrinking keeps only those that the
    /// failure needs.
    pub settings: Vec<String>,
    /// The faults that led to the violation, in sentences.
    pub cause: Vec<String>,
    /// The invariant and the description of the run's first violation, if it is of another invariant.
    first_violation: Option<(&'static str, String)>,
    pub timeline: Timeline,
    /// What the same run shows about an external program.
    diagnosis: Option<Diagnosis>,
}

impl Explanation {
    /// Runs `plan` again. Returns `None` if it does not violate `invariant` this time.
    pub fn from_rerun(
        plan: &Plan,
        invariant: &str,
        run_settings: &RunSettings,
    ) -> Result<Option<Self>, RunError> {
        let diagram = timeline::diagram(plan, Until::Invariant(invariant.to_owned()), BTreeSet::new());
        let investigation = plan.protection.is_external().then(|| Investigation::new(invariant));
        let gathered = Gathered { diagram, unplanned: BTreeMap::new(), investigation };
        // `effects_by_violation` is in the same order as the outcome's violations.
        let ((outcome, effects_by_violation), gathered) =
            gather_explained(plan, run_settings, gathered, Gathered::add)?;
        let Gathered { diagram, unplanned, investigation } = gathered;
        let mut violations = outcome.violations.iter().zip(&effects_by_violation);
        let Some((violation, on_subject)) =
            violations.find(|(violation, _)| violation.invariant == invariant)
        else {
            return Ok(None);
        };

        // All text refers to messages by the names that the diagram gives them.
        let names = diagram.names();
        let describe = |violation: &Violation| describe_violation(&names.violation(violation));
        let first = outcome.violations.first().filter(|first| first.invariant != invariant);
        let first_violation = first.map(|first| (first.invariant, describe(first)));

        // The diagnosis of an external program can replace or extend the general cause.
        let general_cause = cause(on_subject, faults_until(violation.at, plan, &outcome, unplanned));
        let diagnosis = investigation.map(|investigation| investigation.conclude(violation));
        let cause = diagnosis::cause(diagnosis.as_ref(), on_subject, general_cause);
        let cause = cause.iter().map(|sentence| names.sentence(violation.node, sentence)).collect();
        let description = describe(violation);

        let timeline = diagram.timeline(&outcome, TEXT_COLUMNS);
        let is_minimal_case = plan.shows.is_some();
        // The diagram does not describe a long plan, but a minimal case is always described.
        let mut sentences = timeline.story().planned.clone();
        if sentences.is_empty() && is_minimal_case {
            sentences = plan.sentences();
        }
        let settings = if is_minimal_case { changed_settings(plan) } else { Vec::new() };
        Ok(Some(Self { description, plan: sentences, settings, cause, first_violation, timeline, diagnosis }))
    }

    /// What the run shows about an external program.
    pub fn diagnosis(&self) -> Option<Diagnosis> {
        self.diagnosis.clone()
    }

    /// Like [`Self::from_rerun`], for callers that report the violation even if it cannot be explained.
    pub fn best_effort(plan: &Plan, invariant: &str, run_settings: &RunSettings) -> Option<Self> {
        Self::from_rerun(plan, invariant, run_settings).ok().flatten()
    }

    /// The invariant that [`add_to`](Self::add_to) names as violated first.
    pub fn first_invariant(&self) -> Option<&'static str> {
        self.first_violation.as_ref().map(|(invariant, _)| *invariant)
    }

    /// Replaces the failure's description, and adds the details and the diagram.
    pub fn add_to(&self, failure: Failure) -> Failure {
        let mut details = Vec::new();
        if !self.plan.is_empty() {
            details.push((Failure::PLAN, truncated_lines(&self.plan)));
        }
        if !self.settings.is_empty() {
            details.push(("settings", self.settings.join(", ")));
        }
        details.push((Failure::CAUSE, truncated_lines(&self.cause)));
        if let Some((invariant, description)) = &self.first_violation {
            details.push(("first violated", format!("{invariant}: {description}")));
        }
        details.extend(failure.details);
        Failure {
            saw: self.description.clone(),
            details,
            story: Some(self.timeline.story().clone()),
            ..failure
        }
    }
}

/// Adds the explanation of `failure`, which is a violation in `plan`. The files that a crash left to an
/// external program are kept below `folder`.
pub fn explained(
    mut failure: Failure,
    plan: &Plan,
    run_settings: &RunSettings,
    folder: Option<&Path>,
) -> Failure {
    let explanation = Explanation::best_effort(plan, &failure.what, run_settings);
    let known_diagnosis = explanation.as_ref().and_then(Explanation::diagnosis);
    failure.details.extend(diagnosis::details(plan, &failure.what, known_diagnosis, folder));
    match explanation {
        Some(explanation) => explanation.add_to(failure),
        None => failure,
    }
}

/// The rank of an invariant. The most severe has the lowest.
pub fn severity(invariant: &str) -> Option<usize> {
    protection::invariants().iter().position(|known| known.id == invariant)
}

/// The violation's message, with its node and time unless it already mentions them.
pub fn describe_violation(violation: &Violation) -> String {
    let message = &violation.saw;
    let mut context = Vec::new();
    if let Some(node) = violation.node
        && !message.starts_with(&format!("{node} "))
    {
        context.push(node.to_string());
    }
    let time = format!("t={}", violation.at);
    if !message.contains(&time) {
        context.push(time);
    }
    if context.is_empty() { message.clone() } else { format!("{message} ({})", context.join(", ")) }
}

fn changed_settings(plan: &Plan) -> Vec<String> {
    differences("", &plan.config.fields(), &plan.protection.vocabulary().config.fields())
}

/// Lists each field whose value differs from its default as `NAME VALUE`, with dots between the names of
/// nested fields.
fn differences(prefix: &str, fields: &Map<String, Value>, defaults: &Map<String, Value>) -> Vec<String> {
    let mut changed = Vec::new();
    for (name, value) in fields.iter().filter(|(name, value)| defaults.get(*name) != Some(value)) {
        if let Value::Object(nested) = value {
            let defaults = defaults.get(name).and_then(Value::as_object).cloned().unwrap_or_default();
            changed.extend(differences(&format!("{prefix}{name}."), nested, &defaults));
        } else if !value.is_null() {
            changed.push(format!("{prefix}{name} {value}"));
        }
    }
    changed
}

/// One sentence per line, up to [`MAX_SENTENCES`].
fn truncated_lines(sentences: &[String]) -> String {
    let mut lines: Vec<String> = sentences.iter().take(MAX_SENTENCES).cloned().collect();
    if sentences.len() > MAX_SENTENCES {
        lines.push(format!("and {} more", sentences.len() - MAX_SENTENCES));
    }
    lines.join("\n")
}

/// The recorded effects on the violation's subject. Without any, the faults that preceded the violation.
fn cause(on_subject: &FaultEffects, mut faults: Vec<String>) -> Vec<String> {
    if !on_subject.effects.is_empty() {
        return on_subject.effects.clone();
    }
    if faults.is_empty() {
        return vec!["no fault was involved".to_owned()];
    }
    if faults.len() > MAX_FAULTS {
        faults.splice(MAX_FAULTS.., [format!("and {} more", faults.len() - MAX_FAULTS)]);
    }
    let faults = faults.join("; ");
    vec![match &on_subject.subject {
        Some(subject) => format!("no fault damaged {subject}; the violation followed these faults: {faults}"),
        None => format!("the violation followed these faults: {faults}"),
    }]
}

/// The label of a fault that has no entry among the plan's faults: it is a property of a link, or part of an
/// action.
fn unplanned_fault(event: &Event<'_>) -> Option<String> {
    match *event {
        Event::FrameDelivered { duplicate: true, .. } => Some("a link duplicated a frame".to_owned()),
        Event::FrameLost { cause: LossCause::LINK_LOSS, .. } => Some("a link lost a frame".to_owned()),
        // No fault caused this crash, so an action of the plan has stopped the node.
        Event::Died { node, fault: None, .. } => Some(format!("{node} was stopped")),
        _ => None,
    }
}

/// The distinct labels of the faults that had taken effect by `at`.
fn faults_until(at: SimTime, plan: &Plan, outcome: &Outcome, unplanned: UnplannedFaults) -> Vec<String> {
    let initial_clock_faults = plan.initial_clock_faults().into_iter().map(|fault| fault.label());
    let planned = outcome.fault_spans.iter().filter(|span| span.from <= at).map(|span| span.label.clone());
    let unplanned = unplanned.into_iter().filter(|(_, first)| *first <= at).map(|(label, _)| label);
    let mut listed = BTreeSet::new();
    initial_clock_faults
        .chain(planned)
        .chain(unplanned)
        .filter(|label| listed.insert(label.clone()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_differ_from_the_defaults_are_listed() {
        let object = |value: Value| value.as_object().cloned().unwrap();
        let defaults = object(serde_json::json!({ "same": 1, "size": 8, "limits": { "a": 1, "b": 2 } }));
        let fields = object(
            serde_json::json!({ "same": 1, "size": 2, "limits": { "a": 1, "b": 0 }, "new": { "c": 5 } }),
        );
        assert_eq!(differences("", &fields, &defaults), ["size 2", "limits.b 0", "new.c 5"]);
    }

    #[test]
    fn a_cause_denies_faults_only_if_there_was_none() {
        let untouched = FaultEffects::new("record a".to_owned(), Vec::new());
        let crash = || vec!["process crash, node 1".to_owned()];
        assert_eq!(cause(&untouched, Vec::new()), ["no fault was involved"]);
        for on_subject in [untouched, FaultEffects::default()] {
            let text = cause(&on_subject, crash()).concat();
            assert!(text.ends_with(": process crash, node 1") && !text.contains("involved"), "{text}");
        }
        let damaged = FaultEffects::new("record a".to_owned(), vec!["a bit flipped".to_owned()]);
        assert_eq!(cause(&damaged, crash()), ["a bit flipped"]);
    }
}
