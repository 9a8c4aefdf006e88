//! The mail settings and mail actions of a plan, and the generator of the `[mail]` section.
//!
//! The generator adds *episodes*. Each is a timeline of traffic and faults at one *hub*, a node with many
//! neighbours: an absence, a custody stall, a store reset or a flood. Its steps are timed around the hub's
//! *drain passes*, the periodic fetches of its mail.
//!
//! Episodes fall into the *fault period*, the start of the run up to `draft.chaos_us`. `draft.roll` samples a
//! scenario key, and `draft.adjusted` warns the user if another value had to be used instead.
//!
//! Here `Draft` is the draft of a streams plan. `plan::Draft` is the part that all protections share.

use super::acts::ActionContext;
use super::draft::prelude::*;
use crate::plan::PlanError;
use crate::plan::check::ensure;
use crate::words::{counted, time};
use groundhog_engine::streams::RELAY_INBOX_MAX_MS;
use serde::{Deserialize, Serialize};

/// The settings of carriers and of the delivery of mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MailPlan {
    /// How long a carrier keeps mail, in milliseconds of the carrier's wall clock.
    pub lifetime_ms: u64,
    /// The maximum total size of the mail at one carrier, in bytes.
    pub carrier_bytes: u64,
    /// Time between two drain passes of a node, in microseconds of its monotonic clock. A ring member drains
    /// at its maintenance passes instead.
    pub drain_every_us: u64,
    /// The delay before the application takes dispatched mail, in microseconds.
    pub take_after_us: u64,
}

impl MailPlan {
    /// Validates the settings.
    pub(crate) fn check(&self) -> Result<(), PlanError> {
        let place = "config.mail";
        let lifetime_ms = self.lifetime_ms;
        let problem = format_args!(
            "carriers keep mail for {lifetime_ms} ms, but 1 to {RELAY_INBOX_MAX_MS} are allowed"
        );
        ensure((1..=RELAY_INBOX_MAX_MS).contains(&lifetime_ms), place, problem)?;
        ensure(self.drain_every_us > 0, place, "`drain_every_us` must be at least 1")
    }
}

/// An action on the mail that is held for the action's node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "act", rename_all = "kebab-case", deny_unknown_fields)]
pub enum MailAct {
    /// Every carrier loses all that it keeps for the node.
    Lose {},
    /// The first carrier on the ring that keeps something for the node loses it.
    LoseOne {},
    /// For a while, the node cannot reach the carriers that now hold its mail. It asks other carriers, which
    /// have none.
    Unreachable {
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// Sets the delay before the node's application takes mail.
    Taking {
        /// The delay in microseconds, or `None` to stop taking mail.
        after_us: Option<u64>,
    },
    /// An adversary gives carriers mail for the node, each mail from a new account.
    Flood {
        /// The number of mails.
        mails: u32,
        /// The interval between mails, in microseconds.
        every_us: u64,
    },
}

/// The maximum number of mails in one flood.
const MAX_FLOOD_MAILS: u32 = 10_000;

impl MailAct {
    pub(crate) fn check(&self, context: &ActionContext<'_>) -> Result<(), PlanError> {
        context.ensure(context.plan.config.mail.is_some(), "mail actions require config.mail")?;
        let &Self::Flood { mails, .. } = self else { return Ok(()) };
        let problem = format_args!("a flood of {mails} mails, but 1 to {MAX_FLOOD_MAILS} are allowed");
        context.ensure((1..=MAX_FLOOD_MAILS).contains(&mails), problem)
    }

