//! Drops futures while their disk calls are outstanding. A second machine stands for another process.

use super::NativeMachine;
use crate::guard::record::journal_schema;
use crate::guard::{Guard, GuardConfig, JournalOptions, Message};
use crate::host::Host;
use crate::host::disk::{DiskErrorKind, DiskPath};
use crate::identity::{Did, NetworkId};
use crate::store::name::record_name;
use crate::store::{inspect, journal};
use crate::units::Sequence;
use futures_util::{FutureExt, poll};
use std::num::NonZeroU64;
use std::pin::pin;
use std::sync::mpsc;
use tokio::runtime::{Builder, Runtime};
use tokio::task::spawn_blocking;

fn runtime_with_one_disk_thread() -> Runtime {
    Builder::new_current_thread().max_blocking_threads(1).enable_time().build().unwrap()
}

/// Keeps later disk calls from running until the result is dropped.
fn hold_disk_calls() -> mpsc::Sender<()> {
    let (hold, released) = mpsc::channel();
    spawn_blocking(move || released.recv());
    hold
}

async fn finish_disk_calls() {
    spawn_blocking(|| {}).await.unwrap();
}

async fn finishes_within(polls: u32, future: impl Future<Output = ()>) -> bool {
    let mut _hold = None;
    let mut future = pin!(future);
    for _ in 0..polls {
        _hold = None;
        finish_disk_calls().await;
        _hold = Some(hold_disk_calls());
        if poll!(&mut future).is_ready() {
            return true;
        }
    }
    false
}

#[cfg(target_os = "linux")]
fn assert_no_open_file(directory: &std::path::Path) {
    let links = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
    let mut targets = links.filter_map(|link| std::fs::read_link(link.path()).ok());
    assert_eq!(targets.find(|target| target.starts_with(directory)), None);
}

/// Drops `work` after each number of polls in turn, on a new disk. `check` follows at once on the same host, and gets
/// the results that `work` has stored.
pub(crate) fn drop_at_each_poll<R: Default>(
    work: impl AsyncFn(&Host, &mut R),
    check: impl AsyncFn(&Host, R),
) {
    for polls in 1.. {
        // Real flushes would take most of the time.
        let directory = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let (_host, has_finished) = runtime_with_one_disk_thread().block_on(async {
            let host = NativeMachine::new(directory.path()).unwrap().host();
            let mut results = R::default();
            let has_finished = finishes_within(polls, work(&host, &mut results)).await;
            check(&host, results).await;
            (host, has_finished)
        });
        #[cfg(target_os = "linux")]
        assert_no_open_file(directory.path());
        if has_finished {
            return;
        }
    }
}

#[test]
fn a_closed_lock_lasts_until_the_calls_in_its_directory_have_returned() {
    let directory = tempfile::tempdir().unwrap();
    let is_locked = |name| super::lock::exclusive(&directory.path().join(name)).is_err();
    runtime_with_one_disk_thread().block_on(async {
        let host = NativeMachine::new(directory.path()).unwrap().host();
        let mut locks = Vec::new();
        for path in ["busy", "idle"].map(DiskPath::new) {
            host.create_directory(&path).await.unwrap();
            locks.push(host.lock_directory(&path).await.unwrap());
        }
        let hold = hold_disk_calls();
        assert!(host.remove(&DiskPath::new("busy/record")).now_or_never().is_none());
        locks.into_iter().for_each(|lock| host.close(lock));
        assert!(is_locked("busy") && !is_locked("idle"));
        drop(hold);
        finish_disk_calls().await;
        assert!(!is_locked("busy"));
    });
}

#[tokio::test]
async fn a_call_does_not_overtake_an_abandoned_one() {
    let directory = tempfile::tempdir().unwrap();
    let host = NativeMachine::new(directory.path()).unwrap().host();
    std::fs::write(directory.path().join("0"), []).unwrap();
    let path = |number: u32| DiskPath::new(&number.to_string());
    let renames = (0..1_000).map(|number| (path(number), path(number + 1))).collect();
    drop(host.rename_all(renames, &mut || {}).now_or_never());
    host.remove(&path(1_000)).await.expect("every rename has happened");
}

