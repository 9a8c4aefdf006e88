//! Guard: the client numbers and signs each message, and the server answers with its verdict.

use super::log::VerdictLog;
use super::tcp::{self, FrameReader};
use super::{ACCEPT, NETWORK, Result, Role, Setup, fail_if_refused};
use bytes::Bytes;
use groundhog_engine::guard::conduct::Standing;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::{Connection, Guard, GuardConfig, JournalOptions, Refusal};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::signing::Crypto;
use std::num::NonZeroU64;
use tokio::net::tcp::OwnedWriteHalf;

/// The application's only payload type.
const TEXT: u8 = 1;

async fn open(setup: &Setup, role: Role) -> Result<Guard> {
    let config = GuardConfig { bugs: setup.bugs, ..GuardConfig::new(NETWORK, role.account()) };
    Ok(Guard::open_journal(&setup.host, DiskPath::new("guard"), config, JournalOptions::default()).await?)
}

pub async fn serve(setup: &Setup) -> Result<()> {
    let guard = open(setup, Role::Server).await?;
    let log = VerdictLog::open(setup)?;
    tcp::serve(setup.port, |reader, writer| serve_connection(guard.clone(), log.clone(), reader, writer))
        .await
}

/// Answers each frame of one connection with its verdict. Messages of different connections share commits.
async fn serve_connection(
    guard: Guard,
    log: VerdictLog,
    mut reader: FrameReader,
    mut writer: OwnedWriteHalf,
) -> Result<()> {
    // `shown` is needed only while peers migrate from in-memory to durable counters.
    let connection = Connection { peer: Role::Client.account(), shown: None };
    while let Some(frame) = reader.next().await? {
        if guard.standing(&connection.peer) == Standing::Banned {
            return Err("the peer is banned".into());
        }
        let envelope = Envelope::decode(&frame)?;
        let result = guard.receive(&envelope, connection).await.map_err(|refused| refused.reason);
        let verdict = result.as_ref().map_or_else(|reason| reason.id(), |_| ACCEPT);
        // `groundhog judge` expects only authentic messages in the log.
        if !matches!(result, Err(Refusal::InvalidSignature(_))) {
            let Envelope { key, sequence, stamped: signed_at, .. } = &envelope;
            log.write(format_args!(
                "do=receive from={} sequence={sequence} stamp_ms={} observed={verdict}",
                key.did(),
                signed_at.0
            ));
        }
        // The answer is the verdict and the message's text.
        let line = format!("{verdict}: {}", envelope.payload.escape_ascii());
        println!("{line}");
        tcp::write_frames(&mut writer, &[line.into()]).await?;
    }
    Ok(())
}

/// Signs each text with a new sequence number, records the frames for `replay`, and sends them.
pub async fn send(setup: &Setup, texts: &[String]) -> Result<()> {
    let guard = open(setup, Role::Client).await?;
    let keys = Role::Client.keys();
    let mut frames = Vec::new();
    for text in texts {
        let one_sequence = NonZeroU64::MIN;
        let sequence = guard.issue(one_sequence).await?.first;
        let header = (sequence, setup.host.wall_now());
        let envelope = Envelope::sign(&keys, header, (TEXT, text.clone().into()), NETWORK, Crypto::Ed25519);
        frames.push(envelope.encode());
    }
    setup.record(&frames).await?;
    exchange(setup, &frames).await
}

/// Sends the frames one at a time, and prints the server's answer to each.
pub async fn exchange(setup: &Setup, frames: &[Bytes]) -> Result<()> {
    let mut connection = tcp::connect(setup.port).await?;
    let mut is_refused = false;
    for frame in frames {
        let answer = tcp::request(&mut connection, frame).await?;
        println!("{answer}");
        is_refused |= !answer.starts_with(ACCEPT);
    }
    fail_if_refused(is_refused)
}
