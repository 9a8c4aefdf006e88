//! Runs the program for a turn, and lets what it did take effect in the simulation.
//!
//! Each answer takes effect once the simulated disk has completed the file operations that preceded it. The
//! calls to the server leave after all of them.

use super::ProgramNode;
use super::http::{Service, ServiceOutput};
use super::requests::Task;
use crate::boot::{Stop, with_world};
use crate::command::ExternalProgram;
use crate::files::operation::Operation;
use crate::files::trace::Batch;
use crate::gate::replica::{Calls, Expectation, TurnFacts};
use crate::process::{OutputLine, Turn, TurnEnd};
use crate::system::port;
use crate::work;
use crate::work::Activity;
use groundhog_core::world::World;

const NO_ANSWER_ADVICE: &str = "end each answer with a newline and flush it, or raise --answer-timeout";

/// A program that has answered before knows how to flush.
const HANG_ADVICE: &str =
    "it has answered earlier requests, so look for a deadlock, or raise --answer-timeout";

enum Output {
    Answer(Vec<u8>),
    Service(ServiceOutput),
}

impl ProgramNode {
    /// Updates the gate's sockets and the program's clocks. Returns whether one of its timers is due.
    pub(super) fn prepare_turn(&mut self) -> Result<bool, String> {
        if let Some(replica) = &mut self.replica {
            replica.prepare_turn()?;
        }
        self.update_disk_errors()?;
        Ok(self.boot.update_clock()?.is_some_and(|until_timer| until_timer.is_zero()))
    }

    /// Runs the timers that are due. This precedes every input, so that real time cannot decide which of the
    /// two the program sees first.
    pub(super) async fn run_timers(&mut self) -> Result<(), Stop> {
        if self.prepare_turn()? {
            self.take_turn_after_wait().await?;
            // The turn may have waited for the disk.
            self.prepare_turn()?;
        }
        Ok(())
    }

    /// A turn that follows an input.
    pub(super) async fn take_turn(&mut self) -> Result<(), Stop> {
        while self.run_once(false).await? {}
        Ok(())
    }

    /// A turn for which only time has passed.
    pub(super) async fn take_turn_after_wait(&mut self) -> Result<(), Stop> {
        if self.run_once(true).await? { self.take_turn().await } else { Ok(()) }
    }

    /// Returns whether Groundhog has woken the program again meanwhile.
    async fn run_once(&mut self, was_started_by_timer: bool) -> Result<bool, Stop> {
        let is_idle = self.pending.is_empty();
        let Turn { mut batch, lines, end } = self.boot.with_process(|process| {
            // A turn that belongs to no request gets a full timeout of its own.
            if is_idle {
                process.restart_timeout();
            }
            process.take_turn()
        })?;
        self.update_disk_errors()?;
        let outputs = self.collect_outputs(lines, &batch)?;
        let facts = TurnFacts { was_started_by_timer, has_answered: !outputs.is_empty() };
        let calls = match &mut self.replica {
            Some(replica) => replica.read_calls(&mut self.boot, facts)?,
            None => Calls::default(),
        };
        let mut applied_count = 0;
        for (position, output) in outputs {
            self.boot.mirror.apply(&batch.take_first(position - applied_count), true).await?;
            applied_count = position;
            match output {
                Output::Answer(line) => self.handle_answer(&line)?,
                Output::Service(output) => self.handle_service_output(output),
            }
        }
        if self.pending.is_empty() && with_world(&self.peer, |world| work::is_expected(world)) {
            self.apply_background_work(&mut batch).await?;
        }
        self.boot.mirror.apply(&batch, false).await?;
        let is_woken = calls.has_woken_replica;
        if let Some(replica) = &self.replica {
            replica.send(calls);
        }
        match end {
            TurnEnd::Asleep if is_woken => Ok(true),
            TurnEnd::Asleep if self.service.is_some() && self.declarations.ready => {
                self.boot.check_processes();
                self.service.as_mut().map_or(Ok(false), Service::connect_waiting).map_err(Stop::from)
            }
            TurnEnd::Asleep => self.open_service(),
            TurnEnd::Exited(status) => Err(Stop::Exited(status)),
            TurnEnd::TimedOut => Err(self.timeout_message()?.into()),
        }
    }

