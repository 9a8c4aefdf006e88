//! The links that the entries of a script need, and those that its link faults strike.

use super::Role;
use super::check::ScriptError;
use super::nodes::NodeLists;
use super::sampled::{Sampled, read};
use crate::plan::Draft;
use crate::plan::groups::BETWEEN;
use crate::plan::keys::LINKS;
use crate::sorted::SortedSet;
use crate::units::NodeId;
use groundhog_engine::streams::key::Class;

/// Links, each from its first node to its second.
pub(super) type DirectedLinks = SortedSet<(NodeId, NodeId)>;

impl Draft {
    /// Whether any two nodes connect on demand, as on a ring.
    fn links_on_demand(&self) -> bool {
        !self.near.is_empty()
    }

    /// Both directions of every link.
    pub(super) fn directed_links(&self) -> DirectedLinks {
        self.links.iter().flat_map(|link| [(link.a, link.b), (link.b, link.a)]).collect()
    }

    /// Links the nodes of each action, and those of each link fault that would otherwise strike nothing. If the
    /// scenario lists its links, it fails instead.
    pub(super) fn add_scripted_links(&mut self, entries: &[Sampled]) -> Result<(), ScriptError> {
        if self.links_on_demand() {
            return Ok(());
        }
        let mut links = self.directed_links();
        for sampled in entries {
            let start_field = match sampled.kind.role {
                Role::Action => "node",
                Role::LinkFault if self.links_between_lists(&links, &sampled.nodes, true).is_empty() => {
                    self.work_limit.check_occurrences(links.len() as u64 / 2 + sampled.combination_count());
                    "from"
                }
                _ => continue,
            };
            for values in sampled.combinations() {
                let start: NodeId = read(&values, start_field).expect("the field is required");
                let relay = read(&values, "via").unwrap_or(start);
                // A nested field, such as `frame.origin`, only identifies something.
                let fields = sampled.nodes.keys().filter(|name| !name.contains('.'));
                for peer in fields.filter_map(|name| read(&values, name)).filter(|peer| *peer != relay) {
                    if self.is_unlisted_link((relay, peer)) {
                        let [relay, peer] = [relay, peer].map(|node| self.roles().name(node));
                        let problem = format!("{BETWEEN} has no link from {relay} to {peer}");
                        return Err(ScriptError { index: sampled.index, problem });
                    }
                    links.extend([(relay, peer), (peer, relay)]);
                }
            }
        }
        self.link_all(links);
        Ok(())
    }

    /// The channel of a link that a scripted send uses by default.
    pub(super) fn application_channel(&self, ends: (NodeId, NodeId)) -> usize {
        let (fewest, _) = self.scenario.distribution(&LINKS.channels).bounds();
        let channels = if self.links_on_demand() { fewest as usize } else { self.channels(ends).into() };
        Class::Application.index() % channels
    }

    /// The links from the nodes of `from` to those of `to`, or to all others.
    pub(super) fn links_between_lists(
        &self,
        existing: &DirectedLinks,
        lists: &NodeLists,
        is_one_way: bool,
    ) -> DirectedLinks {
        let from = &lists["from"];
        let is_selected = |&(one, other): &(NodeId, NodeId)| {
            let is_far_end = lists.get("to").map_or(!from.contains(&other), |to| to.contains(&other));
            from.contains(&one) && is_far_end && one != other
        };
        let outgoing =
            from.iter().flat_map(|&one| existing.range((one, NodeId(0))..=(one, NodeId(u16::MAX))));
        let mut links: DirectedLinks = outgoing.copied().filter(is_selected).collect();
        if self.links_on_demand() {
            let all_nodes = (0..self.scenario.nodes as usize + self.more.len()).map(|id| NodeId(id as u16));
            for other in lists.get("to").cloned().unwrap_or_else(|| all_nodes.collect()) {
                links.extend(from.iter().map(|one| (*one, other)).filter(is_selected));
                self.work_limit.check_faults(links.len());
            }
        }
        // The link to its relay stands for a sender's link to the receiver.
        if let Some(steady) = self.steady.as_ref().filter(|_| lists.contains_key("to")) {
            for (&sender, &relay) in steady.relays.iter() {
                if is_selected(&(sender, steady.receiver)) {
                    links.insert((sender, relay));
                }
                if is_selected(&(steady.receiver, sender)) {
                    links.insert((relay, sender));
                }
            }
        }
        // If the lists overlap, a fault in both directions must not strike a link twice.
        let is_first =
            |&(one, other): &(NodeId, NodeId)| is_one_way || one < other || !links.contains(&(other, one));
        links.iter().copied().filter(is_first).collect()
    }
}
