//! A reference model of which mail each node has in custody, built from observed events and sharing no code
//! with the engine.
//!
//! A mail enters custody when its admission is durable, and leaves when the application takes it or it is
//! spent. If an admission is never answered or its batch fails, the mail may or may not be on disk. The model
//! therefore distinguishes mail that is certainly held from mail that may be held.

use super::interning::Interner;
use super::prelude::*;

/// The most mails that one record can hold in custody, and the default limit for a node.
pub const CUSTODY_MAX: usize = 64;

/// Whether a fault has changed the record that holds a delivery in custody.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RecordState {
    /// No fault has changed it.
    #[default]
    Kept,
    /// A fault has changed it, and the version that the node restored does not hold the delivery.
    Gone,
}

/// The custody state of one mail at its destination.
#[derive(Clone, Copy, Debug, Default)]
pub struct Delivery {
    /// Its stream.
    pub stream: StreamNumber,
    /// What faults have done to the stream's record, which is the node's only durable memory of this mail.
    pub memory: RecordState,
    /// The last instant at which it can be delivered.
    pub spent: WallMs,
    /// The node's wall clock at the mail's latest arrival from the inbox.
    pub wall: WallMs,
    /// The node's wall clock at the mail's first arrival from the inbox.
    pub first_wall: WallMs,
    /// Whether it was dispatched from the inbox. It is then in custody until it is taken or spent.
    pub dispatched: bool,
    /// Whether its latest arrival has no answer yet.
    pub pending: bool,
    /// Whether an earlier arrival from the inbox was never answered, and so may have entered custody.
    pub unanswered: bool,
    /// The incarnation in which its batch failed. It can be in custody only in a later incarnation, and only
    /// if the batch reached the disk anyway.
    pub failed_in: Option<Life>,
    /// Whether the application has started to take it, so that it may have left custody.
    pub taking: bool,
    /// Whether the application has taken it.
    pub taken: bool,
}

impl Delivery {
    /// Whether it is certainly in custody when the node's clock shows `now`.
    pub fn is_held(&self, now: WallMs) -> bool {
        self.dispatched && !self.taking && now <= self.spent && self.memory == RecordState::Kept
    }

    /// Like [`Self::may_be_held`], but also counts an arrival that has no answer yet.
    pub(crate) fn may_have_entered(&self, life: Life, now: WallMs) -> bool {
        self.may_be_held(life, now) || (self.pending && !self.taken && now <= self.spent)
    }

    /// Whether earlier arrivals may have left it in custody in incarnation `life`, when the clock shows
    /// `now`.
    pub(crate) fn may_be_held(&self, life: Life, now: WallMs) -> bool {
        let failed_batch_may_be_on_disk = self.failed_in.is_some_and(|failed_in| failed_in < life);
        let may_have_entered_unobserved = self.unanswered || failed_batch_may_be_on_disk;
        // Mail that was taken cannot enter custody again, because its record marks it as a replay. If a fault
        // has changed the record, it can, and so `taken` does not rule out an unobserved entry.
        let is_possible = match self.memory {
            RecordState::Kept => (self.dispatched || may_have_entered_unobserved) && !self.taken,
            RecordState::Gone => may_have_entered_unobserved,
        };
        is_possible && now <= self.spent
    }

    /// Resets the state to what the node has restored from a record that a fault had changed. Earlier answers
    /// no longer count.
    pub(crate) const fn restore(&mut self, is_in_custody: bool) {
        self.pending = false;
        self.unanswered = false;
        self.failed_in = None;
        self.memory = if is_in_custody { RecordState::Kept } else { RecordState::Gone };
        if is_in_custody {
            self.dispatched = true;
            self.taking = false;
            self.taken = false;
        }
    }

    /// Applies the answer that incarnation `life` gave to the mail's latest arrival.
    fn note_answer(&mut self, life: Life, answer: Answer) {
        // An engine that is shutting down returns `Unscheduled` instead of a result, so the arrival stays
        // pending.
        self.pending = matches!(answer, Answer::Unscheduled);
        match answer {
            Answer::Verdict(verdict) if verdict.dispatches() => {
                self.dispatched = true;
                self.unanswered = false;
                self.failed_in = None;
                // The mail enters custody afresh in the record that replaced the damaged one.
                if self.memory != RecordState::Kept {
                    self.memory = RecordState::Kept;
                    self.taking = false;
                    self.taken = false;
                }
            }
            // No intact record is known to hold the mail, so this batch tried to put it into custody. A
            // failed batch may still reach the disk, where a later boot would find it. Remember the first
            // boot with such a failure.
            //
            // The failure does not show what became of an earlier arrival, so `unanswered` stays as it is.
            Answer::FailedBatch if !self.dispatched || self.memory != RecordState::Kept => {
                self.failed_in = self.failed_in.or(Some(life))
            }
            // The engine could not read the record, so this answer reveals nothing about earlier arrivals.
            Answer::Refused(super::refusals::UNAVAILABLE) => {}
            // In the remaining cases, an earlier unanswered arrival no longer leaves custody in doubt.
            Answer::Verdict(_) | Answer::Refused(_) | Answer::FailedBatch => self.unanswered = false,
            Answer::Unscheduled => {}
        }
    }
}

