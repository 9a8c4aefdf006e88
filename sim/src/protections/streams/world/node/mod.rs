//! The process of a simulated node: the engine's [`Node`], connected to the simulated network and workload.
//!
//! The engine decides what is verified, admitted and dispatched. The code here feeds it and records what it does.

mod connections;
mod events;
mod hostile_mail;
mod identity;
mod lane;
mod mail;
mod namespace;
mod sender;

pub use identity::{Identity, SET_UP_BEFORE_MS};

use self::connections::Connections;
use self::namespace::NamespaceApplication;
use crate::ledger::actor::Task;
use crate::protections::streams::conformance::reassembly::ReassemblyModel;
use crate::protections::streams::model::store_budget::OpenedWithBudget;
use crate::protections::streams::workload::hostile::Hostility;
use crate::protections::streams::world::prelude::*;
use crate::world::plants::Planted;
use crate::world::{self, Asked, DATA_DIRECTORY};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::streams::chunks::ReassemblyLimits;
use groundhog_engine::streams::node::Node;
use groundhog_engine::streams::{OpenError, Storage, Streams, StreamsConfig};
use std::future::poll_fn;
use std::sync::Mutex;

/// The store's directory. Its parent does not exist before the first boot, so the engine must flush its ancestors.
pub fn store_root() -> DiskPath {
    DiskPath::new(DATA_DIRECTORY).join("node").join("transaction-replay")
}

/// The state that all tasks of one incarnation share.
struct Process {
    machine: world::Node,
    node: NodeId,
    life: Life,
    engine: Node,
    config: StreamsConfig,
    connections: Mutex<Connections>,
    plan: Arc<Plan>,
    planted: Option<Arc<Planted>>,
    namespace: Option<NamespaceApplication>,
    reassembly: Mutex<ReassemblyModel>,
    framing: Auditor,
}