#[tokio::test]
async fn no_store_opens_on_a_read_only_machine() {
    for is_journal in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("guard")).unwrap();
        std::fs::write(directory.path().join("guard/foreign"), []).unwrap();
        let host = NativeMachine::read_only(directory.path()).unwrap().host();
        let error = open_guard(&host, is_journal).await.expect_err("it is refused");
        assert!(error.contains("read-only"), "{error}");
        let file = root().join("foreign");
        let other = root().join("other");
        for result in
            [host.rename(&file, &other).await, host.remove(&file).await, host.create(&other).await.map(drop)]
        {
            assert_eq!(result.unwrap_err().kind, DiskErrorKind::ReadOnly);
        }
    }
}

fn root() -> DiskPath {
    DiskPath::new("guard")
}

pub(super) async fn open_guard(host: &Host, is_journal: bool) -> Result<Guard, String> {
    let config = GuardConfig::new(NetworkId(1), Did([1; 20]));
    let opened = if is_journal {
        Guard::open_journal(host, root(), config, JournalOptions::default()).await
    } else {
        Guard::open(host, root(), config).await
    };
    opened.map_err(|error| error.to_string())
}

pub(super) fn message(host: &Host, sequence: u64) -> Message {
    Message { from: Did([2; 20]), sequence: Sequence(sequence), stamped: host.wall_now(), shown: None }
}

#[derive(Default)]
struct GuardResults {
    is_journal: bool,
    accepted: Vec<u64>,
    issued: Option<Sequence>,
}

#[test]
fn a_guard_and_its_tools_can_be_dropped_at_any_poll() {
    let work = async |host: &Host, results: &mut GuardResults| {
        for (sequence, is_journal) in [(1, false), (2, true)] {
            results.is_journal = is_journal;
            let guard = open_guard(host, is_journal).await.unwrap();
            guard.judge(message(host, sequence)).await.unwrap();
            results.accepted.push(sequence);
            results.issued = Some(guard.issue(NonZeroU64::MIN).await.unwrap().first);
            guard.clean_up().await.unwrap();
            drop(guard);
            if is_journal {
                journal::read_contents(host, &root(), journal_schema()).await.unwrap();
                journal::clear(host, &root(), journal_schema(), record_name("other")).await.unwrap();
            } else {
                inspect::read_contents(host, &root()).await.unwrap();
                inspect::clear(host, &root(), record_name("other")).await.unwrap();
            }
        }
    };
    drop_at_each_poll(work, async |host, results| {
        let guard = open_guard(host, results.is_journal).await.unwrap();
        for sequence in results.accepted {
            assert_eq!(guard.judge(message(host, sequence)).await.unwrap_err().reason.id(), "floor");
        }
        guard.judge(message(host, 3)).await.expect("the peer is not quarantined");
        assert!(Some(guard.issue(NonZeroU64::MIN).await.unwrap().first) > results.issued);
    });
}

#[test]
fn a_call_that_waits_for_an_abandoned_one_takes_no_thread() {
    let directory = tempfile::tempdir().unwrap();
    runtime_with_one_disk_thread().block_on(async {
        let machine = NativeMachine::new(directory.path()).unwrap();
        let host = machine.host();
        let root = DiskPath::root();
        // This call stands for one that the pool has not started, although it was queued first.
        let earlier = std::sync::Arc::clone(&machine.calls).start(root.clone());
        earlier.abandon();
        let mut later = pin!(host.list(&root));
        assert!(poll!(&mut later).is_pending());
        let pool_is_free =
            tokio::time::timeout(std::time::Duration::from_secs(20), finish_disk_calls()).await;
        assert!(poll!(&mut later).is_pending());
        drop(earlier);
        later.await.unwrap();
        assert!(pool_is_free.is_ok());
    });
}
