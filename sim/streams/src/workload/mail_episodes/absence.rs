//! Generates an *absence*: a hub is offline while mail is sent to it, and fetches that mail after it returns.
//! Random faults disturb the delivery. They are timed around the hub's drain passes.

use super::{CUSTODY_ENTRIES, MailEpisode, OPEN_US, STOP_TAKING, fault_occurs};
use crate::keys::{CONFIG, MAIL};
use crate::workload::draft::Draft;
use crate::{MailAct, MailPlan};
use groundhog_core::plan::Dice;
use groundhog_core::units::NodeId;

/// An upper bound on the restarts, and on the drain intervals, that follow the return from an absence.
const RESTARTS_AND_DRAINS: u64 = 8;

/// The longest delay from the start of an absence until its first mail.
const FIRST_MAIL_US: u64 = 50_000;

/// The time allowed for one drain pass.
const DRAIN_PASS_US: u64 = 20_000;

/// The delay from the start of a drain pass until the carriers become unreachable.
const UNREACHABLE_AFTER_US: u64 = 5_000;

/// The interval between the later messages that overtake a redelivery.
const OVERTAKING_INTERVAL_US: u64 = 200;

struct Absence {
    away_us: u64,
    origin_count: u32,
    mails_per_origin: u32,
    /// The number of messages that are sent after the second crash, if there is one.
    overtaking_messages: u32,
    /// The hub crashes a second time, before its application has taken the mail.
    crashes_again: bool,
    one_carrier_loses_mail: bool,
    carriers_are_unreachable: bool,
    /// The hub's application takes no mail until the end of the episode.
    application_refuses: bool,
    all_carriers_lose_mail: bool,
}

impl Absence {
    fn sample(draft: &Draft<'_>, dice: &mut Dice) -> Self {
        let away_us = draft.roll::<u64>(&MAIL.away_ms, dice) * 1_000;
        let origin_count: u32 = draft.roll(&MAIL.origins, dice);
        let mails_per_origin = sample_mails_per_origin(draft, origin_count, dice);
        Self {
            away_us,
            origin_count,
            mails_per_origin,
            overtaking_messages: draft.roll(&MAIL.overtaking, dice),
            crashes_again: fault_occurs(draft, dice, &MAIL.dies_per_mille),
            one_carrier_loses_mail: fault_occurs(draft, dice, &MAIL.carrier_lost_per_mille),
            carriers_are_unreachable: fault_occurs(draft, dice, &MAIL.unreachable_per_mille),
            application_refuses: fault_occurs(draft, dice, &MAIL.refusing_per_mille),
            all_carriers_lose_mail: fault_occurs(draft, dice, &MAIL.lost_per_mille),
        }
    }
}

/// The mail of an absence fits into the default custody. A scenario that sets the size of custody is testing
/// that limit, so it gets all the mail that it asks for.
fn sample_mails_per_origin(draft: &Draft<'_>, origin_count: u32, dice: &mut Dice) -> u32 {
    let requested: u32 = draft.roll(&MAIL.mails, dice);
    if draft.scenario.draws.contains_key(CONFIG.custody_entries.path) {
        return requested;
    }
    let fitting = requested.min(CUSTODY_ENTRIES / origin_count.max(1)).max(1);
    let remedy = "an absence fits into custody unless you set config.custody_entries";
    draft.report_change(MAIL.mails.path, requested, fitting, remedy);
    fitting
}

impl MailEpisode<'_, '_> {
    /// Adds one absence. `total_absences` is the number of absences of all hubs together.
    pub(super) fn add_absence(mut self, total_absences: u64) {
        let absence = Absence::sample(self.draft, &mut self.dice);
        let start_us = self.sample_absence_start_us(total_absences, absence.away_us);
        let origins = self.pick_origins(absence.origin_count);
        if origins.is_empty() {
            return;
        }
        if absence.application_refuses {
            self.add_mail_act(start_us, STOP_TAKING);
        }
        // The worst case for the lifetime of mail is one that is sent as soon as the hub has gone.
        let first_after_us = (absence.away_us / 8).min(FIRST_MAIL_US);
        self.send_while_offline(start_us, absence.away_us, first_after_us, &origins, |_| {
            absence.mails_per_origin
        });
        if absence.one_carrier_loses_mail {
            // The loss comes after the last mail is sent, and before the hub returns.
            self.add_mail_act(start_us + absence.away_us * 7 / 8, MailAct::LoseOne {});
        }
        let first_drain_us = start_us + absence.away_us + OPEN_US;
        self.disturb_delivery(&absence, first_drain_us, origins[0]);
    }

    /// Each absence of a hub gets its own part of the fault period, and starts in the first eighth of that
    /// part. Lost mail fills custody for a week, so with it the absences count back from the end of the period.
    fn sample_absence_start_us(&mut self, total_absences: u64, away_us: u64) -> u64 {
        let hubs = self.draft.hubs.len() as u64;
        let absences_per_hub = (total_absences / hubs).max(1);
        let part_us = self.draft.chaos_us / absences_per_hub.saturating_add(1);
        // `index` counts the absences of all hubs together.
        let part_index = self.index / hubs;
        let offset_us = part_index * part_us + self.dice.below(part_us / 8 + 1) + OPEN_US;
        if self.draft.scenario.distribution(&MAIL.lost_per_day).bounds().1 == 0 {
            return offset_us;
        }
        let MailPlan { drain_every_us, take_after_us, .. } = self.mail;
        let length_us = away_us + RESTARTS_AND_DRAINS * (OPEN_US + drain_every_us) + take_after_us;
        self.draft.chaos_us.saturating_sub(offset_us + length_us).max(OPEN_US)
    }

    /// Adds the faults that follow the hub's return, one after another, from its first drain pass on.
    fn disturb_delivery(&mut self, absence: &Absence, first_drain_us: u64, overtaking_origin: NodeId) {
        let MailPlan { drain_every_us, take_after_us, .. } = self.mail;
        let mut at_us = first_drain_us;
        if absence.carriers_are_unreachable {
            let unreachable = MailAct::Unreachable { for_us: 3 * drain_every_us };
            self.add_mail_act(at_us + UNREACHABLE_AFTER_US, unreachable);
            // Later steps begin while the carriers are still unreachable.
            at_us += 2 * drain_every_us;
        }
        if absence.crashes_again {
            // Crash during the drain pass, or after it and before the mail is taken. An application that
            // refuses mail never takes it, so then the crash may come up to two drain intervals later.
            let untaken_us = if absence.application_refuses { 2 * drain_every_us } else { take_after_us };
            at_us += self.dice.below(untaken_us + DRAIN_PASS_US);
            self.crash_hub(at_us, OPEN_US);
            // The hub is down for `OPEN_US`, and then needs as long again to open.
            at_us += 2 * OPEN_US;
            // These messages advance the stream's window before the mail is delivered again.
            if absence.overtaking_messages > 0 {
                self.send(at_us, overtaking_origin, absence.overtaking_messages, OVERTAKING_INTERVAL_US);
            }
        }
        if absence.all_carriers_lose_mail {
            self.add_mail_act(at_us, MailAct::Lose {});
        }
        if absence.application_refuses {
            self.resume_taking(at_us + drain_every_us);
        }
    }
}
