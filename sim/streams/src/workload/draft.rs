//! Generates the streams-specific parts of a plan. [`generate`] is the entry point, and a [`Draft`] is the
//! plan under construction.

use self::prelude::*;
use super::lost_mail::LostMail;
use super::{
    adversaries, fault, flooders, hostile, link_features, load, mail_episodes, overtaking, ring, script,
    second_runtimes, steady, store_faults,
};
use crate::{Config, Own, RingPlan, config};
use groundhog_core::plan::keys::properties::Topology;
use groundhog_core::plan::traffic::Traffic;
use groundhog_core::plan::{Entry, keys};
use groundhog_core::units::ActionId;
use std::ops::{Deref, DerefMut};

/// The imports that the generators of a plan's parts share.
pub(crate) mod prelude {
    pub(crate) use super::{Draft, NO_DURATION, PlannedBurst, PlannedStream, any_class};
    pub(crate) use crate::workload::acts::{Act, Burst, FrameName, Replay, Route};
    pub(crate) use crate::{Action, OwnFault, StoreAct};
    pub(crate) use groundhog_core::plan;
    pub(crate) use groundhog_core::plan::generator::adjust::{LONGER_CHAOS, MORE_NODES};
    pub(crate) use groundhog_core::plan::{Death, Dice, FaultKind, Key, LinkFault, When};
    pub(crate) use groundhog_core::units::NodeId;
    pub(crate) use groundhog_engine::streams::key::Class;
}

/// `plan::Draft::start_us` picks the start of a fault or burst, and may leave room for its duration. Pass
/// this as the duration if only the start has to be in the fault period.
pub(crate) const NO_DURATION: u64 = 0;

/// The streams-specific parts of a plan under construction. It dereferences to the shared draft.
pub(crate) struct Draft<'d> {
    /// The parts that all protections share, such as links and faults.
    shared: &'d mut plan::Draft,
    pub config: Config,
    pub ring: Option<RingPlan>,
    /// The streams of each hub (a node that many others talk to), in the order in which they open.
    pub hub_streams: Vec<Vec<PlannedStream>>,
    /// The actions generated so far. [`generate`] serializes them into the shared draft at the end.
    pub typed_actions: Vec<Action>,
    /// What has not fitted into the fault period since the last report of that.
    pub overrun: Overrun,
}

/// The steps that were due after the fault period.
#[derive(Default)]
pub(crate) struct Overrun {
    pub steps: u64,
    latest_us: u64,
}

impl Overrun {
    /// Advice on how to make the steps fit. The time is a power of two, so that most seeds give the same.
    pub fn remedy(&self) -> String {
        let seconds = (self.latest_us / 1_000_000 + 1).next_power_of_two();
        format!("the time with faults is too short; set time.chaos_ms={seconds}s")
    }
}

impl Deref for Draft<'_> {
    type Target = plan::Draft;

    fn deref(&self) -> &Self::Target {
        self.shared
    }
}

impl DerefMut for Draft<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.shared
    }
}

/// Picks the class of a fault or burst. If `dice.aim` aims it at a node of the steady traffic, it gets the
/// class of that traffic, so that the two interact. Otherwise the class is random.
pub(crate) fn any_class(dice: &mut Dice) -> Class {
    if dice.aim.is_some_and(|aim| aim.node.is_some()) {
        return steady::CLASS;
    }
    *dice.pick(&Class::ALL).expect("there are four classes")
}

/// Identifies a stream by its nodes and class.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PlannedStream {
    pub origin: NodeId,
    pub destination: NodeId,
    pub class: Class,
}

/// A burst with its start time and sender.
#[derive(Clone)]
pub(crate) struct PlannedBurst {
    pub at_us: u64,
    pub from: NodeId,
    pub burst: Burst,
}

impl PlannedBurst {
    /// The stream that its messages belong to.
    pub fn stream(&self) -> PlannedStream {
        PlannedStream { origin: self.from, destination: self.burst.to, class: self.burst.class }
    }
}

