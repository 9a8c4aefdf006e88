//! The executor of builds with `--cfg madsim`: a thin wrapper around the madsim crate's deterministic
//! runtime. `portable.rs` has the same interface for all other builds.

pub use madsim::runtime::{Handle, NodeHandle};
pub use madsim::task::NodeId;
use madsim::time::TimeHandle;
use std::time::{Duration, SystemTime};

pub const NAME: &str = "madsim";

/// Runs the tasks of one simulation on the current thread.
pub struct Runtime(madsim::runtime::Runtime);

impl Runtime {
    pub fn new(schedule_seed: u64) -> Self {
        Self(madsim::runtime::Runtime::with_seed_and_config(schedule_seed, madsim::Config::default()))
    }

    pub fn handle(&self) -> Handle {
        self.0.handle().clone()
    }

    pub fn block_on<F: Future>(&self, driver: F) -> F::Output {
        self.0.block_on(driver)
    }
}

/// Creates a node, which is a group of tasks that are killed together.
pub fn add_node(handle: &Handle) -> NodeId {
    handle.create_node().build().id()
}

/// Kills the node's tasks and returns a handle for the tasks of its next boot.
pub fn restart(handle: &Handle, node: NodeId) -> NodeHandle {
    handle.restart(node);
    handle.get_node(node).expect("the node was created with the world")
}

/// Starts a detached task on the node.
pub fn spawn(node: &NodeHandle, task: impl Future<Output = ()> + Send + 'static) {
    drop(node.spawn(task));
}

/// Frees the memory of finished tasks. madsim keeps an entry for each finished task until it is asked to
/// count them.
pub fn prune() {
    Handle::current().metrics().num_tasks();
}

/// Yields to the executor until it has dropped the tasks of killed nodes.
pub async fn drop_killed_tasks() {
    // The first round drops the futures, and the second drops the tasks that their destructors woke.
    for _ in 0..2 {
        madsim::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Keeps `Instant` and `SystemTime`, which madsim intercepts, at simulated time without any node's skew.
pub struct StdClocks {
    time: TimeHandle,
    /// madsim's elapsed time at the start of the run.
    elapsed_at_start: Duration,
}

impl StdClocks {
    /// Sets `SystemTime` to the start of the run, which is later than any date that madsim starts with.
    pub fn starting_at(start: SystemTime) -> Self {
        let time = TimeHandle::current();
        time.advance(start.duration_since(time.now_time()).unwrap_or_default());
        Self { elapsed_at_start: time.elapsed(), time }
    }

    /// madsim adds up to 100 ns for each poll. Advancing to an absolute time keeps that error from
    /// accumulating.
    pub fn advance_to(&self, since_start: Duration) {
        let target = self.elapsed_at_start + since_start;
        self.time.advance(target.saturating_sub(self.time.elapsed()));
    }
}
