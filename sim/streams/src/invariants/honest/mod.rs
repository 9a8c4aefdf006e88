//! `streams/honest`: a message that no node has acted on is not a duplicate, and mail that a carrier holds arrives.
//!
//! A node *gives up* on a copy if it refuses it by the window's verdict, drops it by a tombstone, or deletes it as
//! mail. Unless the message was acted on, that needs a `NecessaryLoss`. Any other refusal leaves a retry possible.

mod necessary_loss;
mod overtaking;
mod progress;
#[cfg(test)]
mod tests;

use super::excuses;
use super::prelude::*;
use crate::event::link::CHUNK_AFTER_COMPLETION;
use crate::model::Wait;
use crate::model::refusals::RefusalKind;
use crate::model::stored_records::record_refuses;
use groundhog_core::figures::{Figure, Shape};
use necessary_loss::NecessaryLoss;
use overtaking::Overtaking;
use progress::Progress;

/// The id of the metric that counts the lost messages by their necessary loss.
const NECESSARY_LOSSES: &str = "necessary-losses";

/// The rejections of mail that only a clock causes, apart from the expiry of its transaction.
const UNTIMELY_PROOFS: [&str; 4] =
    ["from-the-future", "delegation-not-yet", "delegation-expired", "holder-delegation"];

#[derive(Clone, Copy)]
enum Manner {
    Verdict(VerdictKind, Passage),
    Tombstone,
    Deletion,
}

/// A node has given up on a copy of one of the workload's messages.
#[derive(Clone, Copy)]
struct GivenUp {
    node: NodeId,
    message: MessageId,
    transaction: Transaction,
    manner: Manner,
}

impl GivenUp {
    const fn is_mail(&self) -> bool {
        match self.manner {
            Manner::Verdict(_, passage) => passage.is_from_inbox(),
            Manner::Tombstone => false,
            Manner::Deletion => true,
        }
    }

    fn describe(&self, now: &Now<'_>) -> String {
        let node = self.node;
        let name = now.names.transaction(&self.transaction);
        let what = match self.manner {
            Manner::Verdict(verdict, passage) if passage.honest => {
                format!("refused {name} as {} when its original arrived", verdict.id())
            }
            Manner::Verdict(verdict, passage) => {
                format!("refused {name}{} as {}", passage.copied(), verdict.id())
            }
            Manner::Tombstone => format!("silently dropped a chunk of {name}"),
            Manner::Deletion => format!("deleted mail {name} at its carriers"),
        };
        format!("{node} {what}, though no node had acted on it and its loss was not necessary")
    }
}

/// An admission whose message is about to be dispatched or held.
struct Admitted {
    node: NodeId,
    number: TransactionNumber,
    at: SimTime,
}

/// Judges every copy on which a node gives up.
#[derive(Default)]
pub struct Honest {
    progress: DenseMap<TransactionNumber, Progress>,
    overtaking: Overtaking,
    /// The latest answer, if it admitted a message that did not come from the inbox.
    admitted: Option<Admitted>,
    /// The copies that cannot be judged until another copy has its answer.
    postponed: SortedMap<TransactionNumber, GivenUp>,
    /// The transaction of each message, because the event of a chunk has none. `None` if the plan has no chunks.
    transactions: Option<FxHashMap<MessageId, Transaction>>,
    /// The first necessary loss of each message that has not been acted on since.
    losses: SortedMap<MessageId, NecessaryLoss>,
}

impl Honest {
    fn progress_at(&mut self, node: NodeId, number: TransactionNumber, now: &Now<'_>) -> &mut Progress {
        let progress = self.progress.at(number);
        progress.enter(now.life(node));
        progress
    }

    fn note_loss(&mut self, message: Option<MessageId>, number: TransactionNumber, loss: NecessaryLoss) {
        if let Some(message) = message
            && !self.progress.at(number).is_settled
        {
            self.losses.entry(message).or_insert(loss);
        }
    }