impl Draft<'_> {
    /// Adds an action. Its id is a placeholder until the plan is complete.
    pub fn add_action(&mut self, at_us: u64, node: NodeId, act: Act) {
        self.work_limit.spend(1);
        if let Act::Send(_) = act {
            // Faults strike the nodes in `busy` more often than others.
            self.busy.push(node);
        }
        self.typed_actions.push(Action { id: ActionId(0), at_us, node, act });
        self.work_limit.check_actions(self.typed_actions.len());
    }

    /// Adds an action, moving it earlier if necessary so that it starts within the fault period.
    pub fn add_action_in_fault_period(&mut self, at_us: u64, node: NodeId, act: Act) {
        let applied_us = self.within_fault_period(at_us);
        self.add_action(applied_us, node, act);
    }

    /// `at_us`, or the last instant of the fault period if that is earlier, which counts as an overrun.
    pub fn within_fault_period(&mut self, at_us: u64) -> u64 {
        if at_us >= self.chaos_us {
            self.overrun.steps += 1;
            self.overrun.latest_us = self.overrun.latest_us.max(at_us);
        }
        at_us.min(self.chaos_us - 1)
    }

    /// Adds a rotation of a node's delegated key.
    pub fn add_key_rotation(&mut self, at_us: u64, node: NodeId) {
        self.add_action(at_us, node, Act::RotateDelegatee {});
    }

    /// Adds an out-of-band message that opens a connection from `node` to `other`.
    pub fn add_first_contact(&mut self, at_us: u64, node: NodeId, other: NodeId) {
        let hello = Burst { route: Route::OutOfBand, ..Burst::one(other, Class::Control) };
        self.add_action(at_us, node, Act::Send(hello));
    }

    /// A single message, routed over the ring if there is one.
    pub fn one_message(&self, to: NodeId, class: Class) -> Burst {
        let route = if self.ring.is_some() { Route::Ring } else { Route::Links };
        Burst { route, ..Burst::one(to, class) }
    }

    /// The bursts that have been added so far.
    pub fn bursts(&self) -> impl Iterator<Item = PlannedBurst> {
        self.typed_actions.iter().filter_map(|action| match &action.act {
            Act::Send(burst) => {
                Some(PlannedBurst { at_us: action.at_us, from: action.node, burst: burst.clone() })
            }
            _ => None,
        })
    }
}

/// Generates a streams plan, and calls the shared generators of links and faults at the right points.
pub(crate) fn generate(shared: &mut plan::Draft) {
    // Steady traffic and lost mail extend the fault period until it covers them. They come first, because the
    // other generators choose their times within that period.
    let traffic = Traffic::sample(shared);
    let lost_mail = LostMail::sample(shared);

    // Topology and limits. A ring lists no links, only the pairs of nodes that can connect (`near`).
    let ring = ring::sample(shared);
    match &ring {
        None => shared.draw_links(),
        Some(ring) => shared.near = ring::peer_pairs(shared, ring),
    }
    let hub_streams = load::sample_hub_streams_and_waves(shared);
    let config = config::sample(shared);
    shared.config = plan::Entry::of(&config);
    let mut draft =
        Draft { shared, config, ring, hub_streams, typed_actions: Vec::new(), overrun: Overrun::default() };
    let draft = &mut draft;

    // Traffic. Steady traffic comes first, because bursts are aimed at its senders.
    let senders = traffic.map(|traffic| steady::generate(draft, &traffic)).unwrap_or_default();
    script::generate(draft);
    load::generate(draft);
    ring::generate_membership_changes(draft);
    overtaking::generate(draft);
    link_features::generate_bursts(draft);
    mail_episodes::generate(draft);
    if let Some(lost_mail) = lost_mail {
        lost_mail.generate(draft);
    }

    // Attacks and faults, which target the links and the traffic above.
    adversaries::generate_replays(draft);
    flooders::generate(draft);
    second_runtimes::generate(draft);
    draft.draw_faults(); // Crashes, disk faults and link faults.
    fault::generate(draft);
    store_faults::generate(draft);
    link_features::generate_dropped_connections(draft);
    let hostile_actions = hostile::generate(draft);
    report_unused_keys(draft);
    let actions = draft.typed_actions.len() as u64;
    draft.report_change("actions", actions, actions - draft.overrun.steps, &draft.overrun.remedy());

    let ring = draft.ring.take();
    draft.own = Entry::of(&Own { ring });
    let serialize = |Action { id, at_us, node, act }| plan::Action { id, at_us, node, act: act.into() };
    draft.actions = std::mem::take(&mut draft.typed_actions).into_iter().map(serialize).collect();
    // The send times of steady traffic are an option of the serialized action, so they are added now.
    steady::attach_schedules(&mut draft.actions, &senders);
    draft.actions.extend(hostile_actions);
}

/// Reports the keys that this plan does not use.
fn report_unused_keys(draft: &Draft<'_>) {
    use crate::keys::{LANES, RING, RingKeys, SECTIONS};
    draft.check_dependencies(SECTIONS);
    let is_narrowing = |kind: &plan::FaultKind| {
        matches!(kind, plan::FaultKind::Link { fault: plan::LinkFault::Bandwidth { .. }, .. })
    };
    // The faults of a script are added later.
    let is_scripted = draft.script.source.has_kind(plan::LinkFault::Bandwidth { bytes_per_s: 1 }.id());
    if !is_scripted && !draft.faults.iter().any(|fault| is_narrowing(&fault.kind)) {
        let narrowing_keys = [keys::LINKS.bandwidth_bytes_per_s.path, keys::NETWORK.narrow.path];
        draft.check_dependency(&[LANES.send_buffer_bytes.path], &narrowing_keys);
    }
    draft.check_section_dependency(RingKeys::SECTION.name, &[RING.successors.path]);
    draft.check_hubs(SECTIONS);
    if draft.ring.is_some() {
        for sections in [keys::SHARED, SECTIONS] {
            draft.report_unused_for(Topology::NoRing, sections, "set ring.successors=0");
        }
    }
}
