//! Keeps a direct message from overtaking the mail that a drain pass has fetched.
//!
//! The pass needs time to verify its mail and to make it durable. One direct message that is a window ahead would make
//! the rest stale meanwhile, so such a message waits in its lane. The gate is never closed while the application
//! runs, because that may be waiting for the lane.

use crate::identity::signing::PublicKey;
use crate::locked;
use crate::streams::key::Class;
use crate::streams::transaction::Transaction;
use crate::streams::window::WINDOW_SLOTS;
use crate::units::Sequence;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use tokio::sync::Notify;

/// The lowest sequence in each origin's mail.
type FirstSequences = BTreeMap<PublicKey, Sequence>;

#[derive(Default)]
pub(super) struct MailGate {
    /// The mail of each pass that has closed the gate.
    passes: Mutex<Vec<Arc<FirstSequences>>>,
    opened: Notify,
}

/// Dropping it opens the gate.
pub(super) struct ClosedGate<'a> {
    gate: &'a MailGate,
    mail: Arc<FirstSequences>,
}

impl MailGate {
    /// Protects the mail with these origins and sequences.
    pub fn close(&self, mail: impl Iterator<Item = (PublicKey, Sequence)>) -> ClosedGate<'_> {
        let mut first_sequences = FirstSequences::new();
        for (origin, sequence) in mail {
            let first = first_sequences.entry(origin).or_insert(sequence);
            *first = sequence.min(*first);
        }
        let mail = Arc::new(first_sequences);
        locked(&self.passes).push(Arc::clone(&mail));
        ClosedGate { gate: self, mail }
    }

    /// Waits until this transaction for the node cannot make protected mail stale.
    pub async fn pass(&self, transaction: &Transaction) {
        while self.stops(transaction) {
            // Boxed, so that this rare path does not enlarge every lane.
            let opened = Box::pin(self.opened.notified());
            if self.stops(transaction) {
                opened.await;
            }
        }
    }

    fn stops(&self, transaction: &Transaction) -> bool {
        let is_endangered = |mail: &Arc<FirstSequences>| {
            let first = mail.get(&transaction.seal.delegation.delegator);
            first.is_some_and(|first| transaction.sequence.0.saturating_sub(first.0) >= WINDOW_SLOTS)
        };
        transaction.class() == Class::Application && locked(&self.passes).iter().any(is_endangered)
    }
}

impl Drop for ClosedGate<'_> {
    fn drop(&mut self) {
        locked(&self.gate.passes).retain(|mail| !Arc::ptr_eq(mail, &self.mail));
        self.gate.opened.notify_waiters();
    }
}
