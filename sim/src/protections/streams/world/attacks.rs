//! The attacks and disruptive actions that only streams has, as the metrics count them.

use crate::metrics::{self, Attack, Family};

pub(super) const FLOOD: Attack = Attack::packet(metrics::FLOOD, Family::Flood);
pub(super) const MAIL_FLOOD: Attack = Attack::packet("mail-flood", Family::Flood);
pub(super) const SIGNAL_FLOOD: Attack = Attack::packet("signal-flood", Family::Flood);
pub(super) const HOSTILE_PEER: Attack = Attack::packet("hostile-peer", Family::Flood);
pub(super) const RECONNECT: Attack = Attack::action("reconnect", Family::Cut);
pub(super) const DEPARTURE: Attack = Attack::action("departure", Family::Down);
pub(super) const SECOND_RUNTIME: Attack = Attack::action("second-runtime", Family::Storage);
