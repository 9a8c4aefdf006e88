//! The short way into the world: a program that sends messages and decides what to do with what arrives is a protection.
//!
//! A [`Program`] says what one life of one node does, over a [`Peer`]: it takes the next thing to do, sends, acts or refuses.
//! Workload, attackers who send recorded packets again, faults, figures, and the invariants that hold for whoever decides
//! about packets come with it.

mod checkers;
mod delivers;
mod event;
mod invariants;
mod metrics;
mod peer;
pub(crate) mod settle_time;
mod workload;

pub use delivers::WITHHELD;
pub use event::Seen;
pub use invariants::{Accepted, ActedOnce, Explained, Found, Judge, judged};
pub use peer::{Message, Packet, Peer, Told, Work};
pub use workload::{Act, Burst, Manner, PutBack, Recorded};

/// What most programs and their judges need.
pub mod prelude {
    pub use super::{Explained, Found, Judge, Peer, Program, Seen, Work, judged};
    pub use crate::figures::{Cell, Figure, Shape, add_row};
    pub use crate::invariants::{About, Deviation, Invariant, Point};
    pub use crate::ledger::event::Event;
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
use crate::plan::fault::unknown_fault;
use crate::plan::scenario::{Scenario, merged};
use crate::plan::traffic::{self, Traffic};
use crate::plan::{Draft, FaultKind, Key, PlanError, draw};
use crate::protection::{Detectors, Protected, Protection, Setup, Vocabulary};
use crate::recovery::READY;
use crate::world::network::Frame;
use crate::world::{DATA_DIRECTORY, Node, World};
use bytes::Bytes;
use checkers::Tally;
use delivers::Delivers;
use groundhog_engine::host::disk::DiskPath;
use peer::Kept;
use prelude::*;
use serde_json::Value;
use std::sync::Arc;

/// What a node does, from boot to death.
pub trait Program: Send + Sync + 'static {
    /// The word for it, in plans and scenarios.
    const ID: &'static str;

    /// The keys of a scenario that are its own. What they draw is its configuration: [`Peer::config`] reads it, each value
    /// under the name of its key. If one is called `clock_tolerance_ms`, clock faults are reduced to stay within it.
    const SECTIONS: &'static [Section] = &[];

    /// Like [`SECTIONS`](Self::SECTIONS), but a plan omits these keys if they have their defaults, so the configuration type
    /// must supply the same defaults. Add new keys here to keep older plans valid. Sections of the same name are joined.
    const OPTIONAL_SECTIONS: &'static [Section] = &[];

    /// Its injected bugs, each with the invariant that it breaks: see [`Bug::list`]. [`Peer::bugs`] says which are switched on.
    const BUGS: &'static [(Bug, &'static str)] = &[];

    /// What its invariants tolerate.
    const DEVIATIONS: &'static [Deviation] = &[];

    /// What many seeds must reach; its invariants say when they see it.
    const COVERAGE: &'static [Point] = &[];

    /// Reasons for which a healthy node may refuse every new message of a sender, such as a full table or a quarantine.
    /// `recovery/delivers` skips these refusals, so the program's own invariants should check them. See also [`WITHHELD`].
    const EXPECTED_REFUSALS: &'static [&'static str] = &[];

    /// How long a node may work on so many messages, in milliseconds, where it sends and receives so many. A run that is drawn
    /// goes on so long after the last message. Unless a program says something else, it saves a record for each, one after the
    /// other.
    fn work_ms(&self, plan: &Plan, messages: u64) -> u64 {
        settle_time::work_ms(plan, messages, messages)
    }

    /// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
    fn conflict(&self, _scenario: &Scenario) -> Option<(&'static str, String)> {
        None
    }

    /// Measures the program's own gauges and limits. Throughput, backlog and refusals are measured without it.
    fn instrument(&self, _plan: &Plan) -> Option<Box<dyn Instrument>> {
        None
    }

    /// One life of one node. It calls [`Peer::ready`] once it can take work, and ends with the life.
    fn live(&self, peer: Peer) -> BoxFuture<'static, ()>;

    /// What an attacker makes of a recorded packet: another one that its receiver may take for new, such as the same under
    /// another spelling of its sender's name.
    fn altered(&self, packet: &Bytes) -> Bytes {
        packet.clone()
    }

    /// What must hold beside what holds for every engine, the worst to break first. Without any of its own, it is what holds
    /// for whoever decides about packets.
    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![judged(ActedOnce::default()), judged(Explained::default()), judged(Accepted)]
    }
}

fn invariants<P: Program>(program: &P) -> impl Iterator<Item = Box<dyn Invariant>> {
    let of_all: [Box<dyn Invariant>; 3] = [
        Box::<PerBoot<NoPanic>>::default(),
        Box::<PerBoot<NoThread>>::default(),
        judged(Delivers::new(P::EXPECTED_REFUSALS)),
    ];
    program.invariants().into_iter().chain(of_all)
}

/// Keys of the world that would change nothing: a program's handlers take the time that they take, and all that it sends goes
/// over one channel.
const WITHOUT_EFFECT: [&str; 2] = ["machines.handler_ns", "links.channels"];

