//! Tests that a full receiver table uses at most 2 KiB of memory per stream. That includes the stream, its
//! window, its accounting, and the commit's and store's state for its record.

use futures_util::future::BoxFuture;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskPath, DiskRequest, FileHandle};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::{Host, Machine, Unscheduled, Work};
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::streams::key::{Class, Table};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::slots::{DEFAULT_SUCCESSORS, SlotLimits};
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::{Verified, Verifier};
use groundhog_engine::streams::{Arrival, Introducer, STREAM_CAPACITY, Streams, StreamsConfig};
use groundhog_engine::units::{MonotonicNs, Sequence, WallMs};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const NETWORK: NetworkId = NetworkId(1);
const CRYPTO: Crypto = Crypto::KeyedHash;
const NOW: WallMs = WallMs(1_700_000_000_000);

/// The streams that are admitted before the measurement starts, so that it excludes one-time allocations.
const WARM_UP_STREAMS: u64 = 64;

/// A machine whose disk discards all writes. Each read of its monotonic clock advances it by a second, so no
/// origin exceeds its quota.
#[derive(Default)]
struct NullDiskMachine {
    seconds: AtomicU64,
}

impl Machine for NullDiskMachine {
    fn wall_now(&self) -> WallMs {
        NOW
    }

    fn monotonic_now(&self) -> MonotonicNs {
        MonotonicNs(self.seconds.fetch_add(1, Ordering::Relaxed) * 1_000_000_000)
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        Box::pin(std::future::ready(()))
    }

    fn spawn(&self, _: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        drop(tokio::spawn(task));
        Ok(())
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let answer = match request {
            DiskRequest::Create { .. } | DiskRequest::LockDirectory { .. } => DiskAnswer::File(FileHandle(1)),
            DiskRequest::List { .. } => DiskAnswer::Entries(Vec::new()),
            _ => DiskAnswer::Done,
        };
        Box::pin(std::future::ready(Ok(answer)))
    }

    fn close(&self, _: FileHandle) {}

    fn charge(&self, _: Work) -> BoxFuture<'static, ()> {
        Box::pin(std::future::ready(()))
    }

    fn observe(&self, _: CommitEvent<'_>) {}

    fn report(&self, _: &dyn Reported) {}
}

/// A signer with a different account for each `number`. The account delegates to its own key, forever.
fn signer(number: u64) -> Signer {
    let mut seed = [0; 32];
    seed[..8].copy_from_slice(&number.to_le_bytes());
    let account = KeyPair::from_seed(&seed);
    let always = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&account, *account.public(), always, NETWORK, CRYPTO);
    Signer::new(account, delegation)
}

/// The first transaction of the origin with this index. Origins start at signer 1, after the receiver.
fn first_transaction(origin_index: u64, receiver: &Signer) -> Verified {
    let origin = signer(1 + origin_index);
    let draft = Draft {
        destination: receiver.account(),
        id: TransactionId([0; 16]),
        sequence: Sequence(u64::MAX / 2),
        reply_via: None,
        data: &[MessageKind::plain(Class::Application) as u8],
        issued: NOW,
        lifetime_ms: 600_000,
    };
    let transaction = Transaction::sign(&draft, &origin, NETWORK, CRYPTO).expect("within its limits");
    let payload = Payload::sign(transaction, &origin, NETWORK, CRYPTO);
    // Use a new verifier each time, so that its delegation cache is not measured.
    Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, NOW).expect("signed here and now")
}

/// Resident memory of this process in bytes.
fn resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("/proc is readable");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("the status has a VmRSS line");
    let kib: u64 = line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number");
    kib * 1_024
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn a_full_table_uses_at_most_two_kib_per_stream() {
    let host = Host::new(Arc::new(NullDiskMachine::default()));
    let receiver = Arc::new(signer(0));
    // Raise each connection slot's guaranteed share to the whole table, so that one connection can fill it.
    let slots =
        SlotLimits { floor: STREAM_CAPACITY as u32, ..SlotLimits::for_successors(DEFAULT_SUCCESSORS) };
    let config = StreamsConfig { crypto: CRYPTO, slots, ..StreamsConfig::new(NETWORK, receiver.account()) };
    let streams = Streams::open(&host, DiskPath::new("streams"), config).await.expect("the store opens");
    let connection = streams.connected(signer(1).account()).expect("a slot is free");
    // Each origin adds one stream. The receiver is also the witness that would sign evidence of a fork.
    let admit = async |origin| {
        let introducer = Introducer::Slot(connection.slot());
        let arrival = Arrival { introducer, link: Some(connection.link()), witness: &receiver };
        streams.admit(&first_transaction(origin, &receiver), arrival).await.expect("a first transaction")
    };
    for origin in 0..WARM_UP_STREAMS {
        admit(origin).await;
    }
    let resident_before = resident_bytes();
    for origin in WARM_UP_STREAMS..STREAM_CAPACITY as u64 {
        admit(origin).await;
    }
    let growth_bytes = resident_bytes().saturating_sub(resident_before);
    assert_eq!(streams.streams(Table::Receiver), STREAM_CAPACITY);
    let bytes_per_stream = growth_bytes / (STREAM_CAPACITY as u64 - WARM_UP_STREAMS);
    println!("{bytes_per_stream} bytes per retained stream");
    // The lower bound shows that the measurement works.
    assert!((1_024..=2_048).contains(&bytes_per_stream), "{bytes_per_stream} bytes per retained stream");
}
