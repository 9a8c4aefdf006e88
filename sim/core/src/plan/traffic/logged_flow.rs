//! The messages of a log as a plan holds them, in `groundhog_log`.
//!
//! They are not in the `options` of their action, which are parsed whenever the action is read.

use super::schedule::{Arrivals, Schedule};
use super::schedule_of;
use crate::plan::check::ensure;
use crate::plan::{Plan, PlanError};
use crate::sorted::SortedMap;
use serde::{Deserialize, Serialize};

/// The messages of one node and class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoggedFlow {
    /// The [`Schedule::salt`] of its action.
    pub(crate) id: u64,
    /// If the action has more messages, the times repeat with this period.
    pub(crate) period_us: u64,
    /// From the action's `at_us`, ascending.
    pub(crate) times_us: Vec<u64>,
    /// The size of each message, or empty. The action's `bytes` is the upper limit, so that it can be shrunk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) bytes: Vec<u32>,
    /// The number of the node's account that signs each message, or empty if its own signs all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) accounts: Vec<u16>,
}

impl LoggedFlow {
    /// The send times in nanoseconds, ascending and endless.
    pub fn send_times(&self) -> impl Iterator<Item = u64> + use<> {
        let times_us = self.times_us.clone();
        let period_us = self.period_us;
        (0..).map(move |index: usize| {
            let play_start_us = period_us.saturating_mul((index / times_us.len()) as u64);
            play_start_us.saturating_add(times_us[index % times_us.len()]).saturating_mul(1_000)
        })
    }
}

impl Plan {
    /// The flow that a schedule plays, if it plays one that exists.
    pub(crate) fn logged_flow(&self, schedule: &Schedule) -> Option<&LoggedFlow> {
        let flows = &self.log;
        let index = flows.binary_search_by_key(&schedule.salt, |flow| flow.id).ok()?;
        (schedule.arrivals == Arrivals::Log).then(|| &flows[index])
    }

    pub(super) fn check_logged_flows(&self) -> Result<(), PlanError> {
        let flows = &self.log;
        ensure(flows.is_sorted_by(|one, next| one.id < next.id), "groundhog_log", "the ids must ascend")?;
        for LoggedFlow { id, period_us, times_us, bytes, accounts } in flows {
            let location = format_args!("groundhog_log {id}");
            let is_in_order = times_us.is_sorted() && times_us.last().is_some_and(|last| last < period_us);
            ensure(is_in_order, location, "`times_us` must hold ascending times below `period_us`")?;
            let has_all_sizes = bytes.is_empty() || bytes.len() == times_us.len();
            ensure(has_all_sizes, location, "`bytes` must hold one size for each time")?;
            let has_all_accounts = accounts.is_empty() || accounts.len() == times_us.len();
            ensure(has_all_accounts, location, "`accounts` must hold one number for each time")?;
        }
        Ok(())
    }

    /// Removes the messages of a log that no action sends.
    pub(crate) fn without_unused_log(mut self) -> Self {
        if self.log.is_empty() {
            return self;
        }
        let mut counts = SortedMap::<u64, u64>::new();
        for action in &self.actions {
            if let Some(schedule) = schedule_of(action) {
                let count = counts.entry(schedule.salt).or_default();
                *count = action.act.common().count.max(*count);
            }
        }
        self.log.retain(|flow| counts.contains_key(&flow.id));
        for flow in &mut self.log {
            let count = counts[&flow.id] as usize;
            flow.times_us.truncate(count);
            flow.bytes.truncate(count);
            flow.accounts.truncate(count);
        }
        self
    }
}
