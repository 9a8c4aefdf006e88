//! Counts the outcomes of mail, and measures custody stalls.
//!
//! A stall lasts from the first refusal due to full custody until the node next admits a mail, or until the
//! end of the run.

use super::*;
use crate::figures::Span;
use crate::protections::streams::MailAct;
use crate::protections::streams::invariants::stall_ends::CUSTODY_FULL;
use crate::sorted::SortedMap;
use std::collections::BTreeMap;

const NO_STALL: &str =
    "none, because custody refused no mail; crashes or steady traffic at the hub can keep it from filling";

struct OngoingStall {
    from: SimTime,
    /// The number of deliveries refused in it.
    refused: u64,
}

/// Collects mail outcomes and custody stalls.
#[derive(Default)]
pub struct Mail {
    counts: BTreeMap<&'static str, u64>,
    stalled: SortedMap<NodeId, OngoingStall>,
    stalls: Vec<Span>,
    /// Whether the plan has a node leave its mail untaken while the carriers lose it, as a stall requires.
    expects_stall: bool,
}

impl Mail {
    /// Ends the node's stall, if it has one. `suffix` is appended to its label in the report.
    fn end_stall(&mut self, until: SimTime, node: NodeId, suffix: &str) {
        if let Some(OngoingStall { from, refused }) = self.stalled.remove(&node) {
            let noun = if refused == 1 { "delivery" } else { "deliveries" };
            let label = format!("{node} refused {refused} {noun}{suffix}");
            self.stalls.push(Span { label, from, until });
        }
    }
}

impl Monitor for Mail {
    // It receives two kinds of observed event: a step in the handling of a mail, and the result of an
    // admission.
    reads!(Seen { Mail Answered });

    fn begin(&mut self, plan: &Plan) -> bool {
        let has_act = |is_wanted: fn(&MailAct) -> bool| {
            let is_match = |action| matches!(plan.parsed_act(action), ParsedAct::Plain(Act::Mail(act)) if is_wanted(act));
            plan.actions.iter().any(is_match)
        };
        self.expects_stall = has_act(|act| matches!(act, MailAct::Taking { after_us: None }))
            && has_act(|act| matches!(act, MailAct::Lose {}));
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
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
            // Only mail comes from the relay inbox.
            Event::Seen(Observed::Answered { node, passage, answer, .. }) if passage.is_from_inbox() => {
                match answer {
                    Answer::Refused(CUSTODY_FULL) => {
                        let stall =
                            self.stalled.entry(node).or_insert(OngoingStall { from: now.at, refused: 0 });
                        stall.refused += 1;
                    }
                    Answer::Verdict(verdict) if verdict.admits() => self.end_stall(now.at, node, ""),
                    _ => {}
                }
            }
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        while let Some((node, _)) = self.stalled.first_key_value() {
            self.end_stall(now.at, *node, ", and still did at the end");
        }
        let mut counts = take(&mut self.counts);
        let mut stalls = take(&mut self.stalls);
        stalls.sort_by_key(|stall| stall.from);
        if !stalls.is_empty() {
            counts.insert("custody stalls", stalls.len() as u64);
        }
        let note = "Counted at the carriers, so mail that was delivered can also count as lost.";
        let mail = Figure::new("Mail, by outcome", "mails", Shape::Counts(counts));
        let stalls = Figure::new("Custody refuses mail", "stalls", Shape::Spans(stalls));
        // Reports show this note only if there is no stall.
        let why_none = if self.expects_stall { NO_STALL } else { "" };
        vec![("mail", Figure { note, ..mail }), ("custody-stalls", Figure { note: why_none, ..stalls })]
    }
}
