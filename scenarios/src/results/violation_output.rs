//! Arranges violations for a terminal, on which only the last lines stay visible.
//!
//! The plan and the diagram of one violation come first. Its block then holds only what a reader needs
//! last: the violation, its cause, and the command that repeats it.

use crate::runner::explanation::{MINIMAL_CASE, SETTINGS};
use groundhog_reports::failure::labelled_details;
use groundhog_reports::sequence_diagram::{Place, SequenceDiagram};
use groundhog_reports::timeline::picture;
use groundhog_reports::{Exit, Failure};

/// The index of the violation whose case is drawn: the last one with a plan short enough to list, or else the
/// last one. Violations are ordered with the most severe last.
pub fn featured_violation(failures: &[Failure]) -> Option<usize> {
    let has_plan = |failure: &Failure| failure.details.iter().any(|(label, _)| *label == Failure::PLAN);
    let violations = failures.iter().enumerate().filter(|(_, failure)| failure.exit == Exit::Broken);
    violations.max_by_key(|(_, failure)| has_plan(failure)).map(|(index, _)| index)
}

/// Removes the details that describe the case from `failure`, and renders them above `diagram`.
pub fn take_case(failure: &mut Failure, diagram: Option<&SequenceDiagram>, width: usize) -> String {
    let is_about_case =
        |(label, _): &mut (&str, String)| [Failure::PLAN, SETTINGS, MINIMAL_CASE].contains(label);
    let details: Vec<_> = failure.details.extract_if(.., is_about_case).collect();
    let mut paragraphs = vec![labelled_details(&details, width)];
    if let Some(mut diagram) = diagram.cloned() {
        // A violation that the block describes is only marked in the diagram.
        for step in diagram.steps.iter_mut().filter(|step| matches!(step.place, Place::Broken(_))) {
            let mut texts = failure.details.iter().map(|(_, text)| text).chain([&failure.saw]);
            if texts.any(|text| text.contains(&step.words)) {
                step.words.clear();
            }
        }
        paragraphs.push(picture(&diagram, width));
    }
    paragraphs
        .iter()
        .filter(|paragraph| !paragraph.is_empty())
        .map(|paragraph| format!("\n{paragraph}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_violation_with_a_short_plan_is_drawn_instead_of_a_later_one_without() {
        let long = Failure::new(Exit::Broken, "it", "failed");
        let short = long.clone().detail(Failure::PLAN, "one message");
        assert_eq!(featured_violation(&[short.clone(), short, long.clone()]), Some(1));
        assert_eq!(featured_violation(&[long.clone(), long]), Some(1));
    }
}
