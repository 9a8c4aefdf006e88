//! Decides whether the network or the sender has let a whole window overtake a transaction.
//!
//! A window must follow every authentic transaction, so that makes the transaction stale. An order that the
//! protection chose does not count: a lane must keep its originals in order, and a drain pass the mail that it fetched.
//! Nor does it count if a pass has left the mail waiting although the node had room for it.

use super::NecessaryLoss;
use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::model::Wait;
use crate::protections::streams::model::stored_records::WINDOW_SLOTS;

/// The highest sequences of one stream that have arrived at one node.
#[derive(Default)]
struct Highest {
    by_any_route: u64,
    /// Of the transactions whose first arrival was not [honest](Passage::honest).
    by_detour: u64,
}

#[derive(Default)]
struct Arrivals {
    has_arrived: bool,
    is_original_overtaken: bool,
    is_latest_copy_overtaken: bool,
    /// Whether a drain pass had it in time, but neglected it, or went on with mail that is a window ahead.
    is_passed_over: bool,
    /// Whether it was overtaken while it had to wait.
    had_no_room: bool,
    /// Whether it exceeded the byte quota. Smaller mail need not wait for it then.
    was_too_large: bool,
}

#[derive(Default)]
pub(super) struct Overtaking {
    highest: DenseMap<RecordNumber, Highest>,
    arrivals: DenseMap<TransactionNumber, Arrivals>,
}

const fn is_window_ahead(sequence: u64, of: &Transaction) -> bool {
    sequence.saturating_sub(of.sequence.0) >= WINDOW_SLOTS
}

impl Overtaking {
    pub fn arrived(&mut self, node: NodeId, transaction: &Transaction, passage: Passage, now: &Now<'_>) {
        let sequence = transaction.sequence.0;
        let highest = self.highest.at(now.record());
        let has_waiting_mail = now.waiting_mail.get(node).is_some_and(|waiting| !waiting.is_empty());
        if passage.is_from_inbox() || has_waiting_mail {
            for mail in now.fetched_mail.get(node).into_iter().flatten() {
                let was_in_time = !is_window_ahead(highest.by_any_route, mail);
                if was_in_time && is_window_ahead(sequence, mail) && mail.stream == transaction.stream {
                    let number = now.numbers.transaction_with_digest(node, &mail.digest);
                    let overtaken = self.arrivals.at(number.expect("holding a mail numbers it"));
                    match now.wait_of(node, mail) {
                        Some(Wait::Neglected) => overtaken.is_passed_over = true,
                        Some(Wait::Refused | Wait::Behind) => overtaken.had_no_room = true,
                        None if overtaken.was_too_large => overtaken.had_no_room = true,
                        None => overtaken.is_passed_over |= passage.is_from_inbox(),
                    }
                }
            }
        }
        let arrivals = self.arrivals.at(now.transaction());
        if passage.honest {
            arrivals.is_original_overtaken = is_window_ahead(highest.by_detour, transaction);
        } else {
            arrivals.is_latest_copy_overtaken = is_window_ahead(highest.by_any_route, transaction);
        }
        if !passage.honest && !arrivals.has_arrived {
            highest.by_detour = highest.by_detour.max(sequence);
        }
        highest.by_any_route = highest.by_any_route.max(sequence);
        arrivals.has_arrived = true;
    }

    pub fn exceeded_byte_quota(&mut self, number: TransactionNumber) {
        self.arrivals.at(number).was_too_large = true;
    }

    /// Why the copy that came by this passage had to be stale, if it had to.
    pub fn explain_stale(&self, number: TransactionNumber, passage: Passage) -> Option<NecessaryLoss> {
        let arrivals = self.arrivals.get(number)?;
        let is_overtaken =
            if passage.honest { arrivals.is_original_overtaken } else { arrivals.is_latest_copy_overtaken };
        if !is_overtaken || arrivals.is_passed_over {
            return None;
        }
        Some(if arrivals.had_no_room { NecessaryLoss::NoRoom } else { NecessaryLoss::Overtaken })
    }
}