/// The protection that a program is.
pub fn protected<P: Program>(program: P) -> Protected {
    let sections = [
        draw::Time::SECTION,
        draw::machines::Machines::SECTION,
        draw::links::Links::SECTION,
        workload::Load::SECTION,
        draw::crashes::Crashes::SECTION,
        draw::disks::Disks::SECTION,
        draw::links::Network::SECTION,
        draw::clocks::Clocks::SECTION,
        workload::Stores::SECTION,
    ];
    let with_effect = |section: &Section| {
        let keys = section.keys.iter().filter(|key| !WITHOUT_EFFECT.contains(&key.path));
        Section { keys: keys.copied().collect::<Vec<_>>().leak(), ..*section }
    };
    let mut sections = [&sections, P::SECTIONS, P::OPTIONAL_SECTIONS].concat();
    if sections.iter().all(|section| section.name != traffic::SECTION.name) {
        sections.push(traffic::SECTION);
    }
    let vocabulary = Vocabulary {
        sections: merged(sections.iter().map(with_effect)),
        nodes: &["to", "from"],
        instants: &["taken_us"],
        usual: &[("count", 1)],
        config: config::<P>(|key| key.default),
        settings: keys::<P>().map(|(name, _)| name).collect(),
        bugs: P::BUGS.iter().map(|(bug, _)| *bug).collect(),
        detected_by: Some(detected_by::<P>),
        invariants: invariants(&program).map(|invariant| *invariant.about()).chain([READY]).collect(),
        deviations: P::DEVIATIONS.to_vec(),
        coverage: P::COVERAGE.to_vec(),
    };
    Programmed { program, vocabulary }.into()
}

/// Whose account a DID is.
fn account_of(plan: &Plan) -> AccountOf {
    let accounts = (0..plan.nodes.len()).map(|node| NodeId(node as u16));
    let accounts: BTreeMap<_, _> = accounts.map(|node| (account(plan.seed, node), node)).collect();
    Box::new(move |did| accounts.get(did).copied())
}

fn detected_by<P: Program>(bug: Bug) -> Detectors {
    let known = P::BUGS.iter().find(|(known, _)| *known == bug);
    (known.expect("it is one of the program's").1, None)
}

/// The program's own keys, each with the name that its value has in the configuration.
fn keys<P: Program>() -> impl Iterator<Item = (&'static str, &'static Key)> {
    let keys = P::SECTIONS.iter().chain(P::OPTIONAL_SECTIONS).flat_map(|section| section.keys);
    keys.map(|key| (key.path.rsplit('.').next().unwrap_or_default(), *key))
}

/// The configuration in which each key has this value.
fn config<P: Program>(value: impl Fn(&Key) -> i64) -> Entry {
    let written = keys::<P>().filter(|(_, key)| !is_optional::<P>(key) || value(key) != key.default);
    Entry::of(&written.map(|(name, key)| (name, value(key))).collect::<ByName<_>>())
}

fn is_optional<P: Program>(key: &Key) -> bool {
    P::OPTIONAL_SECTIONS.iter().flat_map(|section| section.keys).any(|optional| optional.path == key.path)
}

struct Programmed<P> {
    program: P,
    vocabulary: Vocabulary,
}

impl<P: Program> Protection for Programmed<P> {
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
        workload::draw(draft, &senders);
        draft.draw_faults();
        workload::draw_stores(draft);
    }

    fn at_rest_us(&self, plan: &Plan) -> u64 {
        settle_time::at_rest_us(plan, |messages| self.program.work_ms(plan, messages))
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        if let Some(name) = plan.own.fields().keys().next() {
            return Err(PlanError::wrong("plan", format_args!("unknown field `{name}`")));
        }
        for fault in &plan.faults {
            if let FaultKind::Own(own) = &fault.kind {
                return Err(unknown_fault(fault.id, own, ""));
            }
        }
        let config = plan.config.fields();
        for (name, key @ Key { range, .. }) in keys::<P>() {
            if is_optional::<P>(key) && !config.contains_key(name) {
                continue;
            }
            let is_there =
                config.get(name).and_then(Value::as_i64).is_some_and(|value| range.contains(&value));
            let (least, most) = (range.start(), range.end());
            let what = format_args!("expected `{name}`, an integer from {least} to {most}");
            ensure(is_there, "config", what)?;
        }
        workload::acts_of(plan).map(drop)
    }

    fn told(&self, node: NodeId, act: &Entry) -> String {
        act.read().map_or_else(|error| error.to_string(), |act: Act| act.words(node))
    }

    fn set_up(&self, plan: &Arc<Plan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        let invariants =
            invariants(&self.program).filter(|asked| selection.takes(asked.about().id, asked.about().kind));
        Ok(Setup {
            kept: Box::new(Kept::new(plan, workload::acts_of(plan)?)),
            store_root: DiskPath::new(DATA_DIRECTORY),
            gives_out: EventMask::ALL,
            readers: Readers {
                monitor: Box::new(Tally::new(plan, invariants.collect())),
                names: Names::new(account_of(plan), &["packet"], plan),
                subjects: Box::new(event::Subjects::default()),
            },
        })
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        self.program.conflict(scenario)
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(metrics::ProgramInstrument(self.program.instrument(plan))))
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        self.program.live(Peer(node))
    }

    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        peer::first_due_us(world, index)
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        peer::act(world, index, ordinal, &|packet| self.program.altered(packet));
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        peer::received(world, frame, duplicate);
    }

    fn died(&self, world: &mut World, node: NodeId) {
        peer::died(world, node);
    }
}
