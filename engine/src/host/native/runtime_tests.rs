//! Tests of runtimes that get no thread, are idle or have shut down, and of concurrent opens.

use super::NativeMachine;
use super::cancellation_tests::{message, open_guard};
use crate::host::Host;
use crate::host::disk::DiskPath;
use crate::store::{FileStore, StoreConfig};
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

fn host_on(runtime: &Runtime) -> (Host, TempDir) {
    // Real flushes would take most of the time.
    let directory = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
    let _context = runtime.enter();
    (NativeMachine::new(directory.path()).unwrap().host(), directory)
}

fn wait_until(condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        // The limit only keeps a failing test from hanging.
        assert!(start.elapsed() < Duration::from_mins(1));
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn an_open_fails_if_the_system_refuses_every_thread() {
    let runtime = Builder::new_current_thread().thread_stack_size(usize::MAX / 2).build().unwrap();
    let (host, _directory) = host_on(&runtime);
    let error = runtime.block_on(open_guard(&host, false)).unwrap_err();
    assert!(error.contains("get a thread"), "{error}");
}

#[test]
fn a_refused_thread_fails_only_its_batch() {
    static REFUSES: AtomicBool = AtomicBool::new(false);
    static THREADS: AtomicUsize = AtomicUsize::new(0);
    // Like a refusal by the system, this makes `spawn_blocking` panic after it has queued its job.
    let name_or_refuse = || {
        assert!(!REFUSES.load(SeqCst), "no thread");
        THREADS.fetch_add(1, SeqCst).to_string()
    };
    for is_journal in [false, true] {
        let runtime = Builder::new_current_thread()
            .thread_keep_alive(Duration::from_millis(1))
            .thread_name_fn(name_or_refuse)
            .on_thread_stop(|| _ = THREADS.fetch_sub(1, SeqCst))
            .build()
            .unwrap();
        let (host, directory) = host_on(&runtime);
        runtime.block_on(async {
            let guard = open_guard(&host, is_journal).await.unwrap();
            wait_until(|| THREADS.load(SeqCst) == 0);
            REFUSES.store(true, SeqCst);
            guard.judge(message(&host, 1)).await.unwrap_err();
            assert_eq!(guard.counters().failed_batches, 1);
            host.create_directory(&DiskPath::new("refused")).await.unwrap_err();
            REFUSES.store(false, SeqCst);
            guard.judge(message(&host, 1)).await.unwrap();
            drop(guard);
            let guard = open_guard(&host, is_journal).await.unwrap();
            assert_eq!(guard.judge(message(&host, 1)).await.unwrap_err().reason.id(), "floor");
        });
        assert!(!directory.path().join("refused").exists(), "a failed call has run later");
    }
}

#[test]
fn an_open_fails_after_the_runtime_has_shut_down() {
    let runtime = Builder::new_current_thread().build().unwrap();
    let (host, _directory) = host_on(&runtime);
    drop(runtime);
    assert!(matches!(open_guard(&host, false).now_or_never(), Some(Err(_))));
}

#[test]
fn a_dropped_engine_writes_its_last_batch_and_unlocks_while_its_runtime_is_idle() {
    for is_journal in [false, true] {
        let runtime = Builder::new_current_thread().build().unwrap();
        let (host, directory) = host_on(&runtime);
        let open = || runtime.block_on(open_guard(&host, is_journal)).unwrap();
        let is_unlocked = || {
            super::lock::exclusive(&directory.path().join("guard")).is_ok_and(|lock| lock.unlock().is_ok())
        };
        drop(open());
        assert!(is_unlocked());

        let guard = open();
        assert!(guard.judge(message(&host, 1)).now_or_never().is_none());
        drop(guard);
        wait_until(is_unlocked);
        assert_eq!(runtime.block_on(open().judge(message(&host, 1))).unwrap_err().reason.id(), "floor");
    }
}

#[test]
fn stores_with_common_ancestors_can_be_created_concurrently() {
    let runtime = Builder::new_current_thread().build().unwrap();
    for _ in 0..100 {
        let (host, _directory) = host_on(&runtime);
        let open = async |number: u32| {
            // Each open starts one call later, so that it removes what an earlier one has just created.
            for _ in 0..number {
                host.list(&DiskPath::root()).await.unwrap();
            }
            FileStore::open(&host, DiskPath::new(&format!("node/state/{number}")), StoreConfig::default())
                .await
        };
        runtime.block_on(try_join_all((0..4).map(open))).unwrap();
    }
}
