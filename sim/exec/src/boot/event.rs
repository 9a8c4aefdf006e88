//! The events that an external program or its server adds to a run.
//!
//! They appear in the timeline and in the sequence diagram. The invariants of `exec` and the diagnosis of a
//! failure read them.

use crate::command::ExternalProgram;
use crate::files::directory::Directory;
use crate::files::losses::{Loss, RequestWork};
use crate::files::operation::Operation;
use groundhog_core::ledger::event::{DiagramStep, Event, Observation};
use groundhog_core::secrets::masked;
use groundhog_core::units::{Life, MessageId, NodeId};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::observe::encode::Encode;
use groundhog_engine::identity::NodeLookup;
use serde_json::Value;
use std::fmt;
use std::process::ExitStatus;
use std::sync::Arc;

/// The altered field of a replay whose signature is spelled in another way.
pub const SIGNATURE_SPELLING: &str = "the spelling of its signature";

/// What happened at a node.
#[derive(Clone, Debug)]
pub enum Step {
    /// The program starts on these files.
    Started(Arc<Directory>),
    /// What faults have done to the files since the previous boot.
    Lost(Arc<[Loss]>),
    /// The program is asked to decide a genuine packet or a copy of one. `altered` names the field that an
    /// attacker has changed, and `request` identifies the request within its boot.
    Asked { request: u64, message: MessageId, copy: u32, altered: Option<&'static str>, fields: PacketFields },
    /// The decision or the response that follows belongs to this request. `reply` is that of the verdict.
    Answering { request: u64, reply: Option<Value> },
    /// The sender retries this message without the receiver's `reply`.
    RetriedWithoutReply(MessageId),
    /// The program refuses a packet that is not a replay. This holds its standard error so far.
    Stderr(Vec<String>),
    /// The simulated disk begins this operation of the program.
    File(Operation),
    /// The program's answer to a request takes effect. This holds the file operations that it did for the
    /// request.
    Answered(Arc<RequestWork>),
    /// The program chose the sequence number of a packet that it sends.
    Numbered { to: NodeId, number: u64 },
    /// The program exited instead of answering. `was_ready` is whether it had already reported that it was
    /// ready.
    Exited { status: ExitStatus, was_ready: bool, excuse: Option<Excuse>, stderr: Vec<String> },
    /// An injected error has failed a call of the program, which this describes.
    DiskError(String),
    /// A fault strikes the node's [background work](crate::work).
    WorkStruck,
    /// A service goes on without the process that had this command line.
    ProcessGone { command: String, stderr: Vec<String> },
    /// It has as many processes as before.
    ProcessReplaced,
    /// The run ends, and `acted` has named none of the messages that the service acknowledged. This holds a sample
    /// of its answers and its output.
    Unmatched(Vec<String>),
    /// The server takes calls from now on.
    Listening,
    /// The server gets a call from a replica.
    Called { from: NodeId, server_index: usize, chunk: Chunk, is_tls_handshake: bool },
    /// A replica gets a reply from the server.
    Replied { from: NodeId, server_index: usize, chunk: Chunk },
    /// The server's reply will never arrive.
    ReplyLost { to: NodeId, chunk: Chunk },
    /// A replica has tried to connect during an outage.
    ConnectionRefused { server_index: usize },
    /// A replica finds that a connection to the server is broken.
    Disconnected { server_index: usize },
    /// A replica has made a call that will never reach the server.
    CallLost { server_index: usize, text: String },
    /// A timer of a replica has ended its wait for a reply.
    GaveUp { server_index: usize, timeout: Timeout },
}

/// The fields by which a program can tell two packets of one message apart.
#[derive(Clone, Copy, Debug, Default)]
pub struct PacketFields {
    pub number: u64,
    pub stamp_ms: u64,
    pub unsigned: u64,
    /// The highest number, if 0 follows it.
    pub wraps_after: Option<u64>,
}

/// Why a program may exit although it is ready.
#[derive(Clone, Copy, Debug)]
pub enum Excuse {
    DiskError,
    /// It need only not act on a forgery, and the run reports that it exited.
    MalformedSignature,
    /// It has not declared that it can retry without a reply.
    LostReply,
}

impl Excuse {
    /// Its name in the metric `exits`.
    pub const fn id(self) -> &'static str {
        match self {
            Self::DiskError => "after-disk-error",
            Self::MalformedSignature => "at-malformed-signature",
            Self::LostReply => "at-lost-reply",
        }
    }
}

