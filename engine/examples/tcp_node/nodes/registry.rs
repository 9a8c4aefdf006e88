//! Registry: the client submits each message on several connections at once, and the server handles it once.
//!
//! The registry leaves the format and authentication of messages to the application. This one reuses the
//! guard's signed envelope, with the expiry as its timestamp.

use super::log::{VerdictLog, hex};
use super::tcp::{self, FrameReader};
use super::{ACCEPT, NETWORK, Result, Role, Setup, fail_if_refused};
use bytes::Bytes;
use futures_util::future::try_join_all;
use groundhog_engine::guard::envelope::{Envelope, InvalidSignature};
use groundhog_engine::identity::signing::Crypto;
use groundhog_engine::registry::{Message, MessageId, Registry, RegistryConfig, Rejection};
use groundhog_engine::units::{Sequence, WallMs};
use sha2::{Digest, Sha256};
use std::time::Duration;
use tokio::net::tcp::OwnedWriteHalf;

/// The number of connections on which the client submits each message.
const CONNECTIONS: usize = 4;

const LIFETIME_MS: u64 = 600_000;

/// An envelope needs a sequence and a payload type, but this example uses neither.
const UNUSED_SEQUENCE: Sequence = Sequence(0);
const UNUSED_PAYLOAD_TYPE: u8 = 0;

/// Long enough for the other copies to arrive while the handler runs.
const HANDLER_TIME: Duration = Duration::from_millis(50);

pub async fn serve(setup: &Setup) -> Result<()> {
    let registry =
        Registry::new(&setup.host, RegistryConfig { bugs: setup.bugs, ..RegistryConfig::default() });
    let log = VerdictLog::open(setup)?;
    let mut connections = 0;
    tcp::serve(setup.port, |reader, writer| {
        connections += 1;
        Session { connection_number: connections, registry: registry.clone(), log: log.clone() }
            .run(reader, writer)
    })
    .await
}

/// The server's side of one connection. All sessions share one registry.
struct Session {
    connection_number: u64,
    registry: Registry,
    log: VerdictLog,
}

impl Session {
    async fn run(self, mut reader: FrameReader, mut writer: OwnedWriteHalf) -> Result<()> {
        while let Some(frame) = reader.next().await? {
            let envelope = Envelope::decode(&frame)?;
            let line = format!("{}: {}", self.submit(&envelope).await?, envelope.payload.escape_ascii());
            tcp::write_frames(&mut writer, &[line.into()]).await?;
        }
        Ok(())
    }

    /// Submits a message to the registry, logs the verdict, and returns the verdict's id.
    async fn submit(&self, envelope: &Envelope) -> Result<&'static str> {
        let expires_at_s = u32::try_from(envelope.stamped.0 / 1_000)?;
        // The id covers only signed fields, so nobody can give a captured message a new one.
        let content = [&envelope.key.0[..], &expires_at_s.to_be_bytes(), &envelope.payload].concat();
        let message = Message { id: MessageId(Sha256::digest(content).into()), expires_at_s };
        // Authentication returns the signer's certificate, and the signers here have none.
        let authenticate = async { envelope.verify(NETWORK, Crypto::Ed25519).map(|_| None) };
        let handle = async {
            // Logged now, so that it precedes the refusals of the other copies.
            self.log(message, true, ACCEPT);
            println!("handled: {}", envelope.payload.escape_ascii());
            tokio::time::sleep(HANDLER_TIME).await;
            Ok::<_, InvalidSignature>(())
        };
        let Err(rejection) = self.registry.submit(message, authenticate, handle).await else {
            return Ok(ACCEPT);
        };
        let is_authentic = !matches!(rejection, Rejection::Invalid(_));
        self.log(message, is_authentic, rejection.id());
        Ok(rejection.id())
    }

    fn log(&self, Message { id, expires_at_s }: Message, is_authentic: bool, verdict: &str) {
        self.log.write(format_args!(
            "do=submit connection={} id={} expires_at={expires_at_s} authentic={is_authentic} observed={verdict}",
            self.connection_number,
            hex(&id.0)
        ));
    }
}

/// Signs each text, records the frames for `replay`, and submits them.
pub async fn send(setup: &Setup, texts: &[String]) -> Result<()> {
    let expires_at = WallMs(setup.host.wall_now().0 + LIFETIME_MS);
    let header = (UNUSED_SEQUENCE, expires_at);
    let keys = Role::Client.keys();
    let sign = |text: &String| {
        Envelope::sign(&keys, header, (UNUSED_PAYLOAD_TYPE, text.clone().into()), NETWORK, Crypto::Ed25519)
            .encode()
    };
    let frames: Vec<Bytes> = texts.iter().map(sign).collect();
    setup.record(&frames).await?;
    exchange(setup, &frames).await
}

/// Submits each frame on all connections at once, and prints its answers in alphabetical order.
pub async fn exchange(setup: &Setup, frames: &[Bytes]) -> Result<()> {
    let mut connections = try_join_all((0..CONNECTIONS).map(|_| tcp::connect(setup.port))).await?;
    let mut is_refused = false;
    for frame in frames {
        let mut answers =
            try_join_all(connections.iter_mut().map(|connection| tcp::request(connection, frame))).await?;
        answers.sort();
        println!("{}", answers.join("\n"));
        is_refused |= !answers.iter().any(|answer| answer.starts_with(ACCEPT));
    }
    fail_if_refused(is_refused)
}
