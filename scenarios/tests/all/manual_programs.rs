//! The Rust blocks of the manual, each with the values that it leaves to its reader.

#![allow(dead_code, reason = "they only have to compile")]

use bytes::Bytes;
use groundhog_engine::host::{Host, disk::DiskPath};
use groundhog_engine::identity::delegation::Signer;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::receipts::Device;
use groundhog_engine::registry::Certificate;
use groundhog_sim::metrics::Gauge;
use groundhog_sim::program::{Abilities, Forge, prelude::*};
use groundhog_sim::protection::Limit;
use std::future::Ready;
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::Arc;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

#[rustfmt::skip]
fn host(directory: &Path) -> Result<(Host, DiskPath)> {
    use groundhog_engine::host::{disk::DiskPath, native::NativeMachine};

    let host = NativeMachine::new(directory)?.host();
    Ok((host, DiskPath::root()))
}

#[rustfmt::skip]
async fn guard(host: Host, keys: KeyPair, network_id: NetworkId, [account, peer]: [Did; 2], kind: u8, payload: Bytes) -> Result {
    use groundhog_engine::guard::{Connection, Guard, GuardConfig, JournalOptions, envelope::Envelope};
    use groundhog_engine::identity::signing::Crypto;

    let mut config = GuardConfig::new(network_id, account);
    config.limits.max_peers = 10_000;
    let guard = Guard::open_journal(&host, DiskPath::new("guard"), config, JournalOptions::default()).await?;

    let sequence = guard.issue(NonZeroU64::MIN).await?.first;
    let frame = Envelope::sign(&keys, (sequence, host.wall_now()), (kind, payload), network_id, Crypto::Ed25519).encode();

    let envelope = Envelope::decode(&frame)?;
    guard.receive(&envelope, Connection { peer, shown: None }).await?;
    Ok(())
}

type Step<T> = Ready<std::io::Result<T>>;

#[rustfmt::skip]
async fn registry(host: Host, digest: [u8; 32], expires_at_s: u32, authenticate: Step<Option<Certificate>>, handle: Step<()>) -> Result {
    use groundhog_engine::registry::{Message, MessageId, Registry, RegistryConfig};

    let registry = Registry::new(&host, RegistryConfig::default());
    registry.submit(Message { id: MessageId(digest), expires_at_s }, authenticate, handle).await?;
    Ok(())
}

#[rustfmt::skip]
async fn receipts(host: Host, device: Arc<dyn Device>, peer: Did, [frame, body]: [Bytes; 2], id: [u8; 16], jitter: [u16; 2]) -> Result {
    use groundhog_engine::receipts::{Jitter, Kind, Message, MessageId, Receipts, ReceiptsConfig, Sender};

    let receipts = Receipts::new(&host, device, ReceiptsConfig::default());
    receipts.receive(Sender::Bound(peer), &frame)?;
    receipts.send(peer, Message { kind: Kind::Ordinary, id: MessageId(id), body }, Jitter(jitter)).await?;
    Ok(())
}

#[rustfmt::skip]
async fn streams(host: Host, network_id: NetworkId, signer: Arc<Signer>) -> Result {
    use groundhog_engine::streams::{Streams, StreamsConfig, node::Node};

    let config = StreamsConfig::new(network_id, signer.account());
    let streams = Streams::open(&host, DiskPath::new("store"), config).await?;
    let node = Node::new(streams, move || Arc::clone(&signer));
    drop(node);
    Ok(())
}

groundhog_sim::section! {
    /// A table.
    TABLE TableKeys table {
        /// Its size.
        rows = 1, 1..=100;
    }
}

const ROWS: Gauge = Gauge::new("rows", "rows", "rows");

#[expect(non_upper_case_globals, reason = "it stands for a function")]
const forge: Forge = |_, _| unimplemented!();

struct Table;

#[rustfmt::skip]
impl Program for Table {
    const ID: &'static str = "table";

    fn live(&self, _: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }

    fn abilities(&self) -> Abilities {
        Abilities::new().authenticates(forge).retries().number_bits(32).expected_refusals(&["spent"])
    }

    fn limits(&self) -> Vec<Limit> {
        vec![Limit::new(&TABLE.rows).measured_by(ROWS).refuses("no-row").filled_by_messages()]
    }
}

mod nonces {
    pub use crate::sim_test::tutorial::NonceFiles;
}

#[rustfmt::skip]
mod command {
    use super::nonces;
    use groundhog_scenarios::{Own, main_with};
    use groundhog_sim::program::protected;

    fn main() -> std::process::ExitCode {
        main_with(Own {
            protections: vec![protected(nonces::NonceFiles { fsync: true })],
            scenarios: &[("sim-test", include_str!("../../src/sim_test/default.toml"))],
            corpus: &[],
        })
    }
}

/// The example of `main_with` differs only in the paths of its two files.
#[test]
fn every_rust_block_for_users_is_compiled() {
    let words = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
    let compiled = words(concat!(include_str!("manual_programs.rs"), include_str!("sim_test/tutorial.rs")));
    let pages = crate::manual::user_pages().concat();
    let blocks = Vec::from_iter(pages.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()));
    assert!(!blocks.is_empty());
    for block in blocks {
        let block = block.trim_start_matches("#[path = \"../tests/nonces.rs\"]\nmod nonces;");
        let block = block.replace("sim-test.toml", "../../src/sim_test/default.toml");
        assert!(compiled.contains(&words(&block)), "no test compiles\n{block}");
    }
}
