//! Counts the outcomes of mail, and measures custody stalls.
//!
//! A stall lasts from the admission that fills custody until the node next admits a mail, or until the end of the
//! run. It counts only if it refuses a mail.

use super::missed_stalls::MissedStalls;
use super::*;
use crate::invariants::stall_ends::CUSTODY_FULL;
use groundhog_core::figures::Span;
use groundhog_core::outcome::measurements::Measurements;
use groundhog_core::sorted::SharedSort;
use groundhog_core::words::counted;

struct OngoingStall {
    from: SimTime,
    /// The number of refusals in it. Each drain pass offers the same mail again.
    refused: u64,
}

/// The node whose custody an event shows to be full or not, and whether it is.
pub(super) fn custody_change(observed: &Observed) -> Option<(NodeId, bool)> {
    let Observed::Answered { node, passage, answer, .. } = *observed else { return None };
    // Only mail comes from the relay inbox.
    let is_full = answer == Answer::Refused(CUSTODY_FULL);
    (passage.is_from_inbox() && (is_full || answer.admits())).then_some((node, is_full))
}

/// Collects mail outcomes and custody stalls.
#[derive(Default)]
pub struct Mail {
    counts: BTreeMap<&'static str, u64>,
    stalled: SortedMap<NodeId, OngoingStall>,
    /// When each node last admitted a mail.
    admitted_at: SortedMap<NodeId, SimTime>,
    stalls: Vec<Span>,
    missed: MissedStalls,
}

impl Mail {
    /// Ends the node's stall, if it has one. `suffix` is appended to its label in the report.
    fn end_stall(&mut self, until: SimTime, node: NodeId, suffix: &str) {
        if let Some(OngoingStall { from, refused }) = self.stalled.remove(&node) {
            let label = format!("{node} refused {} to hand over mail{suffix}", counted(refused, "attempt"));
            self.stalls.push(Span { label, from, until });
        }
    }
}

impl Monitor for Mail {
    reads!(Seen { Mail Answered Unverified });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.missed = MissedStalls::new(plan);
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        if let Event::Seen(observed) = event {
            self.missed.observe(observed, now);
        }
        match *event {
            Event::Seen(Observed::Mail { step, .. }) => {
                let outcome = match step {
                    MailStep::Held { .. } => "held",
                    MailStep::HoldRefused { .. } => "not held",
                    MailStep::Gone { why } => why.id(),
                    // This is not an outcome yet. A take ends with `Taken` or `NotTaken`.
                    MailStep::Taking => return,
                    MailStep::Taken => "taken",
                    MailStep::NotTaken { .. } => "not taken",
                    // This step is recorded only at the end of a run, for mail that a carrier still holds.
                    MailStep::Stored => "undelivered at the end",
                };
                *self.counts.entry(outcome).or_default() += 1;
            }
            Event::Seen(observed) => match custody_change(&observed) {
                Some((node, true)) => {
                    self.missed.record_stall(node);
                    let from = self.admitted_at.get(&node).copied().unwrap_or(now.at);
                    self.stalled.entry(node).or_insert(OngoingStall { from, refused: 0 }).refused += 1;
                }
                Some((node, false)) => {
                    self.admitted_at.insert(node, now.at);
                    self.end_stall(now.at, node, "");
                }
                None => {}
            },
            _ => {}
        }
    }

    fn measure(&self, measurements: &mut Measurements) {
        measurements.set_lower_bound("custody-stalls.longest", !self.stalled.is_empty());
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        let mut figures = Vec::new();
        while let Some((node, _)) = self.stalled.first_key_value() {
            self.end_stall(now.at, *node, ", and still did at the end");
        }
        let mut counts = take(&mut self.counts);
        let mut stalls = take(&mut self.stalls);
        stalls.order_by_key(|stall| stall.from);
        if !stalls.is_empty() {
            counts.insert("custody stalls", stalls.len() as u64);
        }
        let note = "Counted at the carriers, so mail that was delivered can also count as lost.";
        let mail = Figure::new("Mail, by outcome", "mails", Shape::Counts(counts));
        let stalls = Figure::new("Custody refuses mail", "stalls", Shape::Spans(stalls));
        let stalls = Figure { note: self.missed.explain(&now.plan), ..stalls };
        figures.extend([("mail", Figure { note, ..mail }), ("custody-stalls", stalls)]);
        figures
    }
}
