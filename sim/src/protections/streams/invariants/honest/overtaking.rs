//! Decides whether the network or the sender has let a whole window overtake a transaction.
//!
//! A window must follow every authentic transaction, so that makes the transaction stale. An order that the
//! protection chose does not count: a lane must keep its originals in order, and a drain pass the mail that it fetched.
//! Nor does it count if a pass has left the mail waiting although the node had room for it. A pass may give up
//! mail that is held ahead of the clock only for more mail that is due, which is a loss of its own.

use super::NecessaryLoss;
use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::model::Wait;
use crate::protections::streams::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::protections::streams::model::reference_custody::RecordState;
use crate::protections::streams::model::stored_records::WINDOW_SLOTS;

/// The highest sequences of one stream that have arrived at one node.
#[derive(Default)]
struct Highest {
    by_any_route: u64,
    /// Of the transactions whose first arrival was not [honest](Passage::honest).
    by_detour: u64,
    /// Of the direct transactions, and of the mail that was admitted.
    unrefused: u64,
}

#[derive(Default)]
struct Arrivals {
    has_arrived: bool,
    is_original_overtaken: bool,
    is_latest_copy_overtaken: bool,
    /// Whether a drain pass had it in time, but neglected it, or went on with mail that is a window ahead.
    is_passed_over: bool,
    /// The same, while it was in custody. Custody delivers it whatever the window says, unless a fault removes it there.
    is_passed_in_custody: bool,
    /// Whether it was overtaken while it had to wait.
    had_no_room: bool,
    /// Whether it exceeded the byte quota. Smaller mail need not wait for it then.
    was_too_large: bool,
    is_outnumbered: bool,
}

#[derive(Default)]
pub(super) struct Overtaking {
    highest: DenseMap<RecordNumber, Highest>,
    arrivals: DenseMap<TransactionNumber, Arrivals>,
    /// The mail that each node's latest mail has passed over, unless a limit refuses that one.
    newly_passed: PerNode<Vec<TransactionNumber>>,
}

const fn is_window_ahead(sequence: u64, of: &Transaction) -> bool {
    sequence.saturating_sub(of.sequence.0) >= WINDOW_SLOTS
}

/// What faults have done to the mail's entry in custody, if the node has admitted it.
fn custody_of(node: NodeId, mail: TransactionNumber, now: &Now<'_>) -> Option<RecordState> {
    now.custody.get(node, mail).filter(|delivery| delivery.dispatched).map(|delivery| delivery.memory)
}

