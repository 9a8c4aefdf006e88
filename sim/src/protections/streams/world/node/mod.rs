//! The program of a simulated node: it opens its engines, signs what the workload asks for, and admits what arrives.
//!
//! Promise: it does what a real node's daemon does around the same engines, in the same order: reserve, sign, push; and
//! decode, verify, admit, dispatch, give credit back.

mod chunks;
mod connections;
mod identity;
mod lane;
mod mail;
mod namespace;
mod sender;

use crate::protections::streams::world::prelude::*;
use connections::Connections;
pub use identity::{Identity, SET_UP_BEFORE_MS};
use namespace::Application;

use crate::ledger::actor::Task;
use crate::world::plants::Planted;
use crate::world::{Asked, DATA_DIRECTORY, Node, Shared};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::streams::chunks::Reassembly;
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::streams::{OpenError, Storage, Streams, StreamsConfig};
use std::sync::Mutex;

/// The store's directory. Its parent does not exist before the first boot, so that its ancestors need flushing.
pub fn store_root() -> DiskPath {
    DiskPath::new(DATA_DIRECTORY).join("node").join("transaction-replay")
}

/// What every task of one life works with.
pub struct LifeContext {
    of: Node,
    shared: Shared,
    host: Host,
    streams: Streams,
    connections: Mutex<Connections>,
    verifier: Mutex<Verifier>,
    node: NodeId,
    life: Life,
    /// As its streams were opened.
    config: StreamsConfig,
    plan: Arc<Plan>,
    planted: Option<Arc<Planted>>,
    /// The namespace that looks after its own replays, where the plan declares it.
    application: Option<Application>,
    reassembly: Mutex<Reassembly>,
}

impl LifeContext {
    /// What the world has for a task of this life next, as soon as it has it.
    async fn next<T>(&self, find: impl Fn(&mut World, &Waker) -> Poll<T>) -> T {
        std::future::poll_fn(|task| self.of.alive(|world| find(world, task.waker())).unwrap_or(Poll::Pending))
            .await
    }

    /// Tells it, if this life goes on.
    fn see(&self, seen: &Seen) {
        self.of.alive(|world| world.see(seen));
    }
}

/// How a life of a node opens its streams.
fn streams_config(world: &mut World, node: NodeId) -> StreamsConfig {
    let &mut Kept { ref plan, ref mut nodes, bugs, .. } = world.streams_mut();
    let (config, of_node) = (&plan.config, &mut nodes[node.index()]);
    of_node.has_low_budget = of_node.budget_bytes.is_some();
    let capacity_bytes = of_node.budget_bytes.unwrap_or(config.store_budget_bytes);
    StreamsConfig {
        network_id: NetworkId(config.network_id),
        account: of_node.identity.did,
        crypto: plan.crypto,
        storage: Storage::Authoritative { capacity_bytes },
        capacity: config.stream_capacity as usize,
        quota: config.quota.map(|quota| quota.config().expect("a checked plan has no limit of zero")),
        slots: config.slot_limits(),
        bugs,
    }
}

/// One life, from boot to death.
pub async fn live(of: Node) {
    let (shared, host, node, life) = (of.shared().clone(), of.host().clone(), of.id(), of.life());
    let (config, plan) =
        shared.with(|world| (streams_config(world, node), Arc::clone(&world.streams().plan)));
    let (streams, application) = match open(&plan, &host, config).await {
        Ok(opened) => opened,
        Err(reason) => return of.open_failed(reason),
    };
    let context = Arc::new(shared.with(|world| {
        world.of_node(node).epoch = application.as_ref().map(|application| application.epoch);
        LifeContext {
            of,
            shared: shared.clone(),
            host,
            streams,
            connections: Mutex::default(),
            verifier: Mutex::new(Verifier::new(config.network_id, config.crypto, config.bugs)),
            node,
            life,
            config,
            planted: world.planted.clone(),
            application,
            reassembly: Mutex::new(chunks::reassembly(&plan)),
            plan,
        }
    }));
    let start = |does, of, run| context.of.start(Task::Program { does, of, peer: None }, run);
    for class in Class::ALL {
        start("sender", class.id(), Box::pin(sender::run(Arc::clone(&context), class)));
    }
    if let Some(mail) = context.plan.config.mail {
        start("drain", "mail", Box::pin(mail::drain(Arc::clone(&context), mail.drain_every_us)));
        start("taker", "mail", Box::pin(mail::take(Arc::clone(&context))));
    }
    if context.plan.ring.is_some() {
        start("connections", "", Box::pin(connections::settle_at_once(Arc::clone(&context))));
    }
    let counters = context.streams.watch_counters();
    let asked: Asked = Box::new(move || Some(Box::new(counters()?)));
    context.of.ready(Some(asked));
    loop {
        let (peer, class) = context.next(|world, waker| world.of_life(node).opened.pop(waker)).await;
        let reader = Task::Program { does: "reader", of: class.id(), peer: Some(peer) };
        context.of.start(reader, Box::pin(lane::run(Arc::clone(&context), peer, class)));
    }
}

/// The streams with the plan's namespace declared, and the namespace in this life; or why the node does not open, in kebab
/// case.
async fn open(
    plan: &Plan,
    host: &Host,
    config: StreamsConfig,
) -> Result<(Streams, Option<Application>), &'static str> {
    let forgets = config.bugs.has(Bug::NamespaceForgetsAtRestart);
    let streams =
        Streams::open_tuned(host, store_root(), config, plan.tuning).await.map_err(|error| match error {
            OpenError::Unscheduled(_) => "unscheduled",
            OpenError::Store(error) => error.id(),
        })?;
    let Some(namespace) = plan.config.links.namespace else { return Ok((streams, None)) };
    let number = if forgets { 1 } else { namespace::next_life(host).await.map_err(|_| "disk")? };
    let opened = Application::declared(namespace.delegates_message_limit)
        .and_then(|declared| Ok((streams.declaring(declared), Some(Application::open(number)?))));
    opened.map_err(|_| "namespace")
}
