//! Tests of runtimes that get no thread, are idle or have shut down, and of concurrent opens.

use super::cancellation_tests::{message, open_guard};
use super::*;
use crate::store::{FileStore, StoreConfig};
use futures_util::future::try_join_all;
use std::sync::atomic::Ordering::SeqCst;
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

/// The system refuses each of its threads, because no stack can be that large.
fn runtime_without_threads() -> Runtime {
    Builder::new_current_thread().thread_stack_size(usize::MAX / 2).build().unwrap()
}

#[test]
fn a_refused_job_does_not_stay_queued() {
    let runtime = runtime_without_threads();
    let held_by_job = Arc::new(());
    let weak = Arc::downgrade(&held_by_job);
    super::pool::start(runtime.handle(), move || drop(held_by_job));
    assert_eq!(weak.strong_count(), 0);
}

/// Two machines with the same open files, of which one gets no thread.
struct ThreadLimit {
    healthy: Arc<NativeMachine>,
    starved: NativeMachine,
    is_reached: AtomicBool,
}

impl ThreadLimit {
    fn current(&self) -> &NativeMachine {
        if self.is_reached.load(SeqCst) { &self.starved } else { &self.healthy }
    }
}

impl Machine for ThreadLimit {
    fn wall_now(&self) -> WallMs {
        self.healthy.wall_now()
    }

    fn monotonic_now(&self) -> MonotonicNs {
        self.healthy.monotonic_now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.healthy.sleep(duration)
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        self.healthy.spawn(name, task)
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Answer> {
        self.current().disk(request)
    }

    fn close(&self, file: FileHandle) {
        self.healthy.close(file);
    }

    fn expect_unlock(&self, lock: FileHandle) {
        self.healthy.expect_unlock(lock);
    }
}

#[test]
fn a_refused_thread_fails_only_its_open_or_batch() {
    let without_threads = runtime_without_threads();
    for is_journal in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        Builder::new_current_thread().build().unwrap().block_on(async {
            let healthy = NativeMachine::new(directory.path()).unwrap();
            let starved = NativeMachine {
                runtime: without_threads.handle().clone(),
                calls: Arc::clone(&healthy.calls),
                ..Arc::into_inner(NativeMachine::new(directory.path()).unwrap()).unwrap()
            };
            let limit = Arc::new(ThreadLimit { healthy, starved, is_reached: AtomicBool::new(true) });
            let host = Host::new(limit.clone());
            let error = open_guard(&host, is_journal).await.unwrap_err();
            assert!(error.contains("get a thread"), "{error}");
            limit.is_reached.store(false, SeqCst);
            let guard = open_guard(&host, is_journal).await.unwrap();

            limit.is_reached.store(true, SeqCst);
            guard.judge(message(&host, 1)).await.unwrap_err();
            assert_eq!(guard.counters().failed_batches, 1);
            limit.is_reached.store(false, SeqCst);
            guard.judge(message(&host, 1)).await.unwrap();
            drop(guard);
            let guard = open_guard(&host, is_journal).await.unwrap();
            assert_eq!(guard.judge(message(&host, 1)).await.unwrap_err().reason.id(), "floor");
        });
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
        let is_unlocked = || super::lock::exclusive(&directory.path().join("guard")).is_ok();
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
            // Each open starts one call later, so that it finds what an earlier one has just created.
            for _ in 0..number {
                host.list(&DiskPath::root()).await.unwrap();
            }
            FileStore::open(&host, DiskPath::new(&format!("node/state/{number}")), StoreConfig::default())
                .await
        };
        runtime.block_on(try_join_all((0..4).map(open))).unwrap();
    }
}
