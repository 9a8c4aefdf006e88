//! Decides whether the network or the sender has let a whole window overtake a transaction.
//!
//! A window must follow every authentic transaction, so that makes the transaction stale. An order that the
//! protection chose does not count: a lane must keep its originals in order, and a drain pass the mail that it fetched.
//! Nor does it count if a pass was still working on the mail, or had left it waiting, although the node had room for it. A pass may give up
//! mail that is held ahead of the clock only for more mail that is due, which is a loss of its own. An application that keeps
//! cancelling its passes gets its mail one at a time, and so accepts that direct messages overtake the rest.

use super::NecessaryLoss;
use crate::invariants::prelude::*;
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::model::reference_custody::{CUSTODY_MAX, RecordState};
use crate::model::stored_records::WINDOW_SLOTS;
use crate::model::{LatestPass, Wait};
use std::cell::LazyCell;

/// After this many passes were cancelled before a dispatch, direct messages need not wait for the next ones.
const TOLERATED_CANCELLATIONS: u32 = 2;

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
    /// Whether it was overtaken in a pass that followed too many cancelled ones.
    follows_cancellations: bool,
}

#[derive(Default)]
struct Endangered {
    pass_began: SimTime,
    by_mail: SortedMap<TransactionNumber, Vec<TransactionNumber>>,
}

#[derive(Default)]
pub(super) struct Overtaking {
    highest: DenseMap<RecordNumber, Highest>,
    arrivals: DenseMap<TransactionNumber, Arrivals>,
    /// What the unanswered mail of each node's latest pass will have passed over, if it is admitted.
    endangered: PerNode<Endangered>,
    /// When a limit or a failed batch has last refused each node's mail.
    refused_at: PerNode<Option<SimTime>>,
}

const fn is_window_ahead(sequence: u64, of: &Transaction) -> bool {
    sequence.saturating_sub(of.sequence.0) >= WINDOW_SLOTS
}

/// What faults have done to the mail's entry in custody, if the node has admitted it.
fn custody_of(node: NodeId, mail: TransactionNumber, now: &Now<'_>) -> Option<RecordState> {
    now.custody.get(node, mail).filter(|delivery| delivery.dispatched).map(|delivery| delivery.memory)
}

fn number_of(node: NodeId, mail: &Transaction, now: &Now<'_>) -> TransactionNumber {
    now.numbers.transaction_with_digest(node, &mail.digest).expect("holding a mail numbers it")
}

/// Whether custody and the store's budget certainly have room for all the mail of the node's latest pass, and one more.
fn has_room_for_pass(node: NodeId, pass: &LatestPass, now: &Now<'_>) -> bool {
    let mut others = now.custody.held_since(node, now.life(node), pass.earlier_takes);
    for mail in now.fetched_mail.get(node).into_iter().flatten() {
        others.remove(&number_of(node, mail, now));
    }
    let mails = others.len() + pass.inbox_len;
    let unwritten = now.budget.peak_requests(node) as usize;
    let records = now.view.store_use(node).records as usize + unwritten + pass.inbox_len;
    mails < now.plan.config.options.custody_entries.get().min(CUSTODY_MAX)
        && !now.budget.may_be_tight(node, records, mails)
}

impl Overtaking {
    fn pass_over(&mut self, node: NodeId, number: TransactionNumber, now: &Now<'_>) {
        let overtaken = self.arrivals.at(number);
        match custody_of(node, number, now) {
            Some(RecordState::Kept) => overtaken.is_passed_in_custody = true,
            _ => overtaken.is_passed_over = true,
        }
    }

    /// Judges the arrival of `transaction` for the fetched mail that it would make stale.
    fn judge_fetched_mail(&mut self, node: NodeId, transaction: &Transaction, is_mail: bool, now: &Now<'_>) {
        let pass = now.latest_pass.get(node).copied().unwrap_or_default();
        let is_running = pass.runs_in == Some(now.life(node));
        let has_waiting_mail = now.waiting_mail.get(node).is_some_and(|waiting| !waiting.is_empty());
        if !is_mail && !is_running && !has_waiting_mail {
            return;
        }
        let highest = self.highest.at(now.record()).by_any_route;
        let was_refused = *self.refused_at.at(node) >= Some(pass.began);
        let has_room = LazyCell::new(|| !was_refused && has_room_for_pass(node, &pass, now));
        let is_endangered = |mail: &&Transaction| {
            !is_window_ahead(highest, mail)
                && is_window_ahead(transaction.sequence.0, mail)
                && mail.stream == transaction.stream
        };
        for mail in now.fetched_mail.get(node).into_iter().flatten().filter(is_endangered) {
            let number = number_of(node, mail, now);
            let overtaken = self.arrivals.at(number);
            match now.wait_of(node, mail) {
                Some(Wait::Neglected) => self.pass_over(node, number, now),
                Some(Wait::Refused | Wait::Behind) => overtaken.had_no_room = true,
                None if overtaken.was_too_large => overtaken.had_no_room = true,
                None if is_mail => {
                    let endangered = self.endangered.at(node);
                    if std::mem::replace(&mut endangered.pass_began, pass.began) != pass.began {
                        endangered.by_mail.clear();
                    }
                    endangered.by_mail.entry(now.transaction()).or_default().push(number);
                }
                None if !is_running => {}
                None if !*has_room => overtaken.had_no_room = true,
                None if pass.early_cancellations >= TOLERATED_CANCELLATIONS => {
                    overtaken.follows_cancellations = true
                }
                None => self.pass_over(node, number, now),
            }
        }
    }

    pub fn arrived(&mut self, node: NodeId, transaction: &Transaction, passage: Passage, now: &Now<'_>) {
        self.judge_fetched_mail(node, transaction, passage.is_from_inbox(), now);
        let sequence = transaction.sequence.0;
        let highest = self.highest.at(now.record());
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
        if !matches!(answer, Answer::Verdict(_)) {
            *self.refused_at.at(node) = Some(now.at);
        }
        if !answer.dispatches() {
            return;
        }
        self.judge_mail_ahead(node, mail, now);
        let endangered = self.endangered.at(node);
        let passed = endangered.by_mail.remove(&now.transaction());
        if now.latest_pass.get(node).is_some_and(|pass| pass.began == endangered.pass_began) {
            passed.into_iter().flatten().for_each(|number| self.pass_over(node, number, now));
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
            let number = number_of(node, mail, now);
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
        if arrivals.follows_cancellations {
            return Some(NecessaryLoss::Cancelled);
        }
        Some(if arrivals.had_no_room { NecessaryLoss::NoRoom } else { NecessaryLoss::Overtaken })
    }
}
