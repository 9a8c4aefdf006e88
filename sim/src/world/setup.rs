//! Creates a world from a plan, and fills its event queue with the first entries.
//!
//! The type of that queue is `Timeline`. It holds what is still due, unlike the timeline in a report.

use super::completions::Slots;
use super::crash_points::CrashPointLister;
use super::disk::{Disk, DiskConfig};
use super::faults::ActiveFaults;
use super::lifecycle::NodeState;
use super::liveness::{Liveness, Recovery};
use super::network::Network;
use super::nondeterminism::InjectedNondeterminism;
use super::options::RunOptions;
use super::pacer::Pacer;
use super::probe::Probe;
use super::ready_tasks::ReadyTasks;
use super::record::LinkDelays;
use super::resources::ResourceAudit;
use super::results::ExposedResults;
use super::timeline::{QueueEntry, Timeline};
use super::view::Explanations;
use super::{DATA_DIRECTORY, Shared, World};
use crate::executor;
use crate::invariants::About;
use crate::invariants::of_world::{RESOURCES, RESTART};
use crate::ledger::actor::Actor;
use crate::ledger::{Ledger, LedgerOptions};
use crate::metrics::{CapacityMeter, Meter};
use crate::plan::{Plan, PlanError, When};
use crate::protection::Setup;
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};
use bytes::Bytes;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::FileName;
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
        let is_checked = |about: About| {
            plan.protection.vocabulary().invariants.contains(&about)
                && selected_invariants.takes(about.id, about.kind)
        };
        let resource_audit = is_checked(RESOURCES).then(ResourceAudit::default);
        let restart_audit = is_checked(RESTART).then(Box::default);
        let world = Arc::new_cyclic(|shared| {
            Mutex::new(Some(Box::new(World {
                protection_state,
                shared: shared.clone(),
                ready_tasks: ReadyTasks::new(options.poll_budget, ledger.needs_actor()),
                executor,
                timeline: Timeline::default(),
                nodes,
                disks: plan.nodes.iter().map(|_| new_disk(&plan, &store_root)).collect(),
                network: Network::new(plan.seed, plan.nodes.len(), &plan.links),
                held_frames: SortedMap::new(),
                ineffective: Default::default(),
                faults: ActiveFaults::new(&plan),
                ledger,
                meter,
                capacity: CapacityMeter::new(&plan, pacer.window.clone()),
                pacer,
                clock_changes: 0,
                disk_calls: Slots::default(),
                latest_large_write: Bytes::new(),
                disk_queues: SortedMap::new(),
                timers: Slots::default(),
                unnoticed_closes: Slots::default(),
                quiesced: false,
                recovery: Recovery::new(&plan),
                link_delays: LinkDelays::default(),
                explanations: Explanations::default(),
                resource_audit,
                restart_audit,
                has_instant_boots: plan.protection.has_instant_boots(&plan),
                drain: None,
                liveness: Liveness::new(&plan, &selected_invariants),
                unseen_recoveries: Vec::new(),
                message_log: None,
                is_abandoned: false,
                progress_at: SimTime(0),
                last_arrival_due: SimTime(0),
                ended: false,
                actor: Actor::World("nothing was due yet"),
                nondeterminism: nondeterminism.map(Arc::new),
                store_root,
                failure: None,
                node_copier: None,
                #[cfg(feature = "external")]
                parts: Default::default(),
                results: ExposedResults::new(&plan, probe.is_some(), externally_visible_events),
                lister: probe.map(|probe| Box::new(CrashPointLister::new(probe, externally_visible_events))),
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

/// A node's disk before its first boot.
pub(super) fn new_disk(plan: &Plan, store_root: &DiskPath) -> Disk {
    let capacity = plan.profile.disk_capacity_bytes;
    let mut disk = Disk::new(DiskConfig {
        profile: plan.profile.disk,
        capacity_bytes: (capacity > 0).then_some(capacity),
        directories: vec![DiskPath::new(DATA_DIRECTORY)],
        // The disk labels each version of a file with this tag: the version number in a record's header.
        tag: |bytes| frame::check(bytes).ok().map(|header| header.generation.0),
    });
    // Count the records of the store for its metrics.
    disk.count_files(store_root.clone(), |name| matches!(FileName::parse(name), FileName::Record(_)));
    if let Some(model) = plan.disk_model() {
        disk.set_model(model, plan.seed);
    }
    disk.set_crash_model(plan.crash_model());
    if plan.profile.disk_ignores_case {
        disk.ignore_case();
    }
    disk
}
