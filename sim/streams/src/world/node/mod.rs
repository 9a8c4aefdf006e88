//! The process of a simulated node: an `EngineNode`, connected to the simulated network and workload.
//!
//! The engine decides what is verified, admitted and dispatched. The code here feeds it, records what it
//! does, and compares that with reference models.
//!
//! [`run_boot`] opens the engine and starts the tasks, which the submodules implement. They share one
//! [`Process`].

mod configuration;
mod connections;
mod events;
mod hostile_mail;
mod identity;
mod inbox;
mod lane;
mod mail;
mod namespace;
mod restart;
mod sender;
mod shutdown;
mod visit;

pub use identity::{Identity, SET_UP_BEFORE_MS};

use self::connections::Connections;
use self::namespace::NamespaceApplication;
use self::shutdown::Tasks;
use crate::conformance::reassembly::ReassemblyModel;
use crate::conformance::verification::Oracle;
use crate::conformance::verification::claims::Domain;
use crate::workload::hostile::Hostility;
use crate::world::prelude::*;
use futures_util::future::BoxFuture;
use groundhog_core::ledger::actor::Task;
use groundhog_core::world;
use groundhog_core::world::nondeterminism::InjectedNondeterminism;
use groundhog_core::world::{DATA_DIRECTORY, StateProvider};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::streams::node::Node as EngineNode;
use groundhog_engine::streams::{OpenError, Streams, StreamsConfig};
use std::future::poll_fn;
use std::sync::atomic::AtomicU64;
use std::sync::{MutexGuard, PoisonError};

/// The store's directory. Its parent does not exist before the first boot, so the engine must flush its
/// ancestors.
pub fn store_root() -> DiskPath {
    DiskPath::new(DATA_DIRECTORY).join("node").join("transaction-replay")
}

/// The state that all tasks of one boot share.
struct Process {
    /// The node's handle to its simulated machine and to the world.
    machine: world::Node,
    node: NodeId,
    /// The number of this boot.
    life: Life,
    engine: EngineNode,
    /// The signer that the engine gets for its next call, instead of the node's own.
    next_signer: Arc<Mutex<Option<Arc<Signer>>>>,
    config: StreamsConfig,
    connections: Mutex<Connections>,
    plan: Arc<Plan>,
    /// Set only in runs that test the determinism check.
    nondeterminism: Option<Arc<InjectedNondeterminism>>,
    /// The application with its own replay protection, if the plan declares one.
    namespace: Option<NamespaceApplication>,
    /// The reference model of chunk reassembly.
    reassembly: Mutex<ReassemblyModel>,
    /// The engine's counts of expired incomplete messages and of evicted tombstones at the previous chunk.
    expired_messages: AtomicU64,
    overflowed_tombstones: AtomicU64,
    /// An independent implementation of decoding and verification, which predicts the verdict on each frame
    /// and mail.
    oracle: Mutex<Oracle>,
    /// The digests of dispatched mail for which `take_mail` has not returned yet.
    untaken_mail: Mutex<SortedSet<Digest>>,
    // One auditor for each checked `Component` of the engine.
    framing_auditor: Auditor,
    verification_auditor: Auditor,
    /// Checks the signed evidence of forks.
    evidence_auditor: Auditor,
    pipeline_auditor: Auditor,
    mail_drain_auditor: Auditor,
}

