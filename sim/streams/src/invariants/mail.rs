//! `streams/mail`: held mail is taken at most once. Mail that is not taken is still stored, or was lost for
//! one known cause.
//!
//! Mail that was admitted but not taken must be redelivered when it arrives from the inbox again, whatever
//! the window's verdict would be, since a refusal would lose it. A holder's record must show that it admitted
//! the mail. If a take was started but never answered, the mail may be gone.
//!
//! The monitor follows each mail at its carriers. What the destination has done with it comes from the shared
//! model `now.custody`, which has one [`Delivery`] for each mail that has arrived from the inbox.

use super::excuses;
use super::prelude::*;
use crate::model::reference_custody::{Delivery, RecordState};

/// The fewest carriers that must be asked to hold a mail: its holder and one other node. More are asked if
/// more are up.
const MIN_CARRIERS: usize = 2;

struct HeldMail {
    destination: NodeId,
    transaction: Transaction,
    /// The number of carriers that were asked to hold it.
    asked_carriers: u8,
    /// The number of carriers that its holder is known to have had available. A holder is not blamed for
    /// asking fewer than `MIN_CARRIERS` if there were no more.
    available_carriers: usize,
    /// Why no carrier keeps it any more, if that is so.
    gone: Option<MailGone>,
    /// Whether a carrier still holds it at the end of the run.
    is_still_stored: bool,
    /// Whether its destination refused it at admission, or reported that the application did not get it.
    was_refused: bool,
}

/// Follows each mail from its holder to its destination.
#[derive(Default)]
pub struct Mail {
    held: IndexMap<TransactionNumber, HeldMail, FxBuildHasher>,
}

impl Mail {
    /// Applies and checks one step in the handling of mail for `destination`.
    fn check_step(
        &mut self,
        destination: NodeId,
        transaction: &Transaction,
        step: MailStep,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        match step {
            MailStep::Held { owner: holder, asked, .. } => {
                check_admitted(destination, holder, transaction, now, findings);
                self.note_held(destination, transaction, asked, now);
            }
            MailStep::Gone { why } => self.update_if_held(now, |held| held.gone = Some(why)),
            // This step is reported only at the end of the run, for mail that a carrier still has.
            MailStep::Stored => self.update_if_held(now, |held| held.is_still_stored = true),
            MailStep::NotTaken { .. } => self.update_if_held(now, |held| held.was_refused = true),
            MailStep::Taken => check_take(destination, transaction, now, findings),
            MailStep::HoldRefused { .. } | MailStep::Taking => {}
        }
    }

    fn note_held(
        &mut self,
        destination: NodeId,
        transaction: &Transaction,
        asked_carriers: u8,
        now: &Now<'_>,
    ) {
        let newly_held = HeldMail {
            destination,
            transaction: *transaction,
            asked_carriers,
            available_carriers: available_carriers(destination, now),
            gone: None,
            is_still_stored: false,
            was_refused: false,
        };
        // The same mail can be held again, and is then no longer gone.
        let held = self.held.entry(now.transaction()).or_insert(newly_held);
        held.gone = None;
        held.asked_carriers = held.asked_carriers.max(asked_carriers);
    }

    /// Updates the mail that the current event is about, if it was ever held.
    fn update_if_held(&mut self, now: &Now<'_>, update: impl FnOnce(&mut HeldMail)) {
        if let Some(held) = self.held.get_mut(&now.transaction()) {
            update(held);
        }
    }
}

/// Checks that mail which was just taken has been delivered, and has not been taken before.
fn check_take(destination: NodeId, transaction: &Transaction, now: &Now<'_>, findings: &mut Found) {
    // The model of custody does not include this event yet, so `taken` means an earlier take.
    if now.custody.get(destination, now.transaction()).is_none_or(|delivery| delivery.taken) {
        let name = now.names.transaction(transaction);
        let description =
            format!("mail {name} for {destination} was taken twice, or without being delivered");
        findings.violation(destination, description);
    }
}

/// The number of carriers that a holder can certainly ask to keep mail for `destination` now. Without a ring,
/// any other ready node will do. On a ring, the holder may know no other node, so only the holder counts.
fn available_carriers(destination: NodeId, now: &Now<'_>) -> usize {
    if now.plan.ring.is_some() {
        return 1;
    }
    now.ready.iter().filter(|node| **node != destination).count()
}

