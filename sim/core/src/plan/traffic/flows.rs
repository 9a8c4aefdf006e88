//! The flows of steady traffic: who sends to whom, and which keys hold the rate and the size.
//!
//! A scenario lists its flows in `traffic.flows`. Without that list, the other keys of `[traffic]` are its only flow.

use super::TRAFFIC;
use super::log::sender_nodes;
use crate::plan::keys::LINKS;
use crate::plan::script::NodeName;
use crate::plan::{Draft, Draw, Key, NodeRole, Notation, Scenario};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;
use groundhog_engine::streams::key::Class;

/// The keys of `[traffic]` that each flow can set for itself.
pub static FLOW_KEYS: [&Key; 5] =
    [&TRAFFIC.rate_per_s, &TRAFFIC.sender_rate_per_s, &TRAFFIC.bytes, &TRAFFIC.arrivals, &TRAFFIC.jitter_us];

/// One entry of `traffic.flows`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    pub from: Vec<NodeName>,
    pub to: Vec<NodeName>,
    /// Only streams has classes.
    pub class: Option<Class>,
}

impl Flow {
    /// The key with which the flow at `index` sets one of the [`FLOW_KEYS`], such as `traffic.flows.2.bytes`.
    pub fn key(index: usize, shared: &Key) -> &'static Key {
        let name = shared.path.rsplit('.').next().unwrap_or(shared.path);
        Key::of_entry(format!("{}.{index}.{name}", TRAFFIC.flows.path), shared.range.clone(), shared.notation)
    }

    /// Makes `flows` the load of a scenario.
    pub fn add_all(flows: Vec<Self>, scenario: &mut Scenario) {
        // Other keys have an effect only if this one is not zero.
        scenario.draws.insert(TRAFFIC.flows.path, Draw::Fixed(flows.len() as i64));
        scenario.flows = flows;
        scenario.records_roles = true;
        scenario.drop_random_load();
    }

    /// Fails unless every seed of the scenario has its nodes.
    pub fn check(&self, scenario: &Scenario) -> Result<(), String> {
        let has_ring = scenario.protection.has_ring(scenario);
        let hub_counts = if has_ring { [0; 2] } else { hub_bounds(scenario) };
        for hubs in hub_counts {
            for name in self.from.iter().chain(&self.to) {
                name.check_exists(scenario.nodes as usize, hubs as usize)?;
            }
            let roles = roles_with_fewest_spokes(scenario, hubs as usize);
            let [receiver] = NodeName::select(&self.to, &roles)[..] else { continue };
            // A group such as `all` may include the receiver, because its other members send.
            let names_receiver = |name: &NodeName| {
                matches!(name, NodeName::Id(_) | NodeName::Hub(_))
                    && name.includes(receiver, roles[receiver.index()])
            };
            if self.from.iter().any(names_receiver) || NodeName::select(&self.from, &roles) == [receiver] {
                return Err(format!("node {} cannot send to itself", receiver.0));
            }
        }
        Ok(())
    }

    /// Each sender with its receivers: those that it has a link with, or else a random one.
    pub(super) fn routes(&self, index: usize, draft: &Draft) -> Vec<(NodeId, Vec<NodeId>)> {
        let roles = draft.roles();
        let receivers = NodeName::select(&self.to, &roles);
        let mut linked = SortedMap::<NodeId, SortedSet<NodeId>>::new();
        for (from, to) in draft.links.iter().flat_map(|link| [(link.a, link.b), (link.b, link.a)]) {
            if receivers.binary_search(&to).is_ok() {
                linked.entry(from).or_default().insert(to);
            }
        }
        let mut dice = draft.dice("receivers of a flow", index as u64);
        let mut routes = Vec::new();
        for from in NodeName::select(&self.from, &roles) {
            if let Some(neighbours) = linked.get(&from) {
                routes.push((from, neighbours.iter().copied().collect()));
                continue;
            }
            let others = Vec::from_iter(receivers.iter().copied().filter(|to| *to != from));
            routes.extend(dice.pick(&others).map(|to| (from, vec![*to])));
        }
        routes
    }
}

/// The fewest and the most hubs of any seed.
fn hub_bounds(scenario: &Scenario) -> [u64; 2] {
    let bounds = <[i64; 2]>::from(scenario.distribution(&LINKS.hubs).bounds());
    bounds.map(|hubs| scenario.for_nodes(hubs.unsigned_abs()).min(scenario.nodes.into()))
}

