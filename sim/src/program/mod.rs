//! Runs your own node code in the simulator.
//!
//! Implement [`Program`] to describe one boot of one node. Through its [`Peer`], the node sends the
//! workload's messages and accepts or refuses arriving packets. The simulator supplies the workload, replay
//! attacks, faults, metrics and [default invariants](default_invariants), which a scenario adapts in its
//! `[guarantee]` section.
//!
//! To run a program, use `groundhog_scenarios::SimTest` in a `#[test]`, or pass the result of [`protected`]
//! to `groundhog_scenarios::main_with`.

mod abilities;
pub(crate) mod attacks;
mod checkers;
mod checks;
pub(crate) mod event;
pub(crate) mod guarantee;
mod invariants;
mod metrics;
pub(crate) mod peer;
pub(crate) mod plan_fields;
pub(crate) mod settle_time;
pub(crate) mod tested_topics;
mod transport;
mod work;
mod workload;

#[doc(hidden)]
pub use crate::compat::renamed::program::*;

pub use abilities::{Abilities, Forge};
#[cfg(feature = "external")]
pub(crate) use checks::ServerAccess;
pub use checks::{Accepted, ActedOnce, Explained, REFUSED_NEW, WITHHELD};
pub use event::NodeEvent;
pub use guarantee::GUARANTEE_SECTION;
pub use invariants::{Found, Judge, judged};
pub use peer::{CHALLENGE, Peer};
pub use work::{ControlMessage, Message, Packet, Work};
#[cfg(feature = "guard")]
pub(crate) use workload::has_replays;
#[doc(hidden)]
pub use workload::{Act, Burst, DiskRollback, RecordedPacket, ReplayMode};
#[cfg(feature = "external")]
pub(crate) use workload::{LOAD, add_action};

/// The imports that most programs and their invariants need.
pub mod prelude {
    #[doc(hidden)]
    pub use crate::compat::renamed::prelude::*;

    pub use super::{Explained, Found, Judge, NodeEvent, Peer, Program, Work, judged};
    pub use crate::figures::{Cell, Figure, Shape, add_row};
    pub use crate::invariants::{About, Deviation, Invariant, Point};
    pub use crate::ledger::event::Event;
    pub(crate) use crate::ledger::subject::ViolationSubject;
    pub use crate::plan::{Entry, Plan, Section};
    pub use crate::units::{Life, MessageId, NodeId, SimTime};
    pub use futures_util::future::BoxFuture;
    pub use groundhog_engine::bugs::Bug;
    pub use std::collections::{BTreeMap, BTreeSet};
}

use crate::accounts::account;
use crate::figures::ByName;
use crate::invariants::{InvariantSelection, NoPanic, NoThread, PerBoot};
use crate::ledger::names::{AccountOf, Names};
use crate::ledger::{Readers, mask::EventMask};
use crate::metrics::Instrument;
use crate::plan::check::ensure;
use crate::plan::fault::check_fault_kind;
use crate::plan::scenario::{Scenario, merge_sections};
use crate::plan::series::FIT_SECTION;
use crate::plan::series::keys::with_series_keys;
use crate::plan::traffic::{self, Traffic};
use crate::plan::{Draft, FaultKind, Key, PlanError, generator};
use crate::protection::{Detectors, Protected, Protection, Setup, Vocabulary};
use crate::recovery::{READY, RESOURCES};
use crate::world::network::Frame;
use crate::world::{DATA_DIRECTORY, Node, World};
use attacks::Attack;
use attacks::generate::Attacks;
use bytes::Bytes;
use checkers::ProgramMonitor;
use checks::{AcceptedAsGuaranteed, Authentic, Delivers, RefusalBound};
use groundhog_engine::host::disk::DiskPath;
use guarantee::Guarantee;
use plan_fields::PlanFields;
use prelude::*;
use serde_json::Value;
use std::sync::Arc;
use tested_topics::TestedTopics;
use transport::Transport;

