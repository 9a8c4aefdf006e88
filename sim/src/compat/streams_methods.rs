//! Keeps the released names of the renamed methods of streams compiling. Each method here is deprecated, and
//! only forwards to the method that its note names.

use crate::protections::streams::model::SharedModel;
use crate::protections::streams::model::batches::Batches;
use crate::protections::streams::model::lifespan::Lifespans;
use crate::protections::streams::model::reference_slots::ReferenceSlots;
use crate::protections::streams::model::store_acts::StoreChange;
use crate::protections::streams::monitor::Found;
use crate::protections::streams::ring::{Order, Position, View};
use crate::units::NodeId;
use groundhog_engine::streams::key::{StreamKey, Table};
use groundhog_engine::streams::record::Introducer;
use groundhog_engine::units::WallMs;
use std::collections::BTreeMap;

#[doc(hidden)]
impl Found {
    #[deprecated(note = "use `violation`")]
    pub fn broken(&mut self, node: impl Into<Option<NodeId>>, description: impl Into<Option<String>>) {
        self.violation(node, description);
    }
}

#[doc(hidden)]
impl Batches {
    #[deprecated(note = "use `unfinished_count`")]
    pub fn in_hand(&self, node: NodeId) -> u32 {
        self.unfinished_count(node)
    }

    #[deprecated(note = "use `was_gathering_at_failure`")]
    pub fn failed_with_another(&self, node: NodeId) -> bool {
        self.was_gathering_at_failure(node)
    }
}

#[doc(hidden)]
impl SharedModel {
    #[deprecated(note = "use `reset_count`")]
    pub fn begun_again(&self, node: NodeId, stream: &StreamKey, table: Table) -> usize {
        self.reset_count(node, stream, table)
    }
}

#[doc(hidden)]
impl ReferenceSlots {
    #[deprecated(note = "use `certain_charges`")]
    pub const fn surely(&self) -> &BTreeMap<Introducer, u64> {
        self.certain_charges()
    }
}

#[doc(hidden)]
impl StoreChange {
    #[deprecated(note = "use `removes_all_records`")]
    pub const fn is_of_all(&self) -> bool {
        self.removes_all_records()
    }
}

#[doc(hidden)]
impl View {
    #[deprecated(note = "use `is_responsible_for`")]
    pub fn answers_for(&self, order: &Order, own: NodeId, position: Position) -> bool {
        self.is_responsible_for(order, own, position)
    }
}

#[doc(hidden)]
impl Lifespans {
    #[deprecated(note = "use `note_admission`")]
    pub fn arrived(&mut self, node: NodeId, wall: WallMs) {
        self.note_admission(node, wall);
    }
}
