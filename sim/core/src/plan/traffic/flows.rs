//! The flows of steady traffic: who sends to whom, and which keys hold the rate and the size.
//!
//! A scenario lists its flows in `traffic.flows`. Without that list, the other keys of `[traffic]` are its only flow.

use super::TRAFFIC;
use super::log::sender_nodes;
use super::routes::{Shape, Topology};
use crate::plan::groups::{HUBS, Roles, SPOKES};
use crate::plan::keys::LINKS;
use crate::plan::script::NodeName;
use crate::plan::{Draw, Key, NodeRole, Notation, Scenario};
use groundhog_engine::streams::key::Class;

/// The accounts on each sending node of a flow. Like the next key, it has no value for all flows.
pub static ACCOUNTS: Key = Key::new("traffic.accounts", "", 1..=10_000, 1, None);

/// The rate at which new accounts take the place of the oldest, on all sending nodes of a flow together.
pub static NEW_ACCOUNTS_PER_S: Key = Key {
    notation: Notation::Decimal,
    ..Key::new("traffic.new_accounts_per_s", "", 0..=1_000_000_000_000, 0, None)
};

/// The numbers that each flow can set for itself.
pub static FLOW_KEYS: [&Key; 7] = [
    &TRAFFIC.rate_per_s,
    &TRAFFIC.sender_rate_per_s,
    &TRAFFIC.bytes,
    &TRAFFIC.arrivals,
    &TRAFFIC.jitter_us,
    &ACCOUNTS,
    &NEW_ACCOUNTS_PER_S,
];

/// One entry of `traffic.flows`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    /// The user's name for it, or else its index.
    pub name: &'static str,
    pub from: Vec<NodeName>,
    /// Its relays, if it has any.
    pub via: Vec<NodeName>,
    pub to: Vec<NodeName>,
    /// Only streams has classes.
    pub class: Option<Class>,
    /// Known exactly if the scenario lists its links.
    pub(super) shape: Option<Shape>,
}

impl Flow {
    /// The key with which the flow at `index` sets one of the [`FLOW_KEYS`], such as `traffic.flows.2.bytes`.
    pub fn key(index: usize, shared: &Key) -> &'static Key {
        let name = shared.path.rsplit('.').next().unwrap_or(shared.path);
        Key::of_entry(format!("{}.{index}.{name}", TRAFFIC.flows.path), shared.range.clone(), shared.notation)
    }

    pub fn named(name: &'static str) -> Self {
        Self { name, ..Self::default() }
    }

    /// Makes `flows` the load of a scenario. On failure, returns the index of the first invalid one, with its problem.
    pub fn add_all(mut flows: Vec<Self>, scenario: &mut Scenario) -> Result<(), (usize, String)> {
        let listed = Topology::of_listed_links(&scenario.network);
        for (index, flow) in flows.iter_mut().enumerate() {
            flow.check(scenario).map_err(|problem| (index, problem))?;
            let shape = listed.as_ref().map(|topology| topology.shape_of(flow));
            flow.shape = shape.transpose().map_err(|problem| (index, problem))?;
        }
        // Other keys have an effect only if this one is not zero.
        scenario.draws.insert(TRAFFIC.flows.path, Draw::Fixed(flows.len() as i64));
        scenario.flows = flows;
        scenario.records_roles = true;
        scenario.drop_random_load();
        let has_few_messages = |flow: &FlowKeys<'_>| {
            flow.highest_new_accounts() > flow.highest_rate() && flow.highest_rate() > 0
        };
        match FlowKeys::all(scenario).iter().position(has_few_messages) {
            Some(index) => Err((index, "it has more new accounts than messages".to_owned())),
            None => Ok(()),
        }
    }

    /// Whether both put their messages on the same streams.
    pub(in crate::plan) fn has_streams_of(&self, other: &Self) -> bool {
        self.from == other.from && self.to == other.to && self.class == other.class
    }

    /// Fails unless every seed of the scenario has its nodes.
    fn check(&self, scenario: &Scenario) -> Result<(), String> {
        let has_ring = scenario.protection.has_ring(scenario);
        if has_ring && !self.via.is_empty() {
            return Err("a ring chooses the relays itself; leave out `via`".to_owned());
        }
        let hub_counts = if has_ring { [0; 2] } else { hub_bounds(scenario) };
        for hubs in hub_counts {
            for name in self.from.iter().chain(&self.via).chain(&self.to) {
                name.check_exists(scenario.nodes as usize, hubs as usize, &scenario.network)?;
            }
            let roles = roles_with_fewest_spokes(scenario, hubs as usize);
            let [receiver] = NodeName::select(&self.to, &roles)[..] else { continue };
            // A group such as `all` may include the receiver, because its other members send.
            let names_receiver = |name: &NodeName| {
                matches!(name, NodeName::Id(_) | NodeName::Member(..)) && name.includes(receiver, &roles)
            };
            if self.from.iter().any(names_receiver) || NodeName::select(&self.from, &roles) == [receiver] {
                return Err(format!("node {} cannot send to itself", receiver.0));
            }
        }
        Ok(())
    }
}

