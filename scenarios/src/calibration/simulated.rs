//! Runs one task on a simulated machine that has no faults and no other load.
//!
//! Calibration and benchmarks use it to run the same code on a simulated disk as on a real one. The task is
//! wrapped in a [`Program`] and runs on node 0.

use super::Result;
use crate::input::scenario_file::{self, Setting};
use crate::runner::simulate::{RunSettings, simulate};
use futures_util::future::BoxFuture;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use groundhog_sim::invariants::Invariant;
use groundhog_sim::plan::{Scenario, generate};
use groundhog_sim::program::{Peer, Program, protected};
use groundhog_sim::units::NodeId;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, mpsc};

/// The smallest scenario. Its second node stays idle.
const SCENARIO: &str = "format = 1\nname = \"machine\"\nnodes = 2\n";

/// Simulated time that a task may take: one day.
const TIME_LIMIT_US: u64 = 86_400_000_000;

/// A machine described by `[machines]` keys.
pub struct SimulatedMachine(Scenario);

impl SimulatedMachine {
    /// The default machine with these settings, which may select a profile.
    ///
    /// # Errors
    /// If a setting or the profile is invalid.
    pub fn new(settings: &[Setting]) -> Result<Self> {
        let scenario = scenario_file::read("machine", SCENARIO, settings)?;
        // Some invalid values show only in a plan. Any seed will do.
        generate(&scenario, 0).check()?;
        Ok(Self(scenario))
    }

    /// Runs `task` with the machine's host and an empty directory. Setting `stop` ends the run early.
    ///
    /// # Errors
    /// If the task fails or does not finish.
    pub fn run<T, F>(
        &self,
        seed: u64,
        stop: &Arc<AtomicBool>,
        task: impl FnOnce(Host, DiskPath) -> F + Send + 'static,
    ) -> Result<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T>> + Send,
    {
        let (sender, receiver) = mpsc::channel();
        let task: Task = Box::new(move |host| {
            Box::pin(async move {
                let result = task(host, DiskPath::new(DATA_DIRECTORY)).await;
                sender.send(result).expect("the receiver outlives the run");
            })
        });
        let protection = protected(SingleTask(Mutex::new(Some(task))));
        let mut plan = generate(&Scenario { protection, ..self.0.clone() }, seed);
        // Remove everything that could disturb the task: load, faults and clock error.
        plan.actions.clear();
        plan.faults.clear();
        plan.nodes[0].clock = Default::default();
        plan.end_us = TIME_LIMIT_US;
        simulate(&plan, &RunSettings::stopped_by(stop))?;
        receiver.try_recv().map_err(|_| "the simulated task did not finish")?
    }
}

type Task = Box<dyn FnOnce(Host) -> BoxFuture<'static, ()> + Send>;

/// A program whose node 0 runs the task. The mutex lets that node take it through a shared reference.
struct SingleTask(Mutex<Option<Task>>);

impl Program for SingleTask {
    const ID: &'static str = "single-task";

    /// There are no crashes, so each node boots once.
    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let task = if peer.id() == NodeId(0) {
            self.0.lock().expect("taking the task does not panic").take()
        } else {
            None
        };
        Box::pin(async move {
            peer.ready();
            if let Some(task) = task {
                task(peer.host().clone()).await;
            }
        })
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        Vec::new()
    }
}
