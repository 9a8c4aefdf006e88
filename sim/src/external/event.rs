//! The events of an external program.

use super::directory::Directory;
use super::losses::{Loss, RequestWork};
use super::operation::Operation;
use crate::ledger::event::{Event, Observation};
use crate::units::{Life, NodeId};
use groundhog_engine::host::observe::{self, Encode, Reported, Whose};
use std::fmt;
use std::process::ExitStatus;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub enum Step {
    /// The program starts on these files.
    Started(Arc<Directory>),
    /// What faults have done to the files since the previous boot.
    Lost(Arc<[Loss]>),
    File(Operation),
    /// The program's answer takes effect, after this work.
    Answered(Arc<RequestWork>),
    /// The program gave a number to its own packet.
    Numbered {
        to: NodeId,
        number: u64,
    },
    /// The program exited instead of answering.
    Exited {
        status: ExitStatus,
        was_ready: bool,
        stderr: Vec<String>,
    },
}

#[derive(Clone, Debug)]
pub struct ProgramEvent {
    pub node: NodeId,
    pub life: Life,
    pub step: Step,
}

impl ProgramEvent {
    pub fn of(event: &Event<'_>) -> Option<(NodeId, Step)> {
        event.seen::<Self>().map(|event| (event.node, event.step))
    }

    const fn kind_and_word(&self) -> (u8, &'static str) {
        match self.step {
            Step::Started(_) => (50, "start"),
            Step::Lost(_) => (51, "lost"),
            Step::File(_) => (52, "call"),
            Step::Answered(_) => (59, "answer"),
            Step::Numbered { .. } => (53, "number"),
            Step::Exited { .. } => (54, "exit"),
        }
    }
}

/// File names, file contents and packet numbers may be random, so they stay out of the fingerprint.
impl Encode for ProgramEvent {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.node.0, self.life.0).encode(out);
    }
}

impl observe::Event for ProgramEvent {
    fn kind(&self) -> u8 {
        self.kind_and_word().0
    }

    fn word(&self) -> &'static str {
        self.kind_and_word().1
    }
}

impl Reported for ProgramEvent {
    fn say(&self, out: &mut dyn fmt::Write, _: Whose<'_>) -> fmt::Result {
        match &self.step {
            Step::Started(_) => out.write_str("the program"),
            Step::Lost(losses) if losses.is_empty() => out.write_str("nothing"),
            Step::Lost(losses) => {
                let descriptions: Vec<&str> = losses.iter().map(|loss| loss.description.as_str()).collect();
                out.write_str(&descriptions.join("; "))
            }
            Step::Answered(_) => out.write_str("takes effect"),
            Step::File(operation) => write!(out, "{operation}"),
            Step::Numbered { to, number } => write!(out, "{number} for {to}"),
            Step::Exited { status, .. } => write!(out, "with {status}"),
        }
    }
}

impl Observation for ProgramEvent {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        (Some(self.node), Some(self.life))
    }
}
