//! The *aftermath*: the time after a run's work is done, in which what the faults have left behind expires.
//!
//! That takes up to weeks, so whatever repeats at a fixed period slows down as the aftermath goes on.

mod probes;
mod rest;

pub(crate) use rest::{Answer, Visit, visitor_keys};

use super::World;
use crate::units::SimTime;
use probes::Probes;
use rest::Rest;

/// The longest lifetime that a protection is assumed to have if it declares none: one hour.
const DEFAULT_LIFETIME_MS: u64 = 3_600_000;

/// A slow clock needs longer for a lifetime, and one that is ahead is corrected at half speed.
const CLOCK_MARGIN: u64 = 3;

/// No aftermath lasts longer than a century, so that its times fit into 64 bits.
const MAX_LENGTH_MS: u64 = 100 * 365 * 86_400_000;

#[derive(Default)]
pub(super) enum Aftermath {
    /// The run ends with its work.
    #[default]
    None,
    Rest(Box<Rest>),
    Probes(Probes),
}

impl World {
    /// Ends the run or continues its aftermath. Called when the work is done.
    pub(super) fn end_work(&mut self) {
        match self.aftermath {
            Aftermath::None => self.ended = true,
            Aftermath::Rest(_) => self.begin_rest(),
            Aftermath::Probes(_) => self.await_probes(),
        }
    }

    /// The time after which everything that a node holds now has expired, if it ever does.
    fn aftermath_ns(&self) -> u64 {
        let lifetime_ms = self.protection().longest_lifetime_ms(&self.plan).unwrap_or(DEFAULT_LIFETIME_MS);
        // A clock that was ahead has made later timestamps.
        let clocks = self.nodes.iter().map(|node| node.fault_record.clocks.span(SimTime(0), self.now()));
        let ahead_ms = clocks.map(|clock| clock.ahead_ms).max().unwrap_or(0);
        lifetime_ms.saturating_add(ahead_ms).saturating_mul(CLOCK_MARGIN).min(MAX_LENGTH_MS) * 1_000_000
    }

    /// The time until something with this period should next happen.
    pub(crate) fn slowed_period_ns(&self, period_ns: u64) -> u64 {
        let divisor = match self.aftermath {
            Aftermath::Rest(_) if self.is_resting() => rest::PERIOD_DIVISOR,
            Aftermath::Probes(_) => probes::PERIOD_DIVISOR,
            _ => return period_ns,
        };
        let elapsed_ns = self.now().0.saturating_sub(SimTime::from_us(self.plan.end_us).0);
        period_ns.max(elapsed_ns / divisor)
    }
}
