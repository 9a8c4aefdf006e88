//! Explains a violation with the plan in words, its cause, and a sequence diagram. These come from the
//! [`Evidence`] of a run: a second run of the plan, or the [recorded](super::recording) one.
//!
//! The cause is what faults did to the subject of the violation ([`FaultEffects`]), or else a list of the
//! faults that came before the violation. For an external program, an `Investigation` follows the run, and
//! its `Diagnosis` can give a more precise cause.

use crate::runner::recording::Recording;
use crate::runner::{diagnosis, timeline};
use crate::support::simulate::{Explained, RunSettings, gather_explained, simulate};
use groundhog_reports::Failure;
use groundhog_reports::timeline::{Diagram, Timeline, Until};
use groundhog_sim::explore::shrink::Hints;
use groundhog_sim::external::{Diagnosis, Investigation, SmallCases};
use groundhog_sim::invariants::Explanation as FaultEffects;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::ledger::loss::LossCause;
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::{FaultSpan, Outcome, Violation};
use groundhog_sim::plan::{Notation, Plan};
use groundhog_sim::protection;
use groundhog_sim::run::RunError;
use groundhog_sim::units::{NodeId, SimTime};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The width of diagrams and text files. It is fixed so that files do not depend on the terminal.
pub const TEXT_COLUMNS: usize = 80;

// Labels of a failure's details.
pub const SETTINGS: &str = "settings";
pub const MINIMAL_CASE: &str = "minimal case";
const FIRST_VIOLATED: &str = "first violated";

/// The number of actions of a plan, and of effects, that a failure lists.
const MAX_SENTENCES: usize = 12;

/// The number of faults that a cause names.
const MAX_FAULTS: usize = 4;

/// When each fault that the plan does not list, such as a lost frame, first occurred. Keyed by its label.
type UnplannedFaults = BTreeMap<String, SimTime>;

/// What explanations collect from the events of a run.
pub struct Evidence {
    diagram: Diagram,
    /// For each invariant that has been violated, a copy of the diagram that ends there. `None` if only one
    /// invariant is explained, at whose violation `diagram` itself ends.
    ended_diagrams: Option<BTreeMap<&'static str, Diagram>>,
    link_faults: UnplannedFaults,
    /// The nodes that an action has stopped.
    stops: UnplannedFaults,
    /// The nodes that are about to die of their own panic or failed start.
    failing_nodes: BTreeSet<NodeId>,
    /// Present only for an external program.
    investigation: Option<Investigation>,
}

impl Evidence {
    fn for_invariant(plan: &Plan, invariant: &str) -> Self {
        Self {
            diagram: timeline::diagram(plan, Until::Invariant(invariant.to_owned()), BTreeSet::new()),
            ended_diagrams: None,
            link_faults: BTreeMap::new(),
            stops: BTreeMap::new(),
            failing_nodes: BTreeSet::new(),
            investigation: plan.protection.is_external().then(Investigation::default),
        }
    }

    /// For a run whose violations are not known in advance.
    pub fn for_every_invariant(plan: &Plan) -> Self {
        // No invariant has an empty id, so the diagram never ends.
        Self { ended_diagrams: Some(BTreeMap::new()), ..Self::for_invariant(plan, "") }
    }

    pub fn add(&mut self, line: &Line<'_>) {
        if let Some(investigation) = &mut self.investigation {
            investigation.follow(line);
        }
        if let Some(ended_diagrams) = &mut self.ended_diagrams {
            for invariant in line.broken.iter().map(|violation| violation.invariant) {
                let fork = || self.diagram.fork(Until::Invariant(invariant.to_owned()));
                ended_diagrams.entry(invariant).or_insert_with(fork);
            }
            ended_diagrams.values_mut().for_each(|diagram| diagram.take(line, true));
        }
        self.diagram.take(line, true);
        if let Some(label) = link_fault(line.event) {
            self.link_faults.entry(label.to_owned()).or_insert(line.at);
        }
        match line.event {
            Event::Panicked { node, .. } | Event::OpenFailed { node, .. } => {
                self.failing_nodes.insert(*node);
            }
            Event::Died { node, fault, .. } => {
                let has_failed_itself = self.failing_nodes.remove(node);
                // If neither the node nor a fault caused this crash, an action of the plan has.
                if !has_failed_itself && fault.is_none() {
                    self.stops.entry(format!("{node} was stopped")).or_insert(line.at);
                }
            }
            _ => {}
        }
    }

    fn take_diagram(&mut self, invariant: &str) -> Diagram {
        let Some(ended_diagrams) = &mut self.ended_diagrams else { return std::mem::take(&mut self.diagram) };
        // A violation that is found at the end of the run has no line.
        ended_diagrams
            .remove(invariant)
            .unwrap_or_else(|| self.diagram.fork(Until::Invariant(invariant.to_owned())))
    }