/// The code that every node runs. One value serves all nodes and runs, so it must hold no mutable state.
pub trait Program: Send + Sync + 'static {
    /// The protection's name in plans and scenarios.
    const ID: &'static str;

    /// The program's own scenario keys, declared with [`section!`](crate::section) and read with
    /// [`Peer::config`]. If a key is named `clock_tolerance_ms`, clock faults are reduced to stay within it.
    const SECTIONS: &'static [Section] = &[];

    /// Like [`SECTIONS`](Self::SECTIONS), but a plan omits these keys if they have their defaults, so the
    /// configuration type must supply the same defaults. Add new keys here to keep older plans valid.
    /// Sections of the same name are joined.
    const OPTIONAL_SECTIONS: &'static [Section] = &[];

    /// Bugs that `--bug` can inject, each with the id of the invariant that detects it. See [`Bug::list`] and
    /// [`Peer::bugs`].
    const BUGS: &'static [(Bug, &'static str)] = &[];

    /// The deviations that the program's invariants report with [`Found::tolerated`].
    const DEVIATIONS: &'static [Deviation] = &[];

    /// The coverage points that the program's invariants report with [`Found::reached`].
    const COVERAGE: &'static [Point] = &[];

    /// Reasons for which a healthy node may refuse every new message of a sender, such as a full table or a
    /// quarantine. `recovery/delivers` skips these refusals, so the program's own invariants should check
    /// them. See also [`WITHHELD`].
    ///
    /// `program/accepted` still reports them. To exempt a reason from both, use
    /// [`Abilities::expected_refusals`].
    const EXPECTED_REFUSALS: &'static [&'static str] = &[];

    /// Whether an idle node keeps no file open, and no task that it has spawned through its host since it
    /// became ready. If so, `engine/resources` checks that.
    const RELEASES_RESOURCES: bool = false;

    /// The storage key of the record without which a node withholds its messages, if it uses the engine's
    /// store.
    #[doc(hidden)]
    const LEASE_KEY: Option<&'static str> = None;

    /// An upper bound on the time that one node needs to send or receive `messages`, in milliseconds. A
    /// generated run continues this long after its last message. The default allows one sequential durable
    /// write per message.
    fn work_ms(&self, plan: &Plan, messages: u64) -> u64 {
        settle_time::work_ms(plan, messages, messages)
    }

    /// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
    fn conflict(&self, _scenario: &Scenario) -> Option<(&'static str, String)> {
        None
    }

    /// Lists the program's keys that can have no effect in this scenario, each with a remedy such as
    /// `set guard.copies`. Reports show those that the scenario sets as `unused`.
    fn unused_keys(&self, _scenario: &Scenario) -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }

    /// Measures the program's own gauges and limits. Throughput, backlog and refusals are measured without
    /// it.
    fn instrument(&self, _plan: &Plan) -> Option<Box<dyn Instrument>> {
        None
    }

    /// Runs one node from boot until it crashes, and is called again at each restart. It must call
    /// [`Peer::ready`] once the node can take work.
    fn live(&self, peer: Peer) -> BoxFuture<'static, ()>;

    /// Alters a recorded packet in a way that needs no key, such as respelling the sender's name. It is
    /// applied to `load.altered_per_mille` of the replays. The default changes nothing.
    fn altered(&self, packet: &Bytes) -> Bytes {
        packet.clone()
    }

    /// Enables the attacks that need the program's cooperation: forged packets, retries and gaps in numbers.
    fn abilities(&self) -> Abilities {
        Abilities::new()
    }

    /// The invariants to check, most severe first. Checks for panics, threads and recovery are always added.
    ///
    /// If the list has [`ActedOnce`], scenarios can set the scope and horizon of `[guarantee]`. If it has
    /// [`Accepted`], they can permit challenges and bound refusals.
    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        default_invariants()
    }
}

/// [`ActedOnce`], [`Explained`] and [`Accepted`]. Extend this list in [`Program::invariants`] to add
/// invariants.
pub fn default_invariants() -> Vec<Box<dyn Invariant>> {
    vec![judged(ActedOnce::default()), judged(Explained::default()), judged(Accepted)]
}