/// The role of each node. The hubs are the first nodes, and their spokes follow.
fn roles_with_fewest_spokes(scenario: &Scenario, hubs: usize) -> Vec<Option<NodeRole>> {
    let nodes = scenario.nodes as usize;
    let spokes_per_hub = scenario.get(LINKS.spokes.path).map_or(nodes, |draw| draw.bounds().0 as usize);
    let role = |id: usize| match id.checked_sub(hubs) {
        None => Some(NodeRole::Hub(id as u16)),
        Some(spoke) => (spoke < hubs * spokes_per_hub).then_some(NodeRole::Spoke),
    };
    (0..nodes).map(role).collect()
}

/// The most nodes that these names stand for in any seed.
fn most_nodes(names: &[NodeName], scenario: &Scenario) -> u64 {
    let nodes = u64::from(scenario.nodes);
    let [fewest_hubs, most_hubs] = hub_bounds(scenario);
    let spokes_per_hub = scenario.get(LINKS.spokes.path).map_or(nodes, |draw| draw.bounds().1.unsigned_abs());
    let count = |name: &NodeName| match name {
        NodeName::All => nodes,
        NodeName::Hubs => most_hubs,
        NodeName::Spokes => (most_hubs * spokes_per_hub).min(nodes - fewest_hubs),
        _ => 1,
    };
    names.iter().map(count).sum::<u64>().clamp(1, nodes)
}

/// One flow of a scenario, whether or not it is listed.
#[derive(Clone, Copy, Debug)]
pub struct FlowKeys<'a> {
    scenario: &'a Scenario,
    /// Its index in `traffic.flows`.
    pub(super) index: Option<usize>,
}

impl<'a> FlowKeys<'a> {
    /// The keys of `[traffic]` itself.
    pub(crate) const fn shared(scenario: &'a Scenario) -> Self {
        Self { scenario, index: None }
    }

    pub fn all(scenario: &'a Scenario) -> Vec<Self> {
        if scenario.flows.is_empty() {
            return vec![Self::shared(scenario)];
        }
        (0..scenario.flows.len()).map(|index| Self { scenario, index: Some(index) }).collect()
    }

    /// Its entry of `traffic.flows`.
    pub(crate) fn listed(&self) -> Option<&'a Flow> {
        self.index.map(|index| &self.scenario.flows[index])
    }

    /// The flow's own key if it sets one, and otherwise `shared`.
    pub fn key<'k>(&self, shared: &'k Key) -> &'k Key {
        let is_of_flow = FLOW_KEYS.iter().any(|key| key.path == shared.path);
        match self.index.filter(|_| is_of_flow).map(|index| Flow::key(index, shared)) {
            Some(own) if self.scenario.draws.contains_key(own.path) => own,
            _ => shared,
        }
    }

    /// The highest value of a key in any seed.
    pub fn highest(&self, key: &Key) -> u64 {
        self.scenario.distribution(self.key(key)).bounds().1.unsigned_abs()
    }

    /// The most senders and receivers in any seed.
    pub(crate) fn most_ends(&self) -> [u64; 2] {
        match self.listed() {
            Some(flow) => [&flow.from, &flow.to].map(|names| most_nodes(names, self.scenario)),
            None => [self.highest(&TRAFFIC.senders), 1],
        }
    }

    /// The most sending nodes in any seed.
    pub(crate) fn most_sending_nodes(&self) -> u64 {
        sender_nodes(self.most_ends()[0])
    }

    /// The rate of all `senders` together, in millionths of a message per second. `value` gives that of a key.
    pub(crate) fn total_rate(&self, senders: u64, value: impl Fn(&Key) -> u64) -> u64 {
        // A flow sets at most one of the two rates.
        let rate =
            value(self.key(&TRAFFIC.rate_per_s)) + senders * value(self.key(&TRAFFIC.sender_rate_per_s));
        // The rate of a log includes the scale already.
        if self.scenario.log.is_some() { rate } else { multiplied(rate, value(&TRAFFIC.scale)) }
    }

    /// The highest total rate in any seed.
    pub(crate) fn highest_rate(&self) -> u64 {
        self.total_rate(self.most_ends()[0], |key| self.highest(key))
    }
}

/// `amount` times a `scale` in millionths, rounded up.
pub(super) fn multiplied(amount: u64, scale: u64) -> u64 {
    let product = (u128::from(amount) * u128::from(scale)).div_ceil(Notation::ONE as u128);
    u64::try_from(product).unwrap_or(u64::MAX)
}
