//! Tests of the in-memory machine's timers and durability.

use super::*;
use futures_util::FutureExt;

/// Runs a disk operation, which completes immediately on this machine.
fn now<T>(work: impl Future<Output = T>) -> T {
    work.now_or_never().expect("no operation waits")
}

#[test]
fn timers_fire_in_order_at_their_deadlines() {
    let machine = MemoryMachine::new();
    machine.set_wall(WallMs(5_000));
    let woken = Arc::new(Mutex::new(Vec::new()));
    for (name, ms) in [("late", 30), ("early", 10), ("also early", 10), ("never", 31)] {
        let (host, woken) = (machine.host(), Arc::clone(&woken));
        let task = async move {
            host.sleep(Duration::from_millis(ms)).await;
            woken.lock().unwrap().push((name, host.monotonic_now().0 / 1_000_000, host.wall_now().0));
        };
        machine.host().spawn("sleeper", task).unwrap();
    }
    machine.pass(Duration::from_millis(30));
    let expected = [("early", 10, 5_010), ("also early", 10, 5_010), ("late", 30, 5_030)];
    assert_eq!(*woken.lock().unwrap(), expected);
    machine.crash();
    assert!(!machine.pass_to_next(), "a crash cancels all timers");
}

#[test]
fn a_power_failure_loses_unflushed_changes_and_a_crash_loses_none() {
    let machine = MemoryMachine::new();
    let (host, directory) = (machine.host(), DiskPath::new("data"));
    let [kept, unnamed, replaced] = ["kept", "unnamed", "replaced"].map(|name| directory.join(name));
    let write = |path: &DiskPath, text: &'static str, is_flushed: bool| {
        now(async {
            let file = host.create(path).await.unwrap();
            host.write(file, 0, Bytes::from_static(text.as_bytes())).await.unwrap();
            if is_flushed {
                host.flush(file).await.unwrap();
            }
            file
        })
    };
    now(host.create_directory(&directory)).unwrap();
    now(host.flush_directory(&DiskPath::root())).unwrap();
    let file = write(&kept, "flushed", true);
    write(&replaced, "old", true);
    now(host.flush_directory(&directory)).unwrap();
    now(host.write(file, 7, Bytes::from_static(b" and more"))).unwrap();
    write(&unnamed, "flushed, but its name was not", true);
    write(&directory.join("new"), "new", true);
    now(host.rename(&directory.join("new"), &replaced)).unwrap();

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
    now(host.create_directory(&directory)).unwrap();
    let old = now(host.lock_directory(&directory)).unwrap();
    now(host.remove_directory(&directory)).unwrap();
    now(host.create_directory(&directory)).unwrap();
    let new = now(host.lock_directory(&directory)).unwrap();

    host.close(old);
    assert_eq!(now(host.lock_directory(&directory)).unwrap_err().kind, DiskErrorKind::Locked);
    host.close(new);
    now(host.lock_directory(&directory)).unwrap();
}
