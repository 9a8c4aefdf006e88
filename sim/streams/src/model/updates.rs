//! Updates the `SharedModel` from each event.
//!
//! Most parts are updated before the monitors run, so monitors see the event's effect on them. The others are
//! updated afterwards, so monitors can compare the event with the state that preceded it. These are custody,
//! readiness, the count of arrivals, and `lifespans`, which predicts when a stream may be retired.
//!
//! `self.link` is the connection of the event's transaction if that is link-local. Such a transaction is
//! checked only in memory and has no record, so it is charged to no slot and is left out of the count of
//! arrivals.

use super::batches::NodeBatches;
use super::prelude::*;
use super::stalls::Stall;
use super::{SharedModel, lifespan};

impl SharedModel {
    /// Applies the updates that monitors must see together with the event.
    #[inline]
    pub(crate) fn before_monitors(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) {
        // Look up the indices of the event's stream, record and transaction, which the other parts use.
        self.numbers.event(event);
        self.budget.event(event);
        self.signers.event(event, &self.numbers);
        self.is_first_dispatch = self.fates.event(event);
        // The slot model's finding (`told`) and the link describe only the current event.
        self.told = None;
        self.link = None;
        match event {
            Event::Engine { node, event, .. } => self.note_report(*node, event, view),
            Event::World(World::Booted { node, life, .. }) => {
                // The previous incarnation's memory is gone.
                *self.batches.at(*node) = NodeBatches::default();
                self.stores.at(*node).booted(*life);
                self.update_slots(*node, event);
            }
            Event::World(World::Ready { node, .. }) => self.load_store(*node, view),
            Event::World(World::DiskAnswered { node, error, .. }) => {
                self.note_disk_answer(*node, *error, at, view)
            }
            Event::World(World::FaultBegan { fault }) => self.note_fault_began(*fault),
            Event::World(World::FaultEnded { fault }) => self.stalls.retain(|(id, _)| id != fault),
            Event::Seen(Observed::Arrived { node, passage, .. }) => {
                self.link = passage.link;
                self.update_slots(*node, event);
            }
            Event::Seen(Observed::Answered { node, passage, .. }) => {
                self.link = passage.link;
                *self.last_answer_link.at(*node) = passage.link;
                self.update_slots(*node, event);
            }
            // A dispatch immediately follows its node's answer, so it has the same connection.
            Event::Seen(Observed::Dispatched { node, .. }) => self.link = *self.last_answer_link.at(*node),
            Event::Seen(Observed::ConnectionAdmitted { node, .. }) => {
                self.slots.at(*node).clock_at_connection = view.wall_clock(*node, at).unwrap_or_default();
                self.update_slots(*node, event);
            }
            Event::Seen(Observed::ConnectionRetired { node, .. }) => self.update_slots(*node, event),
            _ => {}
        }
    }

    /// Applies the updates that must wait until the monitors have read the event.
    #[inline]
    pub(crate) fn after_monitors(&mut self, at: SimTime, event: &Event<'_>) {
        self.custody.observe(event, &self.numbers);
        match event {
            Event::World(World::Ready { node, .. }) => {
                self.ready.insert(*node);
                self.stores.at(*node).became_ready(at);
            }
            Event::World(World::Died { node, .. }) => _ = self.ready.remove(node),
            Event::Seen(Observed::Arrived { node, wall, transaction, .. }) => {
                // Note the clock even for a link-local transaction, since any admission retires streams.
                self.lifespans.note_admission(*node, *wall);
                self.slots.at(*node).saw_clock(*wall);
                if self.link.is_none() {
                    // Remember the record's spent time before this transaction can extend it.
                    let own_spent = lifespan::spent(transaction);
                    self.lifespans.note_arrival(self.numbers.transaction(), self.numbers.record(), own_spent);
                    self.numbers.transactions.count_arrival(self.numbers.transaction());
                }
            }
            Event::World(World::Booted { node, .. }) => self.lifespans.booted(*node),
            Event::Seen(Observed::Answered { transaction, answer, .. })
                if self.link.is_none() && answer.dispatches() =>
            {
                self.lifespans.accepted(self.numbers.record(), transaction);
            }
            _ => {}
        }
    }

