//! A reference model of relay custody, built from observed events and sharing no code with the engine.
//! Custody is unknown for mail whose result was never returned.

use super::prelude::*;
use super::store_acts::StoreActs;
use crate::protections::streams::model::interning::Numbers;

/// The limit of custody.
pub const CUSTODY_MAX: usize = 64;

/// Whether the record that a delivery is in custody with is still what it was.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Memory {
    /// Nobody has touched it.
    #[default]
    Kept,
    /// It was damaged, or removed under a running node that has it in memory until it dies.
    Unsure,
    /// It was removed while the node was stopped.
    Gone,
}

/// What is known of one delivery.
#[derive(Clone, Copy, Debug, Default)]
pub struct Delivery {
    /// Its stream.
    pub stream: StreamNumber,
    /// Whether what its node knew of it is still known.
    pub memory: Memory,
    /// The last instant at which it can be delivered.
    pub spent: WallMs,
    /// The clock at its last arrival out of the inbox.
    pub wall: WallMs,
    /// The clock at its first.
    pub first_wall: WallMs,
    /// It was dispatched out of the inbox: it is in custody until it is taken or spent.
    pub dispatched: bool,
    /// Its last arrival is not answered yet.
    pub pending: bool,
    /// An earlier arrival out of the inbox was never answered, as far as is known: it may be in custody.
    pub unanswered: bool,
    /// Its batch failed in this life, and in custody it is only if that landed and the life is over.
    pub failed_in: Option<Life>,
    /// Somebody began to take it: it may have left.
    pub taking: bool,
    /// It was taken.
    pub taken: bool,
}

impl Delivery {
    /// Whether it is certain to be in custody at this clock.
    pub fn is_held(&self, now: WallMs) -> bool {
        self.dispatched && !self.taking && now <= self.spent && self.memory == Memory::Kept
    }

    /// Whether it may be in custody in this life at this clock, also by an arrival that is not answered yet.
    pub fn may_have_entered(&self, life: Life, now: WallMs) -> bool {
        self.may_be_held(life, now) || (self.pending && !self.taken && now <= self.spent)
    }

    /// Whether it may be in custody in this life at this clock, by what came of earlier arrivals.
    pub fn may_be_held(&self, life: Life, now: WallMs) -> bool {
        let landed = self.failed_in.is_some_and(|failed_in| failed_in < life);
        let entered_unseen = self.unanswered || landed;
        let may = match self.memory {
            Memory::Kept => (self.dispatched || entered_unseen) && !self.taken,
            Memory::Unsure => self.dispatched && !self.taken || entered_unseen,
            Memory::Gone => entered_unseen,
        };
        may && now <= self.spent
    }

    fn answered(&mut self, life: Life, answer: Answer) {
        self.pending = matches!(answer, Answer::Unscheduled);
        match answer {
            Answer::Verdict(verdict) if verdict.dispatches() => {
                (self.dispatched, self.unanswered, self.failed_in) = (true, false, None);
                if self.memory != Memory::Kept {
                    (self.memory, self.taking, self.taken) = (Memory::Kept, false, false);
                }
            }
            // Neither answer shows whether an earlier arrival entered custody.
            Answer::FailedBatch if !self.dispatched || self.memory != Memory::Kept => {
                self.failed_in = self.failed_in.or(Some(life))
            }
            Answer::Refused(super::available::UNAVAILABLE) => {}
            Answer::Verdict(_) | Answer::Refused(_) | Answer::FailedBatch => self.unanswered = false,
            Answer::Unscheduled => {}
        }
    }
}

/// See the module.
#[derive(Debug, Default)]
pub struct CustodyBook {
    nodes: PerNode<FxHashMap<TransactionNumber, Delivery>>,
    /// What came another way than out of an inbox, and may have been admitted there.
    pub other_way: Each<TransactionNumber, bool>,
}

impl CustodyBook {
    /// Reads one event: arrivals, answers, mail, and what an act removes from a store.
    #[inline]
    pub fn event(&mut self, event: &Event<'_>, numbers: &Numbers, acts: &StoreActs) {
        match event {
            Event::Seen(Seen::Arrived { node, wall, transaction, passage, .. }) => {
                if !passage.is_from_inbox() {
                    return *self.other_way.at(numbers.transaction()) = true;
                }
                let delivery = self.nodes.at(*node).entry(numbers.transaction()).or_insert_with(|| {
                    let (stream, spent, first_wall) = (numbers.stream(), spent(transaction), *wall);
                    Delivery { stream, spent, first_wall, ..Delivery::default() }
                });
                delivery.unanswered |= delivery.pending;
                (delivery.wall, delivery.pending) = (*wall, true);
            }
            Event::Seen(Seen::Answered { node, life, passage, answer, .. }) if passage.is_from_inbox() => {
                if let Some(delivery) = self.nodes.at(*node).get_mut(&numbers.transaction()) {
                    delivery.answered(*life, *answer);
                }
            }
            Event::Seen(Seen::Mail { node, step, .. }) => {
                if let Some(delivery) = self.nodes.at(*node).get_mut(&numbers.transaction()) {
                    delivery.taking |= *step == MailStep::Taking;
                    delivery.taken |= *step == MailStep::Taken;
                }
            }
            Event::World(World::FaultBegan { fault }) => {
                let Some(touch @ Touch { node, while_it_runs, .. }) = acts.get(fault) else { return };
                for delivery in self.nodes.at(*node).values_mut() {
                    let stream = numbers.key(delivery.stream);
                    if !touch.forgets(*node, stream, Table::Receiver) {
                        // The custody entries of a record that does not restore are not loaded.
                        if touch.changes_records()
                            && touch.names(stream, Table::Receiver)
                            && delivery.memory == Memory::Kept
                        {
                            delivery.memory = Memory::Unsure;
                        }
                        continue;
                    }
                    delivery.memory = if *while_it_runs { Memory::Unsure } else { Memory::Gone };
                    if !while_it_runs {
                        (delivery.pending, delivery.unanswered, delivery.failed_in) = (false, false, None);
                    }
                }
            }
            _ => {}
        }
    }

    /// The node boots from a backup, which may or may not have any earlier delivery in custody.
    pub(crate) fn restored(&mut self, node: NodeId) {
        for delivery in self.nodes.at(node).values_mut() {
            delivery.memory = Memory::Unsure;
            delivery.unanswered = true;
        }
    }

    /// What is known of a delivery to a node.
    pub fn get(&self, node: NodeId, transaction: TransactionNumber) -> Option<&Delivery> {
        self.nodes.get(node)?.get(&transaction)
    }

    /// Everything that came out of a node's inbox, in no order that means anything.
    pub fn of_node(&self, node: NodeId) -> impl Iterator<Item = &Delivery> {
        self.nodes.get(node).into_iter().flat_map(FxHashMap::values)
    }
}
