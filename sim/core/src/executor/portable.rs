//! The executor of builds without `--cfg madsim`: a seeded run queue.
//!
//! The other executor uses madsim, a simulator of async Rust. This one consumes random numbers at the same
//! points as madsim, so that both builds give a plan the same fingerprint. The generator and the version of
//! `rand` are therefore part of the contract. CI compares all golden fingerprints.
//!
//! The public items mirror those of the other executor. `prune`, `drop_killed_tasks` and `StdClocks` do
//! nothing here, and exist only so that both have the same interface.

use crate::sorted::SortedMap;
use async_task::Runnable;
use futures_util::FutureExt;
use rand_08::{Rng, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::Waker;
use std::time::{Duration, SystemTime};

pub const NAME: &str = "portable";

/// madsim samples its start date from this range of seconds.
const START_DATE_RANGE_S: Range<u64> = 0..31_536_000;

/// madsim samples the duration of each poll from this range of nanoseconds.
const POLL_TIME_RANGE_NS: Range<u64> = 50..100;

type RunQueue = Mutex<Vec<ReadyTask>>;

struct ReadyTask {
    runnable: Runnable,
    /// The boot that owns the task.
    boot: Arc<Mutex<Boot>>,
}

/// The tasks of one boot of a node.
#[derive(Default)]
struct Boot {
    is_killed: bool,
    next_task_number: u64,
    /// Unfinished tasks in spawn order, which is the order in which a kill queues them to be dropped.
    wakers: SortedMap<u64, Waker>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the tasks of one simulation on the current thread.
pub struct Runtime {
    schedule_seed: u64,
    queue: Arc<RunQueue>,
}

impl Runtime {
    pub fn new(schedule_seed: u64) -> Self {
        Self { schedule_seed, queue: Arc::default() }
    }

    pub fn handle(&self) -> Handle {
        Handle { queue: Arc::downgrade(&self.queue), nodes: Arc::default() }
    }

    /// Polls ready tasks in random order until none is left. `driver`, the main task of the simulation, must
    /// have finished by then.
    pub fn block_on<F: Future + 'static>(&self, driver: F) -> F::Output {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(self.schedule_seed);
        // The value is unused. Sampling it keeps the generator in step with madsim.
        random.gen_range(START_DATE_RANGE_S);
        let (runnable, join_handle) = async_task::spawn_local(driver, self.handle().new_boot().scheduler());
        runnable.schedule();
        loop {
            let mut queue = lock(&self.queue);
            if queue.is_empty() {
                break;
            }
            let index = random.gen_range(0..queue.len());
            let ReadyTask { runnable, boot } = queue.swap_remove(index);
            drop(queue);
            let is_killed = lock(&boot).is_killed;
            if is_killed {
                drop(runnable);
            } else {
                runnable.run();
            }
            // Also sampled only to keep in step with madsim.
            random.gen_range(POLL_TIME_RANGE_NS);
        }
        join_handle.now_or_never().expect("the driver is woken whenever no other task is ready")
    }
}

/// Identifies a node of the executor.
#[derive(Clone, Copy, Debug)]
pub struct NodeId(usize);

/// Adds, kills and restarts nodes.
#[derive(Clone)]
pub struct Handle {
    queue: Weak<RunQueue>,
    /// The current boot of each node, indexed by [`NodeId`].
    nodes: Arc<Mutex<Vec<NodeHandle>>>,
}

impl Handle {
    fn new_boot(&self) -> NodeHandle {
        NodeHandle { queue: self.queue.clone(), boot: Arc::default() }
    }

    /// Queues the node's tasks to be dropped. Their destructors must not run here, because the caller has
    /// exclusive access to the simulated world.
    pub(crate) fn kill(&self, node: NodeId) {
        let nodes = lock(&self.nodes);
        let mut boot = lock(&nodes[node.0].boot);
        boot.is_killed = true;
        for waker in std::mem::take(&mut boot.wakers).into_values() {
            waker.wake();
        }
    }
}

/// Spawns the tasks of one boot of a node.
#[derive(Clone)]
pub struct NodeHandle {
    queue: Weak<RunQueue>,
    boot: Arc<Mutex<Boot>>,
}

impl NodeHandle {
    /// Returns the callback that puts a woken task of this boot on the run queue.
    fn scheduler(self) -> impl Fn(Runnable) + Send + Sync {
        move |runnable| {
            if let Some(queue) = self.queue.upgrade() {
                lock(&queue).push(ReadyTask { runnable, boot: Arc::clone(&self.boot) });
            }
        }
    }
}

/// Creates a node, which is a group of tasks that are killed together.
pub fn add_node(handle: &Handle) -> NodeId {
    let mut nodes = lock(&handle.nodes);
    nodes.push(handle.new_boot());
    NodeId(nodes.len() - 1)
}

/// Kills the node's tasks and returns a handle for the tasks of its next boot.
pub fn restart(handle: &Handle, node: NodeId) -> NodeHandle {
    handle.kill(node);
    let next_boot = handle.new_boot();
    lock(&handle.nodes)[node.0] = next_boot.clone();
    next_boot
}

/// Starts a detached task, and keeps its waker until it finishes, so that a kill can queue it to be dropped.
pub fn spawn(node: &NodeHandle, task: impl Future<Output = ()> + Send + 'static) {
    let mut boot = lock(&node.boot);
    let number = boot.next_task_number;
    boot.next_task_number += 1;
    let owner = Arc::clone(&node.boot);
    let tracked_task = async move {
        task.await;
        lock(&owner).wakers.remove(&number);
    };
    let (runnable, join_handle) = async_task::spawn(tracked_task, node.clone().scheduler());
    if !boot.is_killed {
        boot.wakers.insert(number, runnable.waker());
    }
    drop(boot);
    runnable.schedule();
    join_handle.detach();
}

/// Finished tasks remove themselves, so there is nothing to prune.
pub fn prune() {}

/// [`Runtime::block_on`] empties the queue before it returns, so there is nothing to wait for.
pub async fn drop_killed_tasks() {}

/// Without madsim, `Instant` and `SystemTime` are real and cannot be set.
pub struct StdClocks;

impl StdClocks {
    pub fn starting_at(_start: SystemTime) -> Self {
        Self
    }

    pub fn advance_to(&self, _since_start: Duration) {}
}