    /// Ends the way of the message that was just admitted: with its dispatch or its hold, or else with a loss.
    fn end_admitted(&mut self, loss: Option<NecessaryLoss>, now: &Now<'_>) -> bool {
        let Some(admitted) = self.admitted.take().filter(|admitted| admitted.at == now.at) else {
            return false;
        };
        let progress = self.progress.at(admitted.number);
        progress.is_settled |= loss.is_none();
        progress.interruption = loss.or(progress.interruption);
        true
    }

    fn end_admission(&mut self, node: NodeId, answer: Option<Answer>, now: &Now<'_>, findings: &mut Found) {
        let number = now.transaction();
        let progress = self.progress_at(node, number, now);
        match answer {
            // The node is going down, and may or may not have recorded it.
            Some(Answer::Unscheduled) => return,
            Some(_) => {}
            None => progress.interruption = Some(NecessaryLoss::Cancelled),
        }
        progress.unanswered_admissions = progress.unanswered_admissions.saturating_sub(1);
        if answer.is_some_and(Answer::dispatches) {
            self.admitted = Some(Admitted { node, number, at: now.at });
        } else if let Some(given_up) = self.postponed.remove(&number) {
            self.judge(number, given_up, now, findings);
        }
    }

    fn note_refusal(
        &mut self,
        node: NodeId,
        transaction: &Transaction,
        passage: Passage,
        answer: Answer,
        now: &Now<'_>,
    ) {
        match answer {
            Answer::FailedBatch if !passage.is_from_inbox() => {
                let word = DigestKey::word(&transaction.digest);
                let is_recorded = |image: &RecordImage| record_refuses(image, transaction.sequence.0, word);
                self.progress_at(node, now.transaction(), now).has_failed_batch |=
                    versions_of_record(node, transaction, now).iter().any(is_recorded);
            }
            Answer::Refused(reason) if reason == RefusalKind::ByteRateExhausted.id() => {
                self.overtaking.exceeded_byte_quota(now.transaction());
            }
            _ => {}
        }
    }

    fn judge(&mut self, number: TransactionNumber, given_up: GivenUp, now: &Now<'_>, findings: &mut Found) {
        let GivenUp { node, message, transaction, manner } = given_up;
        let &mut Progress { is_settled, interruption, unanswered_admissions, .. } =
            self.progress_at(node, number, now);
        if is_settled || now.fates.dispatched_by(message).is_some_and(|(actor, _)| actor != node) {
            return;
        }
        let is_in_custody = || {
            let delivery = now.custody.get(node, number);
            delivery.is_some_and(|delivery| delivery.may_have_entered(now.life(node), delivery.wall))
        };
        let mut excuse = None;
        let loss = match manner {
            // The inbox will deliver it again.
            _ if !given_up.is_mail() && is_in_custody() => return,
            _ if interruption.is_some() => interruption,
            _ if given_up.is_mail() && now.lifespans.is_past(node, spent(&transaction)) => {
                Some(NecessaryLoss::Expired)
            }
            Manner::Verdict(VerdictKind::Stale, passage)
                if let Some(loss) = self.overtaking.explain_stale(node, number, passage, now) =>
            {
                Some(loss)
            }
            Manner::Verdict(VerdictKind::Stale | VerdictKind::Fork, _) => {
                let since_first_boot = Life(0);
                excuse = Some(excuses::reused_sequence(&transaction, since_first_boot, now));
                None
            }
            _ if unanswered_admissions > 0 => {
                self.postponed.entry(number).or_insert(given_up);
                return;
            }
            _ => None,
        };
        if let Some(loss) = loss {
            // Later copies, and the deletion of mail, are consequences of the same loss.
            self.progress.at(number).interruption = Some(loss);
            return self.note_loss(Some(message), number, loss);
        }
        let (sender_record, deviation) = excuse.unwrap_or_default();
        // Mail has passed its holder's window, so the sender's lease is an unlikely cause.
        let subject = if given_up.is_mail() { None } else { sender_record };
        if deviation.is_some() {
            self.note_loss(Some(message), number, NecessaryLoss::ReusedSequence);
        }
        self.progress.at(number).is_settled = true;
        findings.violation_unless_excused(deviation, node, subject, given_up.describe(now));
    }

