//! Creates a world from a plan, and fills its event queue with the first entries.
//!
//! The type of that queue is `Timeline`. It holds what is still due, unlike the timeline in a report.

use super::checks::Audits;
use super::checks::liveness::Liveness;
use super::end::RunEnd;
use super::faults::ActiveFaults;
use super::faults::results::ExposedResults;
use super::links::Links;
use super::meters::Meters;
use super::network::Network;
use super::nodes::NodeState;
use super::nodes::ready_tasks::ReadyTasks;
use super::nodes::tasks::Tasks;
use super::nodes::timers::Timers;
use super::nondeterminism::InjectedNondeterminism;
use super::options::RunOptions;
use super::pacer::Pacer;
use super::storage::Storage;
use super::sweeps::crash_points::CrashPointLister;
use super::sweeps::probe::Probe;
use super::timeline::{QueueEntry, Timeline};
use super::{Shared, World};
use crate::executor;
use crate::ledger::actor::Actor;
use crate::ledger::{Ledger, LedgerOptions};
use crate::metrics::{CapacityMeter, Meter};
use crate::plan::{Plan, PlanError, When};
use crate::protection::Setup;
use crate::units::{NodeId, SimTime};
use std::sync::{Arc, Mutex};

impl World {
    /// Creates the world at time zero, with every node about to boot. `probe` selects crash points to
    /// inspect.
    ///
    /// # Errors
    /// [`PlanError`] if the plan is invalid.
    pub fn begin(
        plan: Arc<Plan>,
        executor: executor::Handle,
        options: RunOptions,
        nondeterminism: Option<InjectedNondeterminism>,
        probe: Option<Probe>,
    ) -> Result<Shared, PlanError> {
        let LedgerOptions { invariants: selected_invariants, unhashed, sink } = options.ledger;
        let Setup { kept: protection_state, store_root, gives_out: externally_visible_events, readers } =
            plan.protection.set_up(&plan, &selected_invariants)?;
        let nodes = plan.nodes.iter().map(|node| NodeState::new(node, executor::add_node(&executor)));
        let nodes = nodes.collect();
        // An instrument measures the throughput and latency of a protection's messages. A protection without
        // one does not support steady traffic.
        let instrument = plan.protection.instrument(&plan);
        let pacer = if instrument.is_some() { Pacer::new(&plan) } else { Pacer::default() };
        // A protection that wraps a built-in one may have its monitor without its instrument.
        let instrument = instrument.or_else(|| Some(*readers.monitor.instrument()?.downcast().ok()?));
        let lanes = readers.names.lanes;
        let meter = instrument.map(|instrument| Meter::new(instrument, &plan, pacer.window.clone(), lanes));
        let ledger = Ledger::new(readers, unhashed, sink);
        let capacity = CapacityMeter::new(&plan, pacer.window.clone());
        let results = ExposedResults::new(&plan, probe.is_some(), externally_visible_events);
        let world = Arc::new_cyclic(|shared| {
            Mutex::new(Some(Box::new(World {
                protection_state,
                parts: Default::default(),
                timeline: Timeline::default(),
                nodes,
                tasks: Tasks {
                    shared: shared.clone(),
                    ready: ReadyTasks::new(options.poll_budget, ledger.needs_actor()),
                    executor,
                    actor: Actor::World("nothing was due yet"),
                },
                timers: Timers::default(),
                storage: Storage::new(&plan, store_root),
                links: Links::new(Network::new(plan.seed, plan.nodes.len(), &plan.links)),
                faults: ActiveFaults::new(&plan, results, nondeterminism),
                pacer,
                end: RunEnd::default(),
                ledger,
                audits: Audits::new(&plan, &selected_invariants),
                liveness: Liveness::new(&plan, &selected_invariants),
                meters: Meters {
                    messages: meter,
                    capacity,
                    unseen_recoveries: Vec::new(),
                    message_log: None,
                },
                lister: probe.map(|probe| Box::new(CrashPointLister::new(probe, externally_visible_events))),
                node_copier: None,
                plan,
            })))
        });
        let shared = Shared(world);
        shared.with(World::schedule_plan);
        Ok(shared)
    }

    /// Schedules the first boots, the plan's timed faults and actions, quiescence and the end.
    fn schedule_plan(&mut self) {
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            self.timeline.schedule(SimTime(0), QueueEntry::Boot(node));
        }
        let plan = Arc::clone(&self.plan);
        for (index, fault) in (0..).zip(&plan.faults) {
            if let When::Time { us } = fault.at {
                self.timeline.schedule(SimTime::from_us(us), QueueEntry::FaultBegin(index));
            }
        }
        for (index, _) in (0..).zip(&plan.actions) {
            // The pacer schedules the actions that are steady traffic.
            if self.pacer.controls(index) {
                self.pacer.schedule_next(index, &mut self.timeline);
            } else {
                let first_us = plan.protection.first_due_us(self, index);
                self.timeline.schedule(SimTime::from_us(first_us), QueueEntry::Act { index, ordinal: 0 });
            }
        }
        self.timeline.schedule(SimTime::from_us(self.plan.quiesce_us), QueueEntry::Quiesce);
        self.timeline.schedule(SimTime::from_us(self.plan.end_us), QueueEntry::End);
    }
}
