//! The mail settings and mail actions of a plan. `mail_episodes` generates the traffic and faults that the
//! `[mail]` section asks for.

use super::acts::ActionContext;
use crate::keys::MAIL;
use groundhog_core::plan;
use groundhog_core::plan::PlanError;
use groundhog_core::plan::check::ensure;
use groundhog_core::units::NodeId;
use groundhog_core::words::{counted, time};
use groundhog_engine::streams::transaction::RELAY_INBOX_MAX_MS;
use schemars::JsonSchema;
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "act", rename_all = "kebab-case", deny_unknown_fields)]
pub enum MailAct {
    /// Every carrier loses all that it keeps for the node.
    #[schemars(title = "lost-mail")]
    Lose {},
    /// The first carrier on the ring that keeps something for the node loses it.
    LoseOne {},
    /// For a while, the node cannot reach the carriers that now hold its mail. It asks other carriers, which
    /// have none.
    Unreachable {
        /// The duration, in microseconds.
        #[schemars(extend("default" = 3_000_000))]
        for_us: u64,
    },
    /// Sets the delay before the node's application takes mail.
    Taking {
        /// The delay in microseconds. Without one, the application stops taking mail.
        after_us: Option<u64>,
    },
    /// An adversary gives carriers mail for the node, each mail from a new account.
    Flood {
        /// The number of mails.
        #[schemars(range(min = 1), extend("default" = 64))]
        mails: u32,
        /// The interval between mails, in microseconds.
        #[schemars(extend("default" = 1_000, "interval_of" = "mails"))]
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
