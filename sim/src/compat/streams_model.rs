//! Released methods that update two reference models of streams when a *store act* happens.
//!
//! The simulator no longer calls these methods, because its models reload what a node really read when it
//! opened its store. They remain for code written against a release.

use crate::protections::streams::event::{Event, World};
use crate::protections::streams::model::interning::Interner;
use crate::protections::streams::model::reference_custody::{RecordState, ReferenceCustody};
use crate::protections::streams::model::reference_slots::ReferenceSlots;
use crate::protections::streams::model::store_acts::{StoreActs, StoreChange};
use groundhog_engine::streams::key::Table;

impl ReferenceCustody {
    /// Updates the model with one event: an arrival, an answer, a mail event, or the start of a store act.
    pub fn event(&mut self, event: &Event<'_>, interner: &Interner, store_acts: &StoreActs) {
        self.observe(event, interner);
        let Event::World(World::FaultBegan { fault }) = event else { return };
        let Some(change) = store_acts.get(fault) else { return };
        // The model tracks which deliveries the node's receiver records hold in custody.
        for (_, delivery) in self.deliveries_mut(change.node) {
            let stream = interner.key(delivery.stream);
            // The act either removes the record of the delivery's stream, or only edits it.
            let is_forgotten = change.forgets(change.node, stream, Table::Receiver);
            let is_damaged = change.changes_records() && change.targets_record(stream, Table::Receiver);
            if is_forgotten && !change.while_it_runs {
                // The node is stopped, so it restarts without the record.
                delivery.restore(false);
            } else if is_forgotten || (is_damaged && delivery.memory == RecordState::Kept) {
                // A running node may write the record again, and a damaged record may still hold the
                // delivery.
                delivery.memory = RecordState::Unsure;
            }
        }
    }
}

impl ReferenceSlots {
    /// For each receiver record that a store act removes or edits, marks it as uncertain whether the record's
    /// stream still occupies a slot.
    pub fn touched(&mut self, change: &StoreChange, interner: &Interner) {
        let removes_all_records = change.removes_all_records();
        for (record, stream) in interner.receiver_records(change.node) {
            if removes_all_records
                || (change.changes_records() && change.targets_record(stream, Table::Receiver))
            {
                self.mark_record_uncertain(record);
            }
        }
    }
}
