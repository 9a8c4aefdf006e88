//! Generates the *episodes* of the `[mail]` section. Each is a timeline of traffic and faults at one hub.
//! This file assigns episodes to hubs and generates the floods. The submodules generate the other kinds,
//! using the shared steps defined here.
//!
//! Episodes fall into the fault period.

mod absence;
mod full_custody;

pub(crate) use full_custody::{add_custody_stall_at, longest_stall_us};

use super::draft::Draft;
use crate::keys::MAIL;
use crate::{Act, Burst, MailAct, MailPlan};
use groundhog_core::plan::generator::adjust::LONGER_CHAOS;
use groundhog_core::plan::{Death, Dice, FaultKind, Key, When};
use groundhog_core::units::NodeId;
use groundhog_engine::streams::key::Class;

/// A generous bound on the time from a boot until the node's engine is open. Episodes also use it as the
/// downtime of a brief crash.
const OPEN_US: u64 = 30_000;

/// The number of mails that fill custody at its default limit.
const CUSTODY_ENTRIES: u32 = 64;

/// Makes the hub's application stop taking mail.
const STOP_TAKING: MailAct = MailAct::Taking { after_us: None };

/// The interval between the messages that follow a store reset. It also caps the interval in a flood.
const MESSAGE_INTERVAL_US: u64 = 1_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum EpisodeKind {
    /// The hub is offline while its neighbours send it mail.
    Absence,
    /// The hub's custody fills up, so that further mail is refused.
    CustodyStall,
    /// The hub's custody fills up, and then its store is removed.
    StoreReset,
    /// An attacker sends the hub many mails, each from a new account.
    Flood,
}

/// Generates the episodes of every kind. The hubs take turns.
pub(crate) fn generate(draft: &mut Draft<'_>) {
    let Some(mail) = draft.config.mail else { return };
    let hubs_with_neighbours: Vec<(NodeId, Vec<NodeId>)> =
        draft.hubs.iter().map(|hub| (hub.node, draft.neighbours(hub.node))).collect();
    if hubs_with_neighbours.is_empty() {
        return;
    }
    // A purpose is the name of a random stream. The number of episodes has one, and each episode another.
    for (kind, count_key, count_purpose, episode_purpose) in [
        (EpisodeKind::Absence, &MAIL.absences, "absences", "absence"),
        (EpisodeKind::CustodyStall, &MAIL.stalls, "stalls", "stall"),
        (EpisodeKind::StoreReset, &MAIL.resets, "resets", "reset"),
        (EpisodeKind::Flood, &MAIL.floods, "floods", "flood"),
    ] {
        // The number of episodes, after swarm scaling.
        let count = draft.fault_count(count_key, count_purpose);
        let overrun_of_actions = std::mem::take(&mut draft.overrun);
        let mut fitting_count = 0;
        for index in 0..count {
            let earlier_overruns = draft.overrun.steps;
            let turn = match kind {
                // All floods target one hub, so that together they fill its inbox share.
                EpisodeKind::Flood => 0,
                // Steady traffic goes to the first hub, where it displaces the mail that would fill custody.
                EpisodeKind::CustodyStall | EpisodeKind::StoreReset if draft.steady.is_some() => index + 1,
                _ => index,
            };
            let (hub, neighbours) = &hubs_with_neighbours[turn as usize % hubs_with_neighbours.len()];
            let dice = draft.dice(episode_purpose, index);
            let episode = MailEpisode { draft: &mut *draft, dice, index, hub: *hub, neighbours, mail };
            match kind {
                EpisodeKind::Absence => episode.add_absence(count),
                EpisodeKind::CustodyStall => episode.add_custody_stall(None),
                EpisodeKind::StoreReset => episode.add_store_reset(),
                EpisodeKind::Flood => episode.add_flood(count),
            }
            fitting_count += u64::from(draft.overrun.steps == earlier_overruns);
        }
        let overrun = std::mem::replace(&mut draft.overrun, overrun_of_actions);
        draft.report_change(count_key.path, count, fitting_count, &overrun.remedy());
    }
}

