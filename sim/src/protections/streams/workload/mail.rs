//! The mail settings and mail actions of a plan, and the scenario keys of the `[mail]` section.
//! `mail_episodes` generates the traffic and faults that those keys ask for.

use super::acts::ActionContext;
use crate::plan::check::ensure;
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
use crate::plan::{self, PlanError};
use crate::section;
use crate::units::NodeId;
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
    /// Time between two drain passes of a node, in microseconds of its monotonic clock. A member of the
    /// routing ring ignores this, and drains whenever it does its periodic maintenance of the ring.
    pub drain_every_us: u64,
    /// The delay before the application takes dispatched mail, in microseconds.
    pub take_after_us: u64,
}

impl MailPlan {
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
