//! Ends the steady traffic of a plan early, without changing what it has sent until then.

use super::schedule::{Arrivals, Schedule};
use super::schedule_of;
use crate::plan::{Action, Plan};
use serde_json::{Value, json};

impl Plan {
    /// Shortens each schedule that would outlast `end_us`, and drops those that have no message before it.
    pub(crate) fn truncate_traffic(&mut self) {
        let mut actions = std::mem::take(&mut self.actions);
        actions.retain_mut(|action| self.truncate_schedule(action));
        self.actions = actions;
    }

    /// Returns whether the action is still needed.
    fn truncate_schedule(&self, action: &mut Action) -> bool {
        let length_us = self.end_us.saturating_sub(action.at_us);
        let Some(schedule) = schedule_of(action).filter(|schedule| schedule.length_us() > length_us) else {
            return true;
        };
        let planned = action.act.common().count;
        let count = match self.logged_flow(&schedule) {
            _ if schedule.arrivals == Arrivals::ClosedLoop => planned,
            Some(logged) if length_us > logged.period_us => return true,
            Some(logged) => logged.times_us.partition_point(|us| *us < length_us) as u64,
            None => schedule
                .send_times(self.seed)
                .take(planned as usize)
                .take_while(|ns| ns / 1_000 < length_us)
                .count() as u64,
        };
        let count = count.min(planned);
        if count == 0 || length_us == 0 {
            return false;
        }
        let warmup_us = schedule.warmup_us.min(length_us - 1);
        let every_us = action.act.common().every_us.min(length_us / count);
        action.act.change(|fields: &mut Value| {
            fields["options"] = json!(Schedule { warmup_us, duration_us: length_us - warmup_us, ..schedule });
            fields["count"] = count.into();
            fields["every_us"] = every_us.into();
        });
        true
    }
}
