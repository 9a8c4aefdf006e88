//! Explains a violation with the plan in words, its cause, and a sequence diagram. These come from the
//! [`Evidence`] of a run: a second run of the plan, or the [recorded](super::recording) one.
//!
//! The cause is what faults did to the subject of the violation, or else a list of the
//! faults that came before the violation. For an external program, an `Investigation` follows the run, and
//! its `Diagnosis` can give a more precise cause.

mod faults;
pub mod mechanism;
mod settings;
pub mod sources;

use self::faults::{UnplannedFaults, cause, faults_until, link_fault, unlisted_faults};
pub use self::settings::changed_settings;
use crate::runner::diagnosis;
use crate::runner::recording::Recording;
use crate::runner::simulate::{Explained, RunSettings, gather_from, simulate};
use crate::runner::timeline;
use groundhog_core::explore::shrink::Hints;
use groundhog_core::ledger::observer::Line;
use groundhog_exec::{Diagnosis, Investigation, SmallCases};
use groundhog_reports::Failure;
use groundhog_reports::timeline::{Diagram, Timeline, Until};
use groundhog_sim::ledger::event::Event;
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::run::{RunError, run_explained};
use groundhog_sim::units::NodeId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

/// The width of diagrams and text files. It is fixed so that files do not depend on the terminal.
pub const TEXT_COLUMNS: usize = 80;

// Labels of a failure's details.
pub const SETTINGS: &str = "settings";
pub const MINIMAL_CASE: &str = "minimal case";
pub const SAME_CAUSE: &str = "same cause";
pub const KNOWN_SINCE: &str = "known since";
const FIRST_VIOLATED: &str = "first violated";
const READ_FIRST: &str = "read first";

/// The number of actions of a plan, and of effects, that a failure lists.
const MAX_SENTENCES: usize = 12;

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
            largest_burst: largest_burst(plan),
            settings,
            cause,
            first_violation,
            sources: sources::to_read(plan, first.map_or(invariant, |first| first.invariant), invariant),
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
    /// The index among those actions of the burst with the most messages.
    largest_burst: Option<usize>,
    /// The settings of a minimal case that differ from the defaults. Shrinking keeps only those that the
    /// failure needs.
    pub settings: Vec<String>,
    /// The faults that led to the violation, in sentences.
    pub cause: Vec<String>,
    /// The invariant and the description of the run's first violation, if it is of another invariant.
    first_violation: Option<(&'static str, String)>,
    /// The parts of the engine in which to look for the bug, if the protection is built in.
    sources: Vec<String>,
    pub timeline: Timeline,
    /// What the same run shows about an external program.
    diagnosis: Option<Diagnosis>,
    /// Empty unless the run is of an external program.
    small_cases: SmallCases,
    /// Whether an external program accepted a message twice without any race or fault.
    is_plain_repetition: bool,
}

/// What experiments have shown about the cause of a violation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CauseTest {
    /// The violation does not need what the cause had blamed.
    Corrected,
    Unrefuted,
}

impl Explanation {
    /// Runs `plan` again. Returns `None` if it does not violate `invariant` this time.
    pub fn from_rerun(
        plan: &Plan,
        invariant: &str,
        run_settings: &RunSettings,
    ) -> Result<Option<Self>, RunError> {
        let evidence = Evidence::for_invariant(plan, invariant);
        let (run, mut evidence) = gather_from(run_explained, plan, run_settings, evidence, Evidence::add)?;
        Ok(evidence.explain(plan, &run, invariant))
    }