/// A call or a reply.
#[derive(Clone, Debug, Default)]
pub struct Chunk {
    pub connection: u64,
    /// The number of calls that the server had got on the connection. A reply thus has the number of its call.
    pub number: u64,
    /// If there are several servers, it begins with the name of one.
    pub text: String,
    /// The messages to an HTTP service that its bytes name.
    pub messages: Vec<MessageId>,
    /// For each of those that a pipeline names after its first command: the command that does.
    pub commands: Vec<(MessageId, String)>,
    /// Whether it shares a word with `acted.command`, such as the name of a table.
    pub names_effects: bool,
    /// If it is SQL: the statement without its long lists.
    pub statement: Option<String>,
    /// Whether it is a call that only sets up its connection.
    pub is_login: bool,
    /// Its words that look like random ids, such as that of a job.
    pub random_ids: Vec<String>,
}

/// A replica's wait for a reply, which one of its timers has ended.
#[derive(Clone, Copy, Debug)]
pub struct Timeout {
    pub waited_us: u64,
    /// The longest latency of a call or a reply without a fault.
    pub latency_us: u64,
    /// Whether an injected fault affected the wait.
    pub is_due_to_fault: bool,
}

/// Shortens a call or a reply to one line: its printable ASCII characters, with one space for each run of
/// other bytes. A long text is truncated. If nothing is printable, the result is the size, as in `(3 B)`.
pub fn printable(bytes: &[u8]) -> String {
    const MAX_CHARACTERS: usize = 120;
    let mut text = String::new();
    for word in masked(bytes).split(|byte| !byte.is_ascii_graphic()).filter(|word| !word.is_empty()) {
        text.extend(word.iter().take(MAX_CHARACTERS + 1).copied().map(char::from));
        if text.len() > MAX_CHARACTERS {
            text.truncate(MAX_CHARACTERS);
            return text + "...";
        }
        text.push(' ');
    }
    // Removes the space after the last word.
    let has_words = text.pop().is_some();
    if has_words { text } else { format!("({} B)", bytes.len()) }
}

/// A [`Step`] with the node and the boot in which it happened.
#[derive(Clone, Debug)]
pub struct ProgramEvent {
    pub node: NodeId,
    /// The boot number.
    pub life: Life,
    pub step: Step,
}

impl ProgramEvent {
    /// Returns the node and the step, if `event` is a `ProgramEvent`.
    pub fn node_and_step(event: &Event<'_>) -> Option<(NodeId, Step)> {
        event.seen::<Self>().map(|event| (event.node, event.step))
    }

    /// The number that identifies the kind of event in the fingerprint, and the word that starts its line in
    /// the timeline. Changing a number changes fingerprints.
    const fn kind_and_word(&self) -> (u8, &'static str) {
        match self.step {
            Step::Started(_) => (50, "start"),
            Step::Lost(_) => (51, "lost"),
            Step::Asked { .. } => (70, "ask"),
            Step::Answering { .. } => (79, "answer"),
            Step::RetriedWithoutReply(_) => (80, "lost-reply"),
            Step::Stderr(_) => (71, "stderr"),
            Step::File(_) => (52, "call"),
            Step::Answered(_) => (59, "answer"),
            Step::Numbered { .. } => (53, "number"),
            Step::Exited { .. } => (54, "exit"),
            Step::DiskError(_) => (77, "call"),
            Step::WorkStruck => (78, "work"),
            Step::ProcessGone { .. } => (74, "exit"),
            Step::ProcessReplaced => (75, "start"),
            Step::Unmatched(_) => (76, "acted"),
            Step::Listening => (60, "listen"),
            Step::Called { .. } => (61, "server-call"),
            Step::Replied { .. } => (62, "server-reply"),
            Step::ReplyLost { .. } => (63, "lost-reply"),
            Step::ConnectionRefused { .. } => (64, "connect"),
            Step::Disconnected { .. } => (65, "connection"),
            Step::CallLost { .. } => (72, "lost-call"),
            Step::GaveUp { .. } => (73, "timeout"),
        }
    }
}

/// Encodes the event for the fingerprint. File names, file contents, packet numbers and the bytes of calls
/// may be random, so only the node and the boot are included.
impl Encode for ProgramEvent {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.node.0, self.life.0).encode(out);
    }
}

impl groundhog_engine::host::observe::encode::Event for ProgramEvent {
    fn kind(&self) -> u8 {
        let (kind, _) = self.kind_and_word();
        kind
    }