/// Samples whether a fault occurs. `key` holds its probability, which is scaled by the seed's swarm level.
fn fault_occurs(draft: &Draft<'_>, dice: &mut Dice, key: &Key) -> bool {
    let per_mille = draft.intensity(key).share(draft.roll(key, dice));
    dice.per_mille(per_mille)
}

/// Generates one episode of mail traffic and faults at one hub.
struct MailEpisode<'a, 'd> {
    draft: &'a mut Draft<'d>,
    /// The episode's own random stream.
    dice: Dice,
    /// Its index among the episodes of its kind.
    index: u64,
    hub: NodeId,
    neighbours: &'a [NodeId],
    mail: MailPlan,
}

impl MailEpisode<'_, '_> {
    /// Takes the hub offline while each origin sends it mail, from `first_after_us` on for half of that time.
    /// `mails_of_origin` maps an origin's index to its number of mails.
    fn send_while_offline(
        &mut self,
        at_us: u64,
        away_us: u64,
        first_after_us: u64,
        origins: &[NodeId],
        mails_of_origin: impl Fn(u32) -> u32,
    ) {
        let remaining_ms = self.draft.chaos_us.saturating_sub(at_us) / 1_000;
        // The hub boots at the end of the fault period anyway. This only warns if that shortens the absence.
        if remaining_ms > 0 {
            self.draft.limit_and_report(&MAIL.away_ms, away_us / 1_000, remaining_ms, LONGER_CHAOS);
        }
        self.crash_hub(at_us, away_us);
        for (origin, index) in origins.iter().zip(0..) {
            let count = mails_of_origin(index);
            let every_us = away_us / 2 / u64::from(count.max(1));
            self.send(at_us + first_after_us, *origin, count, every_us);
        }
    }

    /// Adds a mail flood, during which the hub stays online and fetches its mail as usual. The fault period
    /// is divided into equal parts: one for each flood, and a last one without any. A flood lasts at most
    /// half of its part, so floods do not overlap.
    fn add_flood(mut self, total_floods: u64) {
        let mails = self.draft.roll(&MAIL.flood_mails, &mut self.dice);
        let part_us = self.draft.chaos_us / total_floods.saturating_add(1);
        let every_us = (part_us / 2 / u64::from(mails)).min(MESSAGE_INTERVAL_US);
        self.add_mail_act(OPEN_US + self.index * part_us, MailAct::Flood { mails, every_us });
    }

    /// Picks up to `count` of the hub's neighbours, and reports if it has fewer.
    fn pick_origins(&mut self, count: u32) -> Vec<NodeId> {
        let mut origins = self.neighbours.to_vec();
        self.dice.shuffle(&mut origins);
        origins.truncate(count.max(1) as usize);
        self.draft.report_adjustment(&MAIL.origins, count as usize, origins.len(), "raise links.spokes");
        origins
    }

    /// Adds a burst of application messages to the hub.
    fn send(&mut self, at_us: u64, from: NodeId, count: u32, every_us: u64) {
        let bytes = self.draft.roll(&MAIL.bytes, &mut self.draft.dice(MAIL.bytes.path, self.index));
        let burst = Burst { count, every_us, bytes, ..Burst::one(self.hub, Class::Application) };
        self.draft.add_action_in_fault_period(at_us, from, Act::Send(burst));
    }

    fn add_mail_act(&mut self, at_us: u64, act: MailAct) {
        self.draft.add_action_in_fault_period(at_us, self.hub, Act::Mail(act));
    }

    /// Makes the hub's application take mail again, with its usual delay.
    fn resume_taking(&mut self, at_us: u64) {
        self.add_mail_act(at_us, MailAct::Taking { after_us: Some(self.mail.take_after_us) });
    }

    fn crash_hub(&mut self, at_us: u64, down_us: u64) {
        let when = When::Time { us: self.draft.within_fault_period(at_us) };
        let crash = FaultKind::Crash { node: self.hub, death: Death::Process, down_us, survivors: None };
        self.draft.fault(when, None, crash);
    }
}
