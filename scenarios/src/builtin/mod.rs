//! Commands and output specific to the four built-in protections.

#[cfg(test)]
mod codec_fuzz_tests;
mod diskless;
pub mod guard;
pub mod isolation;
#[cfg(test)]
mod judge_fuzz_tests;
pub mod real_cost;
pub mod receipts;
pub mod registry;
mod state;
pub mod store;
pub mod streams;

use groundhog_reports::internal::timeline::{Caption, SequenceNumbers};
use groundhog_sim::internal::ledger::observer::Line;

/// Gives `runner`, which must not import this module, the captions of the built-in protections' events and the
/// descriptions of their tables.
pub fn register() {
    crate::runner::timeline::DESCRIBER.get_or_init(|| caption);
    crate::runner::node_state::INSPECTOR.get_or_init(state::inspector);
}

/// The caption of an event in a sequence diagram, or `None` to omit the event.
fn caption(line: &Line<'_>, numbers: &mut SequenceNumbers) -> Option<Caption> {
    if let Some((_, event)) = line.event.reported() {
        registry::timeline::engine_caption(line, event)
    } else if let Some((_, event)) = line.event.reported() {
        Some(guard::timeline::engine_caption(line, event))
    } else if let Some(event) = line.event.seen() {
        Some(registry::timeline::node_caption(line, &event))
    } else {
        // This also handles the events of any other protection, which it shows verbatim.
        streams::timeline::caption(line, numbers)
    }
}
