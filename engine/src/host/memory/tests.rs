//! Tests of the in-memory machine's timers and durability. `pass` and `pass_to_next` advance its clocks.

use super::*;
use futures_util::FutureExt;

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

#[test]
fn a_power_failure_loses_unflushed_changes_and_a_crash_loses_none() {
    let machine = MemoryMachine::new();
    let host = machine.host();
    let directory = DiskPath::new("data");
    let [kept, unflushed_name, replaced] = ["kept", "unnamed", "replaced"].map(|name| directory.join(name));
    let write_and_flush = |path: &DiskPath, text: &'static str| {
        complete(async {
            let file = host.create(path).await.unwrap();
            host.write(file, 0, Bytes::from_static(text.as_bytes())).await.unwrap();
            host.flush(file).await.unwrap();
            file
        })
    };

    // Create two files whose contents and names are durable.
    complete(host.create_directory(&directory)).unwrap();
    complete(host.flush_directory(&DiskPath::root())).unwrap();
    let file = write_and_flush(&kept, "flushed");
    write_and_flush(&replaced, "old");
    complete(host.flush_directory(&directory)).unwrap();

    // Append without flushing the file. Then create a file and replace one, without flushing the directory.
    let end = "flushed".len() as u64;
    complete(host.write(file, end, Bytes::from_static(b" and more"))).unwrap();
    write_and_flush(&unflushed_name, "flushed, but its name was not");
    write_and_flush(&directory.join("new"), "new");
    complete(host.rename(&directory.join("new"), &replaced)).unwrap();

    let content =
        |path: &DiskPath| machine.content(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    machine.crash();
    assert_eq!([content(&kept).unwrap(), content(&replaced).unwrap()], ["flushed and more", "new"]);
    machine.lose_power();
    assert_eq!([content(&kept).unwrap(), content(&replaced).unwrap()], ["flushed", "old"]);
    assert_eq!(machine.files(&directory), ["kept", "replaced"]);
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
