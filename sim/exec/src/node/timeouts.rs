//! Closes the connection of a request that a service has not answered within its sender's timeout.

use super::ProgramNode;
use super::http::{Response, TIMED_OUT};
use super::requests::Task;
use crate::boot::{Stop, with_world};
use crate::command::ExternalProgram;
use groundhog_core::program::drills;
use std::time::Duration;

impl ProgramNode {
    /// The time until the oldest request times out, if it can.
    pub(super) fn time_until_timeout(&self) -> Option<Duration> {
        let timeout = ExternalProgram::http()?.timeout()?;
        let oldest = self.pending.values().next()?;
        // Only the answer shows when a stalled replica has given up on its server. It is too late to acknowledge
        // anything all the same.
        let stall = with_world(&self.peer, |world| drills::current_stall(world));
        if matches!(oldest.task, Task::Open) || stall.is_some_and(|stall| stall.replica == self.peer.id()) {
            return None;
        }
        Some(timeout.saturating_sub(self.elapsed() - oldest.since))
    }

    /// Closes the oldest request's connection, unless a timer that is due makes the service answer.
    pub(super) async fn close_overdue_request(&mut self) -> Result<(), Stop> {
        self.run_timers().await?;
        let is_overdue = self.time_until_timeout().is_some_and(|time| time.is_zero());
        let Some(&number) = self.pending.keys().next().filter(|_| is_overdue) else { return Ok(()) };
        self.boot.with_process(|process| {
            process.restart_timeout();
            process.while_held(|| self.service.iter_mut().for_each(|service| service.close(number)));
            Ok(())
        })?;
        self.has_timed_out = true;
        let now = with_world(&self.peer, |world| world.now());
        self.deliveries.with(|deliveries| deliveries.abandoned_at = Some(now));
        let response =
            Response { status: TIMED_OUT.to_owned(), body: String::new(), is_success: false, is_2xx: false };
        self.finish_with(number, response);
        self.take_turn().await
    }
}