    /// Describes the action in a sentence.
    pub(crate) fn describe(&self, node: NodeId) -> String {
        match *self {
            Self::Lose {} => format!("every carrier loses its mail for {node}"),
            Self::LoseOne {} => format!("the first carrier of mail for {node} loses it"),
            Self::Unreachable { for_us } => {
                let lasts = time(for_us);
                format!("{node} can reach none of its carriers for {lasts}, and is told of others instead")
            }
            Self::Taking { after_us: None } => format!("the application of {node} takes no more mail"),
            Self::Taking { after_us: Some(after_us) } => {
                format!("the application of {node} takes each mail {} after its delivery", time(after_us))
            }
            Self::Flood { mails, every_us } => {
                let mails = counted(mails.into(), "mail");
                let apart = time(every_us);
                format!("an attacker sends {mails} to {node} from new accounts, {apart} apart")
            }
        }
    }
}

section! {
    /// Mail that carriers hold for offline nodes.
    MAIL Mail mail {
        /// How long a carrier keeps mail, in milliseconds; with 0 no mail is held.
        lifetime_ms = 0, TIME_MS;
        /// Maximum total size of the mail at one carrier, in bytes.
        carrier_bytes = 1_048_576, 1..=1_099_511_627_776;
        /// How often a node fetches its mail, in milliseconds.
        drain_every_ms = 60_000, 1..=604_800_000;
        /// How long an application waits before it takes mail, in microseconds.
        take_after_us = 20_000, TIME_US;
        /// Periods in which a hub is offline while mail is sent to it. It fetches the mail when it returns.
        absences = 0, COUNT
            => "mail-absences" x 2 "Periods in which a node is away while mail for it arrives." with lifetime_ms;
        /// Number of origins that send mail during an absence.
        origins = 3, 1..=64;
        /// Mails per origin during an absence.
        mails = 8, 1..=64;
        /// Duration of an absence, in milliseconds.
        away_ms = 400, 1..=604_800_000;
        /// Share of absences followed by a crash after the mail is admitted and before it is taken, per 1,000.
        dies_per_mille = 0, PER_MILLE
            => "mail-deaths" x 3 "Nodes that crash again after mail was admitted and before it is taken." with absences;
        /// Later messages of the same streams that arrive before the mail is delivered again.
        overtaking = 0, 0..=1_000;
        /// Share of absences in which one carrier loses the mail, per 1,000.
        carrier_lost_per_mille = 0, PER_MILLE
            => "lost-carriers" x 3 "Absences in which one carrier loses the mail." with absences;
        /// Share of absences after which the hub temporarily cannot reach any carrier, per 1,000.
        unreachable_per_mille = 0, PER_MILLE
            => "unreachable-carriers" x 3 "Absences after which no carrier can be reached for a while." with absences;
        /// Share of absences after which the application takes no mail until the hub has crashed, per 1,000.
        refusing_per_mille = 0, PER_MILLE
            => "refusing-applications" x 3 "Absences after which the application takes no mail for a while." with absences;
        /// Share of absences in which every carrier loses the mail, per 1,000.
        lost_per_mille = 0, PER_MILLE
            => "lost-mail" x 3 "Absences in which every carrier loses the mail." with absences resets;
        /// Periods in which 64 mails fill custody and are lost at every carrier, and more mail arrives.
        stalls = 0, COUNT
            => "custody-stalls" x 2 "Periods in which custody fills up, its mail is lost at every carrier, and more mail arrives."
            with lifetime_ms;
        /// Periods in which 64 mails fill custody and an operator removes the hub's store.
        resets = 0, COUNT
            => "custody-resets" x 2 "Periods in which custody fills up and an operator removes the store." with lifetime_ms;
        /// Periods in which an attacker sends mail to a hub from new accounts.
        floods = 0, COUNT
            => "mail-floods" x 3 "Periods in which an attacker sends mail to a node from new accounts." with lifetime_ms;
        /// Mails per flood.
        flood_mails = 64, 1..=10_000;
    }
}

/// A generous bound on the time from a boot until the node's engine is open. Episodes also use it as the
/// downtime of a brief crash.
const OPEN_US: u64 = 30_000;

/// The number of deliveries that fill custody.
const CUSTODY_ENTRIES: u32 = 64;

/// Makes the hub's application stop taking mail.
const STOP_TAKING: MailAct = MailAct::Taking { after_us: None };

/// The gap between two steps of an episode that must happen in order.
const STEP_GAP_US: u64 = 1_000;

/// The time allowed for one drain pass.
const DRAIN_PASS_US: u64 = 20_000;

/// The delay from the start of a drain pass until the carriers become unreachable.
const UNREACHABLE_AFTER_US: u64 = 5_000;

/// The interval between the later messages that overtake a redelivery.
const OVERTAKING_INTERVAL_US: u64 = 200;

/// The interval between the messages that follow a reset, and the longest one between the mails of a flood.
const MESSAGE_INTERVAL_US: u64 = 1_000;

/// The bound on the random delay before an episode that fills custody.
const START_JITTER_US: u64 = 1_000_000;

/// Samples the mail settings. Returns `None` if the scenario holds no mail.
pub(crate) fn sample_settings(draft: &plan::Draft) -> Option<MailPlan> {
    let mut dice = draft.dice("mail", 0);
    let lifetime_ms = draft.roll(&MAIL.lifetime_ms, &mut dice);
    (lifetime_ms > 0).then(|| MailPlan {
        lifetime_ms,
        carrier_bytes: draft.roll(&MAIL.carrier_bytes, &mut dice),
        drain_every_us: draft.roll::<u64>(&MAIL.drain_every_ms, &mut dice) * 1_000,
        take_after_us: draft.roll(&MAIL.take_after_us, &mut dice),
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum EpisodeKind {
    Absence,
    CustodyStall,
    StoreReset,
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
    // The two purposes name the random streams of the count and of each episode.
    for (kind, count_key, count_purpose, episode_purpose) in [
        (EpisodeKind::Absence, &MAIL.absences, "absences", "absence"),
        (EpisodeKind::CustodyStall, &MAIL.stalls, "stalls", "stall"),
        (EpisodeKind::StoreReset, &MAIL.resets, "resets", "reset"),
        (EpisodeKind::Flood, &MAIL.floods, "floods", "flood"),
    ] {
        // The number of episodes, after swarm scaling.
        let count = draft.faults_of(count_key, count_purpose);
        for index in 0..count {
            // All floods target one hub, so that together they fill its inbox share.
            let hub_index =
                if kind == EpisodeKind::Flood { 0 } else { index as usize % hubs_with_neighbours.len() };
            let (hub, neighbours) = &hubs_with_neighbours[hub_index];
            let dice = draft.dice(episode_purpose, index);
            let episode = MailEpisode { draft: &mut *draft, dice, index, hub: *hub, neighbours, mail };
            match kind {
                EpisodeKind::Absence => episode.add_absence(count),
                EpisodeKind::CustodyStall | EpisodeKind::StoreReset => episode.add_full_custody(kind),
                EpisodeKind::Flood => episode.add_flood(count),
            }
        }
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
    /// The hub is offline while mail arrives, then restarts and drains its inbox. Random faults are added on
    /// the way.
    fn add_absence(mut self, total_absences: u64) {
        let draft = &self.draft;
        let dice = &mut self.dice;
        let away_us = draft.roll::<u64>(&MAIL.away_ms, dice) * 1_000;
        let origin_count: u32 = draft.roll(&MAIL.origins, dice);
        let requested_mails: u32 = draft.roll(&MAIL.mails, dice);
        let mails_per_origin = requested_mails.min(CUSTODY_ENTRIES / origin_count.max(1)).max(1);
        let remedy = "an absence must fit into custody; lower mail.origins";
        draft.adjusted(&MAIL.mails, requested_mails, mails_per_origin, remedy);
        let overtaking_messages = draft.roll(&MAIL.overtaking, dice);
        let crashes_again = fault_occurs(draft, dice, &MAIL.dies_per_mille);
        let one_carrier_loses_mail = fault_occurs(draft, dice, &MAIL.carrier_lost_per_mille);
        let carriers_are_unreachable = fault_occurs(draft, dice, &MAIL.unreachable_per_mille);
        let application_refuses = fault_occurs(draft, dice, &MAIL.refusing_per_mille);
        let all_carriers_lose_mail = fault_occurs(draft, dice, &MAIL.lost_per_mille);

        // Each absence of a hub gets its own part of the fault period, and starts in the first eighth of it.
        let hubs = draft.hubs.len() as u64;
        let absences_per_hub = (total_absences / hubs).max(1);
        let part_us = draft.chaos_us / absences_per_hub.saturating_add(1);
        let part_index = self.index / hubs;
        let mut at_us = part_index * part_us + dice.below(part_us / 8 + 1) + OPEN_US;
        let MailPlan { drain_every_us, take_after_us, .. } = self.mail;
        let origins = self.pick_origins(origin_count);
        if origins.is_empty() {
            return;
        }
        if application_refuses {
            self.add_mail_act(at_us, STOP_TAKING);
        }
        self.send_while_offline(at_us, away_us, &origins, |_| mails_per_origin);
        if one_carrier_loses_mail {
            // After the last mail is sent, and before the hub returns.
            self.add_mail_act(at_us + away_us * 7 / 8, MailAct::LoseOne {});
        }

        // Advance to the first drain pass after the hub's return.
        at_us += away_us + OPEN_US + drain_every_us;
        if carriers_are_unreachable {
            self.add_mail_act(
                at_us + UNREACHABLE_AFTER_US,
                MailAct::Unreachable { for_us: 3 * drain_every_us },
            );
            // Later steps begin while the carriers are still unreachable.
            at_us += 2 * drain_every_us;
        }
        if crashes_again {
            // Crash during the drain pass, or after it and before the mail is taken. An application that
            // refuses mail never takes it, so then the crash may come up to two drain intervals later.
            let untaken_us = if application_refuses { 2 * drain_every_us } else { take_after_us };
            at_us += self.dice.below(untaken_us + DRAIN_PASS_US);
            self.crash_hub(at_us, OPEN_US);
            // The hub is down for `OPEN_US`, and then needs as long again to open.
            at_us += 2 * OPEN_US;
            // These messages advance the stream's window before the mail is delivered again.
            if overtaking_messages > 0 {
                self.send(at_us, origins[0], overtaking_messages, OVERTAKING_INTERVAL_US);
            }
        }
        if all_carriers_lose_mail {
            self.add_mail_act(at_us, MailAct::Lose {});
        }
        if application_refuses {
            self.add_mail_act(at_us + drain_every_us, MailAct::Taking { after_us: Some(take_after_us) });
        }
    }

    /// Fills the hub's custody with 64 mails that arrive while it is offline and that its application does
    /// not take.
    ///
    /// A custody stall continues as follows:
    /// 1. Every carrier loses those mails, so they can never be delivered again.
    /// 2. The hub crashes, so its application forgets them too, and they stay in custody.
    /// 3. The application resumes taking mail, and more mail arrives during a second absence.
    ///
    /// A store reset continues as follows:
    /// 1. The carriers may lose those mails.
    /// 2. More mail arrives during a second absence, and is refused because custody is full.
    /// 3. An operator removes the hub's store, after which the mail that is still held counts as new.
    /// 4. The application resumes taking mail, and the origins send further messages.
    fn add_full_custody(mut self, kind: EpisodeKind) {
        let resets_store = kind == EpisodeKind::StoreReset;
        let draft = &self.draft;
        let dice = &mut self.dice;
        let away_us = draft.roll::<u64>(&MAIL.away_ms, dice) * 1_000;
        let requested_origins = draft.roll(&MAIL.origins, dice);
        // The first absence always has 64 mails in total, so this applies only to the later traffic.
        let mails_per_origin = draft.roll(&MAIL.mails, dice);
        let is_lost_before_reset = resets_store && fault_occurs(draft, dice, &MAIL.lost_per_mille);
        let begin_us = OPEN_US + dice.below(START_JITTER_US);
        self.add_mail_act(begin_us, STOP_TAKING);
        let origins = self.pick_origins(requested_origins);
        let origin_count = origins.len() as u32;
        if origin_count == 0 {
            return;
        }
        // Divide the 64 mails evenly, and give the remainder to the first origins.
        self.send_while_offline(begin_us, away_us, &origins, |index| {
            CUSTODY_ENTRIES / origin_count + u32::from(index < CUSTODY_ENTRIES % origin_count)
        });
        let drain_every_us = self.mail.drain_every_us;
        let resume_taking = MailAct::Taking { after_us: Some(self.mail.take_after_us) };
        if !resets_store {
            // A custody stall. The hub needs some time to open after its return, and waits one interval
            // before each drain pass. Three intervals therefore leave time for two passes before the crash.
            let crash_us = begin_us + away_us + 3 * drain_every_us;
            self.add_mail_act(crash_us - STEP_GAP_US, MailAct::Lose {});
            self.crash_hub(crash_us, OPEN_US);
            self.add_mail_act(crash_us + STEP_GAP_US, resume_taking);
            self.send_while_offline(crash_us + 2 * drain_every_us, away_us, &origins, |_| mails_per_origin);
            return;
        }

        // A store reset. Each absence is followed by the time for the hub to return and drain twice.
        let absence_and_drains_us = away_us + OPEN_US + 2 * drain_every_us;
        let custody_full_us = begin_us + absence_and_drains_us;
        if is_lost_before_reset {
            self.add_mail_act(custody_full_us, MailAct::Lose {});
        }
        let second_absence_us = custody_full_us + STEP_GAP_US;
        self.send_while_offline(second_absence_us, away_us, &origins, |_| mails_per_origin);
        let reset_us = second_absence_us + absence_and_drains_us;
        let when = When::Time { us: reset_us.min(self.draft.chaos_us - 1) };
        let reset = OwnFault::Store { node: self.hub, act: StoreAct::RemoveStore, stopped_us: OPEN_US };
        // `None` means that the fault has no end time.
        self.draft.fault(when, None, reset.into());
        self.add_mail_act(reset_us + STEP_GAP_US, resume_taking);
        // The streams continue after the reset.
        for origin in origins {
            self.send(reset_us + 3 * drain_every_us, origin, mails_per_origin, MESSAGE_INTERVAL_US);
        }
    }

    /// Takes the hub offline while each origin sends it mail. `mails_of_origin` maps an origin's index to its
    /// number of mails.
    fn send_while_offline(
        &mut self,
        at_us: u64,
        away_us: u64,
        origins: &[NodeId],
        mails_of_origin: impl Fn(u32) -> u32,
    ) {
        let remaining_ms = self.draft.chaos_us.saturating_sub(at_us) / 1_000;
        // The hub boots at the end of the fault period anyway. This only warns if that shortens the absence.
        self.draft.limit_and_report(&MAIL.away_ms, away_us / 1_000, remaining_ms, LONGER_CHAOS);
        self.crash_hub(at_us, away_us);
        for (origin, index) in origins.iter().zip(0..) {
            let count = mails_of_origin(index);
            // Send from 1/8 to 5/8 of the absence, so that the hub is down for every message.
            let every_us = away_us / 2 / u64::from(count.max(1));
            self.send(at_us + away_us / 8, *origin, count, every_us);
        }
    }

    /// Adds a mail flood in its own part of the fault period. The hub stays online and drains as usual.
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
        self.draft.adjusted(&MAIL.origins, count as usize, origins.len(), "raise links.spokes");
        origins
    }

    /// Adds a burst of application messages to the hub.
    fn send(&mut self, at_us: u64, from: NodeId, count: u32, every_us: u64) {
        let burst = Burst { count, every_us, ..Burst::one(self.hub, Class::Application) };
        self.draft.add_action_in_fault_period(at_us, from, Act::Send(burst));
    }

    fn add_mail_act(&mut self, at_us: u64, act: MailAct) {
        self.draft.add_action_in_fault_period(at_us, self.hub, Act::Mail(act));
    }

    fn crash_hub(&mut self, at_us: u64, down_us: u64) {
        let when = When::Time { us: at_us.min(self.draft.chaos_us - 1) };
        let crash = FaultKind::Crash { node: self.hub, death: Death::Process, down_us, survivors: None };
        self.draft.fault(when, None, crash);
    }
}