/// The fewest and the most hubs of any seed.
fn hub_bounds(scenario: &Scenario) -> [u64; 2] {
    let bounds = <[i64; 2]>::from(scenario.distribution(&LINKS.hubs).bounds());
    bounds.map(|hubs| scenario.for_nodes(hubs.unsigned_abs()).min(scenario.nodes.into()))
}

/// The role of each node. Without sized groups, the hubs are the first nodes, and their spokes follow.
fn roles_with_fewest_spokes(scenario: &Scenario, hubs: usize) -> Roles {
    if scenario.network.has_sized_groups() {
        return scenario.network.roles();
    }
    let nodes = scenario.nodes as usize;
    let spokes_per_hub = scenario.get(LINKS.spokes.path).map_or(nodes, |draw| draw.bounds().0 as usize);
    let role = |id: usize| match id.checked_sub(hubs) {
        None => Some(NodeRole::member(HUBS, id as u16)),
        Some(spoke) => (spoke < hubs * spokes_per_hub).then_some(NodeRole::unnumbered(SPOKES)),
    };
    Roles::new((0..nodes).map(role))
}

/// The most nodes that these names stand for in any seed.
fn most_nodes(names: &[NodeName], scenario: &Scenario) -> u64 {
    let nodes = u64::from(scenario.nodes);
    let [fewest_hubs, most_hubs] = hub_bounds(scenario);
    let spokes_per_hub = scenario.get(LINKS.spokes.path).map_or(nodes, |draw| draw.bounds().1.unsigned_abs());
    let size_of = |name| scenario.network.groups.iter().find(|group| group.name == name)?.nodes;
    let count = |name: &NodeName| match *name {
        NodeName::All => nodes,
        NodeName::Group(name) if let Some(size) = size_of(name) => size.into(),
        NodeName::Group(HUBS) => most_hubs,
        NodeName::Group(_) => (most_hubs * spokes_per_hub).min(nodes - fewest_hubs),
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
            Some(Flow { shape: Some(shape), .. }) => [shape.senders, shape.receivers],
            Some(flow) => [&flow.from, &flow.to].map(|names| most_nodes(names, self.scenario)),
            None => [self.highest(&TRAFFIC.senders), 1],
        }
    }

    /// How its routes are spread. Unless the scenario lists its links, each receiver is taken to have its own senders.
    pub(in crate::plan) fn shape(&self) -> Shape {
        let [senders, receivers] = self.most_ends();
        let relays = match self.listed() {
            Some(Flow { shape: Some(shape), .. }) => return shape.clone(),
            Some(flow) if !flow.via.is_empty() => Some(most_nodes(&flow.via, self.scenario)),
            _ => None,
        };
        let senders_at_receiver = senders.div_ceil(receivers.min(relays.unwrap_or(receivers)));
        Shape {
            senders,
            receivers,
            senders_at_receiver,
            senders_on_connection: if relays.is_some() { senders_at_receiver } else { 1 },
            routes: senders_at_receiver * receivers,
            receiver_groups: Vec::new(),
        }
    }

    /// The highest rate of new accounts in any seed, in millionths per second.
    pub(in crate::plan) fn highest_new_accounts(&self) -> u64 {
        multiplied(self.highest(&NEW_ACCOUNTS_PER_S), self.highest(&TRAFFIC.scale))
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
