//! A reference model of relay custody, built from observed events and sharing no code with the engine.
//! Custody is unknown for mail whose result was never returned.

use super::interning::Numbers;
use super::prelude::*;

/// The limit of custody.
pub const CUSTODY_MAX: usize = 64;

/// Whether the record that a delivery is in custody with is still what it was.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Memory {
    /// Nobody has touched it.
    #[default]
    Kept,
    /// It may or may not hold the delivery. Only [`CustodyBook::event`] sets this.
    Unsure,
    /// A fault has changed it, and the version that the node restored does not hold the delivery.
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

    /// The node has restored a record that a fault had changed. What was answered before no longer counts.
    pub(crate) const fn restore(&mut self, is_in_custody: bool) {
        self.pending = false;
        self.unanswered = false;
        self.failed_in = None;
        self.memory = if is_in_custody { Memory::Kept } else { Memory::Gone };
        if is_in_custody {
            self.dispatched = true;
            self.taking = false;
            self.taken = false;
        }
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
            Answer::Refused(super::refusals::UNAVAILABLE) => {}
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
    #[inline]
    pub(crate) fn observe(&mut self, event: &Event<'_>, numbers: &Numbers) {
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
            _ => {}
        }
    }

    /// In no particular order.
    pub(crate) fn deliveries_mut(
        &mut self,
        node: NodeId,
    ) -> impl Iterator<Item = (&TransactionNumber, &mut Delivery)> {
        self.nodes.at(node).iter_mut()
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
