//! What each node found in its store when it opened it.
//!
//! A node reads its store once per boot and then works from memory. The models therefore ignore what happens to the disk
//! until the next open, and then restart from what that open really read.

use super::prelude::*;
use crate::invariants::{Effect, EffectKind, FileId, LoadedRecord};
use groundhog_engine::store::name::FileName;

/// A record that cannot be restored.
#[derive(Clone, Debug)]
pub(crate) struct BadRecord {
    pub why: &'static str,
    /// The effect of the fault that damaged it, if any.
    pub damage: Option<Effect>,
}

pub(crate) struct RestoredRecord {
    pub generation: u64,
    pub stored: Stored,
}

/// The result of an open. It is kept until the node is ready.
#[derive(Default)]
pub(crate) struct Open {
    pub restored: BTreeMap<RecordName, RestoredRecord>,
    /// The incarnation of the previous open, and the bad records that it found.
    pub previous: Option<(Life, BTreeMap<RecordName, BadRecord>)>,
}

#[derive(Default)]
pub(crate) struct Store {
    /// The node's latest incarnation that has booted.
    pub life: Life,
    pub open: Open,
    /// The records that the latest open could not restore.
    pub bad: BTreeMap<RecordName, BadRecord>,
    opened_in: Option<Life>,
    ready_at: Option<SimTime>,
}

impl Store {
    pub(super) fn booted(&mut self, life: Life) {
        self.life = life;
        self.ready_at = None;
    }

    pub(super) fn became_ready(&mut self, at: SimTime) {
        self.ready_at = Some(at);
        self.open = Open::default();
    }

    /// Loads what the current boot has read, unless that is already done. Returns the records that a fault
    /// has touched, which may therefore contradict the node's earlier answers.
    pub(super) fn load(&mut self, node: NodeId, view: &dyn View) -> BTreeSet<RecordName> {
        let previous_life = self.opened_in.replace(self.life);
        if previous_life == Some(self.life) {
            return BTreeSet::new();
        }
        let previously_bad = std::mem::take(&mut self.bad);
        let mut restored = BTreeMap::new();
        for loaded in view.loaded_records(node) {
            match restore(&loaded) {
                Ok(record) => _ = restored.insert(loaded.name, record),
                Err(why) => {
                    let damage = damage_of(&loaded, node, self.life, view);
                    self.bad.insert(loaded.name, BadRecord { why, damage });
                }
            }
        }
        let mut disturbed: BTreeSet<RecordName> =
            previously_bad.keys().chain(self.bad.keys()).copied().collect();
        match previous_life {
            Some(life) => disturbed.extend(view.effects(node, life).iter().filter_map(changed_record)),
            // A second runtime starts with another node's records.
            None => disturbed.extend(restored.keys()),
        }
        self.open = Open { restored, previous: previous_life.map(|life| (life, previously_bad)) };
        disturbed
    }

    /// Whether the store's directory was removed after the node had become ready.
    pub fn is_removed(&self, node: NodeId, view: &dyn View) -> bool {
        let Some(ready_at) = self.ready_at else { return false };
        let effects = view.effects_on(node, FileId::Store, self.life);
        effects.iter().any(|effect| effect.kind == EffectKind::Removed && effect.at >= ready_at)
    }
}

fn restore(loaded: &LoadedRecord) -> Result<RestoredRecord, &'static str> {
    let generation = match loaded.image {
        RecordImage::Absent => return Err("missing"),
        RecordImage::Torn => return Err("incomplete or unreadable"),
        RecordImage::Whole { generation, .. } => generation,
    };
    let stored = read_record(&loaded.image).ok_or("not a valid record")?;
    if loaded.is_misfiled || record_name_of(stored.table(), stored.key()) != loaded.name {
        return Err("the record of another stream");
    }
    Ok(RestoredRecord { generation, stored })
}

/// The fault that made a record bad.
fn damage_of(loaded: &LoadedRecord, node: NodeId, life: Life, view: &dyn View) -> Option<Effect> {
    let mut effects = match loaded.image {
        _ if !loaded.damage.is_empty() => return loaded.damage.last().cloned(),
        // A record is also missing if a fault has brought back its marker.
        RecordImage::Absent => view.effects_on(node, FileId::Marker(loaded.name), life),
        // An open rewrites complete files without decoding them, so an invalid value outlives its file.
        RecordImage::Whole { .. } => {
            let mut effects = view.effects_on(node, FileId::Record(loaded.name), Life(0));
            effects.retain(|effect| effect.left.record() == loaded.image);
            effects
        }
        RecordImage::Torn => return None,
    };
    effects.retain(|effect| effect.cause.is_unavoidable());
    effects.pop()
}

/// The record that an unavoidable effect has changed.
pub(crate) fn changed_record(effect: &Effect) -> Option<RecordName> {
    match FileName::parse(effect.path.name()) {
        FileName::Record(name) if effect.cause.is_unavoidable() => Some(name),
        _ => None,
    }
}
