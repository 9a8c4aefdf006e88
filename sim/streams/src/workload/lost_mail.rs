//! Generates mail that is lost at a steady rate, to test how long custody lasts.
//!
//! For each mail, the first hub crashes, and a neighbour sends it a message while it is down. After its restart,
//! the hub fetches that mail into custody, but its application does not take it. Every carrier then loses the
//! mail and the hub crashes again, so the custody entry stays occupied until the mail is spent.

use super::draft::prelude::*;
use crate::keys::MAIL;
use crate::{MailAct, MailPlan};
use groundhog_core::plan::{Notation, Scenario};
use groundhog_core::sorted::SharedSort;

const DAY_US: u64 = 86_400_000_000;

/// How long the hub is down for each mail. Only a message to a node that is down becomes mail.
const DOWN_US: u64 = 10_000_000;

/// How long the hub is down after the loss. That crash only makes its application forget the mail.
const BRIEFLY_DOWN_US: u64 = 50_000;

pub(crate) struct LostMail {
    /// The time between two mails.
    interval_us: u64,
    /// The end of the period in which mail is lost.
    until_us: u64,
}

/// The time between two mails, or `None` at a rate of zero. `Notation::ONE` is the stored form of a rate of
/// 1, which is one million.
fn interval_us(millionths_per_day: i64) -> Option<u64> {
    (DAY_US * Notation::ONE.unsigned_abs()).checked_div(millionths_per_day.unsigned_abs())
}

impl LostMail {
    /// Samples the keys, and extends the fault period (`chaos`) to cover the loss. Returns `None` if no mail
    /// is lost.
    pub fn sample(draft: &mut plan::Draft) -> Option<Self> {
        let mut dice = draft.dice("lost-mail", 0);
        let interval_us = interval_us(draft.roll(&MAIL.lost_per_day, &mut dice))?;
        let until_us = draft.roll::<u64>(&MAIL.lost_for_days, &mut dice) * DAY_US;
        // Leave time for the last loss.
        let (_, longest_drain_ms) = draft.scenario.distribution(&MAIL.drain_every_ms).bounds();
        draft.extend_chaos(until_us + 3 * DOWN_US + longest_drain_ms.unsigned_abs() * 1_000);
        Some(Self { interval_us, until_us })
    }

    /// Adds the actions and crashes of every lost mail.
    pub fn generate(&self, draft: &mut Draft<'_>) {
        let Some(mail) = draft.config.mail else { return };
        // A ring has no hubs. Node 0 then receives the mail, and all other nodes send it.
        let hub = draft.hubs.first().map_or(NodeId(0), |hub| hub.node);
        let (origins, route) = match draft.ring {
            Some(_) => ((1..draft.scenario.nodes as u16).map(NodeId).collect(), Route::Ring),
            None => (draft.neighbours(hub), Route::Links),
        };
        let length_us = 2 * DOWN_US + mail.drain_every_us;
        let mut other_mail = periods_with_mail(draft, hub, mail).into_iter().peekable();
        let mail_count = self.until_us.div_ceil(self.interval_us);
        let mut at_us = 0;
        for (index, origin) in (0..mail_count).zip(origins.iter().cycle()) {
            at_us = at_us.max(DOWN_US + index * self.interval_us);
            // Carriers lose all that they hold for the hub, so the loss waits until other mail has been taken.
            while let Some((_, end_us)) = other_mail.next_if(|(start_us, _)| *start_us < at_us + length_us) {
                at_us = at_us.max(end_us);
            }
            if at_us + length_us > draft.chaos_us {
                let remedy = "the hub is away for too long; shorten its absences";
                return draft.report_change("lost mails", mail_count, index, remedy);
            }
            draft.add_action(at_us, hub, Act::Mail(MailAct::Taking { after_us: None }));
            crash(draft, hub, at_us, DOWN_US);
            let message = Burst { route, ..Burst::one(hub, Class::Application) };
            draft.add_action(at_us + DOWN_US / 2, *origin, Act::Send(message));

            // The loss comes as late as it can, so that a full custody goes on refusing the mail until then.
            let next_mail_us = DOWN_US + (index + 1) * self.interval_us;
            let other_mail_us = other_mail.peek().map_or(draft.chaos_us, |(start_us, _)| *start_us);
            at_us = next_mail_us.min(other_mail_us).min(draft.chaos_us).max(at_us + length_us);
            let lost_us = at_us - DOWN_US / 2;
            draft.add_action(lost_us, hub, Act::Mail(MailAct::Lose {}));
            crash(draft, hub, lost_us, BRIEFLY_DOWN_US);
            let resume_taking = MailAct::Taking { after_us: Some(mail.take_after_us) };
            draft.add_action(lost_us + BRIEFLY_DOWN_US / 2, hub, Act::Mail(resume_taking));
        }
    }
}

fn crash(draft: &mut Draft<'_>, node: NodeId, at_us: u64, down_us: u64) {
    let crash = FaultKind::Crash { node, death: Death::Process, down_us, survivors: None };
    draft.fault(When::Time { us: at_us }, None, crash);
}

/// The start and the end of each period in which an absence of `hub` leaves mail that it has not taken, in order.
fn periods_with_mail(draft: &Draft<'_>, hub: NodeId, mail: MailPlan) -> Vec<(u64, u64)> {
    let taken_after_us = DOWN_US + mail.drain_every_us + mail.take_after_us;
    let mut periods = Vec::new();
    for fault in &draft.faults {
        if let (When::Time { us }, FaultKind::Crash { node, down_us, .. }) = (&fault.at, &fault.kind)
            && *node == hub
        {
            periods.push((*us, us + down_us + taken_after_us));
        }
    }
    periods.order();
    periods
}

/// Rejects settings with which the lost mail would never reach custody. Returns the key at fault and
/// the reason.
pub(crate) fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    let (_, highest_rate) = scenario.distribution(&MAIL.lost_per_day).bounds();
    let interval_us = interval_us(highest_rate)?;
    // The hub must fetch the mail and lose it before the next one, with a margin of one downtime. The
    // key allows at most 1,000 mails a day, which are 86.4 s apart, so this cannot underflow.
    let max_drain_ms = (interval_us - 2 * DOWN_US) / 1_000;
    let (shortest_lifetime_ms, _) = scenario.distribution(&MAIL.lifetime_ms).bounds();
    // A drain is one pass in which a node fetches the mail in its relay inbox.
    let (_, longest_drain_ms) = scenario.distribution(&MAIL.drain_every_ms).bounds();
    let reason = if shortest_lifetime_ms == 0 {
        "needs carriers that hold mail: set mail.lifetime_ms, which is 604800000 in production".to_owned()
    } else if longest_drain_ms.unsigned_abs() > max_drain_ms {
        format!(
            "each mail must be fetched before the next one: set mail.drain_every_ms to at most {max_drain_ms}"
        )
    } else {
        return None;
    };
    Some((MAIL.lost_per_day.path, reason))
}
