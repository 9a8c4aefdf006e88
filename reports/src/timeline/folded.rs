//! A sequence diagram together with the events that it hides.
//!
//! A [`Timeline`] is a list of parts, each either a shown event or a fold of hidden ones. A
//! `SequenceDiagram` alone, called a *plain* diagram, keeps only the number of hidden events, in the `passed`
//! field of the next step.

use crate::format::counted;
use crate::sequence_diagram::{Place, SequenceDiagram, Step};
use groundhog_core::units::SimTime;

/// A [`SequenceDiagram`] with its hidden events, which the HTML report can expand and filter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    pub(crate) diagram: SequenceDiagram,
    pub(crate) parts: Vec<Part>,
    /// The names of the messages that the events concern, most relevant first.
    pub(crate) messages: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Shown(Entry),
    Hidden(Fold),
}

/// One event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub step: Step,
    /// The messages that it concerns, as indices into [`Timeline::messages`].
    pub messages: Vec<usize>,
    /// Whether it is an internal step that a diagram neither shows nor counts.
    pub is_detail: bool,
    /// If it accepts a duplicate in a violation, the number of this acceptance, from 1.
    pub acceptance: Option<u64>,
}

/// Consecutive hidden events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fold {
    /// The number of events, excluding details.
    pub events: u64,
    /// Set if this is a *fold of repeats*, in which every event resembles an earlier row of the diagram. It
    /// holds the times of the first and the last event.
    pub repeats: Option<TimeRange>,
    /// The events. A long run keeps only the most recent ones.
    pub entries: Vec<Entry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeRange {
    pub first: SimTime,
    pub last: SimTime,
}

impl Fold {
    /// The text that stands in for the hidden events.
    pub fn summary(&self) -> String {
        match self.repeats {
            Some(TimeRange { last, .. }) => {
                format!("{} like those above, until {last}", counted(self.events, "more event"))
            }
            None => format!("{} not shown", counted(self.events, "event")),
        }
    }
}

impl Timeline {
    /// Completes `diagram` with the steps in `parts`. A fold of repeats becomes a step with its summary. Any
    /// other fold only adds to the count of omitted events.
    pub(super) fn new(mut diagram: SequenceDiagram, parts: Vec<Part>, messages: Vec<String>) -> Self {
        // `diagram.passed` counts the events omitted since the last step, until the next step takes it over.
        for part in &parts {
            let step = match part {
                Part::Shown(entry) => entry.step.clone(),
                Part::Hidden(fold @ Fold { repeats: Some(repeats), .. }) => Step {
                    at: repeats.first,
                    // The summary spans the columns of all nodes.
                    place: Place::Across,
                    words: format!("... {}", fold.summary()),
                    // It marks no node as down.
                    down: Default::default(),
                    passed: 0,
                },
                Part::Hidden(fold) => {
                    diagram.passed += fold.events;
                    continue;
                }
            };
            let omitted_before = std::mem::take(&mut diagram.passed);
            diagram.steps.push(Step { passed: omitted_before, ..step });
        }
        Self { diagram, parts, messages }
    }

    /// The timeline of a plain diagram. Its folds know only how many events they hide.
    pub(crate) fn from_diagram(diagram: &SequenceDiagram) -> Self {
        let gap = |events| Part::Hidden(Fold { events, ..Fold::default() });
        let mut parts = Vec::new();
        for step in &diagram.steps {
            parts.push(gap(step.passed));
            parts.push(Part::Shown(Entry {
                step: step.clone(),
                messages: Vec::new(),
                is_detail: false,
                acceptance: None,
            }));
        }
        parts.push(gap(diagram.passed));
        Self { diagram: diagram.clone(), parts, messages: Vec::new() }
    }

    /// The diagram without its hidden events.
    pub const fn story(&self) -> &SequenceDiagram {
        &self.diagram
    }
}