/// The custody state of every mail that has arrived from a relay inbox, by node.
#[derive(Debug, Default)]
pub struct ReferenceCustody {
    nodes: PerNode<FxHashMap<TransactionNumber, Delivery>>,
    /// Whether each transaction has also arrived by a path other than the inbox. Such a copy is admitted
    /// without entering custody, so the node may then refuse the mail as a replay.
    pub other_way: DenseMap<TransactionNumber, bool>,
    /// The mails that each application has taken, in that order.
    takes: PerNode<Vec<TransactionNumber>>,
    /// The length of `takes` at the latest arrival of each mail.
    takes_at_arrival: PerNode<FxHashMap<TransactionNumber, usize>>,
}

impl ReferenceCustody {
    /// Updates the model from an arrival, an answer, or a step of the application taking mail. `numbers`
    /// holds the indices of the stream and the transaction that the event names.
    #[inline]
    pub(crate) fn observe(&mut self, event: &Event<'_>, numbers: &Interner) {
        match event {
            Event::Seen(Observed::Arrived { node, wall, transaction, passage, .. }) => {
                if passage.is_from_inbox() {
                    self.note_inbox_arrival(*node, *wall, transaction, numbers);
                } else {
                    *self.other_way.at(numbers.transaction()) = true;
                }
            }
            Event::Seen(Observed::Answered { node, life, passage, answer, .. })
                if passage.is_from_inbox() =>
            {
                if let Some(delivery) = self.nodes.at(*node).get_mut(&numbers.transaction()) {
                    delivery.note_answer(*life, *answer);
                }
            }
            Event::Seen(Observed::Mail { node, step, .. }) => {
                if let Some(delivery) = self.nodes.at(*node).get_mut(&numbers.transaction()) {
                    delivery.taking |= *step == MailStep::Taking;
                    if *step == MailStep::Taken && !delivery.taken {
                        delivery.taken = true;
                        self.takes.at(*node).push(numbers.transaction());
                    }
                }
            }
            _ => {}
        }
    }

    fn note_inbox_arrival(&mut self, node: NodeId, wall: WallMs, mail: &Transaction, numbers: &Interner) {
        let delivery = self.nodes.at(node).entry(numbers.transaction()).or_insert_with(|| Delivery {
            stream: numbers.stream(),
            spent: spent(mail),
            first_wall: wall,
            ..Delivery::default()
        });
        // If the previous arrival is still pending, it counts as never answered.
        delivery.unanswered |= delivery.pending;
        delivery.wall = wall;
        delivery.pending = true;
        self.takes_at_arrival.at(node).insert(numbers.transaction(), self.takes.at(node).len());
    }

    /// Like [`Self::of_node`], but without the effect of the takes that have ended since the latest arrival of `mail`.
    pub(crate) fn before_takes_since(
        &self,
        node: NodeId,
        mail: TransactionNumber,
    ) -> impl Iterator<Item = Delivery> {
        let earlier_takes = self.takes_at_arrival.get(node).and_then(|arrivals| arrivals.get(&mail));
        let later_takes = match (self.takes.get(node), earlier_takes) {
            (Some(takes), Some(&earlier_takes)) => &takes[earlier_takes..],
            _ => &[],
        };
        self.nodes.get(node).into_iter().flatten().map(move |(number, delivery)| Delivery {
            taken: delivery.taken && !later_takes.contains(number),
            ..*delivery
        })
    }

    pub(crate) fn take_count(&self, node: NodeId) -> usize {
        self.takes.get(node).map_or(0, Vec::len)
    }

    /// The mails that this boot may have had in custody after its node's first `earlier_takes`, whatever its clock read.
    pub(crate) fn held_since(
        &self,
        node: NodeId,
        life: Life,
        earlier_takes: usize,
    ) -> SortedSet<TransactionNumber> {
        let deliveries = self.nodes.get(node).into_iter().flatten();
        let held = deliveries.filter(|(_, delivery)| delivery.may_have_entered(life, WallMs(0)));
        let taken = self.takes.get(node).into_iter().flatten().skip(earlier_takes);
        held.map(|(number, _)| number).chain(taken).copied().collect()
    }

    /// The node's deliveries, in no particular order.
    pub(crate) fn deliveries_mut(
        &mut self,
        node: NodeId,
    ) -> impl Iterator<Item = (&TransactionNumber, &mut Delivery)> {
        self.nodes.at(node).iter_mut()
    }

    /// The state of one delivery to a node.
    pub fn get(&self, node: NodeId, transaction: TransactionNumber) -> Option<&Delivery> {
        self.nodes.get(node)?.get(&transaction)
    }

    /// Every mail that has arrived from the node's inbox, in no particular order.
    pub fn of_node(&self, node: NodeId) -> impl Iterator<Item = &Delivery> {
        self.nodes.get(node).into_iter().flat_map(FxHashMap::values)
    }
}