impl Process {
    /// Opens the store. On failure, returns the reason's id.
    async fn open(machine: world::Node) -> Result<Self, &'static str> {
        let node = machine.id();
        let host = machine.host();
        let shared = machine.shared().clone();
        let plan = shared.with(|world| Arc::clone(&StreamsWorld(world).streams().plan));
        let config = shared.with(|world| StreamsWorld(world).configure_boot(node));
        let nondeterminism = shared.with(|world| world.nondeterminism().cloned());
        let mut streams = match Streams::open(host, store_root(), config).await {
            Ok(streams) => streams,
            Err(OpenError::Unscheduled(_)) => return Err("unscheduled"),
            Err(OpenError::Store(error)) => {
                // A caller may retry in the same process, so the failed open must have released everything.
                machine.alive(|world| world.audit_closed_engine(node, "has failed to open its store"));
                return Err(error.id());
            }
        };
        let audit = shared.with(|world| Arc::clone(&StreamsWorld(world).streams().audit));
        let mut namespace = None;
        if let Some(settings) = plan.config.links.namespace {
            let auditor = audit.auditor(Component::Namespace, node);
            let application =
                NamespaceApplication::open(&machine, config.bugs, auditor).await.map_err(|_| "disk")?;
            // The namespace starts a new epoch at each boot, and accepts only payloads that name this epoch.
            // Publish it so that senders can use it.
            shared.with(|world| StreamsWorld(world).node_state(node).epoch = Some(application.epoch));
            // Tell the engine that the namespace has its own replay protection. With
            // `delegates_message_limit`, it also limits its own message rate in place of the engine's quota.
            streams = streams.declaring(namespace::declaration(settings.delegates_message_limit));
            namespace = Some(application);
        }
        let next_signer = Arc::new(Mutex::new(None));
        let chosen_signer = Arc::clone(&next_signer);
        let current_signer = move || {
            let chosen = chosen_signer.lock().unwrap_or_else(PoisonError::into_inner).take();
            chosen.unwrap_or_else(|| shared.with(|world| StreamsWorld(world).signer(node)))
        };
        let mut engine = EngineNode::new(streams, current_signer);
        let limits = configuration::reassembly_limits(&plan);
        if let Some(chunks) = plan.config.links.chunks {
            engine = engine.with_chunk_bytes(chunks.chunk_bytes as usize).with_reassembly_limits(limits);
        }
        let life = machine.life();
        let signing_domain = Domain { network_id: NetworkId(plan.config.network_id), crypto: plan.crypto };
        Ok(Self {
            machine,
            node,
            life,
            engine,
            next_signer,
            config,
            connections: Mutex::default(),
            plan,
            nondeterminism,
            namespace,
            reassembly: Mutex::new(ReassemblyModel::new(limits, audit.auditor(Component::Reassembly, node))),
            expired_messages: AtomicU64::new(0),
            overflowed_tombstones: AtomicU64::new(0),
            oracle: Mutex::new(Oracle::new(signing_domain, config.account)),
            untaken_mail: Mutex::default(),
            framing_auditor: audit.auditor(Component::Framing, node),
            verification_auditor: audit.auditor(Component::Verification, node),
            evidence_auditor: audit.auditor(Component::Evidence, node),
            pipeline_auditor: audit.auditor(Component::Pipeline, node),
            mail_drain_auditor: audit.auditor(Component::MailDrain, node),
        })
    }

    /// Makes the engine's next reservation or signature one of the account that sends `message`.
    fn choose_signer(&self, message: MessageId) {
        let signer = self.with_world(|world| world.extra_signer(message));
        *self.next_signer.lock().unwrap_or_else(PoisonError::into_inner) = signer;
    }

    fn reassembly_model(&self) -> MutexGuard<'_, ReassemblyModel> {
        self.reassembly.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn oracle(&self) -> MutexGuard<'_, Oracle> {
        self.oracle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn untaken_mail(&self) -> MutexGuard<'_, SortedSet<Digest>> {
        self.untaken_mail.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Accesses the world, even if this boot has crashed. A crash can strike while a task is being polled,
    /// and the task's code then still runs until it next waits.
    fn with_world<T>(&self, access: impl FnOnce(&mut StreamsWorld<'_>) -> T) -> T {
        self.machine.shared().with(|world| access(&mut StreamsWorld(world)))
    }

    /// Accesses the world, unless this boot has crashed.
    fn if_alive<T>(&self, access: impl FnOnce(&mut StreamsWorld<'_>) -> T) -> Option<T> {
        self.machine.alive(|world| access(&mut StreamsWorld(world)))
    }

    /// Waits until `poll` is ready. Never completes after a crash.
    async fn wait_for<T>(&self, poll: impl Fn(&mut StreamsWorld<'_>, &Waker) -> Poll<T>) -> T {
        poll_fn(|task| self.if_alive(|world| poll(world, task.waker())).unwrap_or(Poll::Pending)).await
    }

    /// Records an event, unless this boot has crashed.
    fn record(&self, event: &Observed) {
        self.if_alive(|world| world.record_observed(event));
    }
}

/// Runs a node from one boot to its next crash or shutdown.
pub async fn run_boot(machine: world::Node) {
    let process = match Process::open(machine.clone()).await {
        Ok(process) => Arc::new(process),
        Err(reason) => return machine.open_failed(reason),
    };
    let mut tasks = Tasks::new(machine.clone());
    start_tasks(&mut tasks, &process);
    // Let the invariants read the engine's counters.
    let counters = process.engine.streams().watch_counters();
    let read_counters: StateProvider = Box::new(move || Some(Box::new(counters()?)));
    machine.on_visit(&process, visit::run);
    machine.on_snapshot(&process, |process, _| process.engine.streams().snapshot());
    if !process.plan.config.options.nodes_without_store.contains(&process.node) {
        machine.on_restart_check(&process, restart::compare);
    }
    machine.ready(Some(read_counters));
    // Start a reader for each lane when its first frame arrives. The world queues such lanes in the node's
    // volatile state, which a crash discards.
    let node = process.node;
    let next_lane = move |world: &mut StreamsWorld<'_>, waker: &Waker| {
        let volatile = world.volatile(node);
        if volatile.shutdown.is_some() {
            Poll::Ready(None)
        } else {
            volatile.new_lanes.poll_pop(waker).map(Some)
        }
    };
    while let Some((peer, class)) = process.wait_for(next_lane).await {
        let reader = Task::Program { does: "reader", of: class.id(), peer: Some(peer) };
        tasks.start(reader, lane::run(Arc::clone(&process), peer, class));
    }
    drop(process);
    tasks.shut_down().await;
}

/// Starts the tasks that run for the whole boot, except for the readers of the lanes.
fn start_tasks(tasks: &mut Tasks, process: &Arc<Process>) {
    // Reports name a task by its `role` and the `traffic` that it handles. `traffic` is empty if the role
    // alone identifies the task.
    let mut start = |role, traffic, task: BoxFuture<'static, ()>| {
        tasks.start(Task::Program { does: role, of: traffic, peer: None }, task)
    };
    for class in Class::ALL {
        start("sender", class.id(), Box::pin(sender::run(Arc::clone(process), class)));
    }
    if let Some(mail) = process.plan.config.mail {
        // One task fetches mail from the relay inbox, and the other takes dispatched mail out of custody.
        start("drain", "mail", Box::pin(mail::drain(Arc::clone(process), mail.drain_every_us)));
        start("taker", "mail", Box::pin(mail::take(Arc::clone(process))));
    }
    let mut hostilities = process.plan.hostilities().map(|(_, hostility)| hostility);
    if hostilities.any(|hostility| matches!(hostility, Hostility::Mail | Hostility::MailFields)) {
        // Hostile mail bypasses the relay inbox, so a separate task offers it to the engine.
        start("drain", "hostile mail", Box::pin(hostile_mail::drain(Arc::clone(process))));
    }
    if process.plan.ring.is_some() {
        start("connections", "", Box::pin(connections::apply_changes_as_they_happen(Arc::clone(process))));
    }
}