    fn check_dropped_chunk(&mut self, node: NodeId, message: MessageId, now: &Now<'_>, findings: &mut Found) {
        let Some(&transaction) = self.transactions.as_ref().and_then(|all| all.get(&message)) else { return };
        let given_up = GivenUp { node, message, transaction, manner: Manner::Tombstone };
        findings.checked();
        match now.numbers.transaction_with_digest(node, &transaction.digest) {
            Some(number) => self.judge(number, given_up, now, findings),
            // It has never reached admission here.
            None if now.fates.dispatched_by(message).is_none() => {
                findings.violation(node, given_up.describe(now))
            }
            None => {}
        }
    }

    /// `mail` describes the deletion of the mail that this step is about.
    fn check_mail_step(&mut self, mail: GivenUp, step: MailStep, now: &Now<'_>, findings: &mut Found) {
        let GivenUp { node, message, transaction, .. } = mail;
        let number = now.transaction();
        let progress = self.progress_at(node, number, now);
        match step {
            MailStep::Held { owner, .. } => {
                if now.view.wall_clock(owner, now.at) > Some(transaction.expires) {
                    progress.interruption = Some(NecessaryLoss::Expired);
                }
            }
            MailStep::HoldRefused { .. } => {}
            MailStep::Taking => progress.is_being_taken = true,
            MailStep::Taken => {
                progress.is_settled = true;
                self.losses.remove(&message);
            }
            MailStep::TAKE_CANCELLED => progress.interruption = Some(NecessaryLoss::Cancelled),
            MailStep::NotTaken { reason } if UNTIMELY_PROOFS.contains(&reason) => {
                progress.interruption = Some(NecessaryLoss::Expired);
            }
            MailStep::NotTaken { .. } => {
                let is_taken = |image: &RecordImage| match read_record(image) {
                    Some(Stored::Receiver { custody, .. }) => {
                        custody.iter().all(|entry| entry.digest != transaction.digest)
                    }
                    _ => false,
                };
                let was_being_taken = std::mem::take(&mut progress.is_being_taken);
                progress.has_failed_batch |=
                    was_being_taken && versions_of_record(node, &transaction, now).iter().any(is_taken);
            }
            MailStep::Gone { why } => {
                findings.checked();
                let loss = match why {
                    MailGone::Fetched => return self.judge(number, mail, now, findings),
                    MailGone::PushedOut => NecessaryLoss::Evicted,
                    MailGone::Expired if now.wait_of(node, &transaction) == Some(Wait::Neglected) => {
                        let name = now.names.transaction(&transaction);
                        let description =
                            format!("mail {name} expired although {node} had fetched it and had room");
                        return findings.violation(node, description);
                    }
                    MailGone::Expired => NecessaryLoss::Expired,
                    MailGone::LostEverywhere | MailGone::CarrierLost => NecessaryLoss::LostByCarriers,
                };
                self.note_loss(Some(message), number, loss);
            }
            MailStep::Stored => check_waiting(node, &transaction, now, findings),
        }
    }
}

/// Each version of the transaction's record that the node could find after a crash now.
fn versions_of_record(node: NodeId, transaction: &Transaction, now: &Now<'_>) -> Vec<RecordImage> {
    let record = record_name_of(Table::Receiver, &transaction.stream);
    let mut versions = now.view.surviving_images(node, record);
    versions.push(now.view.visible_image(node, record));
    versions
}

/// Checks mail that a carrier still holds at the end. If it is in custody, no limit can keep it from the application.
fn check_waiting(node: NodeId, mail: &Transaction, now: &Now<'_>, findings: &mut Found) {
    findings.checked();
    let delivery = now.custody.get(node, now.transaction());
    let is_in_custody = delivery.is_some_and(|delivery| delivery.is_held(now.lifespans.latest(node)));
    let state = match now.wait_of(node, mail) {
        Some(Wait::Behind | Wait::Neglected) if is_in_custody => "in custody, but does not deliver it again",
        Some(Wait::Neglected) => "and room for it, but leaves it waiting",
        _ => return,
    };
    findings.did_wrong(node, format!("has mail {} {state}", now.names.transaction(mail)));
}

