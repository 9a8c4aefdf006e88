//! Runs a protection's engine on an in-memory machine whose clock follows the log.
//!
//! `groundhog judge` applies each record to this node. Simulated time passes only up to the time of the next
//! record, so an answer that needs time, such as that of a slow handler, arrives later through a channel.

use super::lines::{Action, DEFAULT_NAME};
use super::{Answer, Judge};
use futures_util::future::BoxFuture;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::units::WallMs;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot::{self, Receiver, error::TryRecvError};

/// How long the clock runs after the last record, for answers that are still pending.
const FINAL_WAIT: Duration = Duration::from_hours(24);

/// The simulated counterpart of the node that wrote the log.
pub struct JudgedNode<J: Judge> {
    machine: Arc<MemoryMachine>,
    /// `None` before the first record, and between a crash and the restart.
    engine: Option<J>,
    config: J::Config,
    /// The name of the node, which a `config` record can set.
    name: String,
    /// The wall-clock time of the latest action.
    at_ms: Option<u64>,
}

/// An answer that is available immediately.
pub fn immediate_answer(answer: Answer) -> Receiver<Answer> {
    let (sender, receiver) = oneshot::channel();
    sender.send(answer).expect("the receiver exists");
    receiver
}

impl<J: Judge> JudgedNode<J> {
    pub fn new() -> Self {
        let name = DEFAULT_NAME.to_owned();
        Self { machine: MemoryMachine::new(), engine: None, config: J::Config::default(), name, at_ms: None }
    }

    /// The time of the latest action, if there was one.
    pub fn at_ms(&self) -> Option<u64> {
        self.at_ms
    }

    /// Applies an action. Its answer may become available only as later actions advance the clock.
    pub fn apply(&mut self, at_ms: u64, action: Action<J>) -> Result<Receiver<Answer>, String> {
        if matches!(action, Action::Config { .. }) && self.at_ms.is_some() {
            return Err("`config` must be the first record".to_owned());
        }
        // An earlier time is a step of the wall clock, during which no time passes.
        let previous_ms = self.at_ms.replace(at_ms).unwrap_or(at_ms);
        self.machine.pass(Duration::from_millis(at_ms.saturating_sub(previous_ms)));
        self.machine.set_wall(WallMs(at_ms));
        let engine_action = match action {
            Action::Config { config, name } => {
                self.config = config;
                self.name = name;
                None
            }
            Action::Restart(crash) => {
                self.engine = None;
                crash(&self.machine);
                None
            }
            Action::Protection(engine_action) => Some(engine_action),
        };
        // Open the engine now, not at its next action. A wait that begins at startup, such as a quarantine,
        // must start at this time.
        if self.engine.is_none() {
            self.engine = Some(self.open()?);
        }
        let answer = match (engine_action, &mut self.engine) {
            (Some(action), Some(engine)) => {
                let answering = engine.judge(action);
                self.spawn(answering)
            }
            _ => immediate_answer(Answer::done()),
        };
        // Run all tasks until they block, without advancing time.
        self.machine.settle();
        Ok(answer)
    }

    /// Runs the clock until `is_done` or the final wait is over. Answers that are pending then are dropped.
    pub fn shut_down(mut self, mut is_done: impl FnMut() -> bool) {
        let clock = self.machine.host();
        let start = clock.monotonic_now();
        while !is_done() && clock.monotonic_now().since(start) < FINAL_WAIT {
            let has_fired_timer = self.machine.pass_to_next();
            if !has_fired_timer {
                break;
            }
        }
        self.engine = None;
        self.machine.crash();
    }

    /// Starts the engine, advancing the clock from timer to timer until it is ready.
    fn open(&self) -> Result<J, String> {
        let mut opened = self.spawn(J::open(&self.machine, &self.name, &self.config));
        loop {
            self.machine.settle();
            match opened.try_recv() {
                Ok(opened) => return opened,
                // The engine still waits, so fire the next timer. Without one, it can never become ready.
                Err(TryRecvError::Empty) if self.machine.pass_to_next() => {}
                Err(_) => return Err("the engine failed to start".to_owned()),
            }
        }
    }

    /// Runs `work` as a task of the machine. The channel closes without a value if the machine crashes first.
    fn spawn<T: Send + 'static>(&self, work: BoxFuture<'static, T>) -> Receiver<T> {
        let (sender, receiver) = oneshot::channel();
        let work = async move {
            // The receiver is gone if the log has ended.
            let _ = sender.send(work.await);
        };
        self.machine.host().spawn("judge", work).expect("the machine is running");
        receiver
    }
}
