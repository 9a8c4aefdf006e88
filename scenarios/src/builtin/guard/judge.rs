//! `groundhog judge guard`: runs the log of a real node through the guard engine.

use crate::judge::{Answer, Answering, Divergence, Judge, Opening};
use groundhog_engine::guard::limits::Limits;
use groundhog_engine::guard::record::peer_key;
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::{self, GuardConfig, Issued, Message};
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::store::name::{record_name, record_path};
use groundhog_engine::units::{Sequence, WallMs};
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::num::NonZeroU64;
use std::sync::Arc;

/// The engine's guard for one node of the log, and the in-memory machine that it runs on.
pub struct Guard {
    guard: guard::Guard,
    machine: Arc<MemoryMachine>,
}

/// An action in the log.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// A validly signed message arrives.
    Receive {
        /// The sender, in any notation.
        from: String,
        /// The sender's sequence number.
        sequence: u64,
        /// When it was signed, by the sender's clock.
        stamp_ms: u64,
        /// The kind of counter that the sender's connection announces, if the network negotiates it.
        regime: Option<Shown>,
    },
    /// The node signs messages.
    Send {
        /// The number of messages.
        count: NonZeroU64,
    },
    /// A peer's record is damaged. The node notices at its next start.
    Corrupt {
        /// The peer.
        from: String,
    },
    /// Silent peers are forgotten. A real node does this once a minute.
    Cleanup {},
    /// The next flush fails.
    FailFlush {},
}

fn store_directory() -> DiskPath {
    DiskPath::new("guard")
}

/// Parses `name` as an account id (DID). Any other name is hashed, and the last 20 bytes become its id.
fn account_id(name: &str) -> Did {
    Did::parse(name).unwrap_or_else(|| {
        let digest = Sha256::digest(name);
        Did(digest[12..].try_into().expect("20 of 32 bytes"))
    })
}

/// The answer for a call that the guard refuses. It does not use [`Answer::refused`], because the guard's
/// logs spell this verdict `reject`.
fn rejected(reason: &'static str) -> Answer {
    Answer::new("reject").with("reason", reason)
}

impl Judge for Guard {
    type Line = Line;
    type Config = Limits;
    const ORIGIN: &'static str = "from";
    const VERDICTS: &'static [&'static str] = &[
        "replay",
        "floor",
        "stale",
        "future",
        "forgotten",
        "own",
        "invalid-signature",
        "quarantined",
        "unsupported",
        "unproven",
        "full",
        "not-durable",
        "issued",
        "exhausted",
        "unreadable",
        "no-record",
    ];
    const AFTER_UNLOGGED_ADMISSION: &'static [Divergence] = &[
        Divergence { engine: &["accept"], node: &["floor", "replay", "reject"], needs_old_message: true },
        // The engine has accepted an earlier copy that the node refused.
        Divergence { engine: &["replay"], node: &["floor"], needs_old_message: true },
    ];

    fn open(machine: &Arc<MemoryMachine>, name: &str, limits: &Limits) -> Opening<Self> {
        let machine = Arc::clone(machine);
        let config = GuardConfig { limits: *limits, ..GuardConfig::new(NetworkId(0), account_id(name)) };
        Box::pin(async move {
            let guard = guard::Guard::open(&machine.host(), store_directory(), config).await;
            Ok(Self { guard: guard.map_err(|error| error.to_string())?, machine })
        })
    }

    fn judge(&mut self, line: Line) -> Answering {
        let guard = self.guard.clone();
        match line {
            Line::Receive { from, sequence, stamp_ms, regime } => Box::pin(async move {
                let sequence = Sequence(sequence);
                let stamped = WallMs(stamp_ms);
                let message = Message { from: account_id(&from), sequence, stamped, shown: regime };
                match guard.judge(message).await {
                    Ok(_) => Answer::new("accept"),
                    Err(error) => rejected(error.reason.id()).with("scored", error.violation.is_some()),
                }
            }),
            Line::Send { count } => Box::pin(async move {
                match guard.issue(count).await {
                    Ok(Issued { first, last }) => {
                        Answer::new("issued").with("first", first.0).with("last", last.0)
                    }
                    Err(error) => rejected(error.id()),
                }
            }),
            Line::Cleanup {} => Box::pin(async move {
                guard.clean_up().await.map_or_else(|_| rejected("not-durable"), |()| Answer::done())
            }),
            Line::Corrupt { from } => {
                let path = record_path(&store_directory(), record_name(&peer_key(&account_id(&from))));
                if self.machine.content(&path).is_none() {
                    return Answer::refused("no-record").into_ready();
                }
                self.machine.put(&path, Some("damaged".into()));
                Answer::done().into_ready()
            }
            Line::FailFlush {} => {
                self.machine.fail("flush", "", DiskErrorKind::Io);
                Answer::done().into_ready()
            }
        }
    }
}
