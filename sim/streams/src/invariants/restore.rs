//! `streams/restore`: an open reports each bad record once, in order of name, with the true reason.
//!
//! The monitor decodes each bad record itself, and compares the defect that it finds with the reported
//! reason.

use super::prelude::*;
use crate::model::record_format::{Defect, SNAPSHOT_KEY, parse};
use groundhog_engine::store::name::record_name;

/// Reasons that concern the file, whatever its value is.
const FILE_REASONS: [&str; 3] = ["unreadable", "misfiled", "missing"];

/// Checks each report of a bad record.
#[derive(Default)]
pub struct Restore {
    /// The boot and the record of each node's latest report.
    last_reported: PerNode<Option<(Life, RecordName)>>,
}

/// What is wrong with the value in a complete file.
fn value_defect(record: RecordName, image: &RecordImage) -> Option<&'static str> {
    let RecordImage::Whole { value, .. } = image else { return None };
    if record == record_name(SNAPSHOT_KEY) {
        // An earlier store format kept all streams in this one record.
        return Some("shared-snapshot");
    }
    parse(value).err().map(Defect::id)
}

impl Monitor for Restore {
    reads!(Engine { Unrestorable });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Engine { node, life, event } = *event else { return };
        let Report::Own(EngineEvent::Unrestorable { record, reason, .. }) = event else { return };
        findings.checked();
        // Pairs compare by boot first, so the order of names starts again at each boot.
        let previous = self.last_reported.at(node).replace((life, record));
        if previous >= Some((life, record)) {
            findings.did_wrong(node, format!("reported bad record {record} twice or out of order"));
        }
        if !FILE_REASONS.contains(&reason)
            && let Some(defect) = value_defect(record, &now.view.loaded_record(node, record).image)
            && defect != reason
        {
            findings.did_wrong(node, format!("reported record {record} as {reason} instead of {defect}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::{Image, Ledger, RECEIVER, record};

    /// The number of violations if the engine reports these records and reasons. Each file is complete, but
    /// has an empty value, which is undecodable.
    fn violations(reports: &[(RecordName, &'static str)]) -> usize {
        let mut ledger = Ledger::checking(Restore::ID, Ledger::plan());
        for &(record, reason) in reports {
            // The file's version number does not matter.
            ledger.view.set_durable(RECEIVER, record, Image::Generation(1));
            // This invariant does not read `spells`.
            ledger.engine_reported(
                RECEIVER,
                Report::Own(EngineEvent::Unrestorable { record, reason, spells: None }),
            );
        }
        ledger.finish().len()
    }

    #[test]
    fn the_reason_must_match_the_value() {
        // "unreadable" concerns the file, so it is not compared with the value.
        assert_eq!(violations(&[(record(1), "undecodable"), (record(2), "unreadable")]), 0);
        assert_eq!(violations(&[(record(1), "invalid-window")]), 1);
        assert_eq!(violations(&[(record_name(SNAPSHOT_KEY), "shared-snapshot")]), 0);
        assert_eq!(violations(&[(record_name(SNAPSHOT_KEY), "undecodable")]), 1);
    }

    #[test]
    fn records_are_reported_once_and_in_order() {
        // The name of `record(1)` sorts before that of `record(2)`.
        assert_eq!(violations(&[(record(1), "missing"), (record(1), "missing")]), 1);
        assert_eq!(violations(&[(record(2), "missing"), (record(1), "missing")]), 1);
    }
}