/// Checks that the holder's record shows the mail for `destination` as admitted.
fn check_admitted(
    destination: NodeId,
    holder: NodeId,
    transaction: &Transaction,
    now: &Now<'_>,
    findings: &mut Found,
) {
    let record = record_name_of(Table::Receiver, &transaction.stream);
    let digest_word = DigestKey::word(&transaction.digest);
    // Ask the stored window what it would answer to a copy of the mail. If it has admitted the mail, the
    // answer is `Replay`, or `Stale` once it has moved past that sequence. The reference window identifies a
    // digest by its first 64 bits, the digest's word.
    let is_admitted = |image: &RecordImage| {
        let verdict = window_in(image).map(|window| window.classify(transaction.sequence.0, digest_word));
        matches!(verdict, Some(VerdictKind::Replay | VerdictKind::Stale))
    };
    if !is_admitted(&now.view.visible_image(holder, record)) {
        let first_boot = Life(0);
        let subject = Subject { node: holder, record, since: first_boot };
        let name = now.names.transaction(transaction);
        let description =
            format!("mail {name} for {destination} is held, but its holder has not admitted it");
        // The holder is excused if a fault, in any boot, destroyed a version that showed the admission.
        findings.violation_unless_excused(
            excuses::lost_evidence(subject, now, is_admitted),
            destination,
            subject,
            description,
        );
    }
}

/// Describes why `verdict` is wrong for the mail that has arrived from the inbox, if it is.
///
/// Mail that is in custody must be redelivered, so `Replay` and `Stale` are wrong for it. Mail that has been
/// taken must not be admitted again, unless a fault has changed the record that remembered it.
fn check_verdict(destination: NodeId, verdict: VerdictKind, now: &Now<'_>) -> Option<&'static str> {
    let delivery = now.custody.get(destination, now.transaction())?;
    let clock_at_arrival = delivery.wall;
    // The stream's record is the node's only durable memory of this mail.
    let is_record_intact = delivery.memory == RecordState::Kept;
    match verdict {
        VerdictKind::Replay => {
            // A copy that came by another path, such as a direct link, is admitted without entering custody.
            let arrived_outside_inbox = now.custody.other_way.get(now.transaction()) == Some(&true);
            // Custody ends when the mail is spent, even if it was never taken.
            let is_spent = clock_at_arrival > delivery.spent;
            let has_take_started = delivery.taking;
            let may_be_out_of_custody =
                has_take_started || !is_record_intact || arrived_outside_inbox || is_spent;
            (!may_be_out_of_custody).then_some("as a replay, though nobody had taken it")
        }
        VerdictKind::Stale => {
            delivery.is_held(clock_at_arrival).then_some("as stale, though it was in custody")
        }
        _ if verdict.admits() => {
            (delivery.taken && is_record_intact).then_some("as new, though it had been taken")
        }
        _ => None,
    }
}

impl HeldMail {
    /// Describes the violation if the mail is unaccounted for at the end of the run.
    fn unexplained_loss(&self, number: TransactionNumber, now: &Now<'_>) -> Option<&'static str> {
        let delivery = now.custody.get(self.destination, number);
        let was_delivered = |delivery: &Delivery| delivery.taken || delivery.dispatched || delivery.taking;
        if self.is_still_stored || delivery.is_some_and(was_delivered) {
            return None;
        }
        match self.gone {
            None => Some("it was not taken, no carrier holds it, and no cause is known"),
            Some(MailGone::Fetched) => {
                (!self.was_refused).then_some("its destination had it removed without taking or refusing it")
            }
            Some(MailGone::CarrierLost) => {
                let asked_too_few =
                    usize::from(self.asked_carriers) < MIN_CARRIERS.min(self.available_carriers);
                asked_too_few.then_some("one carrier lost it, and no other had been asked to hold it")
            }
            // The guarantee permits these losses: eviction by newer mail, expiry, and loss at every carrier.
            Some(MailGone::PushedOut | MailGone::Expired | MailGone::LostEverywhere) => None,
        }
    }
}

impl Monitor for Mail {
    reads!(Seen { Answered Mail });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Answered {
                node,
                transaction,
                passage,
                answer: Answer::Verdict(verdict),
                ..
            }) if passage.is_from_inbox() => {
                if let Some(held) = self.held.get_mut(&now.transaction()) {
                    held.was_refused |= !verdict.dispatches();
                }
                findings.checked();
                if let Some(mistake) = check_verdict(*node, *verdict, now) {
                    let name = now.names.transaction(transaction);
                    let description = format!(
                        "mail {name} for {node} came out of the relay inbox and was judged {mistake}"
                    );
                    findings.violation(*node, description);
                }
            }
            Event::Seen(Observed::Mail { node, transaction, step, .. }) => {
                findings.checked();
                self.check_step(*node, transaction, *step, now, findings);
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for (number, held) in &self.held {
            let name = now.names.transaction(&held.transaction);
            let node = held.destination;
            let is_single_copy_lost =
                held.gone == Some(MailGone::CarrierLost) && usize::from(held.asked_carriers) < MIN_CARRIERS;
            // On a ring, the holder may have known no second carrier, so such a loss counts as a skipped
            // case.
            findings.checked_if(!is_single_copy_lost || now.plan.ring.is_none());
            if let Some(why) = held.unexplained_loss(*number, now) {
                findings.violation(node, format!("mail {name} for {node}: {why}"));
            }
        }
    }
}

#[cfg(test)]
#[path = "mail_tests.rs"]
mod tests;
