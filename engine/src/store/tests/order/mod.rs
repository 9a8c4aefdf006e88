//! Helpers for the tests of the order of disk operations, on which crash safety depends.
//!
//! The tests run a store on a `TestMachine`, which logs each disk operation and can make one fail. In the
//! log, `a` is the record with key "a", `a.2.tmp` is its temporary file in batch 2, and `a.p` is its marker.
//! `root` is the store's directory, `data` is its parent, and a rename shows its destination.

mod batches;
#[cfg(feature = "bugs")]
mod injected_bugs;
mod opening;
mod upgrade;

use crate::bugs::Bugs;
use crate::host::observe::BatchNumber;
use crate::host::test_machine::TestMachine;
use crate::store::name::record_name;
use crate::store::tests::{concerns_note, put, root};
use crate::store::{FileStore, Put, Removal, Scan, StoreConfig};
use std::sync::Arc;

const ROOT: &str = "data/transaction-replay";

/// Makes `TestMachine::fail` match every path.
const ANY_PATH: &str = "";

async fn open(machine: &Arc<TestMachine>, bugs: Bugs) -> (FileStore, Scan) {
    let config = StoreConfig { bugs, ..StoreConfig::default() };
    FileStore::open(&machine.host(), root(), config).await.expect("the store opens")
}

/// Drains the machine's log, and replaces the hashed file name of each of `keys` with the key. Omits
/// the note.
fn take_log_by_key(machine: &TestMachine, keys: &[&str]) -> Vec<String> {
    let mut lines = machine.take_disk_log();
    lines.retain(|line| !concerns_note(line));
    for line in &mut lines {
        *line = line.replace(&format!("{ROOT}/"), "").replace(ROOT, "root");
        for key in keys {
            *line = line.replace(&record_name(key).to_string(), key);
        }
    }
    lines
}

async fn write_and_finish(store: &mut FileStore, batch: BatchNumber, puts: &[Put], removals: &[Removal]) {
    store.write_batch(batch, puts, removals).await.expect("durable");
    store.finish_batch().await;
}

/// A store that holds `a` and `b`, both of batch 1, and an empty log.
async fn store_with_a_and_b(bugs: Bugs) -> (Arc<TestMachine>, FileStore) {
    let machine = TestMachine::new();
    let (mut store, _) = open(&machine, bugs).await;
    write_and_finish(&mut store, BatchNumber(1), &[put("a", b"one"), put("b", b"two")], &[]).await;
    machine.take_disk_log();
    (machine, store)
}
