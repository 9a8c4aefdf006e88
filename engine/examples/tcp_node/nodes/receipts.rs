//! The receipts example: the server acknowledges each message at once, although its handler is very slow.
//!
//! The two devices first perform an introduction, in which the client invites the server. The client then
//! sends its texts as ordinary messages.
//!
//! Both sides are a [`Node`]: the receipts engine, and a [`TcpDevice`] through which it sends and handles
//! messages.

use super::log::{VerdictLog, hex};
use super::tcp::{self, FrameReader};
use super::{NETWORK, Result, Role, Setup};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::Crypto;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::introduction::{Introductions, Nonce};
use groundhog_engine::receipts::{
    Attempt, Cause, Delivery, Device, GaveUp, Handled, Jitter, Kind, Message, MessageId, Receipts,
    ReceiptsConfig, Received, Sender,
};
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::sync::{Mutex, mpsc};

/// Far longer than all attempts of a send together.
const HANDLER_TIME: Duration = Duration::from_mins(10);

/// How long an attempt waits for its receipt. Longer than the defaults, so that a busy test machine causes no
/// retry.
const RECEIPT_WAIT_MS: u64 = 60_000;

/// The maximum number of openings or replies that wait to be processed.
const MAX_QUEUED_INTRODUCTIONS: usize = 8;

fn random<const BYTES: usize>() -> Result<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// A device with one peer.
struct TcpDevice {
    /// The peer's latest connection.
    writer: Arc<Mutex<Option<OwnedWriteHalf>>>,
    /// Passes the bodies of introductions to the main task.
    introductions: mpsc::Sender<Bytes>,
}

impl Device for TcpDevice {
    fn send(&self, _: Did, frame: Bytes) -> BoxFuture<'static, std::result::Result<(), Cause>> {
        let writer = Arc::clone(&self.writer);
        async move {
            let mut idle_writer = writer.lock().await;
            // If the engine drops this future, half a frame may have been written. Taking the connection out
            // of the mutex drops it with the future, so that it is not used again.
            let mut connection = idle_writer.take().ok_or("not connected")?;
            tcp::write_frames(&mut connection, &[frame]).await?;
            *idle_writer = Some(connection);
            Ok(())
        }
        .boxed()
    }

    fn handle(&self, _: Did, message: Message) -> BoxFuture<'static, Handled> {
        if message.kind.is_introduction() {
            let queued = self.introductions.try_send(message.body);
            return ready(if queued.is_ok() { Handled::Done } else { Handled::Failed }).boxed();
        }
        async move {
            println!("handling: {}", message.body.escape_ascii());
            tokio::time::sleep(HANDLER_TIME).await;
            println!("handled: {}", message.body.escape_ascii());
            Handled::Done
        }
        .boxed()
    }

    /// The peer claims to have received the opening. This example ignores that, and waits for the reply.
    fn opening_arrived(&self, _: Did, _: MessageId) {}

    /// Records that the engine has given up on a message.
    fn audit(&self, attempt: Attempt, reason: GaveUp) -> BoxFuture<'static, std::result::Result<(), Cause>> {
        eprintln!("abandoned message {}: {reason}", attempt.message);
        ready(Ok(())).boxed()
    }
}

/// One side of the exchange.
#[derive(Clone)]
struct Node {
    receipts: Receipts,
    device: Arc<TcpDevice>,
    peer: Did,
    log: VerdictLog,
}

impl Node {
    /// Creates a node that is not connected yet, and a channel with the body of each opening or reply that
    /// it receives.
    fn start(setup: &Setup, peer: Role) -> Result<(Self, mpsc::Receiver<Bytes>)> {
        let (introductions, introduction_bodies) = mpsc::channel(MAX_QUEUED_INTRODUCTIONS);
        let device = Arc::new(TcpDevice { writer: Arc::default(), introductions });
        let config = ReceiptsConfig {
            introduction_window_ms: RECEIPT_WAIT_MS,
            ordinary_window_ms: RECEIPT_WAIT_MS,
            bugs: setup.bugs,
            ..ReceiptsConfig::default()
        };
        let receipts = Receipts::new(&setup.host, device.clone(), config);
        let node = Self { receipts, device, peer: peer.account(), log: VerdictLog::open(setup)? };
        Ok((node, introduction_bodies))
    }

