//! Tests of the registry on a machine with manually advanced time.

#[cfg(feature = "bugs")]
mod bugs;
mod expiry;
mod limits;
mod once;
mod rejected;

use super::*;
use crate::host::memory::MemoryMachine;
use crate::units::WallMs;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The Unix second at which each test begins.
const NOW_S: u32 = 1_000_000;

/// A server, with the results of its submissions.
struct Server {
    machine: Arc<MemoryMachine>,
    registry: Registry,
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
        expires_at_s: NOW_S + 60,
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
        machine.set_wall(WallMs(u64::from(NOW_S) * 1_000));
        let registry = Registry::new(&machine.host(), config);
        Self { machine, registry, answers: Arc::default(), handled: Arc::default() }
    }

    /// Submits a message over a new connection. `name` labels its answer.
    fn submits(&self, name: &'static str, submission: Submission) {
        let (host, registry) = (self.machine.host(), self.registry.clone());
        let (answers, handled) = (Arc::clone(&self.answers), Arc::clone(&self.handled));
        let Submission { id, expires_at_s, authentication_ms, certificate, handler_ms, .. } = submission;
        let message = Message { id: MessageId([id; 32]), expires_at_s };
        let clocks = host.clone();
        let task = async move {
            let authenticate = async {
                clocks.sleep(Duration::from_millis(authentication_ms)).await;
                let certificate = certificate.map(|number| Certificate { signer: [7; 32], number });
                if submission.authentic { Ok(certificate) } else { Err("forged") }
            };
            let handle = async {
                handled.lock().unwrap().push(name);
                clocks.sleep(Duration::from_millis(handler_ms)).await;
                match submission.handler {
                    Handler::Accepts => Ok(()),
                    Handler::Rejects => Err("no"),
                    Handler::Panics => std::panic::resume_unwind(Box::new("a handler panics")),
                }
            };
            let answer = registry.submit(message, authenticate, handle).await;
            answers.lock().unwrap().push((name, answer.map_or_else(|why| why.id(), |()| "accept")));
        };
        host.spawn("submit", task).unwrap();
        self.machine.settle();
    }

    fn pass_ms(&self, ms: u64) {
        self.machine.pass(Duration::from_millis(ms));
    }

    /// Removes and returns the answers so far.
    fn answers(&self) -> Vec<(&'static str, &'static str)> {
        std::mem::take(&mut self.answers.lock().unwrap())
    }

    /// The answer to one submission that is answered at once.
    fn answer(&self, submission: Submission) -> &'static str {
        self.submits("", submission);
        match self.answers()[..] {
            [(_, answer)] => answer,
            ref answers => panic!("one answer is due: {answers:?}"),
        }
    }

    fn handled(&self) -> Vec<&'static str> {
        self.handled.lock().unwrap().clone()
    }
}