/// The program's invariants, followed by those that every program has.
fn all_invariants<P: Program>(program: &P, guarantee: Guarantee) -> Vec<Box<dyn Invariant>> {
    let mut all = program.invariants();
    let abilities = program.abilities();
    // If packets can be forged, accepting a forgery is the most severe violation.
    if abilities.forge.is_some() {
        all.insert(0, judged(Authentic));
    }
    if let Some(accepted) = all.iter_mut().find(|invariant| invariant.about().id == Accepted::ID) {
        // A guarantee or an ability can permit refusals that `Accepted` would report, so replace it with
        // the variant that allows them.
        if guarantee != Guarantee::default() || abilities.declares_anything() {
            *accepted = judged(AcceptedAsGuaranteed::default());
        }
        all.push(judged(RefusalBound::default()));
    }
    all.push(Box::<PerBoot<NoPanic>>::default());
    all.push(Box::<PerBoot<NoThread>>::default());
    all.push(judged(Delivers::new(P::EXPECTED_REFUSALS, P::LEASE_KEY)));
    all
}

/// Simulator keys that do not apply: a program models its own handler time and uses a single channel.
const WITHOUT_EFFECT: [&str; 2] = ["machines.handler_ns", "links.channels"];

/// Wraps a [`Program`] as a [`Protection`].
pub fn protected<P: Program>(program: P) -> Protected {
    let sections = [
        generator::Time::SECTION,
        FIT_SECTION,
        generator::machines::Machines::SECTION,
        generator::links::Links::SECTION,
        workload::Load::SECTION,
        generator::crashes::Crashes::SECTION,
        generator::disks::Disks::SECTION,
        generator::links::Network::SECTION,
        generator::clocks::Clocks::SECTION,
        workload::Stores::SECTION,
    ];
    let remove_keys_without_effect = |section: &Section| {
        let keys = section.keys.iter().filter(|key| !WITHOUT_EFFECT.contains(&key.path));
        Section { keys: keys.copied().collect::<Vec<_>>().leak(), ..*section }
    };
    // Add `period_ms`, `target` and `arrivals` to the sections of faults and bursts.
    let sections = with_series_keys(&sections);
    let mut sections = [&sections, P::SECTIONS, P::OPTIONAL_SECTIONS].concat();
    // Add the common `[traffic]` section, unless the program has its own of that name.
    if sections.iter().all(|section| section.name != traffic::SECTION.name) {
        sections.push(traffic::SECTION);
    }
    // The world itself checks `READY` and `RESOURCES`, so they are only listed here.
    let invariants: Vec<About> = all_invariants(&program, Guarantee::default())
        .iter()
        .map(|invariant| *invariant.about())
        .chain(if P::RELEASES_RESOURCES { &[RESOURCES, READY][..] } else { &[READY] }.iter().copied())
        .collect();
    // `[guarantee]` has only the keys that the program's invariants read, and so may be empty.
    let guarantee_keys = guarantee::section_for(&invariants, &sections);
    if !guarantee_keys.keys.is_empty() {
        sections.push(guarantee_keys);
    }
    // The common `[attacks]` section tests a guarantee or an ability. The program's own section of that name
    // takes its place.
    let has_attacks = (!guarantee_keys.keys.is_empty() || program.abilities().declares_anything())
        && sections.iter().all(|section| section.name != Attacks::SECTION.name);
    if has_attacks {
        sections.push(Attacks::SECTION);
    }
    let counts_topics = has_attacks && invariants.iter().any(|about| about.id == ActedOnce::ID);
    let vocabulary = Vocabulary {
        sections: merge_sections(sections.iter().map(remove_keys_without_effect)),
        // The shrinker edits a plan as JSON, so it must know which fields hold a node or a point in time.
        nodes: &["to", "from", "target", "server"],
        instants: &["taken_us"],
        // The shrinker reduces `count` towards 1 instead of 0.
        usual: &[("count", 1)],
        config: config::<P>(|key| key.default),
        settings: keys::<P>().map(|(name, _)| name).collect(),
        bugs: P::BUGS.iter().map(|(bug, _)| *bug).collect(),
        detected_by: Some(detected_by::<P>),
        invariants,
        deviations: P::DEVIATIONS.to_vec(),
        coverage: P::COVERAGE.to_vec(),
    };
    ProgramProtection { program: Arc::new(program), vocabulary, guarantee_keys, has_attacks, counts_topics }
        .into()
}

