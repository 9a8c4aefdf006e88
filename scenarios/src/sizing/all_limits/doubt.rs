//! Decides whether short runs show the peaks of all limits, or long ones are needed.

use super::advice;
use super::study::Study;
use crate::input::short_runs;
use crate::input::steady_state::{self, Lengths};
use crate::sizing::calm::Calm;
use crate::sizing::confirmation::has_flat_traffic;
use crate::sizing::limit::{SLOTS, SizedLimit};
use groundhog_core::plan::cycles::{Cycle, Load};
use groundhog_core::plan::series::Series;
use groundhog_core::protection::limit::Content;
use groundhog_sim::protection::Usage;

/// Short runs have at least this many messages.
pub const SHORT_RUN_MESSAGES: u64 = 1_000;

/// No long run would reach a limit of which a short one uses less than one part in this many.
const SAFE_DIVISOR: u64 = 4;

/// With this many messages, the flows of a network have about the same peaks in every seed.
const LARGE_NETWORK_MESSAGES: f64 = 5_000.0;

/// The runs of a network are lengthened beyond this many messages only if there is no other way.
const MAX_LENGTHENED_MESSAGES: f64 = 20_000.0;

impl Study<'_> {
    /// Whether to begin with short runs. A requirement of the question may be about something rare.
    pub fn may_be_short(&self) -> bool {
        let question = self.question;
        has_flat_traffic(&self.scenario)
            && question.long_run.is_none()
            && question.require.iter().all(|requirement| requirement.is_of_each_seed)
    }

    pub fn is_large_network(&self) -> bool {
        let load = Load::of(&self.scenario);
        !self.scenario.flows.is_empty() && messages(&load, Lengths::of(&load)) >= LARGE_NETWORK_MESSAGES
    }

    /// Keeps the runs of a network from being lengthened for what takes long to settle, and can be known without that.
    pub fn spare_slow_gauges(&mut self) {
        let load = Load::of(&self.scenario);
        let lengths = steady_state::covering_lengths(&load, &self.gauge_checks());
        let is_slow =
            |cycle: &Cycle| !cycle.is_computed && cycle.fill_s * load.rate_per_s > MAX_LENGTHENED_MESSAGES;
        if self.scenario.flows.is_empty()
            || (messages(&load, lengths) <= MAX_LENGTHENED_MESSAGES && !load.cycles().iter().any(is_slow))
        {
            return;
        }
        // Records grow for a long time, but cannot fill a store that has room for full ones.
        if advice::holds_full_tables(&self.limits, &self.scenario) {
            for limit in &mut self.limits {
                limit.is_partly_used = limit.facts.content == Content::BytesOfSenders;
            }
        }
        // By chance, a sender can stay silent for many of its intervals. With evenly spaced messages, none does.
        self.even_run = Calm::of(&self.scenario).filter(|_| self.question.long_run.is_none());
    }

    /// Whether longer runs could change the advice that the measured peaks give.
    pub fn is_in_doubt(&self) -> bool {
        let runs = self.measured.as_ref().expect("the peaks were measured");
        let is_close = |limit: &SizedLimit| {
            limit.lost_share > 0.0
                || limit.present.is_some_and(|present| SAFE_DIVISOR * limit.peak() > present)
        };
        self.limits.iter().any(|limit| is_close(limit) && !self.follows_from_flows(limit))
            || runs.metrics.is_overloaded
            || short_runs::doubt(&runs.scenario, &self.gauge_checks(), &runs.metrics).is_some()
    }

    /// Whether the flows state the senders that a limit holds, so that chance adds none.
    fn follows_from_flows(&self, limit: &SizedLimit) -> bool {
        let holds_senders =
            limit.holds_senders() || matches!(limit.usage, Usage::AtMost(_)) || limit.is_partly_used;
        // A connection that a fault has closed keeps its slot for a while.
        let holds_connections = limit.path == SLOTS && Series::all(&self.scenario).is_empty();
        !self.scenario.flows.is_empty() && (holds_senders || holds_connections)
    }
}

fn messages(load: &Load<'_>, lengths: Lengths) -> f64 {
    load.rate_per_s * lengths.whole_ms() / 1e3
}
