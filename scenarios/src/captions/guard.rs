//! Captions for the events of the guard in a sequence diagram.

use groundhog_core::ledger::observer::Line;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_reports::sequence_diagram::Mark;
use groundhog_reports::timeline::Caption;

/// The caption of an event that the engine reports.
pub fn engine_caption(line: &Line<'_>, event: &GuardEvent) -> Caption {
    match *event {
        // The event names the peer, but violations and disk operations name its record.
        GuardEvent::Restored { record, peer: Some(_), .. } => {
            let text = format!("restore record {} of {}", record.short(), line.description());
            Caption::new(line, Mark::Plain, text).with_record(record, String::new())
        }
        GuardEvent::Restored { record, .. } | GuardEvent::Forgotten { record, .. } => {
            Caption::verbatim(line, Mark::Plain).with_record(record, String::new())
        }
        _ => Caption::verbatim(line, Mark::Plain),
    }
}