    /// Explains the first violation of `invariant` in the finished run. Call it once for each invariant.
    pub fn explain(&mut self, plan: &Plan, run: &Explained, invariant: &str) -> Option<Explanation> {
        // `effects_by_violation` is in the same order as the outcome's violations.
        let (outcome, effects_by_violation) = run;
        let mut violations = outcome.violations.iter().zip(effects_by_violation);
        let (violation, on_subject) = violations.find(|(violation, _)| violation.invariant == invariant)?;

        // All text refers to messages by the names that the diagram gives them.
        let diagram = self.take_diagram(invariant);
        let names = diagram.names();
        let describe = |violation: &Violation| describe_violation(&names.violation(violation));
        let first = outcome.violations.first().filter(|first| first.invariant != invariant);
        let first_violation = first.map(|first| (first.invariant, describe(first)));

        let unplanned = self.link_faults.clone().into_iter().chain(self.stops.clone()).collect();
        // Faults at a server or on its calls are not recorded as effects, so they may have struck the subject.
        let are_effects_complete = self.investigation.is_none();
        let faults = faults_until(violation, plan, outcome, &unplanned);
        let mut cause = cause(on_subject, are_effects_complete, faults);
        let mut small_cases = SmallCases::default();
        let mut is_plain_repetition = false;
        // The diagnosis of an external program can replace or extend the general cause.
        let diagnosis = self.investigation.as_ref().map(|investigation| investigation.conclude(violation));
        if let Some(diagnosis) = &diagnosis {
            let plain_repetition = diagnosis.describe_plain_repetition(plan, outcome);
            is_plain_repetition = plain_repetition.is_some();
            cause = plain_repetition
                .into_iter()
                .chain(diagnosis::cause(plan, diagnosis, on_subject, cause))
                .collect();
            small_cases = SmallCases::new(plan, outcome, violation, diagnosis);
        }
        let cause = cause.iter().map(|sentence| names.sentence(violation.node, sentence)).collect();
        let description = describe(violation);

        let timeline = diagram.timeline(outcome, TEXT_COLUMNS);
        let is_minimal_case = plan.shows.is_some();
        // The diagram does not describe a long plan, but a minimal case is always described.
        let mut sentences = timeline.story().planned.clone();
        if sentences.is_empty() && is_minimal_case {
            sentences = plan.sentences();
        }
        if !sentences.is_empty() {
            sentences.extend(unlisted_faults(violation.at, outcome, &self.link_faults));
        }
        // Clock errors come first, and the faults follow the actions.
        let first_action = plan.initial_clock_faults().len();
        let settings = if is_minimal_case { changed_settings(plan) } else { Vec::new() };
        Some(Explanation {
            description,
            plan: sentences,
            actions: first_action..first_action + plan.actions.len(),
            settings,
            cause,
            first_violation,
            timeline,
            diagnosis,
            small_cases,
            is_plain_repetition,
        })
    }
}

/// The explanation of the first violation of one invariant in a plan.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// The description of the violation, with the message names that the diagram uses.
    pub description: String,
    /// The plan and the other faults that struck, one action or fault per sentence. Empty for a long plan
    /// that was not shrunk.
    pub plan: Vec<String>,
    /// The indices of the actions in `plan`, unless it is empty.
    actions: Range<usize>,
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
    /// Empty unless the run is of an external program.
    small_cases: SmallCases,
    /// Whether an external program accepted a message twice without any race or fault.
    is_plain_repetition: bool,
}

impl Explanation {
    /// Runs `plan` again. Returns `None` if it does not violate `invariant` this time.
    pub fn from_rerun(
        plan: &Plan,
        invariant: &str,
        run_settings: &RunSettings,
    ) -> Result<Option<Self>, RunError> {
        let evidence = Evidence::for_invariant(plan, invariant);
        let (run, mut evidence) = gather_explained(plan, run_settings, evidence, Evidence::add)?;
        Ok(evidence.explain(plan, &run, invariant))
    }

