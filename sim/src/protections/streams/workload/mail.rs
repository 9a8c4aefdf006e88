//! Generates held mail: absent receivers, custody stalls, floods and faults of carriers.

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
    /// How long a carrier keeps it, in milliseconds of the carrier's wall clock.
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
        let what = format_args!(
            "carriers keep mail for {lifetime_ms} ms, but 1 to {RELAY_INBOX_MAX_MS} are allowed"
        );
        ensure((1..=RELAY_INBOX_MAX_MS).contains(&lifetime_ms), place, what)?;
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
    pub(crate) fn check(&self, at: &ActionContext<'_>) -> Result<(), PlanError> {
        at.ensure(at.plan.config.mail.is_some(), "mail actions require config.mail")?;
        let &Self::Flood { mails, .. } = self else { return Ok(()) };
        let what = format_args!("a flood of {mails} mails, but 1 to {MAX_FLOOD_MAILS} are allowed");
        at.ensure((1..=MAX_FLOOD_MAILS).contains(&mails), what)
    }

    pub(crate) fn words(&self, node: NodeId) -> String {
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

/// A generous bound on the time from a boot until the node's engine is open.
const OPEN_US: u64 = 30_000;

/// The number of deliveries that fill custody.
const CUSTODY_ENTRIES: u32 = 64;

/// Samples the mail settings. Returns `None` if the scenario holds no mail.
pub(crate) fn plan(draft: &plan::Draft) -> Option<MailPlan> {
    let mut dice = draft.dice("mail", 0);
    let lifetime_ms = draft.roll(&MAIL.lifetime_ms, &mut dice);
    (lifetime_ms > 0).then(|| MailPlan {
        lifetime_ms,
        carrier_bytes: draft.roll(&MAIL.carrier_bytes, &mut dice),
        drain_every_us: draft.roll::<u64>(&MAIL.drain_every_ms, &mut dice) * 1_000,
        take_after_us: draft.roll(&MAIL.take_after_us, &mut dice),
    })
}

pub(crate) fn draw(draft: &mut Draft<'_>) {
    let Some(mail) = draft.config.mail else { return };
    let hubs: Vec<(NodeId, Vec<NodeId>)> =
        draft.hubs.iter().map(|hub| (hub.node, draft.neighbours(hub.node))).collect();
    if hubs.is_empty() {
        return;
    }
    let mut add_episodes = |key, purpose, act: fn(MailEpisode<'_, '_>, u64)| {
        let count = draft.faults_of(key, purpose);
        let purpose = purpose.trim_end_matches('s');
        for index in 0..count {
            // All floods target one hub, so that together they fill its inbox share.
            let hub = if purpose == "flood" { 0 } else { index as usize % hubs.len() };
            let (hub, neighbours) = &hubs[hub];
            let dice = draft.dice(purpose, index);
            act(MailEpisode { draft, dice, index, hub: *hub, neighbours, mail }, count);
        }
    };
    add_episodes(&MAIL.absences, "absences", |episode, count| episode.absence(count));
    add_episodes(&MAIL.stalls, "stalls", |episode, _| episode.full_custody(false));
    add_episodes(&MAIL.resets, "resets", |episode, _| episode.full_custody(true));
    add_episodes(&MAIL.floods, "floods", |episode, count| episode.flood(count));
}

/// Samples whether a fault occurs, given the key for its probability.
fn fault_occurs(draft: &Draft<'_>, dice: &mut Dice, key: &Key) -> bool {
    let per_mille = draft.intensity(key).share(draft.roll(key, dice));
    dice.per_mille(per_mille)
}

/// Generates one episode of mail traffic and faults at one hub.
struct MailEpisode<'a, 'd> {
    draft: &'a mut Draft<'d>,
    dice: Dice,
    index: u64,
    hub: NodeId,
    neighbours: &'a [NodeId],
    mail: MailPlan,
}

impl MailEpisode<'_, '_> {
    /// The hub is offline while mail arrives, then restarts and drains its inbox. Random faults are added on
    /// the way.
    fn absence(mut self, absences: u64) {
        let (draft, dice) = (&self.draft, &mut self.dice);
        let away_us = draft.roll::<u64>(&MAIL.away_ms, dice) * 1_000;
        let origins: u32 = draft.roll(&MAIL.origins, dice);
        let requested_mails: u32 = draft.roll(&MAIL.mails, dice);
        let mails = requested_mails.min(CUSTODY_ENTRIES / origins.max(1)).max(1);
        draft.adjusted(
            &MAIL.mails,
            requested_mails,
            mails,
            "an absence must fit into custody; lower mail.origins",
        );
        let overtaking = draft.roll(&MAIL.overtaking, dice);
        let chances = [
            &MAIL.dies_per_mille,
            &MAIL.carrier_lost_per_mille,
            &MAIL.unreachable_per_mille,
            &MAIL.refusing_per_mille,
            &MAIL.lost_per_mille,
        ];
        let [crashes, carrier_lost, unreachable, refusing, lost] =
            chances.map(|key| fault_occurs(draft, dice, key));
        // Each absence of a hub gets its own part of the fault period.
        let hubs = draft.hubs.len() as u64;
        let part_us = draft.chaos_us / (absences / hubs).max(1).saturating_add(1);
        let mut at_us = self.index / hubs * part_us + dice.below(part_us / 8 + 1) + OPEN_US;
        let MailPlan { drain_every_us, take_after_us, .. } = self.mail;
        let origins = self.origins(origins);
        if origins.is_empty() {
            return;
        }
        if refusing {
            self.act(at_us, MailAct::Taking { after_us: None });
        }
        self.send_while_offline(at_us, away_us, &origins, |_| mails);
        if carrier_lost {
            self.act(at_us + away_us * 7 / 8, MailAct::LoseOne {});
        }
        at_us += away_us + OPEN_US + drain_every_us;
        if unreachable {
            self.act(at_us + 5_000, MailAct::Unreachable { for_us: 3 * drain_every_us });
            at_us += 2 * drain_every_us;
        }
        if crashes {
            // Crash during the drain pass, or after it and before the mail is taken.
            let untaken_us = if refusing { 2 * drain_every_us } else { take_after_us };
            at_us += self.dice.below(untaken_us + 20_000);
            self.crash(at_us, OPEN_US);
            at_us += 2 * OPEN_US;
            if overtaking > 0 {
                self.send(at_us, origins[0], overtaking, 200);
            }
        }
        if lost {
            self.act(at_us, MailAct::Lose {});
        }
        if refusing {
            self.act(at_us + drain_every_us, MailAct::Taking { after_us: Some(take_after_us) });
        }
    }

    /// Fills the hub's custody with 64 mails that arrive while it is offline and that its application does
    /// not take.
    ///
    /// Without `resets`, every carrier then loses those mails, and more mail arrives. With `resets`, further
    /// mail is refused until an operator removes the hub's store, after which the mail that is still held
    /// counts as new. The carriers may have lost the first 64 by then.
    fn full_custody(mut self, resets: bool) {
        let (draft, dice) = (&self.draft, &mut self.dice);
        let away_us = draft.roll::<u64>(&MAIL.away_ms, dice) * 1_000;
        let origins = draft.roll(&MAIL.origins, dice);
        let mails = draft.roll(&MAIL.mails, dice);
        let lost = resets && fault_occurs(draft, dice, &MAIL.lost_per_mille);
        let begin_us = OPEN_US + dice.below(1_000_000);
        self.act(begin_us, MailAct::Taking { after_us: None });
        let origins = self.origins(origins);
        let count = origins.len() as u32;
        if count == 0 {
            return;
        }
        self.send_while_offline(begin_us, away_us, &origins, |index| {
            CUSTODY_ENTRIES / count + u32::from(index < CUSTODY_ENTRIES % count)
        });
        let drain_us = self.mail.drain_every_us;
        let takes_again = MailAct::Taking { after_us: Some(self.mail.take_after_us) };
        if !resets {
            // After two drain passes the hub crashes, and its application forgets the untaken mail.
            let crash_us = begin_us + away_us + 3 * drain_us;
            self.act(crash_us - 1_000, MailAct::Lose {});
            self.crash(crash_us, OPEN_US);
            self.act(crash_us + 1_000, takes_again);
            return self.send_while_offline(crash_us + 2 * drain_us, away_us, &origins, |_| mails);
        }
        let full_us = begin_us + away_us + OPEN_US + 2 * drain_us;
        if lost {
            self.act(full_us, MailAct::Lose {});
        }
        self.send_while_offline(full_us + 1_000, away_us, &origins, |_| mails);
        let reset_us = full_us + 1_000 + away_us + OPEN_US + 2 * drain_us;
        let at = When::Time { us: reset_us.min(self.draft.chaos_us - 1) };
        let store = OwnFault::Store { node: self.hub, act: StoreAct::RemoveStore, stopped_us: OPEN_US };
        self.draft.fault(at, None, store.into());
        self.act(reset_us + 1_000, takes_again);
        // The streams continue after the reset.
        origins.iter().for_each(|origin| self.send(reset_us + 3 * drain_us, *origin, mails, 1_000));
    }

    /// Takes the hub offline while each origin sends it mail. `mails` maps an origin's index to its number of
    /// mails.
    fn send_while_offline(
        &mut self,
        at_us: u64,
        away_us: u64,
        origins: &[NodeId],
        mails: impl Fn(u32) -> u32,
    ) {
        let left_ms = self.draft.chaos_us.saturating_sub(at_us) / 1_000;
        // The end of the faults boots the hub.
        self.draft.at_most(&MAIL.away_ms, away_us / 1_000, left_ms, LONGER_CHAOS);
        self.crash(at_us, away_us);
        for (origin, index) in origins.iter().zip(0..) {
            let count = mails(index);
            self.send(at_us + away_us / 8, *origin, count, away_us / 2 / u64::from(count.max(1)));
        }
    }

    /// Adds a mail flood in its own part of the fault period. The hub stays online and drains as usual.
    fn flood(mut self, floods: u64) {
        let mails = self.draft.roll(&MAIL.flood_mails, &mut self.dice);
        let part_us = self.draft.chaos_us / floods.saturating_add(1);
        let every_us = (part_us / 2 / u64::from(mails)).min(1_000);
        self.act(OPEN_US + self.index * part_us, MailAct::Flood { mails, every_us });
    }

    fn origins(&mut self, count: u32) -> Vec<NodeId> {
        let mut origins = self.neighbours.to_vec();
        self.dice.shuffle(&mut origins);
        origins.truncate(count.max(1) as usize);
        self.draft.adjusted(&MAIL.origins, count as usize, origins.len(), "raise links.spokes");
        origins
    }

    fn send(&mut self, at_us: u64, from: NodeId, count: u32, every_us: u64) {
        let burst = Burst { count, every_us, ..Burst::one(self.hub, Class::Application) };
        self.draft.act_in_chaos(at_us, from, Act::Send(burst));
    }

    fn act(&mut self, at_us: u64, act: MailAct) {
        self.draft.act_in_chaos(at_us, self.hub, Act::Mail(act));
    }

    fn crash(&mut self, at_us: u64, down_us: u64) {
        let at = When::Time { us: at_us.min(self.draft.chaos_us - 1) };
        let kind = FaultKind::Crash { node: self.hub, death: Death::Process, down_us, survivors: None };
        self.draft.fault(at, None, kind);
    }
}
