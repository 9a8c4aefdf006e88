//! The *subject* of a violation: the stored record that it is about.
//!
//! A report explains a violation by what faults did to its subject, such as a rename that a power failure
//! lost.

use super::model::SharedModel;
use groundhog_core::invariants::{EffectKind, Explanation, FileId, View};
use groundhog_core::ledger::subject::ViolationSubject;
use groundhog_core::units::{Life, NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::store::name::FileName;

/// One record of one node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subject {
    pub node: NodeId,
    pub record: RecordName,
    /// Effects of faults before this incarnation matter only if they persist into it.
    pub since: Life,
}

impl Subject {
    /// The record during the node's current incarnation.
    pub fn in_current_boot(node: NodeId, record: RecordName, model: &SharedModel) -> Self {
        Self { node, record, since: model.life(node) }
    }

    /// Also covers the previous incarnation, whose crash decided what the current one read from disk.
    pub const fn since_previous_boot(self) -> Self {
        Self { since: Life(self.since.0.saturating_sub(1)), ..self }
    }

    /// Describes what faults did to the record, its marker, its temporary file and the store's directory.
    pub fn explain(self, model: &SharedModel, view: &dyn View, now: SimTime) -> Explanation {
        let Self { node, record, since } = self;
        let record_title = model.record_title(node, record);
        let effects_on = |file| view.effects_on(node, file, since);
        // The temporary file matters only if an operation on it failed.
        let mut failed_writes = view.effects(node, since);
        failed_writes.retain(|effect| {
            matches!(effect.kind, EffectKind::Failed(_))
                && FileName::parse(effect.path.name()) == FileName::Temporary(record)
        });
        ViolationSubject::new(node, format!("the {record_title} at {node}"))
            .with_file(&record_title, &effects_on(FileId::Record(record)))
            .with_file(&format!("the marker of {record_title}"), &effects_on(FileId::Marker(record)))
            .with_file(&format!("the temporary file of {record_title}"), &failed_writes)
            .with_file("the store's directory", &effects_on(FileId::Store))
            .explain(view, now)
    }
}
