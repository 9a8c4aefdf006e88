//! Released methods that apply an operator's changes to a store to the models of streams. The simulator no
//! longer needs them, because its models reload what each open has read.

use crate::protections::streams::event::{Event, World};
use crate::protections::streams::model::interning::Interner;
use crate::protections::streams::model::reference_custody::{RecordState, ReferenceCustody};
use crate::protections::streams::model::reference_slots::ReferenceSlots;
use crate::protections::streams::model::store_acts::{StoreActs, StoreChange};
use groundhog_engine::streams::key::Table;

impl ReferenceCustody {
    /// Reads one event: arrivals, answers, mail, and what an act removes from a store.
    pub fn event(&mut self, event: &Event<'_>, numbers: &Interner, acts: &StoreActs) {
        self.observe(event, numbers);
        let Event::World(World::FaultBegan { fault }) = event else { return };
        let Some(touch) = acts.get(fault) else { return };
        for (_, delivery) in self.deliveries_mut(touch.node) {
            let stream = numbers.key(delivery.stream);
            let is_forgotten = touch.forgets(touch.node, stream, Table::Receiver);
            let is_damaged = touch.changes_records() && touch.names(stream, Table::Receiver);
            if is_forgotten && !touch.while_it_runs {
                delivery.restore(false);
            } else if is_forgotten || is_damaged && delivery.memory == RecordState::Kept {
                delivery.memory = RecordState::Unsure;
            }
        }
    }
}

impl ReferenceSlots {
    /// Makes the charges of the records that an act changes uncertain.
    pub fn touched(&mut self, touch: &StoreChange, numbers: &Interner) {
        for (record, stream) in numbers.receiver_records(touch.node) {
            if touch.is_of_all() || touch.changes_records() && touch.names(stream, Table::Receiver) {
                self.doubt(record);
            }
        }
    }
}
