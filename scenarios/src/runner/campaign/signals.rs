//! Counts SIGINT, SIGTERM and SIGHUP, so that an interrupted command can still report its results.

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::io;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

/// Signals within this interval count as one request, because the `timeout` command sends its signal twice:
/// to the process and to its process group.
const DEBOUNCE: Duration = Duration::from_millis(200);

static REQUESTS: AtomicU8 = AtomicU8::new(0);

/// The number of stop requests. The first stops work gracefully, and the second forces an exit.
pub fn stop_requests() -> u8 {
    REQUESTS.load(Ordering::Relaxed)
}

/// Whether a stop has been requested.
pub fn is_interrupted() -> bool {
    stop_requests() > 0
}

/// Starts counting stop requests, on a thread that never ends.
///
/// # Errors
/// If the system refuses a thread, a file descriptor or a signal handler.
pub fn listen() -> io::Result<()> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    // `signal-hook` cannot report whether a signal is ignored.
    let should_handle_sighup = handles_sighup(&status).unwrap_or_else(child_handles_sighup);
    let mut signals = Signals::new([SIGINT, SIGTERM])?;
    if should_handle_sighup {
        signals.add_signal(SIGHUP)?;
    }
    let count_requests = move || {
        let mut last_signal = None;
        for _ in signals.forever() {
            let now = Instant::now();
            if is_new_request(last_signal.replace(now), now) {
                REQUESTS.fetch_add(1, Ordering::Relaxed);
            }
        }
    };
    std::thread::Builder::new().name("groundhog-signals".to_owned()).spawn(count_requests).map(drop)
}

/// Whether a signal at `now` is a new request rather than a duplicate of the last.
fn is_new_request(last_signal: Option<Instant>, now: Instant) -> bool {
    last_signal.is_none_or(|last_signal| now.saturating_duration_since(last_signal) > DEBOUNCE)
}

/// Whether to handle SIGHUP, according to the text of `/proc/self/status`, or `None` if the text does not
/// show it. `nohup` makes a process ignore SIGHUP, and installing a handler would undo that.
fn handles_sighup(status: &str) -> Option<bool> {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    // SIGHUP is signal 1, which is bit 0.
    ignored.map(|mask| mask & 1 == 0)
}

/// Whether to handle SIGHUP, on a system without `/proc`. It starts a child that sends SIGHUP to itself. A
/// child inherits ignored signals, so it survives only if this process ignores SIGHUP too.
fn child_handles_sighup() -> bool {
    let status = std::process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).status();
    // A process that a signal killed has no exit code.
    status.is_ok_and(|status| status.code().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_in_quick_succession_are_one_request() {
        let now = Instant::now();
        assert!(is_new_request(None, now));
        assert!(!is_new_request(Some(now), now + Duration::from_millis(3)));
        assert!(is_new_request(Some(now), now + Duration::from_secs(1)));
        assert!(
            !is_new_request(Some(now + Duration::from_secs(1)), now),
            "clocks of threads may differ a little"
        );
    }

    #[test]
    fn sighup_is_handled_unless_it_is_ignored() {
        for (status, handles) in [
            ("SigBlk:\t0000000000000000\nSigIgn:\t0000000000001000\nSigCgt:\t0\n", Some(true)),
            ("SigIgn:\t0000000000000001\n", Some(false)),
            ("SigIgn:\t0000000000001001\n", Some(false)),
            ("SigIgn:\tno number\n", None),
            ("", None),
        ] {
            assert_eq!(handles_sighup(status), handles, "{status:?}");
        }
    }
}
