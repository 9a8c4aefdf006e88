//! Runs the per-file jobs of a batch or a scan concurrently, with a limit on how many run at once.

use super::CONCURRENT_FILES;
use crate::host::Host;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::num::NonZero;

/// What a result callback of [`run_each`] returns to let the remaining jobs run.
pub(super) const KEEP_GOING: bool = true;

/// Runs `jobs` concurrently, up to the host's limit, and passes each result to `on_result`. Once that returns
/// `false`, no further job is started.
///
/// Jobs that have started are always awaited, even after an error: a disk operation continues if its future
/// is dropped, and cleanup must not race with it. Jobs finish in any order, so a result must identify its
/// job.
pub(super) async fn run_each<F: Future>(
    host: &Host,
    mut jobs: impl Iterator<Item = F>,
    mut on_result: impl FnMut(F::Output) -> bool,
) {
    let limit = host.concurrent_files().map_or(CONCURRENT_FILES, NonZero::get);
    let mut running = FuturesUnordered::new();
    let mut keep_going = true;
    loop {
        while keep_going
            && running.len() < limit
            && let Some(job) = jobs.next()
        {
            running.push(job);
        }
        match running.next().await {
            Some(result) => keep_going &= on_result(result),
            None => return,
        }
    }
}

/// Like [`run_each`], but starts no job after the first error, and returns that error.
pub(super) async fn try_run_all<E>(
    host: &Host,
    jobs: impl Iterator<Item = impl Future<Output = Result<(), E>>>,
) -> Result<(), E> {
    let mut first_error = Ok(());
    let on_result = |result: Result<(), E>| {
        if first_error.is_ok() {
            first_error = result;
        }
        first_error.is_ok()
    };
    run_each(host, jobs, on_result).await;
    first_error
}