    /// If the cause blames a race or a fault of an external program, tries the case without it, and corrects
    /// the cause if that fails too. Shrinking makes the same test.
    pub fn test_cause(&mut self, invariant: &str, run_settings: &RunSettings) {
        let Some(diagnosis) = &mut self.diagnosis else { return };
        let SmallCases { plain_replay, repeated_replay, without_faults, .. } = &self.small_cases;
        let plain_cases = [
            (plain_replay, "no race or fault is needed: a single message and a later replay of it fail too"),
            (
                repeated_replay,
                "no race or fault is needed: a message, a refused replay and a second replay fail too",
            ),
        ];
        let fails = |plan: &Plan| {
            Self::best_effort(plan, invariant, run_settings).is_some_and(|plain| plain.is_plain_repetition)
        };
        if diagnosis.blames_race_or_fault()
            && let Some((_, sentence)) =
                plain_cases.into_iter().find(|(plan, _)| plan.as_ref().is_some_and(fails))
        {
            self.cause = std::iter::once(sentence.to_owned()).chain(diagnosis.describe_message()).collect();
            // What the crashes lost is beside the point.
            *diagnosis = Diagnosis::default();
        } else if diagnosis.suspects_faults()
            && let Some(plan) = without_faults
            && let Ok(outcome) = simulate(plan, run_settings)
            && outcome.violations.iter().any(|violation| violation.invariant == invariant)
        {
            let sentence = "no fault is needed: the plan also violates this invariant without its faults";
            self.cause = std::iter::once(sentence.to_owned()).chain(diagnosis.describe_message()).collect();
        }
    }

    /// Corrects the cause of a plan that was shrunk only in part, so that it blames no fault without evidence.
    pub fn test_cause_of_unfinished(&mut self, plan: &Plan, invariant: &str, run_settings: &RunSettings) {
        let untested_cause = self.cause.clone();
        self.test_cause(invariant, run_settings);
        let Some(diagnosis) = &self.diagnosis else { return };
        if self.cause != untested_cause || plan.faults.is_empty() {
            return;
        }
        // `test_cause` has removed all faults together, which tests a fault only if it is alone.
        let is_supported = !diagnosis.suspects_faults() || plan.faults.len() == 1;
        self.cause = if is_supported { diagnosis.crashes.clone() } else { Vec::new() };
        self.cause.extend(diagnosis.describe_message());
        self.cause
            .push("shrinking stopped before it had tested which faults of the plan are needed".to_owned());
    }