impl Monitor for Honest {
    reads!(World { Died } Seen { Exposed Arrived Answered AdmissionAbandoned Dispatched Link Mail });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.transactions = plan.config.links.chunks.map(|_| FxHashMap::default());
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        if let Event::World(World::Died { node, .. }) = *event
            && self.admitted.as_ref().is_some_and(|admitted| admitted.node == node)
        {
            self.end_admitted(Some(NecessaryLoss::Crash), now);
        }
        let Event::Seen(observed) = event else { return };
        match *observed {
            Observed::Exposed { message, transaction, .. } => {
                if let Some(transactions) = &mut self.transactions {
                    transactions.insert(message, transaction);
                }
            }
            Observed::Arrived { node, transaction, passage, .. } => {
                self.overtaking.arrived(node, &transaction, passage, now);
                if !passage.is_from_inbox() {
                    self.progress_at(node, now.transaction(), now).unanswered_admissions += 1;
                }
            }
            Observed::Answered { message, node, transaction, passage, answer, .. } => {
                self.admitted = None;
                self.note_refusal(node, &transaction, passage, answer, now);
                if passage.is_from_inbox() {
                    self.overtaking.mail_answered(node, &transaction, answer, now);
                } else {
                    self.end_admission(node, Some(answer), now, findings);
                }
                let (Some(message), Answer::Verdict(verdict)) = (message, answer) else { return };
                findings.checked();
                if !verdict.dispatches() {
                    let manner = Manner::Verdict(verdict, passage);
                    self.judge(
                        now.transaction(),
                        GivenUp { node, message, transaction, manner },
                        now,
                        findings,
                    );
                }
            }
            // The event does not say where the copy came from, but only direct ones are counted.
            Observed::AdmissionAbandoned { node, .. }
                if self.progress_at(node, now.transaction(), now).unanswered_admissions > 0 =>
            {
                self.end_admission(node, None, now, findings);
            }
            Observed::Dispatched { message, .. } => {
                if self.end_admitted(None, now)
                    && let Some(message) = message
                {
                    self.losses.remove(&message);
                }
            }
            Observed::Link { event: LinkEvent::Dropped { .. }, .. } => {
                self.end_admitted(Some(NecessaryLoss::MailboxFull), now);
            }
            Observed::Link {
                node,
                event: LinkEvent::Chunk { message: Some(message), outcome: CHUNK_AFTER_COMPLETION, .. },
                ..
            } => self.check_dropped_chunk(node, message, now, findings),
            Observed::Mail { message, node, transaction, step, .. } => {
                match step {
                    MailStep::Held { .. } => _ = self.end_admitted(None, now),
                    MailStep::HoldRefused { .. } => {
                        _ = self.end_admitted(Some(NecessaryLoss::CarrierFull), now)
                    }
                    _ => {}
                }
                if let Some(message) = message {
                    let mail = GivenUp { node, message, transaction, manner: Manner::Deletion };
                    self.check_mail_step(mail, step, now, findings);
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for (number, given_up) in std::mem::take(&mut self.postponed) {
            self.judge(number, given_up, now, findings);
        }
    }

    fn figures(&mut self, _: &Now<'_>) -> Vec<(&'static str, Figure)> {
        if self.losses.is_empty() {
            return Vec::new();
        }
        let mut counts = BTreeMap::new();
        for loss in self.losses.values() {
            *counts.entry(loss.id()).or_default() += 1;
        }
        let title = "Messages taken for duplicates or deleted, by necessary loss";
        vec![(NECESSARY_LOSSES, Figure::new(title, "messages", Shape::Counts(counts)))]
    }
}
