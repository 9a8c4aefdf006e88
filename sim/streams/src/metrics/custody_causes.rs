//! Records when each node's custody is full, whether a scripted loss of mail has filled it, and for how long a slow
//! application has left mail in it.
//!
//! If the keys of `[mail]` have generated the loss, the mail that is refused counts under the custody stall.

use super::mail::custody_change;
use crate::model::prelude::*;
use crate::world::attacks::LOST_MAIL;
use groundhog_core::ledger::causes::{Causes, Queue};
use groundhog_core::ledger::spans::{Lifetime, Period, PeriodId, Site};
use groundhog_core::metrics::CUSTODY_STALL;
use groundhog_engine::streams::window::Digest;

struct HeldMail {
    admitted_at: SimTime,
    spent: WallMs,
    lost_by: Option<PeriodId>,
}

#[derive(Default)]
struct Custody {
    /// Only an admission can fill it.
    admitted_at: SimTime,
    entries: SortedMap<Digest, HeldMail>,
}

impl Custody {
    /// The latest loss, if lost mail has at least half of the entries.
    fn filled_by(&self) -> Option<PeriodId> {
        let losses = Vec::from_iter(self.entries.values().filter_map(|mail| mail.lost_by));
        if 2 * losses.len() >= self.entries.len() { losses.into_iter().max() } else { None }
    }
}

#[derive(Default)]
pub(super) struct CustodyCauses(SortedMap<NodeId, Custody>);

impl CustodyCauses {
    pub fn observe(&mut self, observed: &Observed, causes: &mut Causes) {
        match *observed {
            Observed::Arrived { node, wall, passage, .. } if passage.is_from_inbox() => {
                self.0.entry(node).or_default().entries.retain(|_, mail| wall <= mail.spent);
            }
            Observed::Answered { transaction, .. } => match custody_change(observed) {
                Some((node, true)) => self.begin_stall(node, causes),
                Some((node, false)) => {
                    let custody = self.0.entry(node).or_default();
                    custody.admitted_at = causes.now;
                    custody.entries.insert(
                        transaction.digest,
                        HeldMail { admitted_at: causes.now, spent: spent(&transaction), lost_by: None },
                    );
                    end_stall(node, causes);
                }
                None => {}
            },
            Observed::Mail { node, transaction, step: MailStep::Taken, .. } => {
                if let Some(mail) = self.0.entry(node).or_default().entries.remove(&transaction.digest) {
                    record_late_take(node, mail.admitted_at, causes);
                }
            }
            Observed::Mail {
                node,
                transaction,
                step: MailStep::Gone { why: MailGone::LostEverywhere },
                ..
            } => {
                if let Some(mail) = self.0.entry(node).or_default().entries.get_mut(&transaction.digest)
                    && causes.plan.script.iter().any(|entry| entry.kind == LOST_MAIL.kind)
                {
                    mail.lost_by = Some(loss_of_mail(node, causes));
                }
            }
            _ => {}
        }
    }

    pub fn begin_stall(&mut self, node: NodeId, causes: &mut Causes) {
        let custody = self.0.entry(node).or_default();
        causes.node_mut(node).custody_filled_by = custody.filled_by();
        if causes.custody_stall(node).is_none() {
            let site = Site::Inbox(node);
            causes.spans.begin(Period::new(
                CUSTODY_STALL,
                Lifetime::UntilRecovery,
                site,
                custody.admitted_at,
            ));
        }
    }
}

fn record_late_take(node: NodeId, admitted_at: SimTime, causes: &mut Causes) {
    let mut holds = Vec::new();
    causes.spans.visit(Site::Inbox(node), admitted_at, |id, period| {
        if period.lifetime == Lifetime::UntilUndone {
            holds.push((period.from.max(admitted_at)..period.closed_at.unwrap_or(causes.now), id));
        }
    });
    for (during, by) in holds {
        causes.hold(Queue::Inbox(node), during, by);
    }
}

fn end_stall(node: NodeId, causes: &mut Causes) {
    let Some(stall) = causes.spans.open_at_inbox(node, Lifetime::UntilRecovery) else { return };
    let by = causes.node(node).custody_filled_by.unwrap_or(stall);
    causes.hold(Queue::Inbox(node), causes.spans.get(stall).from..causes.now, by);
    causes.spans.close(causes.now, stall);
}

/// The fault in which carriers lose the node's mail now. It strikes once, however many mails it loses.
pub(super) fn loss_of_mail(node: NodeId, causes: &mut Causes) -> PeriodId {
    let site = Site::Inbox(node);
    let current =
        causes.spans.latest(site, LOST_MAIL.kind).filter(|id| causes.spans.get(*id).from == causes.now);
    current.unwrap_or_else(|| causes.attack(LOST_MAIL, site))
}