    /// Applies the operations of `batch` one at a time, so that a crash can strike between them.
    async fn apply_background_work(&mut self, batch: &mut Batch) -> Result<(), String> {
        let node = self.peer.id();
        with_world(&self.peer, |world| {
            batch
                .operations
                .iter()
                .for_each(|operation| work::notice(world, node, Activity::File(operation)));
        });
        let mut follows_write = false;
        while let Some(operation) = batch.operations.first() {
            // Consecutive writes are one step, so that they do not hide the few operations that commit them.
            let is_write = matches!(operation, Operation::Write { is_synchronous: false, .. });
            let count = |world: &mut World| work::count_step(world, node, Activity::File(operation));
            if !(is_write && follows_write) && with_world(&self.peer, count).is_some() {
                // The crash drops this future.
                return std::future::pending().await;
            }
            follows_write = is_write;
            self.boot.mirror.apply(&batch.take_first(1), false).await?;
        }
        Ok(())
    }

    /// The outputs of a turn in order, each with the number of file operations that preceded it.
    fn collect_outputs(
        &mut self,
        lines: Vec<OutputLine>,
        batch: &Batch,
    ) -> Result<Vec<(usize, Output)>, String> {
        let Some(service) = &mut self.service else {
            return Ok(lines.into_iter().map(|line| (line.position, Output::Answer(line.bytes))).collect());
        };
        let outputs =
            self.deliveries.with(|deliveries| service.collect_outputs(&lines, batch, deliveries))?;
        Ok(outputs.into_iter().map(|(position, output)| (position, Output::Service(output))).collect())
    }

    /// Makes a service ready if it has begun to accept connections. Returns whether it has, in which case it
    /// needs a turn for the connection that showed this.
    pub(super) fn open_service(&mut self) -> Result<bool, Stop> {
        let Some(service) = &self.service else { return Ok(false) };
        let Some((&number, pending)) = self.pending.first_key_value() else { return Ok(false) };
        let is_booting = matches!(pending.task, Task::Open);
        if !is_booting || self.expectation() == Expectation::Traffic || !service.accepts_connections() {
            return Ok(false);
        }
        let declarations = service.declarations();
        self.finish_request(number, None);
        self.become_ready(declarations)?;
        Ok(true)
    }

    /// The reason for ending the run after a timeout.
    fn timeout_message(&self) -> Result<String, String> {
        let timeout = self.boot.with_process(|process| Ok(process.timeout))?;
        let clock_advice = ExternalProgram::clock_advice();
        let Some(oldest) = self.pending.values().next() else {
            return Ok(format!(
                "the program stays busy for {timeout:?} after its answer; if it is only slow, raise \
                 --answer-timeout{clock_advice}"
            ));
        };
        if self.service.as_ref().is_some_and(|service| port::is_bound_only_on_ipv6(service.port())) {
            return Ok("the service listens only on ::1; make it listen on 127.0.0.1:{listen}".to_owned());
        }
        let (problem, advice) = match (&self.service, &oldest.task) {
            (None, Task::Decide(packet)) if packet.is_authentic() && self.decided.contains(&packet.id()) => {
                (format!("the program did not answer the duplicate {}", oldest.text), HANG_ADVICE)
            }
            (None, _) => {
                let advice = if self.decided.is_empty() { NO_ANSWER_ADVICE } else { HANG_ADVICE };
                (format!("the program did not answer {}", oldest.text), advice)
            }
            (Some(_), Task::Open) => (
                "the service did not accept connections on 127.0.0.1:{listen} and become idle".to_owned(),
                "if it is only slow, raise --answer-timeout, or else pass {listen} to it as its TCP port",
            ),
            (Some(_), _) => (
                format!("the service did not answer `{}`", oldest.text.lines().next().unwrap_or_default()),
                "if it is only slow, raise --answer-timeout",
            ),
        };
        Ok(match self.replica.as_ref().and_then(|replica| replica.unanswered_call()) {
            Some(call) => {
                format!("{problem} within {timeout:?}, because the server never replied to its call `{call}`")
            }
            None => format!("{problem} within {timeout:?}; {advice}{clock_advice}"),
        })
    }
}
