//! Formats observed events for a timeline.

use super::{Freed, Observed};
use groundhog_core::ledger::event::MessageSuffix;
use groundhog_engine::host::observe::Reported;
use groundhog_engine::identity::NodeLookup;
use std::fmt;

impl Reported for Observed {
    /// Writes the details of the event's timeline line. `node_of` maps an account to its node's number.
    fn say(&self, out: &mut dyn fmt::Write, node_of: NodeLookup<'_>) -> fmt::Result {
        match *self {
            Self::ReserveAnswered { message, answer, refusal, .. } => {
                write!(out, "message {message}")?;
                if let Some(sequence) = answer {
                    write!(out, " got #{sequence}")?;
                }
                if let Some(refusal) = refusal {
                    write!(out, " refused: {refusal}")?;
                }
                Ok(())
            }
            Self::Exposed { message, transaction, .. } => {
                write!(out, "{}{}", transaction.named(node_of), MessageSuffix(Some(message)))
            }
            Self::Relayed { message, .. } => write!(out, "{}", MessageSuffix(message)),
            Self::Unverified { message, reason, .. } => write!(out, "{reason}{}", MessageSuffix(message)),
            Self::Arrived { wall, transaction, passage, .. } => {
                let honest = if passage.honest { " honest" } else { "" };
                write!(out, "{}{honest}{} wall {wall}", transaction.named(node_of), passage.copied())
            }
            Self::Answered { transaction, passage, answer, .. } => {
                write!(out, "{}{answer}{}", transaction.named(node_of), passage.copied())
            }
            Self::AdmissionAbandoned { transaction, .. } => out.write_str(&transaction.named(node_of)),
            Self::Dispatched { transaction, verdict, .. } => {
                write!(out, "{} {}", transaction.named(node_of), verdict.id())
            }
            Self::Handled { message, class, .. } => write!(out, "{class}{}", MessageSuffix(message)),
            Self::ConnectionAdmitted { peer, slot, .. } => write!(out, "to n{} on {slot}", peer.0),
            Self::ConnectionRetired { peer, freed: Freed { slot, under_way }, .. } => {
                write!(out, "from n{}, {slot} is free", peer.0)?;
                if under_way > 0 { write!(out, ", {under_way} under way") } else { Ok(()) }
            }
            Self::Mail { message, transaction, step, .. } => {
                write!(out, "{} {step}{}", transaction.named(node_of), MessageSuffix(message))
            }
            Self::Link { event, .. } => match event.message() {
                Some(message) => write!(out, "message {message}: {event}"),
                None => write!(out, "{event}"),
            },
            Self::Joined { .. } => Ok(()),
            Self::Left { hand_off, .. } => {
                out.write_str(if hand_off { "with hand-off" } else { "without telling the others" })
            }
            Self::Routed { message, next, hops, stale, .. } => {
                let view = if stale { ", outdated view" } else { "" };
                write!(out, "{} to n{}, hop {hops}{view}", MessageSuffix(message), next.0)
            }
            Self::HandedOff { to, mails, .. } => write!(out, "to n{}, with {mails} mails", to.0),
            Self::SecondRuntime { of: original, .. } => write!(out, "a copy of n{}", original.0),
        }
    }
}
