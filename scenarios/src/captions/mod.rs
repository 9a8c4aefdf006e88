//! Captions the events of the built-in protections in a sequence diagram.

mod guard;
mod registry;
mod streams;

use groundhog_core::ledger::observer::Line;
use groundhog_reports::timeline::{Caption, SequenceNumbers};

/// The caption of an event in a sequence diagram, or `None` to omit the event.
pub fn caption(line: &Line<'_>, numbers: &mut SequenceNumbers) -> Option<Caption> {
    if let Some((_, event)) = line.event.reported() {
        registry::engine_caption(line, event)
    } else if let Some((_, event)) = line.event.reported() {
        Some(guard::engine_caption(line, event))
    } else if let Some(event) = line.event.seen() {
        Some(registry::node_caption(line, &event))
    } else {
        // This also handles the events of any other protection, which it shows verbatim.
        streams::caption(line, numbers)
    }
}
