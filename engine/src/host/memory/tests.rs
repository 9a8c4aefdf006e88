//! Tests of the in-memory machine's timers and durability.

use super::{MemoryMachine, NS_PER_MS};
use crate::host::Host;
use crate::host::disk::{DiskErrorKind, DiskPath, FileHandle};
use crate::units::WallMs;
use bytes::Bytes;
use futures_util::FutureExt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Runs a disk operation, which completes immediately on this machine.
fn complete<T>(work: impl Future<Output = T>) -> T {
    work.now_or_never().expect("no operation waits")
}

#[test]
fn timers_fire_in_order_at_their_deadlines() {
    let machine = MemoryMachine::new();
    machine.set_wall(WallMs(5_000));
    let woken = Arc::new(Mutex::new(Vec::new()));
    for (name, sleep_ms) in [("late", 30), ("early", 10), ("also early", 10), ("never", 31)] {
        let host = machine.host();
        let woken = Arc::clone(&woken);
        let task = async move {
            host.sleep(Duration::from_millis(sleep_ms)).await;
            let monotonic_ms = host.monotonic_now().0 / NS_PER_MS;
            let wall_ms = host.wall_now().0;
            woken.lock().unwrap().push((name, monotonic_ms, wall_ms));
        };
        machine.host().spawn("sleeper", task).unwrap();
    }
    machine.pass(Duration::from_millis(30));
    // Each entry is (name, monotonic ms, wall ms). Timers with one deadline fire in order of creation.
    let expected = [("early", 10, 5_010), ("also early", 10, 5_010), ("late", 30, 5_030)];
    assert_eq!(*woken.lock().unwrap(), expected);
    machine.crash();
    assert!(!machine.pass_to_next(), "a crash cancels all timers");
}

/// A path in the directory `data`.
fn data_path(name: &str) -> DiskPath {
    DiskPath::new("data").join(name)
}

/// Creates a file in `data` and flushes its content, but not its name.
async fn create_and_flush(host: &Host, name: &str, text: &'static str) -> FileHandle {
    let file = host.create(&data_path(name)).await.unwrap();
    host.write(file, 0, Bytes::from_static(text.as_bytes())).await.unwrap();
    host.flush(file).await.unwrap();
    file
}

/// A machine with two durable files and three changes that are not durable:
///
/// | File in `data` | Durable content | Change |
/// |---|---|---|
/// | `appended` | "flushed" | " and more" is appended without a flush |
/// | `created` | None | It is created without a directory flush |
/// | `replaced` | "old" | A file with "new" is renamed over it without a directory flush |
fn machine_with_unflushed_changes() -> Arc<MemoryMachine> {
    let machine = MemoryMachine::new();
    let host = machine.host();
    let directory = DiskPath::new("data");
    complete(async {
        host.create_directory(&directory).await.unwrap();
        host.flush_directory(&DiskPath::root()).await.unwrap();
        let appended = create_and_flush(&host, "appended", "flushed").await;
        create_and_flush(&host, "replaced", "old").await;
        host.flush_directory(&directory).await.unwrap();

        host.write(appended, "flushed".len() as u64, Bytes::from_static(b" and more")).await.unwrap();
        create_and_flush(&host, "created", "flushed, but its name was not").await;
        create_and_flush(&host, "temporary", "new").await;
        host.rename(&data_path("temporary"), &data_path("replaced")).await.unwrap();
    });
    machine
}

#[test]
fn a_crash_loses_no_unflushed_change() {
    let machine = machine_with_unflushed_changes();
    machine.crash();
    assert_eq!(machine.content(&data_path("appended")).unwrap(), "flushed and more");
    assert_eq!(machine.content(&data_path("replaced")).unwrap(), "new");
}

#[test]
fn a_power_failure_loses_unflushed_changes_even_of_an_earlier_boot() {
    let machine = machine_with_unflushed_changes();
    machine.crash();
    machine.lose_power();
    assert_eq!(machine.content(&data_path("appended")).unwrap(), "flushed");
    assert_eq!(machine.content(&data_path("replaced")).unwrap(), "old");
    assert_eq!(machine.files(&DiskPath::new("data")), ["appended", "replaced"]);
}

#[test]
fn closing_the_lock_of_a_removed_directory_keeps_the_lock_of_its_successor() {
    let machine = MemoryMachine::new();
    let host = machine.host();
    let directory = DiskPath::root().join("store");
    complete(host.create_directory(&directory)).unwrap();
    let old_lock = complete(host.lock_directory(&directory)).unwrap();
    complete(host.remove_directory(&directory)).unwrap();
    complete(host.create_directory(&directory)).unwrap();
    let new_lock = complete(host.lock_directory(&directory)).unwrap();

    host.close(old_lock);
    assert_eq!(complete(host.lock_directory(&directory)).unwrap_err().kind, DiskErrorKind::Locked);
    host.close(new_lock);
    complete(host.lock_directory(&directory)).unwrap();
}

#[test]
fn a_directory_cannot_replace_a_file() {
    let host = MemoryMachine::new().host();
    complete(host.create_directory(&DiskPath::new("data"))).unwrap();
    complete(host.create(&data_path("file"))).unwrap();
    let error = complete(host.create_directory(&data_path("file"))).unwrap_err();
    assert_eq!(error.kind, DiskErrorKind::AlreadyExists);
}