/// Returns a function that maps an account's identifier (its DID) to its node.
fn account_of(plan: &Plan) -> AccountOf {
    let accounts = (0..plan.nodes.len()).map(|node| NodeId(node as u16));
    let accounts: BTreeMap<_, _> = accounts.map(|node| (account(plan.seed, node), node)).collect();
    Box::new(move |did| accounts.get(did).copied())
}

/// The id of the invariant that must detect an injected bug. `Detectors` can also name a second invariant,
/// which reads the engine's reports, but `Program::BUGS` lists only one.
fn detected_by<P: Program>(bug: Bug) -> Detectors {
    let known = P::BUGS.iter().find(|(known, _)| *known == bug);
    (known.expect("the bug is in Program::BUGS").1, None)
}

/// The program's own keys, each with the name that its value has in the configuration.
fn keys<P: Program>() -> impl Iterator<Item = (&'static str, &'static Key)> {
    let keys = P::SECTIONS.iter().chain(P::OPTIONAL_SECTIONS).flat_map(|section| section.keys);
    keys.map(|key| (key.path.rsplit('.').next().unwrap_or_default(), *key))
}

/// Builds a configuration from the `value` of each key. It omits the optional keys that have their defaults.
fn config<P: Program>(value: impl Fn(&Key) -> i64) -> Entry {
    let written = keys::<P>().filter(|(_, key)| !is_optional::<P>(key) || value(key) != key.default);
    Entry::of(&written.map(|(name, key)| (name, value(key))).collect::<ByName<_>>())
}

fn is_optional<P: Program>(key: &Key) -> bool {
    P::OPTIONAL_SECTIONS.iter().flat_map(|section| section.keys).any(|optional| optional.path == key.path)
}

/// Adapts a [`Program`] to the simulator's callbacks. `draw` generates a plan, `told` describes an action and
/// `live` runs one boot. The state of a run is a [`Transport`].
struct ProgramProtection<P> {
    program: Arc<P>,
    guarantee_keys: Section,
    /// Whether its scenarios have the common `[attacks]` section.
    has_attacks: bool,
    /// Whether runs count the attacks and faults that reached the program (see [`tested_topics`]). The advice
    /// on what was not tested needs the keys of `[attacks]` and `[guarantee]`.
    counts_topics: bool,
    vocabulary: Vocabulary,
}

impl<P: Program> Protection for ProgramProtection<P> {
    fn id(&self) -> &str {
        P::ID
    }

    fn vocabulary(&self) -> &Vocabulary {
        &self.vocabulary
    }

    fn draw(&self, draft: &mut Draft) {
        let traffic = Traffic::sample(draft);
        draft.draw_links();
        let senders = traffic.map(|traffic| traffic.add_senders(draft)).unwrap_or_default();
        senders.iter().for_each(|sender| draft.add_spoke(sender.node, sender.to));
        draft.links.iter_mut().for_each(|link| link.channels = 1);
        draft.config = config::<P>(|key| draft.roll(key, &mut draft.dice(key.path, 0)));
        for (key, remedy) in self.program.unused_keys(&draft.scenario) {
            draft.report_unused(&[key], remedy);
        }
        let guarantee = Guarantee::generate(draft, &self.guarantee_keys);
        let abilities = self.program.abilities();
        if self.has_attacks {
            attacks::generate::add_long_bursts(draft, &abilities);
        }
        let routes = workload::generate_sends(draft, &senders);
        workload::generate_replays(draft, &routes);
        attacks::guarantee::generate(draft, guarantee, &routes);
        if self.has_attacks {
            attacks::generate::add_attacks(draft, &abilities, &routes);
        }
        draft.draw_faults();
        workload::generate_store_faults(draft);
    }