impl Process {
    /// Opens the store. On failure, returns the reason's id.
    async fn open(machine: world::Node) -> Result<Self, &'static str> {
        let node = machine.id();
        let host = machine.host();
        let shared = machine.shared().clone();
        let plan = shared.with(|world| Arc::clone(&StreamsWorld(world).streams().plan));
        let config = shared.with(|world| StreamsWorld(world).configure_boot(node));
        let planted = shared.with(|world| world.planted().cloned());
        let mut streams = match Streams::open_tuned(host, store_root(), config, plan.tuning).await {
            Ok(streams) => streams,
            Err(OpenError::Unscheduled(_)) => return Err("unscheduled"),
            Err(OpenError::Store(error)) => return Err(error.id()),
        };
        let audit = shared.with(|world| Arc::clone(&StreamsWorld(world).streams().audit));
        let mut namespace = None;
        if let Some(settings) = plan.config.links.namespace {
            let auditor = audit.auditor(Component::Namespace, node);
            let application =
                NamespaceApplication::open(&machine, config.bugs, auditor).await.map_err(|_| "disk")?;
            shared.with(|world| StreamsWorld(world).node_state(node).epoch = Some(application.epoch));
            streams = streams.declaring(namespace::declaration(settings.delegates_message_limit));
            namespace = Some(application);
        }
        let mut engine = Node::new(streams, move || shared.with(|world| StreamsWorld(world).signer(node)));
        let mut limits = ReassemblyLimits::SEED;
        if let Some(chunks) = plan.config.links.chunks {
            limits = ReassemblyLimits {
                pending_messages: chunks.pending_messages as usize,
                cost_bytes: chunks.cost_bytes as usize,
                peer_cost_bytes: chunks.peer_cost_bytes as usize,
                tombstones: chunks.tombstones as usize,
                ..limits
            };
            engine = engine.with_chunk_bytes(chunks.chunk_bytes as usize).with_reassembly_limits(limits);
        }
        let life = machine.life();
        Ok(Self {
            machine,
            node,
            life,
            engine,
            config,
            connections: Mutex::default(),
            plan,
            planted,
            namespace,
            reassembly: Mutex::new(ReassemblyModel::new(limits, audit.auditor(Component::Reassembly, node))),
            framing: audit.auditor(Component::Framing, node),
        })
    }

    /// Accesses the world, even if this incarnation has crashed during the current poll.
    fn with_world<T>(&self, access: impl FnOnce(&mut StreamsWorld<'_>) -> T) -> T {
        self.machine.shared().with(|world| access(&mut StreamsWorld(world)))
    }

    /// Accesses the world, unless this incarnation has crashed.
    fn if_alive<T>(&self, access: impl FnOnce(&mut StreamsWorld<'_>) -> T) -> Option<T> {
        self.machine.alive(|world| access(&mut StreamsWorld(world)))
    }

    /// Waits until `poll` is ready. Never completes after a crash.
    async fn wait_for<T>(&self, poll: impl Fn(&mut StreamsWorld<'_>, &Waker) -> Poll<T>) -> T {
        poll_fn(|task| self.if_alive(|world| poll(world, task.waker())).unwrap_or(Poll::Pending)).await
    }

    /// Records an event, unless this incarnation has crashed.
    fn record(&self, event: &Seen) {
        self.if_alive(|world| world.see(event));
    }
}

impl StreamsWorld<'_> {
    /// Returns the configuration of a booting node, and notes whether a fault has lowered its store budget.
    fn configure_boot(&mut self, node: NodeId) -> StreamsConfig {
        let RunState { plan, nodes, bugs, .. } = self.streams_mut();
        let config = &plan.config;
        let state = &mut nodes[node.index()];
        state.has_low_budget = state.budget_bytes.is_some();
        let capacity_bytes = state.budget_bytes.unwrap_or(config.store_budget_bytes);
        let streams_config = StreamsConfig {
            network_id: NetworkId(config.network_id),
            account: state.identity.did,
            crypto: plan.crypto,
            storage: Storage::Authoritative { capacity_bytes },
            capacity: config.stream_capacity as usize,
            quota: config.quota.map(|quota| quota.config().expect("a checked plan has no limit of zero")),
            slots: config.slot_limits(),
            bugs: *bugs,
        };
        self.observe(node, &OpenedWithBudget(capacity_bytes));
        streams_config
    }
}

/// Runs one incarnation, from boot to crash.
pub async fn live(machine: world::Node) {
    let process = match Process::open(machine.clone()).await {
        Ok(process) => Arc::new(process),
        Err(reason) => return machine.open_failed(reason),
    };
    let start = |does, of, run| machine.start(Task::Program { does, of, peer: None }, run);
    for class in Class::ALL {
        start("sender", class.id(), Box::pin(sender::run(Arc::clone(&process), class)));
    }
    if let Some(mail) = process.plan.config.mail {
        start("drain", "mail", Box::pin(mail::drain(Arc::clone(&process), mail.drain_every_us)));
        start("taker", "mail", Box::pin(mail::take(Arc::clone(&process))));
    }
    if process.plan.hostilities.values().any(|hostility| *hostility == Hostility::Mail) {
        start("drain", "hostile mail", Box::pin(hostile_mail::drain(Arc::clone(&process))));
    }
    if process.plan.ring.is_some() {
        start("connections", "", Box::pin(connections::watch(Arc::clone(&process))));
    }
    let counters = process.engine.streams().watch_counters();
    let read_counters: Asked = Box::new(move || Some(Box::new(counters()?)));
    machine.ready(Some(read_counters));
    loop {
        let (peer, class) =
            process.wait_for(|world, waker| world.volatile(process.node).opened.pop(waker)).await;
        let reader = Task::Program { does: "reader", of: class.id(), peer: Some(peer) };
        machine.start(reader, Box::pin(lane::run(Arc::clone(&process), peer, class)));
    }
}
