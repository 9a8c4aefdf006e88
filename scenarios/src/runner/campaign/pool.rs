//! A thread pool that delivers results in job order, with a bounded reorder buffer.

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Condvar, Mutex, PoisonError};

/// The number of results per worker that may wait for an earlier job. It is large, because one long scenario
/// can take as long as hundreds of short ones.
const BUFFERED_PER_WORKER: usize = 256;

/// The state that the workers share.
struct Queue<Jobs, Job, Output, Sink> {
    /// The jobs that have not started, each with its index.
    jobs: Jobs,
    /// The number of results passed to the sink, which is also the index of the next one that is due.
    delivered: usize,
    /// Results that wait for those of earlier jobs, by job index.
    waiting: BTreeMap<usize, (Job, Output)>,
    sink: Sink,
    /// The first panic of a worker. Its result will never arrive, so the other workers must not wait for it.
    panic: Option<Box<dyn Any + Send>>,
}

/// Runs `work` for each of `jobs` on `workers` threads, and passes the results to `sink` in job order. `work`
/// receives its worker's index. `jobs` and `sink` run under the pool's lock, so expensive steps belong in
/// `work`.
///
/// # Panics
/// If `jobs`, `work` or `sink` panics, no further job starts, and the panic continues in the caller once
/// running jobs have ended.
pub fn run<J: Send, T: Send>(
    workers: usize,
    jobs: impl Iterator<Item = J> + Send,
    work: impl Fn(usize, &J) -> T + Sync,
    sink: impl FnMut(J, T) + Send,
) {
    assert!(workers > 0, "a pool needs at least one worker");
    let jobs = jobs.fuse().enumerate();
    let queue = Mutex::new(Queue { jobs, delivered: 0, waiting: BTreeMap::new(), sink, panic: None });
    let changed = Condvar::new();
    // A worker takes no new job while the reorder buffer is full.
    let must_wait = |queue: &mut Queue<_, _, _, _>| {
        queue.panic.is_none() && queue.waiting.len() >= BUFFERED_PER_WORKER * workers
    };
    // A poisoned lock means that `jobs` or `sink` panicked in another worker.
    let next_job = || {
        let mut queue = changed.wait_while(queue.lock().ok()?, must_wait).ok()?;
        if queue.panic.is_some() { None } else { queue.jobs.next() }
    };
    let run_jobs = |worker| {
        while let Some((job_index, job)) = next_job() {
            let result = work(worker, &job);
            let Ok(mut queue) = queue.lock() else { return };
            let Queue { delivered, waiting, sink, .. } = &mut *queue;
            waiting.insert(job_index, (job, result));
            while let Some((job, result)) = waiting.remove(delivered) {
                sink(job, result);
                *delivered += 1;
            }
            changed.notify_all();
        }
    };
    let run_worker = |worker| {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| run_jobs(worker))) {
            queue.lock().unwrap_or_else(PoisonError::into_inner).panic.get_or_insert(panic);
            changed.notify_all();
        }
    };
    run_workers(workers, &run_worker);
    if let Some(panic) = queue.into_inner().unwrap_or_else(PoisonError::into_inner).panic {
        resume_unwind(panic);
    }
}

/// Calls `run_worker` once for each worker. Worker 0 uses the calling thread.
///
/// It is not generic, so that the code that starts a thread is compiled once instead of once for each caller.
pub fn run_workers(workers: usize, run_worker: &(dyn Fn(usize) + Sync)) {
    std::thread::scope(|scope| {
        for worker in 1..workers {
            scope.spawn(move || run_worker(worker));
        }
        run_worker(0);
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    #[test]
    fn results_come_in_order_for_any_number_of_workers() {
        for workers in [1, 2, 7] {
            let mut delivered_jobs = Vec::new();
            run(
                workers,
                0..200_u64,
                |_, job| {
                    // Uneven work, so that later jobs are done before earlier ones.
                    (0..(job * 7919) % 5000).fold(*job, |sum, step| sum.wrapping_mul(31).wrapping_add(step))
                },
                |job, _| delivered_jobs.push(job),
            );
            assert_eq!(delivered_jobs, (0..200).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_long_job_keeps_no_other_worker_waiting() {
        // Job 0 ends only once job 300 has started, so the other worker must run all jobs in between.
        let first_and_last = Barrier::new(2);
        let work = |_, job: &u64| {
            if matches!(job, 0 | 300) {
                first_and_last.wait();
            }
        };
        let mut delivered = 0;
        run(2, 0..=300, work, |_, ()| delivered += 1);
        assert_eq!(delivered, 301);
    }

    #[test]
    fn a_panic_reaches_the_caller_even_if_the_backlog_is_full() {
        // Each case names the callback that panics, and the job at which it does. The panic in `jobs` comes
        // after the buffer has been full and has drained.
        for (panicking_step, panicking_job) in [("work", 0), ("sink", 0), ("jobs", 3 * BUFFERED_PER_WORKER)] {
            let panic_if_chosen = |name: &'static str, job: usize| {
                if (name, job) == (panicking_step, panicking_job) {
                    resume_unwind(Box::new(name));
                }
            };
            // Job 0 is held back until the other worker has filled the buffer of both workers.
            let buffer_is_full = Barrier::new(2);
            let work = |_, job: &usize| {
                if [0, 2 * BUFFERED_PER_WORKER].contains(job) {
                    buffer_is_full.wait();
                }
                panic_if_chosen("work", *job);
            };
            let jobs = (0..).inspect(|job| panic_if_chosen("jobs", *job));
            let panic =
                catch_unwind(AssertUnwindSafe(|| run(2, jobs, work, |job, ()| panic_if_chosen("sink", job))));
            assert_eq!(panic.expect_err("the pool panics").downcast_ref(), Some(&panicking_step));
        }
    }

    #[test]
    fn an_empty_job_list_produces_no_results() {
        run(
            3,
            std::iter::empty::<()>(),
            |_, ()| unreachable!("there is no job"),
            |(), ()| unreachable!("there is no result"),
        );
    }
}