    /// If the cause blames a race or a fault of an external program, tries the case without it, and corrects
    /// the cause if that fails too. Shrinking makes the same test.
    pub fn test_cause(&mut self, invariant: &str, run_settings: &RunSettings) -> CauseTest {
        let Some(diagnosis) = &mut self.diagnosis else { return CauseTest::Unrefuted };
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
            CauseTest::Corrected
        } else if diagnosis.suspects_faults()
            && let Some(plan) = without_faults
            && let Ok(outcome) = simulate(plan, run_settings)
            && outcome.violations.iter().any(|violation| violation.invariant == invariant)
        {
            let sentence = "no fault is needed: the plan also violates this invariant without its faults";
            self.cause = std::iter::once(sentence.to_owned()).chain(diagnosis.describe_message()).collect();
            CauseTest::Corrected
        } else {
            CauseTest::Unrefuted
        }
    }

    /// Tests whether the cause is another message that overtook the lost one or had its key, if there was one.
    pub fn test_other_messages(&mut self, plan: &Plan, run_settings: &RunSettings) {
        if let Some(diagnosis) = &mut self.diagnosis {
            diagnosis.test_other_messages(plan, &run_settings.stop, &mut self.cause);
        }
    }

    /// Corrects the cause of a plan that was shrunk only in part, so that it blames no fault without evidence.
    pub fn test_cause_of_unfinished(&mut self, plan: &Plan, invariant: &str, run_settings: &RunSettings) {
        let test = self.test_cause(invariant, run_settings);
        let Some(diagnosis) = &self.diagnosis else { return };
        if test == CauseTest::Corrected || plan.faults.is_empty() {
            return;
        }
        // `test_cause` has removed all faults together, which tests a fault only if it is alone.
        let is_supported = !diagnosis.suspects_faults() || plan.faults.len() == 1;
        self.cause = if is_supported { diagnosis.crashes.clone() } else { Vec::new() };
        self.cause.extend(diagnosis.describe_message());
        self.cause
            .push("shrinking stopped before it had tested which faults of the plan are needed".to_owned());
    }

    /// Begins the cause with the expiry or the eviction of the id, if experiments with an external program show one.
    /// It also runs [`Self::test_other_messages`].
    pub fn test_forgetting(&mut self, plan: &Plan, run_settings: &RunSettings) {
        self.test_other_messages(plan, run_settings);
        let Some(diagnosis) = &self.diagnosis else { return };
        if let Some(sentence) = diagnosis.test_forgetting(plan, &run_settings.stop) {
            self.cause.insert(0, sentence);
        }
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
                let actions = truncated_lines(&self.plan[self.actions.clone()], self.largest_burst);
                lines.splice(self.actions.clone(), [actions]);
            }
            details.push((Failure::PLAN, lines.join("\n")));
        }
        if !self.settings.is_empty() {
            details.push((SETTINGS, self.settings.join(", ")));
        }
        details.push((Failure::CAUSE, truncated_lines(&self.cause, None)));
        if let Some((invariant, description)) = &self.first_violation {
            details.push((FIRST_VIOLATED, format!("{invariant}: {description}")));
        }
        if !self.sources.is_empty() {
            details.push((READ_FIRST, self.sources.join(", ")));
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
    failure: Failure,
    plan: &Plan,
    run_settings: &RunSettings,
    recording: Option<&Recording>,
) -> Failure {
    let recorded = recording.and_then(|recording| recording.explanations.get(failure.what.as_str()).cloned());
    let explanation = recorded.or_else(|| Explanation::best_effort(plan, &failure.what, run_settings));
    add_findings(failure, plan, explanation.as_ref(), /* folder */ None)
}

/// Adds `explanation` to the failure of an invariant. For an external program, also adds the data that it lost
/// before the violation, and keeps its files below `folder`.
pub fn add_findings(
    mut failure: Failure,
    plan: &Plan,
    explanation: Option<&Explanation>,
    folder: Option<&Path>,
) -> Failure {
    // For an external program, the explanation has already diagnosed the failure.
    let known_diagnosis = explanation.and_then(Explanation::diagnosis);
    failure.details.extend(diagnosis::details(plan, &failure.what, known_diagnosis, folder));
    match explanation {
        Some(explanation) => explanation.add_to(failure),
        None => failure,
    }
}

/// The rank of an invariant. The most severe has the lowest.
pub fn severity(invariant: &str) -> Option<usize> {
    groundhog_core::protections::invariants().iter().position(|known| known.id == invariant)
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

/// The index of the first of the largest bursts, among the actions in order of time.
fn largest_burst(plan: &Plan) -> Option<usize> {
    let order = |action: &Action| (action.at_us, action.id);
    let bursts = plan.actions.iter().map(|action| (action.act.common().count, Reverse(order(action))));
    let (_, Reverse(largest)) = bursts.max().filter(|(messages, _)| *messages > 1)?;
    Some(plan.actions.iter().filter(|action| order(action) < largest).count())
}

/// One sentence per line, up to [`MAX_SENTENCES`]. The sentence at the index `kept` is among them.
fn truncated_lines(sentences: &[String], kept: Option<usize>) -> String {
    let mut lines: Vec<String> = sentences.iter().take(MAX_SENTENCES).cloned().collect();
    if let Some(index @ MAX_SENTENCES..) = kept {
        lines[MAX_SENTENCES - 1].clone_from(&sentences[index]);
    }
    if sentences.len() > MAX_SENTENCES {
        lines.push(format!("and {} more", sentences.len() - MAX_SENTENCES));
    }
    lines.join("\n")
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use groundhog_sim::plan::Entry;

    #[test]
    fn a_shortened_plan_keeps_its_largest_burst() {
        let mut plan = crate::input::targets::find("registry-full", &[]).unwrap()[0].plan(0, &[]);
        let first = plan.actions[0].clone();
        let burst = |at_us| {
            let count = if at_us == 15 { 9_000 } else { 2 };
            Action { at_us, act: Entry::of(&serde_json::json!({ "count": count })), ..first.clone() }
        };
        plan.actions = (0..20).rev().map(burst).collect();
        let sentences: Vec<String> = (0..20).map(|at_us| format!("at {at_us}")).collect();
        assert!(truncated_lines(&sentences, largest_burst(&plan)).ends_with("at 10\nat 15\nand 8 more"));
    }
}
