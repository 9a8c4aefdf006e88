//! The attacks and disruptive actions that only streams has, as the metrics count them.

use crate::ledger::spans::{Attack, Lifetime};
use crate::metrics;

pub(crate) use crate::ledger::causes::RECONNECT;

pub(crate) const FLOOD: Attack = Attack::new(metrics::FLOOD, Lifetime::Flood);
pub(crate) const MAIL_FLOOD: Attack = Attack::new("mail-flood", Lifetime::Flood);
pub(crate) const SIGNAL_FLOOD: Attack = Attack::new("signal-flood", Lifetime::Flood);
pub(crate) const HOSTILE_PEER: Attack = Attack::new("hostile-peer", Lifetime::Flood);
pub(crate) const DEPARTURE: Attack = Attack::new("departure", Lifetime::Instant);
pub(crate) const SECOND_RUNTIME: Attack = Attack::new("second-runtime", Lifetime::Change);
