//! Tests a thread that the system refuses while the blocking pool is busy. It lowers a limit of the whole process.

#![cfg(target_os = "linux")]

use futures_util::poll;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::pin::pin;
use std::sync::mpsc;
use std::time::Duration;

const STACK_BYTES: u64 = 1 << 30;

fn address_space_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let size = status.lines().find_map(|line| line.strip_prefix("VmSize:")).unwrap();
    size.trim_end_matches("kB").trim().parse::<u64>().unwrap() * 1_024
}

#[test]
fn a_disk_call_goes_on_once_threads_are_available_again() {
    let directory = tempfile::tempdir().unwrap();
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().thread_stack_size(STACK_BYTES as usize).build().unwrap().block_on(async {
        let host = NativeMachine::new(directory.path()).unwrap().host();
        let (_keep_busy, never_sent) = mpsc::channel::<()>();
        tokio::task::spawn_blocking(move || never_sent.recv());

        // The limit on processes does not apply to root, so leave no room for another stack instead.
        let original = getrlimit(Resource::As);
        let lowered = Rlimit { current: Some(address_space_bytes() + STACK_BYTES / 2), ..original };
        setrlimit(Resource::As, lowered).unwrap();
        let root = DiskPath::root();
        let mut listing = pin!(host.list(&root));
        assert!(poll!(&mut listing).is_pending());
        setrlimit(Resource::As, original).unwrap();

        // The timeout only keeps a failing test from hanging.
        let listed = tokio::time::timeout(Duration::from_mins(1), listing).await;
        assert!(listed.expect("the call hangs").unwrap().is_empty());
    });
}