    fn at_rest_us(&self, plan: &Plan) -> u64 {
        settle_time::estimate_idle_us(plan, |messages| self.program.work_ms(plan, messages))
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        Guarantee::check(plan, &self.guarantee_keys)?;
        let PlanFields { server, call_latency_us, .. } = PlanFields::of(plan);
        let has_server = server.is_some() && plan.protection.is_external();
        ensure(has_server || server.is_none(), "server", "only an external program can have one")?;
        ensure(has_server || call_latency_us == 0, "call_latency_us", "the plan has no server")?;
        for fault in &plan.faults {
            if let FaultKind::Own(own) = &fault.kind {
                // A program has no kinds of fault of its own, so the list of valid kinds is empty.
                check_fault_kind(fault.id, own, &[])?;
            }
        }
        // Each of the program's keys must be present and in its range, unless it is optional and omitted.
        let config = plan.config.fields();
        for (name, key @ Key { range, .. }) in keys::<P>() {
            if is_optional::<P>(key) && !config.contains_key(name) {
                continue;
            }
            let is_valid =
                config.get(name).and_then(Value::as_i64).is_some_and(|value| range.contains(&value));
            let min = range.start();
            let max = range.end();
            let what = format_args!("expected `{name}`, an integer from {min} to {max}");
            ensure(is_valid, "config", what)?;
        }
        workload::parse_actions(plan).map(drop)
    }

    fn told(&self, node: NodeId, act: &Entry) -> String {
        if let Ok(attack) = act.read::<Attack>() {
            return attack.describe(node);
        }
        act.read().map_or_else(|error| error.to_string(), |act: Act| act.words(node))
    }

    fn set_up(&self, plan: &Arc<Plan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        let invariants = all_invariants(&*self.program, Guarantee::of(plan))
            .into_iter()
            .filter(|invariant| selection.takes(invariant.about().id, invariant.about().kind));
        // An external program declares its abilities at each boot.
        let abilities =
            if plan.protection.is_external() { Abilities::new() } else { self.program.abilities() };
        let program = Arc::clone(&self.program);
        let alter = Box::new(move |packet: &Bytes| program.altered(packet));
        Ok(Setup {
            // The state that outlives the crashes of nodes.
            kept: Box::new(Transport::new(
                plan,
                workload::parse_actions(plan)?,
                &abilities,
                alter,
                self.counts_topics,
            )),
            store_root: DiskPath::new(DATA_DIRECTORY),
            // Crash sweeps treat every event as a result that the node must still honour after a crash.
            gives_out: EventMask::ALL,
            readers: Readers {
                monitor: Box::new(ProgramMonitor::new(
                    plan,
                    invariants.collect(),
                    self.counts_topics.then(|| TestedTopics::new(plan)),
                )),
                names: Names::new(account_of(plan), &["packet"], plan),
                subjects: Box::new(event::MessageRoutes::default()),
            },
        })
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        self.program.conflict(scenario)
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(metrics::ProgramInstrument { custom: self.program.instrument(plan) }))
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        // The world is locked here, so a program that used its peer before returning the future would
        // deadlock.
        let program = Arc::clone(&self.program);
        Box::pin(async move { program.live(Peer { node }).await })
    }

    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        transport::first_due_us(world, index)
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        transport::execute_action(world, index, ordinal);
    }

    fn due(&self, world: &mut World, timer: u32) {
        attacks::retries::timer_fired(world, timer);
    }

    fn unfinished(&self, world: &World) -> u64 {
        transport::unfinished_work(world)
    }

    fn has_instant_boots(&self, plan: &Plan) -> bool {
        PlanFields::of(plan).instant_boots
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        transport::frame_arrived(world, frame, duplicate);
    }

    fn ready(&self, world: &mut World, node: NodeId) {
        transport::node_became_ready(world, node);
    }

    fn died(&self, world: &mut World, node: NodeId) {
        transport::node_crashed(world, node);
    }
}
