//! A streams plan under construction. Each part has its own random stream, so omitting one does not change
//! the others.

use self::prelude::*;
use super::lost_mail::LostMail;
use super::{
    adversaries, fault, flooders, hostile, link_features, load, mail, overtaking, ring, steady, store_acts,
};
use crate::plan::Entry;
use crate::plan::traffic::Traffic;
use crate::protections::streams::{Config, Own, RingPlan, config};
use crate::units::ActionId;
use std::ops::{Deref, DerefMut};

/// The imports that the generators of a plan's parts share.
pub(crate) mod prelude {
    pub(crate) use super::{Draft, Sent, any_class};
    pub(crate) use crate::plan::generator::adjust::{LONGER_CHAOS, MORE_NODES};
    pub(crate) use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
    pub(crate) use crate::plan::{self, Death, Dice, FaultKind, Key, LinkFault, When};
    pub(crate) use crate::protections::streams::workload::acts::{Act, Burst, FrameName, Replay, Route};
    pub(crate) use crate::protections::streams::{Action, OwnFault, StoreAct};
    pub(crate) use crate::section;
    pub(crate) use crate::units::NodeId;
    pub(crate) use groundhog_engine::streams::key::Class;
}

/// The streams-specific parts of a plan under construction. It dereferences to the shared draft.
pub(crate) struct Draft<'d> {
    world: &'d mut plan::Draft,
    pub config: Config,
    pub ring: Option<RingPlan>,
    /// The streams of each hub, in the order in which they open.
    pub streams: Vec<Vec<(NodeId, NodeId, Class)>>,
    /// The actions generated so far.
    pub acts: Vec<Action>,
}

impl Deref for Draft<'_> {
    type Target = plan::Draft;

    fn deref(&self) -> &Self::Target {
        self.world
    }
}

impl DerefMut for Draft<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.world
    }
}

/// The class of the steady traffic for a fault or burst that is aimed at it, and otherwise a random one.
pub(crate) fn any_class(dice: &mut Dice) -> Class {
    if dice.aim.is_some_and(|aim| aim.node.is_some()) {
        return steady::CLASS;
    }
    *dice.pick(&Class::ALL).expect("there are four classes")
}

/// A burst with its start time and sender.
#[derive(Clone)]
pub(crate) struct Sent {
    pub at_us: u64,
    pub from: NodeId,
    pub burst: Burst,
}

impl Sent {
    /// The origin, destination and class of its stream.
    pub fn route(&self) -> (NodeId, NodeId, Class) {
        (self.from, self.burst.to, self.burst.class)
    }
}

impl Draft<'_> {
    /// Adds an action.
    pub fn act(&mut self, at_us: u64, node: NodeId, act: Act) {
        if let Act::Send(_) = act {
            self.busy.push(node);
        }
        self.acts.push(Action { id: ActionId(0), at_us, node, act });
    }

    /// Adds an action, moving it earlier if necessary so that it starts within the fault period.
    pub fn act_in_chaos(&mut self, at_us: u64, node: NodeId, act: Act) {
        let applied_us = at_us.min(self.chaos_us - 1);
        self.changed("actions.at_us", at_us, applied_us, LONGER_CHAOS);
        self.act(applied_us, node, act);
    }

    /// Adds a rotation of a node's delegated key.
    pub fn rotate(&mut self, at_us: u64, node: NodeId) {
        self.act(at_us, node, Act::RotateDelegatee {});
    }

    /// Adds an out-of-band message that opens a connection from `node` to `other`.
    pub fn add_first_contact(&mut self, at_us: u64, node: NodeId, other: NodeId) {
        let hello = Burst { route: Route::OutOfBand, ..Burst::one(other, Class::Control) };
        self.act(at_us, node, Act::Send(hello));
    }

    /// A single message, routed over the ring if there is one.
    pub fn one_message(&self, to: NodeId, class: Class) -> Burst {
        let route = if self.ring.is_some() { Route::Ring } else { Route::Links };
        Burst { route, ..Burst::one(to, class) }
    }

    /// The bursts so far.
    pub fn sent(&self) -> impl Iterator<Item = Sent> {
        self.acts.iter().filter_map(|action| match &action.act {
            Act::Send(burst) => Some(Sent { at_us: action.at_us, from: action.node, burst: burst.clone() }),
            _ => None,
        })
    }
}

/// Generates a streams plan, and calls the shared generators of links and faults at the right points.
pub(crate) fn draw(world: &mut plan::Draft) {
    let traffic = Traffic::sample(world);
    let lost_mail = LostMail::sample(world);
    let ring = ring::draw(world);
    match &ring {
        None => world.draw_links(),
        Some(ring) => world.near = ring::near(world, ring),
    }
    let streams = load::streams(world);
    let config = config::draw(world);
    world.config = config::entry(world, &config);
    let mut draft = Draft { world, config, ring, streams, acts: Vec::new() };
    let draft = &mut draft;
    // This comes first, because bursts are aimed at its senders.
    let senders = traffic.map(|traffic| steady::draw(draft, &traffic)).unwrap_or_default();
    load::draw(draft);
    ring::membership(draft);
    overtaking::draw(draft);
    link_features::draw(draft);
    mail::draw(draft);
    if let Some(lost_mail) = lost_mail {
        lost_mail.draw(draft);
    }
    adversaries::replays(draft);
    flooders::draw(draft);
    adversaries::second_runtimes(draft);
    draft.draw_faults();
    fault::draw(draft);
    store_acts::draw(draft);
    link_features::draw_faults(draft);
    let hostile_actions = hostile::draw(draft);
    super::dependencies::check(draft);
    let ring = draft.ring.take();
    draft.own = Entry::of(&Own { ring });
    let written = |Action { id, at_us, node, act }| plan::Action { id, at_us, node, act: act.into() };
    draft.actions = std::mem::take(&mut draft.acts).into_iter().map(written).collect();
    steady::attach_schedules(&mut draft.actions, &senders);
    draft.actions.extend(hostile_actions);
}
