//! The transport half of the streams example, an echo server and its client. `echo.rs` has the handlers.
//!
//! Each TCP connection carries a single lane in each direction. Besides signed echoes, the server sends a
//! line of plain text for each message that it refuses. The client prints those lines instead of passing them
//! to its node.

use super::echo::{EchoNode, Printer, REFUSED, Responder};
use super::log::VerdictLog;
use super::tcp::{self, FrameReader};
use super::{Result, Role, Setup, fail_if_refused};
use bytes::Bytes;
use groundhog_engine::streams::node::{Connection, Frame, Route, Source, Transport};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::io::AsyncWriteExt;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::sync::{Mutex, Semaphore, mpsc};

/// At this many unreleased frames the lane stops reading, and TCP slows the sender down.
const MAX_UNRELEASED_FRAMES: usize = 8;

/// Further refusals are dropped while this many wait to be written to the client.
const MAX_UNSENT_REFUSALS: usize = 1_024;

/// The server's last frame, if it has processed all of the client's. A closed connection does not show that.
const DONE: Bytes = Bytes::from_static(b"done");

/// The receiving end of a TCP connection, as a [`Transport`].
struct TcpLane {
    /// This end of the connection.
    role: Role,
    reader: Mutex<FrameReader>,
    /// The node's registration of the peer, which must live as long as the TCP connection.
    connection: Connection,
    /// One permit for each further frame that may be received before one is released.
    credit: Semaphore,
    /// Whether the peer has ended its frames: the client by closing its half, and the server with [`DONE`].
    is_complete: AtomicBool,
    has_refusal: AtomicBool,
}

impl TcpLane {
    fn new(role: Role, reader: FrameReader, connection: Connection) -> Self {
        Self {
            role,
            reader: Mutex::new(reader),
            connection,
            credit: Semaphore::new(MAX_UNRELEASED_FRAMES),
            is_complete: AtomicBool::new(false),
            has_refusal: AtomicBool::new(false),
        }
    }
}

impl Transport for TcpLane {
    /// A transport can attach its own data to each frame. This one needs none.
    type Tag = ();

    async fn receive(&self) -> Option<Frame<()>> {
        // Keep the permit until the node has processed the frame and calls `release`.
        self.credit.acquire().await.ok()?.forget();
        loop {
            let next = self.reader.lock().await.next().await;
            let bytes = match (next, self.role) {
                (Ok(Some(bytes)), _) if bytes != DONE => bytes,
                (Ok(Some(_)), _) | (Ok(None), Role::Server) => {
                    self.is_complete.store(true, Relaxed);
                    return None;
                }
                (Ok(None), Role::Client) => return None,
                (Err(error), _) => {
                    eprintln!("connection closed: {error}");
                    return None;
                }
            };
            let is_refusal_text = matches!(self.role, Role::Client) && bytes.starts_with(REFUSED.as_bytes());
            if !is_refusal_text {
                // This transport does no routing, so every frame is for this node.
                return Some(Frame::new(bytes, Route::Local, ()));
            }
            self.has_refusal.store(true, Relaxed);
            // The text is unsigned, so keep control characters away from the terminal.
            println!("the server {}", String::from_utf8_lossy(&bytes).replace(char::is_control, "?"));
        }
    }

    /// The connection on which a frame arrived. It is the same for all frames of this lane.
    fn source(&self, _: &()) -> Source {
        self.connection.source()
    }

    fn release(&self, _: ()) {
        self.credit.add_permits(1);
    }
}

/// Runs one lane per connection, and writes its refusals to the client concurrently.
pub async fn serve(setup: &Setup) -> Result<()> {
    let server = Arc::new(EchoNode::open(setup, Role::Server).await?);
    let log = VerdictLog::open(setup)?;
    tcp::serve(setup.port, |reader, writer| {
        let server = Arc::clone(&server);
        let log = log.clone();
        async move {
            let peer = Role::Client.account();
            let lane = TcpLane::new(Role::Server, reader, server.node.connect(peer)?);
            log.write(format_args!("do=connect peer={peer}"));
            let writer = Mutex::new(writer);
            let (refusals, unsent) = mpsc::channel(MAX_UNSENT_REFUSALS);
            // The responder is dropped when the lane ends. That closes the channel and ends `write_refusals`.
            let respond = async {
                let responder = Responder::new(&server, &writer, refusals, log);
                server.node.run_lane(peer, &lane, &responder).await;
            };
            let ((), write_result) = tokio::join!(respond, write_refusals(unsent, &writer));
            write_result?;
            if lane.is_complete.load(Relaxed) {
                tcp::write_frames(&mut *writer.lock().await, &[DONE]).await?;
            }
            Ok(())
        }
    })
    .await
}

async fn write_refusals(mut unsent: mpsc::Receiver<String>, writer: &Mutex<OwnedWriteHalf>) -> Result<()> {
    while let Some(refusal) = unsent.recv().await {
        tcp::write_frames(&mut *writer.lock().await, &[refusal.into()]).await?;
    }
    Ok(())
}

/// Signs each text, records the frames for `replay`, and sends them.
pub async fn send(setup: &Setup, texts: &[String]) -> Result<()> {
    let client = EchoNode::open(setup, Role::Client).await?;
    let mut frames = Vec::new();
    for text in texts {
        frames.extend_from_slice(client.sign(Role::Server.account(), text.as_bytes()).await?.frames());
    }
    setup.record(&frames).await?;
    exchange(&client, setup.port, &frames).await
}

/// Sends the recorded frames again.
pub async fn replay(setup: &Setup) -> Result<()> {
    let frames = setup.recording().await?;
    exchange(&EchoNode::open(setup, Role::Client).await?, setup.port, &frames).await
}

/// Sends frames and prints the replies until the server is done.
async fn exchange(client: &EchoNode, port: u16, frames: &[Bytes]) -> Result<()> {
    let peer = Role::Server.account();
    let (reader, mut writer) = tcp::connect(port).await?;
    let lane = TcpLane::new(Role::Client, reader, client.node.connect(peer)?);
    let write = async {
        tcp::write_frames(&mut writer, frames).await?;
        // The server is done once it has read to the end and has answered every frame.
        writer.shutdown().await
    };
    let (write_result, ()) = tokio::join!(write, client.node.run_lane(peer, &lane, &Printer));
    write_result?;
    if !lane.is_complete.load(Relaxed) {
        return Err("the server closed the connection".into());
    }
    fail_if_refused(lane.has_refusal.load(Relaxed))
}
