//! Many small jobs, some of them at a time.

use super::CONCURRENT_FILES;
use crate::host::Host;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::num::NonZero;

/// Runs jobs at the same time, as many as the host allows, and hands each result to `ended`, which says whether others may
/// begin. They are always awaited to the last one begun, after an error too: a disk operation goes on even where nobody
/// waits for it, and who cleans up must know that none is left. Which of them ends first is the machine's, so results carry
/// their own names.
pub(super) async fn each<F: Future>(
    host: &Host,
    mut jobs: impl Iterator<Item = F>,
    mut ended: impl FnMut(F::Output) -> bool,
) {
    let limit = host.concurrent_files().map_or(CONCURRENT_FILES, NonZero::get);
    let (mut running, mut goes_on) = (FuturesUnordered::new(), true);
    loop {
        while goes_on
            && running.len() < limit
            && let Some(job) = jobs.next()
        {
            running.push(job);
        }
        match running.next().await {
            Some(result) => goes_on &= ended(result),
            None => return,
        }
    }
}

/// The same for jobs that give nothing, up to the first that fails.
pub(super) async fn all<E>(
    host: &Host,
    jobs: impl Iterator<Item = impl Future<Output = Result<(), E>>>,
) -> Result<(), E> {
    let mut outcome = Ok(());
    let ended = |result: Result<(), E>| {
        if outcome.is_ok() {
            outcome = result;
        }
        outcome.is_ok()
    };
    each(host, jobs, ended).await;
    outcome
}
