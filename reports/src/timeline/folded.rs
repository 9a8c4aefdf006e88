//! A sequence diagram together with the events that it hides.

use crate::format::counted;
use crate::sequence_diagram::{Place, SequenceDiagram, Step};
use groundhog_sim::units::SimTime;

/// A [`SequenceDiagram`] with its hidden events, which the HTML report can expand and filter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    pub(crate) story: SequenceDiagram,
    pub(crate) parts: Vec<Part>,
    /// The names of the messages, most relevant first.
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
    /// Indexes into [`Timeline::messages`].
    pub messages: Vec<usize>,
    /// Whether it is an internal step that a diagram neither shows nor counts.
    pub is_detail: bool,
}

/// Consecutive hidden events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fold {
    /// The number of events, excluding details.
    pub events: u64,
    /// The times of the first and the last event, if all of them resemble earlier rows.
    pub repeats: Option<(SimTime, SimTime)>,
    /// The events. A long run keeps only the most recent ones.
    pub entries: Vec<Entry>,
}

impl Fold {
    pub fn summary(&self) -> String {
        match self.repeats {
            Some((_, until)) => {
                format!("{} like those above, until {until}", counted(self.events, "more event"))
            }
            None => format!("{} not shown", counted(self.events, "event")),
        }
    }
}

impl Timeline {
    /// Completes `story` with the steps in `parts`.
    pub(super) fn new(mut story: SequenceDiagram, parts: Vec<Part>, messages: Vec<String>) -> Self {
        for part in &parts {
            let step = match part {
                Part::Shown(entry) => entry.step.clone(),
                Part::Hidden(fold @ Fold { repeats: Some((at, _)), .. }) => Step {
                    at: *at,
                    place: Place::Across,
                    words: format!("... {}", fold.summary()),
                    down: Default::default(),
                    passed: 0,
                },
                Part::Hidden(fold) => {
                    story.passed += fold.events;
                    continue;
                }
            };
            story.steps.push(Step { passed: std::mem::take(&mut story.passed), ..step });
        }
        Self { story, parts, messages }
    }

    /// A timeline without the hidden events.
    pub(crate) fn of_story(story: &SequenceDiagram) -> Self {
        let gap = |events| Part::Hidden(Fold { events, ..Fold::default() });
        let mut parts = Vec::new();
        for step in &story.steps {
            parts.push(gap(step.passed));
            parts.push(Part::Shown(Entry { step: step.clone(), messages: Vec::new(), is_detail: false }));
        }
        parts.push(gap(story.passed));
        Self { story: story.clone(), parts, messages: Vec::new() }
    }

    /// The steps that are shown.
    pub const fn story(&self) -> &SequenceDiagram {
        &self.story
    }
}
