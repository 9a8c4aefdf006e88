//! Waits until a blocked program has a reason to run again.
//!
//! Simulated time normally jumps to the program's next deadline. If nothing in the simulation can end the
//! wait for an answer, the program may be waiting for something real. Real time then passes in growing steps
//! until it answers or times out. If it does continue after such a step, the result reports that.

use super::ProgramNode;
use crate::boot::{Stop, with_world};
use crate::gate::ToReplica;
use crate::gate::replica;
use crate::gate::replica::{Expectation, Replica};
use crate::process::{Process, pace};
use futures_util::future::{pending, select};
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Work, drills};
use groundhog_core::untested::Topic;
use std::pin::pin;
use std::time::Duration;

/// A broken connection is normally closed when the replica makes a call on it. A replica that only reads from
/// one would wait forever, so broken connections are also closed once a request has lasted this long.
const BLOCKED_BEFORE_RESET: Duration = Duration::from_millis(100);

/// A program that waits in real time is stalled for at most its timeout divided by this. After as long, a
/// request to a service counts as hung, and simulated time jumps to its sender's timeout.
const REAL_STALL_DIVISOR: u32 = 4;

/// How long the timers of an idle service wait for a reply that a jump has delayed.
const LATE_REPLY_WAIT: Duration = Duration::from_millis(100);

enum Input {
    Work(Work),
    Delivery(ToReplica),
    Time,
}

/// How long to wait if no other input arrives.
#[derive(Clone, Copy)]
enum Wait {
    Forever,
    Simulated(Duration),
    /// This has already passed in real time, so the program may have done something.
    Real(Duration),
}

impl ProgramNode {
    pub(super) fn expectation(&self) -> Expectation {
        self.replica.as_ref().map(Replica::expectation).unwrap_or_default()
    }

    /// Whether a request of this run has waited in vain for something real, if only now.
    fn has_hung(&self, is_hanging: bool) -> bool {
        self.deliveries.with(|deliveries| {
            deliveries.has_hung |= is_hanging;
            deliveries.has_hung
        })
    }

    /// The age of the oldest request in progress.
    fn waited(&self) -> Option<Duration> {
        Some(self.elapsed() - self.pending.values().next()?.since)
    }

    /// Waits for the next input, and lets the program handle it.
    pub(super) async fn handle_next_input(&mut self) -> Result<(), Stop> {
        if self.time_until_reset().is_some_and(|time| time.is_zero()) {
            self.run_timers().await?;
            self.replica.iter_mut().for_each(|replica| replica.close_broken_connections(&mut self.boot));
            return self.take_turn().await;
        }
        let until_timeout = self.time_until_timeout();
        if until_timeout.is_some_and(|time| time.is_zero()) {
            return self.close_overdue_request().await;
        }
        let wait = match (self.plan_wait()?, until_timeout) {
            (Wait::Simulated(length), Some(until_timeout)) => Wait::Simulated(length.min(until_timeout)),
            (wait, _) => wait,
        };
        let mut input = match wait {
            Wait::Simulated(length) | Wait::Real(length) if self.stops_simulation(wait) => {
                // Real time moves the clocks only if some of the program's processes read the real ones.
                if matches!(wait, Wait::Simulated(_)) || self.boot.with_process(Process::needs_real_time)? {
                    self.boot.with_process(|process| process.run_ahead(length))?;
                }
                self.ran_ahead += length;
                Input::Time
            }
            _ => self.next_input(wait).await,
        };
        // A jump can pass both the end of a worker's blocking call and its client's longer timeout. The reply must
        // still come first, or the worker would see a fault that the plan does not have.
        let may_reply_be_late = self.may_reply_be_late();
        if may_reply_be_late && matches!(input, Input::Time) {
            self.replica.iter().for_each(Replica::tick_server);
            input = self.next_input(Wait::Simulated(LATE_REPLY_WAIT)).await;
        }
        match input {
            Input::Work(work) => self.start_work(work).await,
            Input::Delivery(delivery) => {
                if may_reply_be_late {
                    // The turn fires the timers once the program has handled the reply.
                    self.prepare_turn()?;
                } else {
                    self.run_timers().await?;
                }
                let replica = self.replica.as_mut().expect("only a replica gets deliveries");
                if replica.deliver(&mut self.boot, delivery) { self.take_turn().await } else { Ok(()) }
            }
            Input::Time if matches!(wait, Wait::Real(_)) => self.take_turn_after_real_wait().await,
            Input::Time => {
                self.run_timers().await?;
                // A worker's blocking call gets no reply, so no turn shows that its traffic has ended.
                if self.open_service()? { self.take_turn().await } else { Ok(()) }
            }
        }
    }

    fn may_reply_be_late(&self) -> bool {
        let is_resting = self.pending.is_empty() && self.elapsed() - self.answered_at >= pace::COARSE_AFTER;
        self.service.is_some() && is_resting && self.replica.as_ref().is_some_and(Replica::awaits_reply)
    }

    async fn take_turn_after_real_wait(&mut self) -> Result<(), Stop> {
        let is_timer_due = self.prepare_turn()?;
        let before = (self.pending.len(), self.expectation());
        self.take_turn_after_wait().await?;
        if !is_timer_due && before != (self.pending.len(), self.expectation()) {
            self.peer.observe(&TopicReport::Unavailable(Topic::RealWaits));
        }
        Ok(())
    }

