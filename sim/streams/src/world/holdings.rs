//! What fills the tables and the store's budget of a running node, judged from its disk.
//!
//! A node goes by what it has loaded and written. What an operator removes meanwhile counts until it restarts.

use super::prelude::*;
use crate::model::stored_records::{read_record, record_name_of};
use groundhog_core::invariants::{Effect, EffectCause, EffectKind, FileVersion, RecordImage, View};
use groundhog_engine::streams::record::Stored;

#[derive(Default)]
pub(super) struct Holdings {
    /// The records of the node's own streams, which never expire.
    pub own: usize,
    pub live: usize,
    /// The spent records that are still on the disk.
    pub spent: usize,
    /// Records that stay until an operator clears them.
    pub damaged: usize,
    /// The markers of records that were removed.
    pub markers: usize,
}

impl Holdings {
    pub fn read(world: &World, node: NodeId, now: WallMs) -> Self {
        let view = world.view();
        let damaged = view.loaded_records(node).iter().filter(|record| record.is_bad()).count();
        let mut holdings = Self { damaged, ..Self::default() };
        let records = view.visible_records(node).into_iter().map(|(name, _)| name);
        let names = records.chain(view.visible_orphan_markers(node));
        for name in names.filter(|name| !view.loaded_record(node, *name).is_bad()) {
            match view.visible_image(node, name) {
                RecordImage::Absent => holdings.markers += 1,
                image => match read_record(&image) {
                    Some(Stored::Receiver { spent, .. }) if spent < now => holdings.spent += 1,
                    Some(stored) => holdings.add(&stored, now),
                    None => holdings.damaged += 1,
                },
            }
        }
        let removed: SortedMap<_, _> = changes_by_operator(world, node)
            .filter_map(|effect| read_record(&effect.lost.record()))
            .map(|stored| (record_name_of(stored.table(), stored.key()), stored))
            .filter(|(name, _)| view.visible_image(node, *name) == RecordImage::Absent)
            .collect();
        removed.values().for_each(|stored| holdings.add(stored, now));
        holdings
    }

    fn add(&mut self, stored: &Stored, now: WallMs) {
        match stored {
            Stored::Sender { .. } => self.own += 1,
            Stored::Receiver { spent, .. } => self.live += usize::from(*spent >= now),
        }
    }
}

/// The most that the node can be counting against its store's budget.
pub(super) fn budgeted_bytes(world: &World, node: NodeId) -> u64 {
    let length = |version: &FileVersion| match version {
        FileVersion::Content(bytes) => bytes.len() as u64,
        _ => 0,
    };
    let freed = |effect: Effect| length(&effect.lost).saturating_sub(length(&effect.left));
    world.view().store_use(node).bytes + changes_by_operator(world, node).map(freed).sum::<u64>()
}

/// The files that an operator has removed or replaced since the node booted.
fn changes_by_operator(world: &World, node: NodeId) -> impl Iterator<Item = Effect> {
    let life = world.life(node);
    world.view().effects(node, life).into_iter().filter(move |effect| {
        let is_change = matches!(effect.kind, EffectKind::Removed | EffectKind::Replaced);
        is_change && effect.cause == EffectCause::Operator && effect.life == life
    })
}
