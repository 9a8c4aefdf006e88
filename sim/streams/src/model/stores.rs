//! Models what each node found in its store when it opened it, so that the invariants know which state the
//! node must start from.
//!
//! A node opens its store once per boot (`Life`): it reads every record, and then works from memory. The
//! models therefore ignore changes to the disk until the next open. Then they reload the records that a fault
//! has touched from what that open really read, which the [`View`] provides as the image of each file.
//!
//! A record that cannot be restored is bad. An invariant may excuse it if an unavoidable [`Effect`]
//! explains it.

use super::prelude::*;
use groundhog_core::invariants::{Effect, LoadedRecord};
use groundhog_engine::store::name::FileName;

/// A record that cannot be restored.
#[derive(Clone, Debug)]
pub(crate) struct BadRecord {
    /// The reason, as it appears in violation messages.
    pub reason: &'static str,
    /// The effect of the fault that damaged it, if any.
    pub damage: Option<Effect>,
    /// Whether its read failed, even if `damage` is the effect of a later fault.
    pub was_unreadable: bool,
}

/// A valid record that an open has read.
pub(crate) struct RestoredRecord {
    /// The number of the batch that wrote it.
    pub generation: u64,
    /// The decoded value.
    pub stored: Stored,
}

/// The result of an open, from which the other models and the invariants initialise their state. It is
/// dropped once the node is ready.
#[derive(Default)]
pub(crate) struct Open {
    pub restored: SortedMap<RecordName, RestoredRecord>,
    /// The boot of the previous open, and the bad records that it found.
    pub previous: Option<(Life, SortedMap<RecordName, BadRecord>)>,
}

#[derive(Default)]
pub(crate) struct Store {
    /// The node's latest boot.
    pub life: Life,
    pub open: Open,
    /// The records that the latest open could not restore.
    pub bad: SortedMap<RecordName, BadRecord>,
    /// The boot of the latest open.
    opened_in: Option<Life>,
    /// When the current boot became ready, if it has.
    ready_at: Option<SimTime>,
    /// Whether the disk has been full in the current boot.
    pub has_lacked_space: bool,
}

impl Store {
    pub(super) fn booted(&mut self, life: Life) {
        self.life = life;
        self.ready_at = None;
        self.has_lacked_space = false;
    }

    pub(super) fn became_ready(&mut self, at: SimTime) {
        self.ready_at = Some(at);
        self.open = Open::default();
    }

    /// Sorts the records that the current boot has read into restored and bad ones. Only the first call in a
    /// boot has an effect.
    ///
    /// Returns the records that the other models must reload, because they may not match what those models
    /// remember: the ones that are bad, were bad at the previous open, or were changed by a fault since that
    /// boot.
    pub(super) fn load(&mut self, node: NodeId, view: &dyn View) -> SortedSet<RecordName> {
        let previous_open_life = self.opened_in.replace(self.life);
        if previous_open_life == Some(self.life) {
            return SortedSet::new();
        }
        let previously_bad = std::mem::take(&mut self.bad);
        let mut restored = SortedMap::new();
        for loaded in view.loaded_records(node) {
            match restore(&loaded) {
                Ok(record) => _ = restored.insert(loaded.name, record),
                Err(reason) => {
                    let damage = damage_of(&loaded, node, self.life, view);
                    let was_unreadable = loaded
                        .damage
                        .iter()
                        .chain(&damage)
                        .any(|effect| effect.kind == EffectKind::Unreadable);
                    self.bad.insert(loaded.name, BadRecord { reason, damage, was_unreadable });
                }
            }
        }
        let mut touched: SortedSet<RecordName> =
            previously_bad.keys().chain(self.bad.keys()).copied().collect();
        match previous_open_life {
            Some(since) => touched.extend(view.effects(node, since).iter().filter_map(changed_record)),
            // This is the node's first open. It can still find records, if the node is a second runtime: one
            // that runs with another node's account and a copy of its disk.
            None => touched.extend(restored.keys()),
        }
        self.open = Open { restored, previous: previous_open_life.map(|life| (life, previously_bad)) };
        touched
    }

    /// Whether the store's directory was removed after the current boot became ready. The node then keeps
    /// working from memory, but cannot write its records.
    pub fn is_removed(&self, node: NodeId, view: &dyn View) -> bool {
        let Some(ready_at) = self.ready_at else { return false };
        let effects = view.effects_on(node, FileId::Store, self.life);
        effects.iter().any(|effect| effect.kind == EffectKind::Removed && effect.at >= ready_at)
    }
}

/// Decodes a record that an open has read, or returns why it cannot be restored.
fn restore(loaded: &LoadedRecord) -> Result<RestoredRecord, &'static str> {
    let generation = match loaded.image {
        RecordImage::Absent => return Err("missing"),
        RecordImage::Torn => return Err("incomplete or unreadable"),
        RecordImage::Whole { generation, .. } => generation,
    };
    let stored = read_record(&loaded.image).ok_or("not a valid record")?;
    // The stream in the file's value must match the name too.
    if loaded.is_misfiled || record_name_of(stored.table(), stored.key()) != loaded.name {
        return Err("the record of another stream");
    }
    Ok(RestoredRecord { generation, stored })
}

/// The effect of the fault that made a record bad, if there is one.
fn damage_of(loaded: &LoadedRecord, node: NodeId, life: Life, view: &dyn View) -> Option<Effect> {
    if let Some(latest_damage) = loaded.damage.last() {
        return Some(latest_damage.clone());
    }
    let mut effects = match loaded.image {
        // No fault has damaged the record itself. But a fault may have brought back the marker of a removed
        // record, which then looks lost.
        RecordImage::Absent => view.effects_on(node, FileId::Marker(loaded.name), life),
        // The file is complete, but its value is invalid. The fault may have struck many boots ago, because
        // an open that is unsure whether a record is durable writes it again without decoding it. So search
        // all boots for the effect that left this value in the file.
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

/// The record that `effect` has changed. `None` if the effect is avoidable, or its file is not a record.
pub(crate) fn changed_record(effect: &Effect) -> Option<RecordName> {
    match FileName::parse(effect.path.name()) {
        FileName::Record(name) if effect.cause.is_unavoidable() => Some(name),
        _ => None,
    }
}