    /// A node whose disk is full deletes the records that are spent by then, even without an admission.
    fn note_disk_answer(&mut self, node: NodeId, error: Option<DiskErrorKind>, at: SimTime, view: &dyn View) {
        let store = self.stores.at(node);
        store.has_lacked_space |= error == Some(DiskErrorKind::NoSpace);
        if store.has_lacked_space
            && let Some(wall) = view.wall_clock(node, at)
        {
            self.lifespans.may_free_space(node, wall);
            self.slots.at(node).saw_clock(wall);
        }
    }

    /// Applies a report of the engine. For a quota charge, also predicts its result in `quota_answer`.
    fn note_report(&mut self, node: NodeId, report: &Report<'_>, view: &dyn View) {
        if let Report::Commit(CommitEvent::Opened { .. }) = report {
            self.load_store(node, view);
        }
        self.batches.event(node, report);
        if let Some(limits) = &self.plan.config.quota {
            self.quota_answer = self.quotas.at(node).event(report, limits);
        }
    }

    /// Notes a fault that changes a store (`acts`) or holds up traffic (`stalls`).
    fn note_fault_began(&mut self, id: FaultId) {
        if let Some(act) = self.acts.get_mut(&id) {
            act.has_begun = true;
        }
        if let Some(stall) = self.fault(id).and_then(|fault| Stall::of(&self.plan, fault)) {
            self.stalls.push((id, stall));
        }
    }

    /// Passes an event to the slot model, unless it is link-local and therefore charged to no slot.
    fn update_slots(&mut self, node: NodeId, event: &Event<'_>) {
        if self.link.is_none() {
            self.told = self.slots.at(node).event(event, &self.limits, &self.numbers);
        }
    }

    /// Updates the models from the records that the node read when it opened its store.
    ///
    /// A record that a fault has touched may contradict the node's earlier answers. For each such receiver
    /// record, the lifespan, slot and custody models are reset to what the node read. The other records must
    /// be as the node left them, so their models are kept.
    ///
    /// This is called both when the engine reports the open and when the node becomes ready. Only the first
    /// call in each boot has an effect.
    fn load_store(&mut self, node: NodeId, view: &dyn View) {
        let store = self.stores.at(node);
        let touched_records = store.load(node, view);
        if touched_records.is_empty() {
            return;
        }
        // A restored record may belong to a stream that no event has named at this node, so give it an index
        // first.
        for restored in touched_records.iter().filter_map(|name| store.open.restored.get(name)) {
            self.numbers.intern_record(node, restored.stored.table(), restored.stored.key());
        }
        let mut touched_streams = SortedSet::new();
        let mut mail_in_custody = SortedSet::new();
        for name in touched_records {
            // A record without an index is in none of the models.
            let Some(record) = self.numbers.of_name(node, name) else { continue };
            let (Table::Receiver, stream) = self.numbers.identity(record) else { continue };
            let stored = store.open.restored.get(&name).map(|restored| &restored.stored);
            // A charge is the introducer that the stream counts against, and the time at which it is spent. A
            // missing or bad record has no charge and holds no mail.
            let mut charge = None;
            if let Some(Stored::Receiver { introducer, spent, custody, .. }) = stored {
                charge = Some((*introducer, *spent));
                for mail in custody {
                    if let Some(transaction) = self.numbers.transaction_with_digest(node, &mail.digest) {
                        mail_in_custody.insert(transaction);
                    }
                }
            }
            touched_streams.insert(stream);
            self.lifespans.restore(record, charge.map(|(_, spent)| spent));
            self.slots.at(node).restore(record, charge);
        }
        for (transaction, delivery) in self.custody.deliveries_mut(node) {
            if touched_streams.contains(&delivery.stream) {
                delivery.restore(mail_in_custody.contains(transaction));
            }
        }
    }
}
