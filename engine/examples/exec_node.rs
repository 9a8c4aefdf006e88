//! A real node for `groundhog exec`, which tests the system calls of `NativeMachine`.
//!
//! Usage: `exec_node streams|guard-files|guard-journal`. It keeps its store below `node/`.
//!
//! It fails with `stores.bit_rot`, because it does not declare the refusals that follow damage, and with
//! `stores.put_backs`, because a restored backup forgets messages.

use groundhog_engine::bugs::Bugs;
use groundhog_engine::guard::{Guard, GuardConfig, JournalOptions, Message};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::streams::{Arrival, Introducer, Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use serde::Deserialize;
use serde_json::json;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::Builder;
use tokio::task::spawn_blocking;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const USAGE: &str = "usage: exec_node streams|guard-files|guard-journal";
const NETWORK: NetworkId = NetworkId(1);

/// This node signs each packet for its sender, so real signatures would test nothing.
const CRYPTO: Crypto = Crypto::KeyedHash;

/// Each of these rightly refuses a new packet. A quarantine is not among them, because it follows a damaged
/// record, which is what a missing fsync leaves.
const EXPECTED_REFUSALS: [&str; 2] = ["floor", "stale"];

#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "lowercase")]
enum Request {
    Open { node: u16 },
    Packet(Packet),
}

#[derive(Deserialize)]
struct Packet {
    from: u16,
    to: u16,
    number: u64,
    stamp_ms: u64,
}

/// Derives a node's keys from its number, so they are no secret.
fn signer(node: u16) -> Signer {
    let mut seed = [0; 32];
    seed[..2].copy_from_slice(&node.to_le_bytes());
    let account = KeyPair::from_seed(&seed);
    seed[2] = 1;
    let delegatee = KeyPair::from_seed(&seed);
    let validity = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&account, *delegatee.public(), validity, NETWORK, CRYPTO);
    Signer::new(delegatee, delegation)
}

enum Protection {
    Streams(Streams),
    Guard(Guard),
}

impl Protection {
    async fn open(kind: &str, host: &Host, node: u16) -> Result<Self> {
        let root = DiskPath::new("store");
        let account = signer(node).account();
        let streams_config =
            StreamsConfig { crypto: CRYPTO, quota: None, ..StreamsConfig::new(NETWORK, account) };
        let guard_config = GuardConfig::new(NETWORK, account);
        Ok(match kind {
            "streams" => Self::Streams(Streams::open(host, root, streams_config).await?),
            "guard-files" => Self::Guard(Guard::open(host, root, guard_config).await?),
            _ => Self::Guard(Guard::open_journal(host, root, guard_config, JournalOptions::default()).await?),
        })
    }

    /// The reason why the packet is refused, if it is.
    async fn refusal(&self, host: &Host, packet: &Packet) -> Result<Option<&'static str>> {
        let sender = signer(packet.from);
        let sequence = Sequence(packet.number);
        let stamped = WallMs(packet.stamp_ms);
        match self {
            Self::Guard(guard) => {
                let message = Message { from: sender.account(), sequence, stamped, shown: None };
                Ok(guard.judge(message).await.err().map(|refused| refused.reason.id()))
            }
            Self::Streams(streams) => {
                let receiver = Arc::new(signer(packet.to));
                let draft = Draft {
                    destination: receiver.account(),
                    id: TransactionId(u128::from(packet.number).to_be_bytes()),
                    sequence,
                    reply_via: None,
                    data: &[MessageKind::Custom as u8],
                    issued: stamped,
                    lifetime_ms: DEFAULT_LIFETIME_MS,
                };
                let transaction = Transaction::sign(&draft, &sender, NETWORK, CRYPTO)?;
                let payload = Payload::sign(transaction, &sender, NETWORK, CRYPTO);
                let verified =
                    match Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, host.wall_now()) {
                        Ok(verified) => verified,
                        Err(invalid) => return Ok(Some(invalid.id())),
                    };
                let arrival = Arrival { introducer: Introducer::Own, link: None, witness: &receiver };
                Ok(streams.admit(&verified, arrival).await.err().map(|error| error.id()))
            }
        }
    }
}

fn main() -> Result<()> {
    // Several threads would write a batch's files in an order that no seed can reproduce.
    let runtime = Builder::new_current_thread().max_blocking_threads(1).enable_time().build()?;
    runtime.block_on(serve())
}

async fn serve() -> Result<()> {
    let kind = std::env::args().nth(1).ok_or(USAGE)?;
    if !["streams", "guard-files", "guard-journal"].contains(&kind.as_str()) {
        return Err(USAGE.into());
    }
    let host = NativeMachine::new(Path::new("node"))?.host();
    let mut protection = None;
    for line in std::io::stdin().lines() {
        let answer = match serde_json::from_str(&line?)? {
            Request::Open { node } => {
                let opened = Protection::open(&kind, &host, node).await;
                protection = opened.inspect_err(|error| eprintln!("{error}")).ok();
                json!({ "ready": protection.is_some(), "expected_refusals": EXPECTED_REFUSALS })
            }
            Request::Packet(packet) => {
                let protection = protection.as_ref().ok_or("a packet arrived before the store was open")?;
                match protection.refusal(&host, &packet).await? {
                    None => json!({ "verdict": "accept" }),
                    Some(reason) => json!({ "verdict": "refuse", "reason": reason }),
                }
            }
        };
        // On the disk's thread, the answer cannot race with a marker that is written in the background.
        spawn_blocking(move || println!("{answer}")).await?;
    }
    Ok(())
}
