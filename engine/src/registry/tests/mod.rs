//! Tests of the registry on a machine with manually advanced time.
//!
//! This file holds what the test modules share: a `Server` that submits messages and collects the answers.

#[cfg(feature = "bugs")]
mod bugs;
mod expiry;
mod limits;
mod once;
mod rejected;

use super::*;
use crate::host::memory::MemoryMachine;
use crate::units::WallMs;
use futures_util::FutureExt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The Unix second at which each test begins.
const START_S: u32 = 1_000_000;
/// How long after the start a `message` is valid.
const LIFETIME_S: u32 = 60;
/// The first millisecond after the start at which a `message` has expired. It is valid to the end of its last
/// second, so this is one second more than `LIFETIME_S`.
const PAST_EXPIRY_MS: u64 = 61_000;

/// A server, with the results of its submissions.
struct Server {
    machine: Arc<MemoryMachine>,
    registry: Registry,
    /// The name of each finished submission, with "accept" or the id of its rejection.
    answers: Arc<Mutex<Vec<(&'static str, &'static str)>>>,
    /// The names of the submissions whose handler started, in order.
    handled: Arc<Mutex<Vec<&'static str>>>,
}

/// A message, and how its authentication and handler behave.
#[derive(Clone, Copy)]
struct Submission {
    id: u8,
    expires_at_s: u32,
    authentic: bool,
    authentication_ms: u64,
    /// The number of its certificate. All submissions have the same signer.
    certificate: Option<u64>,
    handler: Handler,
    handler_ms: u64,
}

#[derive(Clone, Copy)]
enum Handler {
    Accepts,
    Rejects,
    Panics,
}

/// A valid message whose handler accepts it at once.
fn message(id: u8) -> Submission {
    Submission {
        id,
        expires_at_s: START_S + LIFETIME_S,
        authentic: true,
        authentication_ms: 0,
        certificate: None,
        handler: Handler::Accepts,
        handler_ms: 0,
    }
}

impl Server {
    fn start(config: RegistryConfig) -> Self {
        let machine = MemoryMachine::new();
        machine.set_wall(WallMs(u64::from(START_S) * 1_000));
        let registry = Registry::new(&machine.host(), config);
        Self { machine, registry, answers: Arc::default(), handled: Arc::default() }
    }

    /// Like `submit_as`, with an empty name.
    fn submit(&self, submission: Submission) {
        self.submit_as("", submission);
    }

    /// Submits a message over a new connection. Runs until all tasks wait. `name` labels its answer.
    fn submit_as(&self, name: &'static str, submission: Submission) {
        let host = self.machine.host();
        let registry = self.registry.clone();
        let answers = Arc::clone(&self.answers);
        let handled = Arc::clone(&self.handled);
        let Submission { id, expires_at_s, authentication_ms, certificate, handler_ms, .. } = submission;
        let message = Message { id: MessageId([id; 32]), expires_at_s };
        let task_host = host.clone();
        let task = async move {
            let authenticate = async {
                task_host.sleep(Duration::from_millis(authentication_ms)).await;
                let certificate = certificate.map(|number| Certificate { signer: [7; 32], number });
                if submission.authentic { Ok(certificate) } else { Err("forged") }
            };
            let handle = async {
                handled.lock().unwrap().push(name);
                task_host.sleep(Duration::from_millis(handler_ms)).await;
                match submission.handler {
                    Handler::Accepts => Ok(()),
                    Handler::Rejects => Err("no"),
                    // Unlike `panic!`, this does not print a message.
                    Handler::Panics => std::panic::resume_unwind(Box::new("a handler panics")),
                }
            };
            let result = registry.submit(message, authenticate, handle).await;
            let answer = result.map_or_else(|rejection| rejection.id(), |()| "accept");
            answers.lock().unwrap().push((name, answer));
        };
        host.spawn("submit", task).unwrap();
        self.machine.settle();
    }

    fn advance_ms(&self, ms: u64) {
        self.machine.pass(Duration::from_millis(ms));
    }

    /// Removes and returns the answers so far.
    fn take_answers(&self) -> Vec<(&'static str, &'static str)> {
        std::mem::take(&mut self.answers.lock().unwrap())
    }

    /// Submits a message that needs no time, and returns its answer.
    fn submit_and_answer(&self, submission: Submission) -> &'static str {
        self.submit(submission);
        match self.take_answers()[..] {
            [(_, answer)] => answer,
            ref answers => panic!("expected one answer: {answers:?}"),
        }
    }

    /// Submits the message with the id `number`, for tests that need more ids than a byte can name. Neither
    /// its answer nor its handler is recorded.
    fn submit_numbered(&self, number: usize) -> Result<(), Rejection<&'static str>> {
        let mut id = [0; 32];
        id[..8].copy_from_slice(&number.to_le_bytes());
        let message = Message { id: MessageId(id), expires_at_s: START_S + LIFETIME_S };
        let submitted = self.registry.submit(message, async { Ok(None) }, async { Ok(()) });
        submitted.now_or_never().expect("nothing here waits")
    }

    fn handled(&self) -> Vec<&'static str> {
        self.handled.lock().unwrap().clone()
    }
}