    /// Whether only the program's clocks advance during this wait.
    fn stops_simulation(&self, wait: Wait) -> bool {
        match &self.replica {
            // The server may be what the boot is waiting for.
            Some(replica) => {
                self.is_instant && !replica.has_met_fault && replica.expectation() == Expectation::Nothing
            }
            // The length of a real wait varies, so the seed would not repeat if simulated time passed.
            None => self.is_instant || matches!(wait, Wait::Real(_)),
        }
    }

    /// The time until the broken connections of a blocked replica are closed.
    fn time_until_reset(&self) -> Option<Duration> {
        let replica = self.replica.as_ref()?;
        let is_blocked = replica.has_broken_connection() && replica.expectation() != Expectation::Traffic;
        self.waited().filter(|_| is_blocked).map(|waited| BLOCKED_BEFORE_RESET.saturating_sub(waited))
    }

    fn plan_wait(&self) -> Result<Wait, String> {
        let until_timer = self.boot.update_clock()?;
        let Some(waited) = self.waited() else {
            let idle = self.elapsed() - self.answered_at;
            let shortest_jump = self.deliveries.with(|deliveries| {
                if deliveries.seems_broken() {
                    pace::shortest_idle_jump(idle)
                } else if deliveries.has_overdue_sender() {
                    pace::shortest_overdue_jump(idle)
                } else if deliveries.is_bystander(self.peer.id()) {
                    pace::shortest_watching_jump(idle)
                } else if self.service.is_none() || deliveries.is_count_scheduled {
                    // While effects are awaited, a worker needs its turns.
                    pace::shortest_jump(idle)
                } else if deliveries.recount_at.is_some() {
                    pace::shortest_watching_jump(idle)
                } else {
                    pace::shortest_resting_jump(idle)
                }
            });
            let shortest_jump = shortest_jump.max(self.boot.shortest_coarse_jump());
            if let (Some(replica), Some(_)) = (&self.replica, &self.service) {
                replica.set_idle_jump(shortest_jump);
            }
            return Ok(until_timer.map_or(Wait::Forever, |time| Wait::Simulated(time.max(shortest_jump))));
        };
        // A replica that waits for its server as it starts may poll throughout an outage.
        let starts_alone = !self.boot.is_ready && self.expectation() == Expectation::Nothing;
        let shortest_jump =
            if starts_alone { pace::shortest_starting_jump(waited) } else { pace::shortest_jump(waited) };
        let jump = until_timer.map(|time| time.max(shortest_jump));
        // Once time has stopped jumping, the steps must use up the real timeout quickly.
        let jump = jump.filter(|_| waited <= pace::LONGEST_JUMPING_WAIT);
        let step = pace::step(waited).min(jump.unwrap_or(Duration::MAX));
        let expectation = self.expectation();
        // A call may end without a reply, and so may a stall, so both are checked in steps.
        if expectation == Expectation::Traffic {
            return Ok(Wait::Simulated(step));
        }
        if let (Expectation::Reply { .. }, Some(replica)) = (expectation, &self.replica) {
            replica.tick_server();
        }
        let needs_real_time = expectation == Expectation::Reply { needs_real_time: true }
            || self.boot.with_process(Process::needs_real_time)?;
        match (expectation, jump) {
            (Expectation::StallEnd, _) if !needs_real_time => return Ok(Wait::Simulated(step)),
            (_, Some(jump)) if !needs_real_time => {
                return Ok(Wait::Simulated(jump.min(self.time_until_reset().unwrap_or(Duration::MAX))));
            }
            _ => {}
        }
        let timeout = self.boot.with_process(|process| Ok(process.timeout))?;
        if let Some(until_timeout) = self.time_until_timeout()
            && !needs_real_time
            && self.has_hung(waited > timeout / REAL_STALL_DIVISOR)
        {
            return Ok(Wait::Simulated(if expectation == Expectation::Nothing {
                until_timeout
            } else {
                step
            }));
        }
        self.boot.with_process(|process| {
            process.pause(step);
            Ok(())
        })?;
        if expectation == Expectation::StallEnd && waited > timeout / REAL_STALL_DIVISOR {
            with_world(&self.peer, drills::cut_stall_short);
        }
        // A simulated deadline is no real wait, although this step has counted towards the timeout.
        Ok(if until_timer.is_some() && !needs_real_time { Wait::Simulated(step) } else { Wait::Real(step) })
    }

    async fn next_input(&self, wait: Wait) -> Input {
        let peer = &self.peer;
        let has_server = self.replica.is_some();
        let takes_work = self.takes_work();
        let delivery = pin!(async {
            if has_server { Input::Delivery(replica::receive(peer).await) } else { pending().await }
        });
        let work = pin!(async { if takes_work { Input::Work(peer.next().await) } else { pending().await } });
        let time = pin!(async {
            match wait {
                Wait::Forever => pending().await,
                Wait::Simulated(length) | Wait::Real(length) => peer.host().sleep(length).await,
            }
            Input::Time
        });
        let arrival = pin!(async { select(delivery, work).await.factor_first().0 });
        select(arrival, time).await.factor_first().0
    }
}