    fn word(&self) -> &'static str {
        let (_, word) = self.kind_and_word();
        word
    }
}

impl Reported for ProgramEvent {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        match &self.step {
            Step::Started(_) => out.write_str("the program"),
            Step::Lost(losses) if losses.is_empty() => out.write_str("nothing"),
            Step::Lost(losses) => {
                let descriptions: Vec<&str> = losses.iter().map(|loss| loss.description.as_str()).collect();
                write!(out, "data: {}", descriptions.join("; "))
            }
            Step::Asked { request, message, altered: None, .. } => {
                write!(out, "about message {message} (request {request})")
            }
            Step::Answering { request, .. } => write!(out, "to request {request}"),
            Step::RetriedWithoutReply(message) => write!(out, "to message {message}"),
            Step::Asked { request, message, altered: Some(field), .. } => {
                write!(out, "about message {message} with {field} changed (request {request})")
            }
            // The lines themselves may differ between runs.
            Step::Stderr(_) => out.write_str("is read"),
            Step::Answered(_) => out.write_str("takes effect"),
            Step::File(operation) => write!(out, "{operation}"),
            Step::Numbered { to, number } => write!(out, "{number} for {to}"),
            Step::Exited { status, .. } => write!(out, "with {status}"),
            Step::DiskError(failure) => out.write_str(failure),
            Step::ProcessGone { command, .. } => write!(out, "of the process {command}"),
            Step::WorkStruck => out.write_str("in the background meets a fault"),
            Step::ProcessReplaced => out.write_str("of another process"),
            Step::Unmatched(_) => out.write_str("has never matched"),
            Step::Listening => out.write_str("as the server"),
            Step::Called { from, chunk, .. } | Step::Replied { from, chunk, .. } => {
                write!(out, "from n{}: {}", from.0, chunk.text)
            }
            Step::ReplyLost { to, chunk } => write!(out, "to n{}: {}", to.0, chunk.text),
            Step::ConnectionRefused { server_index } => match ExternalProgram::server_name(*server_index) {
                Some(name) => write!(out, "to {name} is refused"),
                None => out.write_str("is refused"),
            },
            Step::Disconnected { server_index } => {
                write!(out, "to {} is broken", ExternalProgram::describe_server(*server_index))
            }
            Step::CallLost { text, .. } => write!(out, "to the server: {text}"),
            Step::GaveUp { server_index, .. } => {
                write!(out, "of a call to {}", ExternalProgram::describe_server(*server_index))
            }
        }
    }
}

impl Observation for ProgramEvent {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        (Some(self.node), Some(self.life))
    }

    fn mentioned(&self) -> &[MessageId] {
        match &self.step {
            Step::Called { chunk, .. } | Step::Replied { chunk, .. } | Step::ReplyLost { chunk, .. } => {
                &chunk.messages
            }
            Step::RetriedWithoutReply(message) => std::slice::from_ref(message),
            _ => &[],
        }
    }

    fn may_be_effect(&self) -> bool {
        matches!(&self.step, Step::Called { chunk, .. } if chunk.names_effects)
    }

    fn diagram_step(&self) -> Option<DiagramStep<'_>> {
        match &self.step {
            Step::Called { from, chunk, .. } => {
                Some(DiagramStep::Call { from: *from, connection: chunk.connection, label: &chunk.text })
            }
            Step::Replied { from, chunk, .. } => Some(DiagramStep::Arrow { from: *from, label: &chunk.text }),
            &Step::Asked { message, altered, .. } => Some(DiagramStep::Request { message, altered }),
            Step::ReplyLost { .. }
            | Step::RetriedWithoutReply(_)
            | Step::DiskError(_)
            | Step::WorkStruck
            | Step::ProcessGone { .. }
            | Step::ConnectionRefused { .. }
            | Step::Disconnected { .. }
            | Step::CallLost { .. }
            | Step::GaveUp { .. } => Some(DiagramStep::Fault),
            Step::Started(_)
            | Step::Answering { .. }
            | Step::Answered(_)
            | Step::Stderr(_)
            | Step::Listening => Some(DiagramStep::Routine),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_shown_as_one_short_printable_line() {
        assert_eq!(printable(b"*2\r\n$3\r\nGET\r\n\x1b[2J\xff\0"), "*2 $3 GET [2J");
        assert_eq!(printable(&[0, 1, 2]), "(3 B)");
        assert_eq!(printable(&[b'a'; 500]), "a".repeat(120) + "...");
    }
}