    /// Where shrinking should start.
    pub const fn hints(&self) -> &Hints {
        &self.small_cases.hints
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
            // Only actions are left out, so that every fault is listed.
            let mut lines = self.plan.clone();
            if !self.actions.is_empty() {
                lines.splice(self.actions.clone(), [truncated_lines(&self.plan[self.actions.clone()])]);
            }
            details.push((Failure::PLAN, lines.join("\n")));
        }
        if !self.settings.is_empty() {
            details.push((SETTINGS, self.settings.join(", ")));
        }
        details.push((Failure::CAUSE, truncated_lines(&self.cause)));
        if let Some((invariant, description)) = &self.first_violation {
            details.push((FIRST_VIOLATED, format!("{invariant}: {description}")));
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

/// Adds the explanation of `failure`, which is a violation in `plan`. Without a `recording` of the run, the
/// plan is run again.
pub fn explained(
    mut failure: Failure,
    plan: &Plan,
    run_settings: &RunSettings,
    recording: Option<&Recording>,
) -> Failure {
    let recorded = recording.and_then(|recording| recording.explanations.get(failure.what.as_str()).cloned());
    let explanation = recorded.or_else(|| Explanation::best_effort(plan, &failure.what, run_settings));
    let known_diagnosis = explanation.as_ref().and_then(Explanation::diagnosis);
    failure.details.extend(diagnosis::details(plan, &failure.what, known_diagnosis, /* folder */ None));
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
    let vocabulary = plan.protection.vocabulary();
    let mut fields = plan.config.fields();
    let defaults = vocabulary.config.fields();
    // A plan stores the choice of a key such as `guard.store` as a number.
    for key in vocabulary.keys().filter(|key| matches!(key.notation(), Notation::Words(_))) {
        let name = key.path.rsplit('.').next().unwrap_or_default();
        if let Some(value) = fields.get_mut(name)
            && defaults.get(name) != Some(value)
            && let Some(number) = value.as_i64()
        {
            *value = key.format(number).into();
        }
    }
    let as_setting = |(name, value): (String, Value)| {
        let is_key = |path: &String| vocabulary.keys().any(|key| key.path == path);
        // A plan stores some times in microseconds whose keys are in milliseconds.
        let in_ms = name.strip_suffix("_us").zip(value.as_u64().filter(|us| us % 1_000 == 0));
        let in_ms = in_ms.map(|(stem, us)| (format!("{stem}_ms"), Value::from(us / 1_000)));
        for (name, value) in [(name.clone(), value.clone())].into_iter().chain(in_ms) {
            let paths = [name.clone(), format!("config.{name}"), format!("{}.{name}", plan.protection.id())];
            if let Some(path) = paths.into_iter().find(is_key) {
                return format!("{path} {value}");
            }
        }
        format!("{name} {value}")
    };
    differences("", &fields, &defaults).into_iter().map(as_setting).collect()
}

/// The name and value of each field that differs from its default, with dots between the names of nested fields.
fn differences(
    prefix: &str,
    fields: &Map<String, Value>,
    defaults: &Map<String, Value>,
) -> Vec<(String, Value)> {
    let mut changed = Vec::new();
    for (name, value) in fields.iter().filter(|(name, value)| defaults.get(*name) != Some(value)) {
        if let Value::Object(nested) = value {
            let defaults = defaults.get(name).and_then(Value::as_object).cloned().unwrap_or_default();
            changed.extend(differences(&format!("{prefix}{name}."), nested, &defaults));
        } else if !value.is_null() {
            changed.push((format!("{prefix}{name}"), value.clone()));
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
fn cause(on_subject: &FaultEffects, are_effects_complete: bool, mut faults: Vec<String>) -> Vec<String> {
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
        Some(subject) if are_effects_complete => {
            format!("no fault damaged {subject}; the violation followed these faults: {faults}")
        }
        _ => format!("the violation followed these faults: {faults}"),
    }]
}

/// The label of a fault that has no entry among the plan's faults, because it is a property of a link.
fn link_fault(event: &Event<'_>) -> Option<&'static str> {
    match *event {
        Event::FrameDelivered { duplicate: true, .. } => Some("a link duplicated a frame"),
        Event::FrameLost { cause: LossCause::LINK_LOSS, .. } => Some("a link lost a frame"),
        _ => None,
    }
}

/// A sentence for each fault that had struck by `at` although the plan does not list it.
fn unlisted_faults(at: SimTime, outcome: &Outcome, link_faults: &UnplannedFaults) -> Vec<String> {
    let second_errors = outcome.fault_spans.iter().filter(|span| span.kind == FaultSpan::SECOND_DISK_ERROR);
    let second_errors = second_errors.map(|span| (span.from, format!("{}, at t={}", span.label, span.from)));
    let link_faults =
        link_faults.iter().map(|(label, first)| (*first, format!("{label}, first at t={first}")));
    let mut faults: Vec<_> = second_errors.chain(link_faults).filter(|(time, _)| *time <= at).collect();
    faults.sort();
    faults.into_iter().map(|(_, sentence)| sentence).collect()
}

/// The distinct labels of the faults that had taken effect by `at`.
fn faults_until(
    violation: &Violation,
    plan: &Plan,
    outcome: &Outcome,
    unplanned: &UnplannedFaults,
) -> Vec<String> {
    let at = violation.at;
    let initial_clock_faults = plan.initial_clock_faults().into_iter().map(|fault| fault.label());
    let spans = || outcome.fault_spans.iter().filter(|span| span.from <= at);
    let unplanned = unplanned.iter().filter(|(_, first)| **first <= at).map(|(label, _)| label.clone());
    let mut labels =
        Vec::from_iter(initial_clock_faults.chain(spans().map(|span| span.label.clone())).chain(unplanned));
    // If the cause cannot name them all, it starts with those at the violation's node.
    if let Some(node) = violation.node.filter(|_| labels.len() > MAX_FAULTS) {
        let at_node = plan.faults.iter().filter(|fault| fault.kind.nodes().contains(&node));
        let ids: BTreeSet<_> = at_node.map(|fault| fault.id).collect();
        labels.splice(..0, spans().filter(|span| ids.contains(&span.fault)).map(|span| span.label.clone()));
    }
    let mut listed = BTreeSet::new();
    labels.retain(|label| listed.insert(label.clone()));
    labels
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
        let expected =
            [("size", 2), ("limits.b", 0), ("new.c", 5)].map(|(name, value)| (name.to_owned(), value.into()));
        assert_eq!(differences("", &fields, &defaults), expected);
    }

    #[test]
    fn a_cause_denies_faults_only_if_there_was_none() {
        let untouched = FaultEffects::new("record a".to_owned(), Vec::new());
        let crash = || vec!["process crash, node 1".to_owned()];
        assert_eq!(cause(&untouched, true, Vec::new()), ["no fault was involved"]);
        for are_effects_complete in [true, false] {
            let text = cause(&untouched, are_effects_complete, crash()).concat();
            assert_eq!(text.contains("no fault damaged"), are_effects_complete, "{text}");
        }
        for on_subject in [untouched, FaultEffects::default()] {
            let text = cause(&on_subject, true, crash()).concat();
            assert!(text.ends_with(": process crash, node 1") && !text.contains("involved"), "{text}");
        }
        let damaged = FaultEffects::new("record a".to_owned(), vec!["a bit flipped".to_owned()]);
        assert_eq!(cause(&damaged, true, crash()), ["a bit flipped"]);
    }
}
