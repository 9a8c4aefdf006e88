//! The receiving node of `groundhog bench admissions`, and the transactions that are sent to it.
//!
//! Signatures use a keyed hash unless their verification is measured.

use crate::error::Result;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair, sha256};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::slots::SlotLease;
use groundhog_engine::streams::transaction::{Draft, LIFETIME_MAX_MS, Transaction, TransactionId};
use groundhog_engine::streams::verify::{Verified, Verifier, VerifyError};
use groundhog_engine::streams::{Admitting, Arrival, Introducer, Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

pub const NETWORK: NetworkId = NetworkId(1);

pub const CRYPTO: Crypto = Crypto::KeyedHash;

/// The size of a transaction's data, whose first byte is the message kind.
const DATA_BYTES: usize = 64;

/// A signer for account number `account`. An account delegates signing to another key, which the number
/// `delegatee` selects. The keys are the same in every run.
pub fn signer(account: u64, delegatee: u64, crypto: Crypto) -> Signer {
    let derive_key = |key_index: u64| {
        let seed = [account, key_index].map(u64::to_be_bytes).concat();
        KeyPair::from_seed(&sha256(&[b"groundhog bench", &seed]))
    };
    // Index 0 is the account's own key, so the delegated keys start at 1.
    let account_key = derive_key(0);
    let delegatee_key = derive_key(1 + delegatee);
    let always_valid = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&account_key, *delegatee_key.public(), always_valid, NETWORK, crypto);
    Signer::new(delegatee_key, delegation)
}

/// The receiving node's account, which differs from every origin's.
pub static NODE: LazyLock<Arc<Signer>> = LazyLock::new(|| Arc::new(signer(u64::MAX, 0, CRYPTO)));

/// The account of the peer that delivers transactions to the node.
pub static PEER: LazyLock<Signer> = LazyLock::new(|| signer(u64::MAX - 1, 0, CRYPTO));

static ED25519_PEER: LazyLock<Signer> = LazyLock::new(|| signer(u64::MAX - 1, 0, Crypto::Ed25519));

/// Signs a transaction to the node, and wraps it in a payload from the peer.
pub fn sign_payload(
    origin: &Signer,
    class: Class,
    sequence: Sequence,
    id: u128,
    now: WallMs,
    crypto: Crypto,
) -> Payload {
    let mut data = [0; DATA_BYTES];
    data[0] = MessageKind::plain(class) as u8;
    let draft = Draft {
        destination: NODE.account(),
        id: TransactionId(id.to_be_bytes()),
        sequence,
        reply_via: None,
        data: &data,
        issued: now,
        lifetime_ms: LIFETIME_MAX_MS,
    };
    let transaction = Transaction::sign(&draft, origin, NETWORK, crypto);
    let peer = if crypto == Crypto::Ed25519 { &ED25519_PEER } else { &PEER };
    Payload::sign(transaction.expect("a plain message within its limits"), peer, NETWORK, crypto)
}

/// Signs the message with this `number` in a round-robin of `senders` senders, for a guard.
pub fn sign_envelope(number: u64, senders: u64, now: WallMs, crypto: Crypto) -> Envelope {
    let key = KeyPair::from_seed(&sha256(&[b"groundhog bench", &(number % senders).to_be_bytes()]));
    let sequence = Sequence(1 + number / senders);
    Envelope::sign(&key, (sequence, now), (0, vec![0; DATA_BYTES].into()), NETWORK, crypto)
}

pub fn verify(payload: Payload, bugs: Bugs, now: WallMs) -> Result<Verified, VerifyError> {
    Verifier::new(NETWORK, CRYPTO, bugs).verify(payload, now)
}

/// Opens the node's store in a directory of a real or simulated host.
pub async fn open_streams(host: &Host, directory: &DiskPath, bugs: Bugs, crypto: Crypto) -> Result<Streams> {
    // Disable quotas, because one origin sends more here than any quota allows.
    let config = StreamsConfig { bugs, crypto, quota: None, ..StreamsConfig::new(NETWORK, NODE.account()) };
    Ok(Streams::open(host, directory.join("store"), config).await?)
}

/// A streams engine with open connections to the peer.
pub struct Node {
    pub streams: Streams,
    pub host: Host,
    /// One connection per slot, used in turn because each slot limits its number of streams.
    connections: Vec<SlotLease>,
    next_connection: AtomicUsize,
}

impl Node {
    /// Opens or creates the store in `directory`. `on_commit` receives its commit events.
    pub async fn open(directory: &Path, bugs: Bugs, on_commit: fn(CommitEvent<'_>)) -> Result<Self> {
        let machine = NativeMachine::new(directory)?;
        machine.watch.get_or_init(|| on_commit);
        let host = machine.host();
        let streams = open_streams(&host, &DiskPath::root(), bugs, CRYPTO).await?;
        // Connect until no slot is free.
        let connections = std::iter::from_fn(|| streams.connected(PEER.account()).ok()).collect();
        Ok(Self { streams, host, connections, next_connection: AtomicUsize::new(0) })
    }

    /// Starts to admit a transaction over the next connection.
    pub fn admit(&self, verified: &Verified) -> Admitting {
        let turn = self.next_connection.fetch_add(1, Ordering::Relaxed);
        let connection = &self.connections[turn % self.connections.len()];
        let introducer = Introducer::Slot(connection.slot());
        let link = Some(&**connection.link());
        self.streams.admit(verified, Arrival { introducer, link, witness: &NODE })
    }
}