    /// Passes the frames of a connection to the engine until it closes.
    async fn listen(&self, mut reader: FrameReader) -> Result<()> {
        while let Some(frame) = reader.next().await? {
            // A real transport passes `Bound` only after its handshake has proved the peer's identity.
            let verdict = match self.receipts.receive(Sender::Bound(self.peer), &frame) {
                Ok(Received::Recorded) => "recorded",
                Ok(Received::Duplicate) => "duplicate",
                // These confirm this node's own sends, so there is no verdict to log.
                Ok(Received::Acknowledged | Received::OpeningArrived) => continue,
                Err(error) => {
                    eprintln!("dropped a frame: {error}");
                    continue;
                }
            };
            // The verdict does not name the message, so decode the frame again for the log.
            if let Ok(Frame::Message { message, attempt }) = Frame::decode(&frame) {
                let id = hex(&message.id.0);
                self.log.write(format_args!(
                    "do=receive from={} message={id} attempt={attempt} observed={verdict}",
                    self.peer
                ));
            }
        }
        Ok(())
    }

    /// Sends a message with a random id, and waits for the outcome of its attempts.
    async fn send(&self, kind: Kind, body: Bytes) -> Result<Delivery> {
        let message = Message { kind, id: MessageId(random()?), body };
        // A random extra delay for each of the two retries.
        let jitter = Jitter([u16::from_be_bytes(random()?), u16::from_be_bytes(random()?)]);
        Ok(self.receipts.send(self.peer, message, jitter).await?)
    }

    /// Sends the server's signed reply. The body of the `opening` is the client's one-time number.
    async fn reply_to_invitation(&self, opening: &[u8]) -> Result<Delivery> {
        let introductions = Introductions::new(Role::Server.account(), NETWORK, Crypto::Ed25519);
        let document =
            introductions.reply(&Role::Server.keys(), self.peer, Nonce(opening.try_into()?), b"the server");
        self.send(Kind::Reply, document).await
    }
}

/// Replies to invitations in a background task, and receives frames on each connection.
pub async fn serve(setup: &Setup) -> Result<()> {
    let (node, mut openings) = Node::start(setup, Role::Client)?;
    let replier = node.clone();
    tokio::spawn(async move {
        while let Some(opening) = openings.recv().await {
            if let Err(error) = replier.reply_to_invitation(&opening).await {
                eprintln!("cannot reply to an invitation: {error}");
            }
        }
    });
    tcp::serve(setup.port, |reader, writer| {
        let node = node.clone();
        async move {
            *node.device.writer.lock().await = Some(writer);
            node.listen(reader).await
        }
    })
    .await
}

/// Introduces the client to the server, then sends each text and prints how it was acknowledged.
pub async fn send(setup: &Setup, texts: &[String]) -> Result<()> {
    let (node, mut replies) = Node::start(setup, Role::Server)?;
    let (reader, writer) = tcp::connect(setup.port).await?;
    *node.device.writer.lock().await = Some(writer);
    let listener = node.clone();
    tokio::spawn(async move { listener.listen(reader).await });

    // Invite the server, and check that its reply is signed and contains the one-time number.
    let mut introductions = Introductions::new(Role::Client.account(), NETWORK, Crypto::Ed25519);
    let nonce = Nonce(random()?);
    introductions.invite(node.peer, nonce, setup.host.monotonic_now())?;
    node.send(Kind::Opening, Bytes::copy_from_slice(&nonce.0)).await?;
    let reply = tokio::time::timeout(Duration::from_millis(RECEIPT_WAIT_MS), replies.recv()).await;
    let reply = reply.ok().flatten().ok_or("the server did not answer the invitation")?;
    let identity = introductions.check_reply(node.peer, &reply, setup.host.monotonic_now())?;
    println!("introduced to {}", identity.content.escape_ascii());

    for text in texts {
        match node.send(Kind::Ordinary, text.clone().into()).await? {
            Delivery::Acknowledged { attempt } => println!("acknowledged on attempt {attempt}: {text}"),
            // The message was written, but its arrival is unconfirmed.
            Delivery::Sent => println!("sent: {text}"),
        }
    }
    Ok(())
}