impl Overtaking {
    pub fn arrived(&mut self, node: NodeId, transaction: &Transaction, passage: Passage, now: &Now<'_>) {
        let sequence = transaction.sequence.0;
        let highest = self.highest.at(now.record());
        if passage.is_from_inbox() {
            self.newly_passed.at(node).clear();
        }
        let has_waiting_mail = now.waiting_mail.get(node).is_some_and(|waiting| !waiting.is_empty());
        if passage.is_from_inbox() || has_waiting_mail {
            for mail in now.fetched_mail.get(node).into_iter().flatten() {
                let was_in_time = !is_window_ahead(highest.by_any_route, mail);
                if was_in_time && is_window_ahead(sequence, mail) && mail.stream == transaction.stream {
                    let number = now.numbers.transaction_with_digest(node, &mail.digest);
                    let number = number.expect("holding a mail numbers it");
                    let overtaken = self.arrivals.at(number);
                    if passage.is_from_inbox() && !overtaken.is_passed_over {
                        self.newly_passed.at(node).push(number);
                    }
                    let is_passed = match custody_of(node, number, now) {
                        Some(RecordState::Kept) => &mut overtaken.is_passed_in_custody,
                        _ => &mut overtaken.is_passed_over,
                    };
                    match now.wait_of(node, mail) {
                        Some(Wait::Neglected) => *is_passed = true,
                        Some(Wait::Refused | Wait::Behind) => overtaken.had_no_room = true,
                        None if overtaken.was_too_large => overtaken.had_no_room = true,
                        None => *is_passed |= passage.is_from_inbox(),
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
        if !passage.is_from_inbox() {
            highest.unrefused = highest.unrefused.max(sequence);
        }
        highest.by_any_route = highest.by_any_route.max(sequence);
        arrivals.has_arrived = true;
    }

    pub fn mail_answered(&mut self, node: NodeId, mail: &Transaction, answer: Answer, now: &Now<'_>) {
        if answer.dispatches() {
            self.judge_mail_ahead(node, mail, now);
        } else if let Answer::Refused(_) = answer {
            for number in self.newly_passed.at(node).drain(..) {
                self.arrivals.at(number).is_passed_over = false;
            }
        }
    }

    /// Judges the choice of a pass that has admitted `admitted` while earlier mail was held ahead of the clock.
    fn judge_mail_ahead(&mut self, node: NodeId, admitted: &Transaction, now: &Now<'_>) {
        let highest = self.highest.at(now.record());
        let previous = highest.unrefused;
        highest.unrefused = previous.max(admitted.sequence.0);
        let Some(ahead) = now.mail_ahead.get(node).filter(|ahead| !ahead.is_empty()) else { return };
        let mut made_stale = Vec::new();
        let mut due = Vec::from_iter(now.fetched_mail.get(node).into_iter().flatten());
        // The clock advances during a pass, so mail that is due by now counts in its favour.
        let latest_due = now.view.wall_clock(node, now.at).map(|clock| clock.plus_ms(CLOCK_TOLERANCE_MS));
        let mut protected = SortedSet::new();
        for (mail, held) in ahead {
            let is_due = latest_due.is_some_and(|latest| *held <= latest);
            if is_due {
                due.push(mail);
            }
            let is_earlier = mail.stream == admitted.stream && mail.sequence < admitted.sequence;
            if !is_earlier || is_window_ahead(previous, mail) {
                continue;
            }
            let number = now.numbers.transaction_with_digest(node, &mail.digest);
            let number = number.expect("holding a mail numbers it");
            if self.arrivals.at(number).has_arrived {
                continue;
            }
            if !is_due {
                protected.insert(mail.sequence);
            }
            if is_window_ahead(admitted.sequence.0, mail) {
                made_stale.push(number);
            }
        }
        let is_ready =
            |mail: &&Transaction| mail.stream == admitted.stream && mail.sequence >= admitted.sequence;
        let ready = SortedSet::from_iter(due.into_iter().filter(is_ready).map(|mail| mail.sequence));
        for number in made_stale {
            let given_up = self.arrivals.at(number);
            given_up.is_outnumbered = ready.len() > protected.len();
            given_up.is_passed_over |= !given_up.is_outnumbered;
        }
    }

    pub fn exceeded_byte_quota(&mut self, number: TransactionNumber) {
        self.arrivals.at(number).was_too_large = true;
    }

    /// Why the copy that came by this passage had to be stale, if it had to.
    pub fn explain_stale(
        &self,
        node: NodeId,
        number: TransactionNumber,
        passage: Passage,
        now: &Now<'_>,
    ) -> Option<NecessaryLoss> {
        let arrivals = self.arrivals.get(number)?;
        let is_overtaken =
            if passage.honest { arrivals.is_original_overtaken } else { arrivals.is_latest_copy_overtaken };
        let is_owed_by_custody =
            arrivals.is_passed_in_custody && custody_of(node, number, now) != Some(RecordState::Gone);
        if !is_overtaken || arrivals.is_passed_over || is_owed_by_custody {
            return None;
        }
        if arrivals.is_outnumbered {
            return Some(NecessaryLoss::Outnumbered);
        }
        Some(if arrivals.had_no_room { NecessaryLoss::NoRoom } else { NecessaryLoss::Overtaken })
    }
}
