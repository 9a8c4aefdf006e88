//! Names the record that a violation is about, and describes what faults did to it.

use super::model::Known;
use crate::invariants::{Effect, EffectKind, Explanation, FileId, View};
use crate::units::{Life, NodeId};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::FileName;

/// An explanation lists only the latest effects.
const MAX_LISTED_EFFECTS: usize = 4;

/// One record of one node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subject {
    pub node: NodeId,
    pub record: RecordName,
    /// Effects before this incarnation matter only if they still last.
    pub since: Life,
}

impl Subject {
    /// The record during the node's current incarnation.
    pub fn of(node: NodeId, record: RecordName, known: &Known) -> Self {
        Self { node, record, since: known.life(node) }
    }

    /// Also covers the previous incarnation, whose end decided what the current one found.
    pub const fn since_previous_boot(self) -> Self {
        Self { since: Life(self.since.0.saturating_sub(1)), ..self }
    }

    pub fn explain(self, known: &Known, view: &dyn View) -> Explanation {
        let Self { node, record, since } = self;
        let title = known.record_title(node, record);
        let mut effects: Vec<(Effect, String)> = Vec::new();
        for (file, name) in [
            (FileId::Record(record), title.clone()),
            (FileId::Marker(record), format!("the marker of {title}")),
            (FileId::Store, "the store's directory".to_owned()),
        ] {
            effects
                .extend(view.effects_on(node, file, since).into_iter().map(|effect| (effect, name.clone())));
        }
        for effect in view.effects(node, since) {
            let is_temporary = FileName::parse(effect.path.name()) == FileName::Temporary(record);
            if is_temporary && matches!(effect.kind, EffectKind::Failed(_)) {
                effects.push((effect, format!("the temporary file of {title}")));
            }
        }
        effects.sort_by_key(|(effect, _)| effect.number);
        let latest = &effects[effects.len().saturating_sub(MAX_LISTED_EFFECTS)..];
        let sentences = latest.iter().map(|(effect, name)| effect.describe(name)).collect();
        Explanation::new(format!("the {title} at {node}"), sentences)
    }
}
