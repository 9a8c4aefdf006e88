//! Runs work beside a watcher thread, which polls for a reason to stop. A thread cannot be killed, so if the
//! work ignores the stop request, the watcher reports the partial results and exits the process.

use crate::process::clock::Instant;
use crate::runner::campaign::signals;
use groundhog_reports::Exit;
use std::sync::Mutex;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

/// The interval at which stop conditions are polled.
pub const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A callback for work that does not stop in time. It reports the partial results and returns the status with
/// which the process then exits.
pub type OnForcedExit<'a> = &'a (dyn Fn() -> Exit + Sync);

/// Runs `work` while a watcher thread polls `poll_stop`, which returns true once it has requested a stop. If
/// `work` is still running `grace` after that, or at a second interrupt (a signal such as Ctrl-C), the
/// watcher calls `on_forced_exit` and exits the process.
pub fn run_with_watcher<T>(
    grace: Duration,
    poll_stop: impl Fn() -> bool + Sync,
    on_forced_exit: OnForcedExit<'_>,
    work: impl FnOnce() -> T,
) -> T {
    let mut result = None;
    run_boxed_with_watcher(grace, &poll_stop, on_forced_exit, Box::new(|| result = Some(work())));
    result.expect("the work has returned")
}

/// The body of [`run_with_watcher`]. It is not generic, so the code that starts a thread is compiled only
/// once.
fn run_boxed_with_watcher(
    grace: Duration,
    poll_stop: &(dyn Fn() -> bool + Sync),
    on_forced_exit: OnForcedExit<'_>,
    work: Box<dyn FnOnce() + '_>,
) {
    /// Watched work can start watchers of its own, so several may find their work stuck. The first holds this
    /// lock until the process exits, so that the results are reported only once.
    static REPORTER: Mutex<()> = Mutex::new(());
    std::thread::scope(|scope| {
        // Nothing is ever sent. Dropping the sender signals the end of the work.
        let (working, work_ended) = mpsc::channel();
        scope.spawn(|| {
            if is_stuck(work_ended, grace, poll_stop, signals::stop_requests) {
                let _reporter = REPORTER.lock();
                let exit = on_forced_exit();
                // `exit` runs no destructors, so clean up after external programs here.
                groundhog_exec::shut_down();
                std::process::exit(exit.code().into());
            }
        });
        // Dropping this ends the watcher, even if `work` panics.
        let _working: mpsc::Sender<()> = working;
        work();
    });
}

/// Polls until the work ends, which disconnects `work_ended`. Returns true if the work outlasts a stop
/// request by `grace`, or on a second interrupt.
fn is_stuck(
    work_ended: Receiver<()>,
    grace: Duration,
    poll_stop: &dyn Fn() -> bool,
    interrupt_count: impl Fn() -> u8,
) -> bool {
    let mut requested_at: Option<Instant> = None;
    while work_ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        match requested_at {
            None if poll_stop() => requested_at = Some(Instant::now()),
            Some(since) if since.elapsed() >= grace || interrupt_count() > 1 => return true,
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_that_ignores_a_stop_is_stuck_after_the_grace_period_or_a_second_interrupt() {
        const LONG: Duration = Duration::from_secs(3_600);
        let stop_is_requested = || true;
        // The work never ends. Either a second interrupt or the end of the grace period makes it stuck.
        for (grace, interrupt_count) in [(LONG, 2), (Duration::ZERO, 0)] {
            let (_working, work_ended) = mpsc::channel();
            assert!(is_stuck(work_ended, grace, &stop_is_requested, || interrupt_count));
        }
        // After a single interrupt, work that ends within the grace period is not stuck.
        let (working, work_ended) = mpsc::channel::<()>();
        std::thread::scope(|scope| {
            let watcher = scope.spawn(|| is_stuck(work_ended, LONG, &stop_is_requested, || 1));
            std::thread::sleep(3 * POLL_INTERVAL);
            drop(working);
            assert!(!watcher.join().expect("polling does not panic"), "the work stopped in time");
        });
    }

    #[test]
    fn work_that_finishes_in_time_returns_its_result() {
        assert_eq!(
            run_with_watcher(Duration::ZERO, || false, &|| unreachable!("no stop was requested"), || 7),
            7
        );
    }
}
