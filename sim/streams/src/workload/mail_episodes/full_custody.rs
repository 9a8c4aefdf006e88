//! Generates custody stalls and store resets. Both begin by filling a hub's custody: mail arrives while the
//! hub is offline, and its application does not take that mail after the hub has fetched it. `OPEN_US` also
//! serves as the length of a brief downtime.

use super::{CUSTODY_ENTRIES, MESSAGE_INTERVAL_US, MailEpisode, OPEN_US, STOP_TAKING, fault_occurs};
use crate::keys::MAIL;
use crate::workload::draft::Draft;
use crate::{MailAct, OwnFault, StoreAct};
use groundhog_core::plan::{Scenario, When};
use groundhog_core::units::NodeId;

/// The gap between two steps of an episode that must happen in order.
const STEP_GAP_US: u64 = 1_000;

/// The bound on the random delay before an episode that fills custody.
const START_JITTER_US: u64 = 1_000_000;

/// The sampled size of an episode.
#[derive(Clone, Copy)]
struct EpisodeSize {
    /// The length of each absence.
    away_us: u64,
    requested_origins: u32,
    /// The number of messages that each origin sends at each step after custody is full.
    mails_per_origin: u32,
}

/// The absence that fills custody.
struct FirstAbsence {
    start_us: u64,
    origins: Vec<NodeId>,
}

/// Adds the custody stall with this `index` among those of a script. It adds nothing if no mail is held, or if
/// `hub` has no neighbour to send any.
pub(crate) fn add_custody_stall_at(draft: &mut Draft<'_>, index: u64, hub: NodeId, at_us: u64) {
    // One origin alone would exceed its quota before custody is full.
    if draft.neighbours(hub).len() == 1 && u32::from(hub.0) < draft.scenario.nodes {
        let node_count = draft.scenario.nodes as u16;
        let adjacent = [1, node_count - 1].map(|step| (hub, NodeId((hub.0 + step) % node_count)));
        draft.link_all(adjacent);
    }
    let neighbours = &draft.neighbours(hub);
    if let Some(mail) = draft.config.mail
        && !neighbours.is_empty()
    {
        let dice = draft.dice("scripted stall", index);
        MailEpisode { draft, dice, index, hub, neighbours, mail }.add_custody_stall(Some(at_us));
    }
}

/// Bounds the time from the start of a custody stall until its hub refuses mail.
pub(crate) fn longest_stall_us(scenario: &Scenario) -> u64 {
    let highest_us = |key| scenario.distribution(key).bounds().1.unsigned_abs() * 1_000;
    2 * highest_us(&MAIL.away_ms) + 6 * highest_us(&MAIL.drain_every_ms) + OPEN_US
}

impl MailEpisode<'_, '_> {
    /// Fills custody with mail that can never be taken, and then sends more mail. It starts at `at_us`, or else
    /// early in the run.
    pub(super) fn add_custody_stall(mut self, at_us: Option<u64>) {
        let size = self.sample_size();
        let Some(FirstAbsence { start_us, origins }) = self.fill_custody(size, at_us) else { return };
        let drain_every_us = self.mail.drain_every_us;

        // The hub needs some time to open after its return, so three intervals leave time for two drain
        // passes.
        let crash_us = start_us + size.away_us + 3 * drain_every_us;
        // Make the mail impossible to take: the crash erases the application's copy, and the carriers have
        // lost theirs, so it is never redelivered. Its entries stay in custody.
        self.add_mail_act(crash_us - STEP_GAP_US, MailAct::Lose {});
        self.crash_hub(crash_us, OPEN_US);

        // The application takes mail again, but custody has no room for the mail of the second absence.
        self.resume_taking(crash_us + STEP_GAP_US);
        let second_absence_us = crash_us + 2 * drain_every_us;
        self.send_while_offline(second_absence_us, size.away_us, size.away_us / 8, &origins, |_| {
            size.mails_per_origin
        });
        // The stall shows only when the hub fetches that mail, so the run must last until then.
        let fetch_us = second_absence_us + size.away_us + OPEN_US + drain_every_us;
        if fetch_us >= self.draft.end_us {
            self.draft.within_fault_period(fetch_us);
        }
    }

    /// Fills custody, sends more mail, and then removes the hub's store.
    pub(super) fn add_store_reset(mut self) {
        let size = self.sample_size();
        let carriers_lose_mail = fault_occurs(self.draft, &mut self.dice, &MAIL.lost_per_mille);
        let Some(FirstAbsence { start_us, origins }) = self.fill_custody(size, None) else { return };
        let drain_every_us = self.mail.drain_every_us;

        // Each absence is followed by the time for the hub to open and drain twice.
        let absence_and_drains_us = size.away_us + OPEN_US + 2 * drain_every_us;
        let custody_full_us = start_us + absence_and_drains_us;
        if carriers_lose_mail {
            self.add_mail_act(custody_full_us, MailAct::Lose {});
        }

        // The mail of the second absence is refused, because custody is full.
        let second_absence_us = custody_full_us + STEP_GAP_US;
        self.send_while_offline(second_absence_us, size.away_us, size.away_us / 8, &origins, |_| {
            size.mails_per_origin
        });

        // The reset empties custody, and the mail that carriers still hold counts as new. Once the hub has
        // had time to open and drain twice, each origin continues its stream.
        let reset_us = second_absence_us + absence_and_drains_us;
        self.remove_store(reset_us);
        self.resume_taking(reset_us + STEP_GAP_US);
        for origin in origins {
            self.send(reset_us + 3 * drain_every_us, origin, size.mails_per_origin, MESSAGE_INTERVAL_US);
        }
    }

    /// Samples the keys of `[mail]` that set the episode's size.
    fn sample_size(&mut self) -> EpisodeSize {
        EpisodeSize {
            away_us: self.draft.roll::<u64>(&MAIL.away_ms, &mut self.dice) * 1_000,
            requested_origins: self.draft.roll(&MAIL.origins, &mut self.dice),
            mails_per_origin: self.draft.roll(&MAIL.mails, &mut self.dice),
        }
    }

    /// Stops the application from taking mail, and adds an absence with exactly enough mail to fill custody.
    /// Returns `None` if the hub has no neighbour to send that mail.
    fn fill_custody(&mut self, size: EpisodeSize, at_us: Option<u64>) -> Option<FirstAbsence> {
        let start_us = at_us.unwrap_or_else(|| OPEN_US + self.dice.below(START_JITTER_US));
        self.add_mail_act(start_us, STOP_TAKING);
        let origins = self.pick_origins(size.requested_origins);
        let origin_count = origins.len() as u32;
        if origin_count == 0 {
            return None;
        }
        // Divide the mails evenly, and give the remainder to the first origins.
        self.send_while_offline(start_us, size.away_us, size.away_us / 8, &origins, |index| {
            CUSTODY_ENTRIES / origin_count + u32::from(index < CUSTODY_ENTRIES % origin_count)
        });
        Some(FirstAbsence { start_us, origins })
    }

    /// Briefly stops the hub and removes its store, at `at_us` or just before all faults end if that is
    /// earlier.
    fn remove_store(&mut self, at_us: u64) {
        let when = When::Time { us: self.draft.within_fault_period(at_us) };
        let removal = OwnFault::Store { node: self.hub, act: StoreAct::RemoveStore, stopped_us: OPEN_US };
        self.draft.fault(when, None, removal.into());
    }
}
