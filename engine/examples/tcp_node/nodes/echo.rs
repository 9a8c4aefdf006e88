//! The application half of the streams example: keys, message format and handlers. `streams.rs` has the
//! transport.
//!
//! Both sides sign their messages with an [`EchoNode`]. The server handles messages with a [`Responder`],
//! which echoes them and logs each verdict. The client handles the echoes with a [`Printer`]. The transport
//! attaches no data to its frames, so both implement `Application<()>`.

use super::log::{VerdictLog, hex};
use super::{NETWORK, Result, Role, Setup, tcp};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::streams::chunks::CHUNK_DATA_MAX_BYTES;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::node::{Application, Node, Signed, Step};
use groundhog_engine::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, TransactionId};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{Streams, StreamsConfig};
use groundhog_engine::units::WallMs;
use std::sync::Arc;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::sync::{Mutex, mpsc};

/// The kind of all messages here. It is the first byte of their data, and selects the `application` class.
const KIND: MessageKind = MessageKind::Custom;

/// Streams never answers a refusal. This server does, with an unsigned line of text that starts with this
/// word.
pub const REFUSED: &str = "refused";

/// The signer of the client or the server. Its delegated key comes from a fixed seed, so it is no secret, and
/// it never expires. A real node generates a secret key and rotates it.
fn signer(role: Role) -> Signer {
    let delegatee = KeyPair::from_seed(match role {
        Role::Client => &[2; 32],
        Role::Server => &[4; 32],
    });
    let validity = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&role.keys(), *delegatee.public(), validity, NETWORK, Crypto::Ed25519);
    Signer::new(delegatee, delegation)
}

/// A streams node with a store in the process's directory.
pub struct EchoNode {
    pub node: Node,
    host: Host,
}

impl EchoNode {
    pub async fn open(setup: &Setup, role: Role) -> Result<Self> {
        let signer = Arc::new(signer(role));
        let host = setup.host.clone();
        let config = StreamsConfig { bugs: setup.bugs, ..StreamsConfig::new(NETWORK, signer.account()) };
        let streams = Streams::open(&host, DiskPath::new("store"), config).await?;
        // The closure supplies the current signing key. Long messages are split into chunks.
        let node = Node::new(streams, move || Arc::clone(&signer)).with_chunk_bytes(CHUNK_DATA_MAX_BYTES);
        Ok(Self { node, host })
    }

    /// Reserves the next sequence number for `destination`, and signs `body` with it.
    pub async fn sign(&self, destination: Did, body: &[u8]) -> Result<Signed> {
        let sequence = self.node.reserve(destination, KIND.class()).await?.first;
        let data = [&[KIND as u8], body].concat();
        let draft = Draft {
            destination,
            // Unique per destination, because this application uses only one class.
            id: TransactionId(u128::from(sequence.0).to_be_bytes()),
            sequence,
            reply_via: None,
            data: &data,
            issued: self.host.wall_now(),
            lifetime_ms: DEFAULT_LIFETIME_MS,
        };
        Ok(self.node.sign(&draft).await?)
    }
}

/// A message's data without the first byte, which is its kind.
fn body(message: &Verified) -> &[u8] {
    &message.transaction().data()[1..]
}

/// Describes a step in the processing of a frame, if it is a refusal: either the frame was invalid, or its
/// message was not admitted. At most 200 characters of the body are shown.
fn describe_refusal(step: Step<'_>) -> Option<String> {
    match step {
        Step::Rejected(error) => Some(format!("{REFUSED} ({}): {error}", error.id())),
        Step::Answered { message, result: Err(error), .. } => {
            Some(format!("{REFUSED} ({}): {:.200}", error.id(), body(message).escape_ascii().to_string()))
        }
        _ => None,
    }
}

/// Prints what happens to each message.
pub struct Printer;

impl Application<()> for Printer {
    async fn dispatch(&self, _: &(), message: &Verified, _: VerdictKind) {
        println!("dispatched: {}", body(message).escape_ascii());
    }

    fn observe(&self, _: &mut (), step: Step<'_>) {
        if let Some(refusal) = describe_refusal(step) {
            println!("{refusal}");
        }
    }
}

/// Prints each message and sends its body back in a new one.
pub struct Responder<'a> {
    server: &'a EchoNode,
    writer: &'a Mutex<OwnedWriteHalf>,
    /// Queues the text of each refusal, which another future writes to the client.
    refusals: mpsc::Sender<String>,
    log: VerdictLog,
}

impl<'a> Responder<'a> {
    pub fn new(
        server: &'a EchoNode,
        writer: &'a Mutex<OwnedWriteHalf>,
        refusals: mpsc::Sender<String>,
        log: VerdictLog,
    ) -> Self {
        Self { server, writer, refusals, log }
    }

    async fn reply(&self, request: &Verified) -> Result<()> {
        let text = [b"echo ", body(request)].concat();
        let reply = self.server.sign(request.stream().origin, &text).await?;
        Ok(tcp::write_frames(&mut *self.writer.lock().await, reply.frames()).await?)
    }
}

impl Application<()> for Responder<'_> {
    async fn dispatch(&self, tag: &(), message: &Verified, verdict: VerdictKind) {
        Printer.dispatch(tag, message, verdict).await;
        if let Err(error) = self.reply(message).await {
            eprintln!("cannot reply: {error}");
        }
    }

    fn observe(&self, tag: &mut (), step: Step<'_>) {
        // Admission has returned a verdict or an error. Log it in the format of `groundhog judge`.
        if let Step::Answered { message, result, .. } = step {
            let transaction = message.transaction();
            self.log.write(format_args!(
                "do=admit origin={} destination=me class={} sequence={} digest={} stamp_ms={} observed={}",
                message.stream().origin,
                message.stream().class.id(),
                transaction.sequence,
                hex(message.digest()),
                transaction.issued.0,
                result.as_ref().map_or_else(|error| error.id(), |verdict| verdict.id()),
            ));
        }
        Printer.observe(tag, step);
        if let Some(refusal) = describe_refusal(step) {
            // This method must not wait, so a client that does not read misses its refusals.
            _ = self.refusals.try_send(refusal);
        }
    }
}
