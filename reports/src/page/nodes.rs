//! The chapter that lists the senders and the receivers whose messages fared worst.

use super::elements::table;
use crate::format::count;
use crate::messages::latency_ns;
use crate::overview::format_period;
use crate::sections::style::StyledCell;
use groundhog_core::metrics::record::{MessageLog, MessageRecord};
use groundhog_core::plan::groups::Roles;
use groundhog_core::units::NodeId;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const MAX_NODES: usize = 6;
const MAX_LOSING_NODES: usize = 4;

/// The messages of one node.
#[derive(Default)]
struct Traffic {
    offered: u64,
    undelivered: u64,
    slowest_ns: Option<u64>,
}

pub(super) fn chapter(log: &MessageLog, roles: Option<Roles>) -> Html {
    let name = |node: NodeId| roles.as_ref().map_or_else(|| node.to_string(), |roles| roles.name(node));
    html! {
        p.note {
            "The nodes with the highest share of undelivered messages, and then those with the slowest delivery. A \
             requirement can name a node, as in " code { "--require 'undelivered{to=2}==0'" } "."
        }
        h3 { "Senders" }
        (worst_nodes(log, "from", |record| record.from, &name))
        h3 { "Receivers" }
        (worst_nodes(log, "to", |record| record.to, &name))
    }
}

fn worst_nodes(
    log: &MessageLog,
    heading: &str,
    node_of: fn(&MessageRecord) -> NodeId,
    name: &dyn Fn(NodeId) -> String,
) -> Html {
    let mut by_node: BTreeMap<NodeId, Traffic> = BTreeMap::new();
    for record in log.records() {
        let traffic = by_node.entry(node_of(record)).or_default();
        traffic.offered += 1;
        traffic.undelivered += u64::from(record.failure.is_some());
        traffic.slowest_ns = traffic.slowest_ns.max(latency_ns(record));
    }
    let mut nodes = Vec::from_iter(by_node);
    let losing = nodes.iter().filter(|(_, traffic)| traffic.undelivered > 0).count();
    nodes.sort_by(|(_, left), (_, right)| {
        let by_share = (right.undelivered * left.offered).cmp(&(left.undelivered * right.offered));
        by_share.then(right.slowest_ns.cmp(&left.slowest_ns))
    });
    // A node that has lost nothing can still have waited longest by far.
    nodes[MAX_LOSING_NODES.min(losing)..].sort_by_key(|(_, traffic)| Reverse(traffic.slowest_ns));
    let row = |(node, traffic): &(NodeId, Traffic)| {
        let Traffic { offered, undelivered, slowest_ns } = *traffic;
        let slowest = slowest_ns.map_or_else(|| "-".to_owned(), format_period);
        let cells = [name(*node), count(offered), slowest, count(undelivered)];
        StyledCell::row(cells, StyledCell::percentage(undelivered, offered))
    };
    let rows = Vec::from_iter(nodes.iter().take(MAX_NODES).map(row));
    table(&[heading, "offered", "slowest", "undelivered", "share"], &rows)
}
