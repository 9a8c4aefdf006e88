//! Counts the outcomes of mail, and measures custody stalls.
//!
//! A stall lasts from the first refusal due to full custody until the node next admits a mail, or until the
//! end of the run.

use super::*;
use crate::figures::Span;
use crate::plan::keys::streams::MAIL;
use crate::plan::traffic;
use crate::protections::streams::MailAct;
use crate::protections::streams::invariants::stall_ends::CUSTODY_FULL;
use crate::sorted::SortedMap;
use crate::words::counted;
use std::collections::BTreeMap;

const DISPLACED_BY_TRAFFIC: &str =
    "custody refused no mail; steady traffic keeps it from filling, so set links.hubs=2";

const DISTURBED_BY_FAULTS: &str = "custody refused no mail; a slow disk or other faults at the hub can keep it from filling, so \
    raise mail.drain_every_ms and mail.away_ms, or try more seeds";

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
    stalls: Vec<Span>,
    /// What to report if there is no stall. It is empty unless the plan asks for one.
    why_no_stall: &'static str,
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
    // It receives two kinds of observed event: a step in the handling of a mail, and the result of an
    // admission.
    reads!(Seen { Mail Answered });

    fn begin(&mut self, plan: &Plan) -> bool {
        let nodes_with_act = |is_wanted: fn(&MailAct) -> bool| {
            let is_match = |action| matches!(plan.parsed_act(action), ParsedAct::Plain(Act::Mail(act)) if is_wanted(act));
            Vec::from_iter(plan.actions.iter().filter(|action| is_match(*action)).map(|action| action.node))
        };
        // A stall requires that a node leaves its mail untaken while the carriers lose it.
        let losing = nodes_with_act(|act| matches!(act, MailAct::Lose {}));
        let mut stalling = nodes_with_act(|act| matches!(act, MailAct::Taking { after_us: None }));
        stalling.retain(|node| losing.contains(node));
        // A stall that did not fit into the run has its own remedy.
        let is_adjusted = plan.adjustments().iter().any(|adjustment| adjustment.key == MAIL.stalls.path);
        if !stalling.is_empty() && !is_adjusted {
            let receiver = traffic::receiver(plan);
            let is_displaced = stalling.iter().all(|node| Some(*node) == receiver);
            self.why_no_stall = if is_displaced { DISPLACED_BY_TRAFFIC } else { DISTURBED_BY_FAULTS };
        }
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
            Event::Seen(observed) => match custody_change(&observed) {
                Some((node, true)) => {
                    self.stalled.entry(node).or_insert(OngoingStall { from: now.at, refused: 0 }).refused +=
                        1;
                }
                Some((node, false)) => self.end_stall(now.at, node, ""),
                None => {}
            },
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
        let stalls = Figure { note: self.why_no_stall, ..stalls };
        vec![("mail", Figure { note, ..mail }), ("custody-stalls", stalls)]
    }
}
