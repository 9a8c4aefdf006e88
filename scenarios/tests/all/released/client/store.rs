//! The lock of a store on the real disk.

use super::Results;
use groundhog_engine::guard::{Guard, GuardConfig};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::{Did, NetworkId};
use std::fs::{self, File};
use std::path::Path;

const STORE: &str = "store";

/// Each call has its own machine, as another process would.
async fn open(base: &Path) -> Option<Guard> {
    let host = NativeMachine::new(base).unwrap().host();
    Guard::open(&host, DiskPath::new(STORE), GuardConfig::new(NetworkId(1), Did([0; 20]))).await.ok()
}

fn describe(guard: &Option<Guard>) -> String {
    if guard.is_some() { "opens" } else { "fails" }.to_owned()
}

/// Returns the results of an owner, of a second one, and of a third after the lock file was deleted.
async fn compete(has_reader: bool) -> [String; 3] {
    let base = tempfile::tempdir().unwrap();
    let store = base.path().join(STORE);
    fs::create_dir(&store).unwrap();
    let reader = File::open(&store).unwrap();
    if has_reader {
        // This is what `flock -s STORE program` does.
        reader.lock_shared().unwrap();
    }
    let owner = open(base.path()).await;
    let second = open(base.path()).await;
    fs::remove_file(store.join(".lock")).unwrap();
    let third = open(base.path()).await;
    [&owner, &second, &third].map(describe)
}

pub fn results() -> Results {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let cases = [
        "an owner",
        "a second owner",
        "a second owner without the lock file",
        "an owner under flock -s",
        "a second owner under flock -s",
        "a second owner under flock -s without the lock file",
    ];
    let outcomes = [false, true].map(|has_reader| runtime.block_on(compete(has_reader)));
    cases.into_iter().zip(outcomes.concat()).collect()
}
