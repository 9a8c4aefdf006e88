//! Tests of streams on real files, across restarts.

use super::*;
use crate::host::Machine;
use crate::host::native::NativeMachine;
use crate::streams::payload::Payload;
use crate::streams::transaction::DEFAULT_LIFETIME_MS;
use crate::streams::verify::Verifier;

struct NativeNode {
    /// The machine that `streams` runs on.
    machine: Arc<NativeMachine>,
    streams: Streams,
}

/// Opens the store in `directory`.
async fn start(directory: &tempfile::TempDir) -> NativeNode {
    let machine = NativeMachine::new(directory.path()).unwrap();
    let config = fixtures::config(Bugs::NONE);
    // The previous writer releases the lock shortly after its streams are dropped, so retry.
    for _ in 0..1_000 {
        match Streams::open(&machine.host(), store_root(), config).await {
            Ok(streams) => return NativeNode { machine, streams },
            Err(OpenError::Store(store::OpenError::Locked { .. })) => tokio::task::yield_now().await,
            Err(error) => panic!("{error}"),
        }
    }
    panic!("the directory stayed locked");
}

impl NativeNode {
    /// Signs, verifies and admits a transaction at `now`.
    fn admit(&self, origin: &Signer, sequence: u64, content: u8, now: WallMs) -> Admitting {
        let destination = receiver().account();
        let class = Class::Application;
        let transaction =
            fixtures::sign(origin, destination, class, sequence, content, (now, DEFAULT_LIFETIME_MS));
        // Alice signs as the last hop, regardless of the origin.
        let payload = Payload::sign(transaction, &signer_of(ALICE), fixtures::NETWORK, fixtures::CRYPTO);
        let mut verifier = Verifier::new(fixtures::NETWORK, fixtures::CRYPTO, Bugs::NONE);
        // The transaction uses no connection, so its stream is charged to the node's own share.
        let arrival = Arrival { introducer: Introducer::Own, link: None, witness: &receiver() };
        self.streams.admit(&verifier.verify(payload, now).unwrap(), arrival)
    }

    /// Reserves one sequence of an outgoing stream.
    async fn next_sequence(&self) -> u64 {
        let one_sequence = NonZeroU64::MIN;
        let reserving = self.streams.reserve(&signer_of(ALICE), REMOTE_NODE, Class::E2e, one_sequence);
        reserving.await.unwrap().first.0
    }
}

#[tokio::test]
async fn a_restart_over_real_files_keeps_windows_and_resumes_after_the_lease() {
    let directory = tempfile::tempdir().unwrap();
    let node = start(&directory).await;
    for sequence in 0..5 {
        assert_eq!(node.next_sequence().await, sequence);
    }
    let alice = signer_of(ALICE);
    let now = node.machine.wall_now();
    assert_eq!(outcome_id(node.admit(&alice, 10, CONTENT, now).await), "first");
    assert_eq!(outcome_id(node.admit(&alice, 11, CONTENT, now).await), "advance");
    let digest = node.streams.state_digest();
    drop(node);

    let node = start(&directory).await;
    assert_eq!(node.streams.state_digest(), digest);
    assert_eq!(node.next_sequence().await, 64, "the first lease covered 0 to 63");
    for (sequence, content, verdict) in
        [(10, CONTENT, "replay"), (11, OTHER_CONTENT, "fork"), (12, CONTENT, "advance")]
    {
        assert_eq!(outcome_id(node.admit(&alice, sequence, content, now).await), verdict);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_admissions_of_64_origins_each_write_a_record_file() {
    let directory = tempfile::tempdir().unwrap();
    let node = start(&directory).await;
    let now = node.machine.wall_now();
    let admissions: Vec<_> =
        (0..64u8).map(|origin| node.admit(&signer_of(origin), 1, CONTENT, now)).collect();
    for admitting in admissions {
        assert_eq!(outcome_id(admitting.await), "first");
    }
    let entries = std::fs::read_dir(directory.path().join(store_root().as_str())).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name());
    // Only record files have names of this length, so markers are not counted.
    let records = names.filter(|name| name.len() == RECORD_NAME_LENGTH).count();
    assert_eq!(records, 64);
    node.machine.shutdown();
    let counters = node.streams.counters();
    assert_eq!(counters.persistence_failure, 0);
}
