//! `streams/mail`: held mail is taken at most once. Mail that is not taken is still stored, or was lost for
//! one known cause.
//!
//! Mail that was admitted but not taken must be redelivered when it arrives from the inbox again, whatever
//! the window's verdict would be, since a refusal would lose it. A holder's record must show that it admitted
//! the mail. If a take was started but never answered, the mail may be gone.

use super::excuses;
use super::prelude::*;
use crate::protections::streams::event::transaction::MailGone;
use crate::protections::streams::model::reference_custody::{Delivery, RecordState};

/// The fewest carriers that must be asked to hold a mail: the owner, and a successor if there is one. More
/// are asked if more are up.
const MIN_CARRIERS: usize = 2;

/// One mail for one node.
struct Held {
    node: NodeId,
    transaction: Transaction,
    /// The number of carriers that were asked to hold it.
    asked: u8,
    /// The fewest carriers that its holder could have asked.
    available: usize,
    gone: Option<MailGone>,
    stored: bool,
    /// Whether its destination has refused it or has reported that it was not taken.
    refused: bool,
}

/// Follows each mail from its holder to its destination.
#[derive(Default)]
pub struct Mail {
    held: IndexMap<TransactionNumber, Held, FxBuildHasher>,
}

impl Mail {
    fn check_step(
        &mut self,
        node: NodeId,
        transaction: &Transaction,
        step: MailStep,
        now: &Now<'_>,
        found: &mut Found,
    ) -> Option<&'static str> {
        let number = now.transaction();
        match step {
            MailStep::Held { owner, asked, .. } => {
                let transaction = *transaction;
                check_admitted(node, owner, &transaction, now, found);
                let available = available_carriers(node, now);
                let new =
                    Held { node, transaction, asked, available, gone: None, stored: false, refused: false };
                let held = self.held.entry(number).or_insert(new);
                held.gone = None;
                held.asked = held.asked.max(asked);
            }
            MailStep::Gone { why } => self.held.get_mut(&number)?.gone = Some(why),
            MailStep::Stored => self.held.get_mut(&number)?.stored = true,
            MailStep::NotTaken { .. } => self.held.get_mut(&number)?.refused = true,
            MailStep::Taken if now.custody.get(node, number).is_none_or(|delivery| delivery.taken) => {
                return Some("was taken twice, or without being delivered");
            }
            MailStep::HoldRefused { .. } | MailStep::Taking | MailStep::Taken => {}
        }
        None
    }
}

/// The carriers that can hold mail for `destination` now. On a ring, a holder's view may show only itself.
fn available_carriers(destination: NodeId, now: &Now<'_>) -> usize {
    if now.plan.ring.is_some() {
        return 1;
    }
    now.ready.iter().filter(|node| **node != destination).count()
}

/// Checks that the holder's record shows the mail for `node` as admitted.
fn check_admitted(node: NodeId, holder: NodeId, transaction: &Transaction, now: &Now<'_>, found: &mut Found) {
    found.checked();
    let record = record_name_of(Table::Receiver, &transaction.stream);
    let word = DigestKey::word(&transaction.digest);
    let is_admitted = |image: &RecordImage| {
        let verdict = window_in(image).map(|window| window.classify(transaction.sequence.0, word));
        matches!(verdict, Some(VerdictKind::Replay | VerdictKind::Stale))
    };
    if !is_admitted(&now.view.visible_image(holder, record)) {
        let subject = Subject { node: holder, record, since: Life(0) };
        let name = now.names.transaction(transaction);
        let saw = format!("mail {name} for {node} is held, but its holder has not admitted it");
        found.broken_unless(excuses::lost_evidence(subject, now, is_admitted), node, subject, saw);
    }
}

/// Describes why `verdict` is wrong for the mail that has arrived from the inbox, if it is.
fn check_verdict(node: NodeId, verdict: VerdictKind, now: &Now<'_>) -> Option<&'static str> {
    let delivery = now.custody.get(node, now.transaction())?;
    match verdict {
        VerdictKind::Replay => {
            let other_way = now.custody.other_way.get(now.transaction()) == Some(&true);
            let explained = delivery.taking
                || delivery.memory != RecordState::Kept
                || other_way
                || delivery.wall > delivery.spent;
            (!explained).then_some("as a replay, though nobody had taken it")
        }
        VerdictKind::Stale => delivery.is_held(delivery.wall).then_some("as stale, though it was in custody"),
        _ if verdict.admits() => (delivery.taken && delivery.memory == RecordState::Kept)
            .then_some("as new, though it had been taken"),
        _ => None,
    }
}

impl Held {
    /// Describes the violation if the mail is unaccounted for at the end of the run.
    fn unexplained_loss(&self, number: TransactionNumber, now: &Now<'_>) -> Option<&'static str> {
        let delivery = now.custody.get(self.node, number);
        let was_delivered = |delivery: &Delivery| delivery.taken || delivery.dispatched || delivery.taking;
        if self.stored || delivery.is_some_and(was_delivered) {
            return None;
        }
        match self.gone {
            None => Some("it was not taken, no carrier holds it, and no cause is known"),
            Some(MailGone::Fetched) => {
                (!self.refused).then_some("its destination had it removed without taking or refusing it")
            }
            Some(MailGone::CarrierLost) => (usize::from(self.asked) < MIN_CARRIERS.min(self.available))
                .then_some("one carrier lost it, and no other had been asked to hold it"),
            Some(MailGone::PushedOut | MailGone::Expired | MailGone::LostEverywhere) => None,
        }
    }
}

impl Monitor for Mail {
    reads!(Seen { Answered Mail });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let (node, transaction, saw) = match event {
            Event::Seen(Observed::Answered { node, transaction, passage, answer, .. })
                if passage.is_from_inbox() =>
            {
                let Answer::Verdict(verdict) = answer else { return };
                if let Some(held) = self.held.get_mut(&now.transaction()) {
                    held.refused |= !verdict.dispatches();
                }
                let wrong = check_verdict(*node, *verdict, now);
                let saw = wrong.map(|wrong| format!("came out of the relay inbox and was judged {wrong}"));
                (*node, transaction, saw)
            }
            Event::Seen(Observed::Mail { node, transaction, step, .. }) => (
                *node,
                transaction,
                self.check_step(*node, transaction, *step, now, found).map(str::to_owned),
            ),
            _ => return,
        };
        if !matches!(event, Event::Seen(Observed::Mail { step: MailStep::Held { .. }, .. })) {
            found.checked();
        }
        let named = |saw| format!("mail {} for {node} {saw}", now.names.transaction(transaction));
        found.violation(node, saw.map(named));
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        for (number, held) in &self.held {
            let name = now.names.transaction(&held.transaction);
            let node = held.node;
            let is_single_copy_lost =
                held.gone == Some(MailGone::CarrierLost) && usize::from(held.asked) < MIN_CARRIERS;
            found.checked_if(!is_single_copy_lost || now.plan.ring.is_none());
            let why = held.unexplained_loss(*number, now);
            found.violation(node, why.map(|why| format!("mail {name} for {node}: {why}")));
        }
    }
}

#[cfg(test)]
#[path = "mail_tests.rs"]
mod tests;
