//! The attacks and disruptive actions that only streams has, as the metrics count them.

use crate::{Act, MailAct};
use groundhog_core::ledger::spans::{Attack, Lifetime};
use groundhog_core::metrics;
use groundhog_core::plan::Entry;

pub(crate) use groundhog_core::ledger::causes::RECONNECT;

pub(crate) const FLOOD: Attack = Attack::new(metrics::FLOOD, Lifetime::Flood);
pub(crate) const MAIL_FLOOD: Attack = Attack::new("mail-flood", Lifetime::Flood);
pub(crate) const SIGNAL_FLOOD: Attack = Attack::new("signal-flood", Lifetime::Flood);
pub(crate) const HOSTILE_PEER: Attack = Attack::new("hostile-peer", Lifetime::Flood);
pub(crate) const DEPARTURE: Attack = Attack::new("departure", Lifetime::Instant);
pub(crate) const SECOND_RUNTIME: Attack = Attack::new("second-runtime", Lifetime::Change);
pub(crate) const LOST_MAIL: Attack = Attack::new("lost-mail", Lifetime::Instant);
pub(crate) const MAIL_TAKING: Attack = Attack::new(metrics::MAIL_TAKING, Lifetime::UntilUndone);

/// The kind under which the costs of an action are counted.
pub(super) fn kind_of(act: &Entry) -> Option<&'static str> {
    let attack = match act.read_cached().ok()? {
        Act::Replay(_) => Attack::REPLAY,
        Act::Flood(_) => FLOOD,
        Act::Hostile(_) => HOSTILE_PEER,
        Act::Reconnect { .. } => RECONNECT,
        Act::Signalling { .. } => SIGNAL_FLOOD,
        Act::PutBack { .. } => Attack::RESTORED_BACKUP,
        Act::SecondRuntime { .. } => SECOND_RUNTIME,
        Act::Leave { .. } => DEPARTURE,
        Act::Mail(MailAct::Flood { .. }) => MAIL_FLOOD,
        Act::Mail(MailAct::Lose {} | MailAct::LoseOne {}) => LOST_MAIL,
        Act::Mail(MailAct::Taking { .. }) => MAIL_TAKING,
        Act::Mail(MailAct::Unreachable { .. }) | Act::Send(_) | Act::RotateDelegatee {} | Act::Join {} => {
            return None;
        }
    };
    Some(attack.kind)
}
