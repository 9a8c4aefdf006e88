//! A fake ledger that feeds scripted events to one invariant.
//!
//! A test creates it with `Ledger::checking`, feeds it events, crashes and faults, and gets the violations
//! from `Ledger::finish`. Nodes are given by number. `values` builds the arguments of events, and `events`
//! has a shorthand for each common event.

#[path = "fake_events.rs"]
mod events;
#[path = "fake_values.rs"]
mod values;

pub use super::fake_view::{FakeView, Image, Marker, SHORT_LIVED_SPENT_MS};
pub use values::*;

use super::catalogue;
use crate as streams;
use crate::checkers::StreamsMonitor;
use crate::event::{Event, World};
use crate::model::names::Names;
use crate::samples::with_ledger_event;
use crate::{Act, Burst, Config};
use groundhog_core::invariants::{EffectCause, FileId, InvariantSelection};
use groundhog_core::ledger::EventReader;
use groundhog_core::outcome::{Outcome, Violation};
use groundhog_core::plan::{Action, ClockPlan, Costs, Death, DiskLatency, Entry, NodePlan, Plan, Profile};
use groundhog_core::units::{ActionId, Life, NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::streams::key::Class;
use groundhog_engine::units::WallMs;
use std::collections::BTreeMap;
use std::sync::Arc;

/// [`Ledger::plan`] with four nodes and one action, number 0: a burst of `count` application messages from
/// `node` to `to`.
pub fn plan_of_a_burst(node: u16, to: u16, count: u32) -> Plan {
    let burst = Burst { count, bytes: 1, ..Burst::one(NodeId(to), Class::Application) };
    let clock = ClockPlan::default();
    let nodes = (0..4).map(|node| NodePlan { id: NodeId(node), cores: 1, clock, role: None }).collect();
    let action = Action { id: ActionId(0), at_us: 0, node: NodeId(node), act: Act::Send(burst).into() };
    Plan { nodes, actions: vec![action], ..Ledger::plan() }
}

/// Feeds scripted events to one invariant and collects its violations.
pub struct Ledger {
    monitor: StreamsMonitor,
    now: SimTime,
    /// How far each event advances `now`.
    ns_per_event: u64,
    /// The current boot of each node that has restarted.
    boots: BTreeMap<u16, u32>,
    violations: Vec<Violation>,
    /// The disks as the invariant sees them, with the effects of faults and the records that boots have read.
    pub view: FakeView,
}

impl Ledger {
    /// A plan without nodes, links, actions or faults. A test changes the settings that it depends on.
    pub fn plan() -> Plan {
        let profile = Profile {
            disk: groundhog_core::plan::DiskProfile::Strict,
            disk_latency: DiskLatency {
                metadata_ns: 1_000,
                transfer_ns: 1_000,
                flush_ns: 100_000,
                flush_directory_ns: 100_000,
                jitter_per_mille: 0,
            },
            costs: Costs {
                signature_ns: 0,
                verification_ns: 0,
                hash_kib_ns: 0,
                code_kib_ns: 0,
                handler_ns: 0,
            },
            disk_capacity_bytes: 0,
            disk_ignores_case: false,
        };
        Plan {
            crypto: groundhog_core::plan::Crypto::default(),
            config: Entry::of(&Config {
                delegation_lifetime_ms: 3_600_000,
                quota: None,
                ..Config::default()
            }),
            quiesce_us: 1_000_000,
            end_us: 2_000_000,
            ..Plan::new("by-hand", crate::Streams.into(), profile)
        }
    }

    /// Creates a ledger that runs only the invariant `id`. It knows the accounts of nodes 0 to 7, whichever
    /// nodes the plan has, so that violations can name them.
    pub fn checking(id: &str, plan: Plan) -> Self {
        let plan = Arc::new(streams::Plan::of(&Arc::new(plan)).expect("a valid streams plan"));
        let names = Names::new((0..8).map(|node| (NodeId(node), did(node))));
        let invariants = catalogue::build_all();
        let selection = InvariantSelection::Ids([id.to_owned()].into());
        Self {
            monitor: StreamsMonitor::new(&plan, &names, invariants, &selection),
            now: SimTime(0),
            ns_per_event: 1_000,
            boots: BTreeMap::new(),
            violations: Vec::new(),
            view: FakeView::default(),
        }
    }

    /// Like [`Self::checking`], with [`Self::plan`] after `change` has been applied to its settings.
    pub fn configured(id: &str, change: impl FnOnce(&mut Config)) -> Self {
        let mut plan = Self::plan();
        plan.config.change(change);
        Self::checking(id, plan)
    }

    /// The node's current boot, counted from 0.
    pub fn life(&self, node: u16) -> Life {
        Life(self.boots.get(&node).copied().unwrap_or(0))
    }

    /// Advances the simulated time.
    pub fn wait_us(&mut self, us: u64) {
        self.now = self.now.plus_ns(us * 1_000);
    }

    /// From now on, events take no time.
    pub fn stop_time(&mut self) {
        self.ns_per_event = 0;
    }

    /// Feeds one event to the invariant.
    pub fn event(&mut self, event: &Event<'_>) {
        self.now = self.now.plus_ns(self.ns_per_event);
        with_ledger_event(event, |event| {
            self.monitor.event(self.now, event, &self.view, &mut self.violations)
        });
    }

    /// Crashes the node and leaves it down.
    pub fn crashed_without_restart(&mut self, node: u16, death: Death) {
        let life = self.life(node);
        let node_id = NodeId(node);
        self.event(&Event::World(World::Died {
            node: node_id,
            life,
            death,
            during: None,
            gathering: false,
            fault: None,
        }));
        if death == Death::Power {
            self.event(&Event::World(World::PowerLost { node: node_id, kept: 0, lost: 0 }));
        }
    }

    /// Crashes the node and restarts it until it is ready.
    pub fn crashed(&mut self, node: u16, death: Death) {
        self.crashed_without_restart(node, death);
        let node_id = NodeId(node);
        let life = Life(self.life(node).0 + 1);
        self.boots.insert(node, life.0);
        self.event(&Event::World(World::Booted { node: node_id, life, wall: WallMs(0) }));
        // The new boot reads its store.
        self.view.open(node_id);
        self.event(&Event::World(World::Ready { node: node_id, life }));
    }

    /// A fault replaces a record with `replacement`.
    pub fn apply_fault(&mut self, node: u16, record: RecordName, cause: EffectCause, replacement: Image) {
        self.view.apply_fault(node, (self.now, self.life(node)), FileId::Record(record), cause, replacement);
    }

    /// An operator removes the directory of the node's store.
    pub fn remove_store(&mut self, node: u16) {
        self.view.apply_fault(
            node,
            (self.now, self.life(node)),
            FileId::Store,
            EffectCause::Operator,
            Image::Absent,
        );
    }

    /// Crashes the node's process and restarts it.
    pub fn restarted(&mut self, node: u16) {
        self.crashed(node, Death::Process);
    }

    /// Feeds an observation to the invariant: a value that a node passes to checkers without an event.
    pub fn observe(&mut self, node: u16, value: &dyn std::any::Any) {
        groundhog_core::ledger::EventReader::observation(
            &mut self.monitor,
            self.now,
            NodeId(node),
            value,
            &self.view,
        );
    }

    /// Ends the run and returns the descriptions of its violations.
    pub fn finish(self) -> Vec<String> {
        self.finish_with_deviations().0
    }

    /// Ends the run and returns the descriptions of its violations, and the counts of tolerated deviations.
    pub fn finish_with_deviations(self) -> (Vec<String>, BTreeMap<&'static str, u64>) {
        let Outcome { violations, deviations, .. } = self.outcome();
        (violations.into_iter().map(|violation| violation.saw).collect(), deviations)
    }

    /// Ends the run as if it had reached the end of its plan, and returns its outcome.
    pub fn outcome(mut self) -> Outcome {
        let outcome = self.monitor.finish(self.now, &self.view, true, &mut self.violations);
        Outcome { violations: self.violations, ..outcome }
    }
}
