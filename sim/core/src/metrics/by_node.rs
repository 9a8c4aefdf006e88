//! Measures the messages and the limits of each hub, which the totals of a whole network would hide.

use super::gauge::FULL_BY_DESIGN;
use super::stored::metric_id;
use crate::figures::{ByName, Cell, Figure, LimitUse, Shape};
use crate::ledger::causes::Trail;
use crate::plan::{NodeRole, Plan};
use crate::units::NodeId;
use std::collections::BTreeMap;
use std::fmt;

/// The ids of its figures start with this, and go on with [`GAUGE`] or a name from [`End::KINDS`].
pub(super) const PREFIX: &str = "groundhog-by-node-";
const GAUGE: &str = "use-of-";

/// The node under which a message is counted. A message between two hubs is counted under both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum End {
    FromHub(u16),
    ToHub(u16),
    /// Neither end is a hub.
    ToNode(u16),
}

impl End {
    const KINDS: [&str; 3] = ["from-hub-", "to-hub-", "to-node-"];

    /// The index of its kind, and its number.
    const fn parts(self) -> (usize, u16) {
        match self {
            Self::FromHub(hub) => (0, hub),
            Self::ToHub(hub) => (1, hub),
            Self::ToNode(node) => (2, node),
        }
    }
}

impl fmt::Display for End {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FromHub(hub) => write!(formatter, "from hub-{hub}"),
            Self::ToHub(hub) => write!(formatter, "to hub-{hub}"),
            Self::ToNode(node) => write!(formatter, "to {}", NodeId(*node)),
        }
    }
}

/// The messages of one class at one [`End`], in the measured time.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClassLoad {
    /// The deliveries inside that time, whenever their messages were offered.
    pub completed: u64,
    /// The messages that were offered in it and arrived at any time, and the sum of their latencies.
    pub delivered: u64,
    pub latency_us: u64,
    pub undelivered: u64,
}

#[derive(Clone, Debug, Default)]
pub struct NodeLoads {
    pub messages: BTreeMap<(End, &'static str), ClassLoad>,
    /// By hub, the gauge that came closest to its limit.
    pub fullest: BTreeMap<u16, (&'static str, LimitUse)>,
}

impl NodeLoads {
    /// Adds the rows of a figure whose id starts with [`PREFIX`].
    pub(super) fn read(&mut self, id: &'static str, rows: &BTreeMap<u64, Vec<Cell>>) {
        let name = &id[PREFIX.len()..];
        for (number, cells) in rows {
            let number = *number as u16;
            match cells[..] {
                [Cell::Limit(used)] if let Some(gauge) = name.strip_prefix(GAUGE) => {
                    let fullest = self.fullest.entry(number).or_insert((gauge, used));
                    if used.cmp_share_used(&fullest.1).is_gt() {
                        *fullest = (gauge, used);
                    }
                }
                [
                    Cell::Count(completed),
                    Cell::Count(delivered),
                    Cell::Count(latency_us),
                    Cell::Count(undelivered),
                ] => {
                    let load = ClassLoad { completed, delivered, latency_us, undelivered };
                    for end in [End::FromHub(number), End::ToHub(number), End::ToNode(number)] {
                        let class = name.strip_prefix(End::KINDS[end.parts().0]);
                        self.messages.extend(class.map(|class| ((end, class), load)));
                    }
                }
                _ => {}
            }
        }
    }
}

pub(super) struct NodeMeter {
    /// By node, its index among the hubs.
    hubs: Vec<Option<u16>>,
    messages: BTreeMap<(End, &'static str), ClassLoad>,
    /// By gauge and hub.
    peaks: BTreeMap<(&'static str, u16), u64>,
}

impl NodeMeter {
    /// `None` unless the plan's nodes have roles.
    pub fn new(plan: &Plan) -> Option<Self> {
        let hub = |role| if let Some(NodeRole::Hub(index)) = role { Some(index) } else { None };
        let hubs = plan.nodes.iter().map(|node| hub(node.role)).collect();
        plan.has_roles().then(|| Self { hubs, messages: BTreeMap::new(), peaks: BTreeMap::new() })
    }

    /// Applies `change` to each load that a message belongs to.
    pub fn count(&mut self, trail: &Trail, class: &'static str, change: impl Fn(&mut ClassLoad)) {
        let from = self.hubs[trail.sender.index()].map(End::FromHub);
        let to = match self.hubs[trail.receiver.index()] {
            Some(hub) => Some(End::ToHub(hub)),
            None if from.is_none() => Some(End::ToNode(trail.receiver.0)),
            None => None,
        };
        for end in from.into_iter().chain(to) {
            change(self.messages.entry((end, class)).or_default());
        }
    }

    pub(crate) fn read_gauge(&mut self, gauge: &'static str, node: NodeId, value: u64) {
        if let Some(&Some(hub)) = self.hubs.get(node.index()) {
            let peak = self.peaks.entry((gauge, hub)).or_default();
            *peak = value.max(*peak);
        }
    }

    /// Adds its tables to `figures`, which already hold the limit of each gauge.
    pub fn finish(self, figures: &mut ByName<Figure>) {
        for ((gauge, hub), most) in self.peaks {
            if let Some(&Shape::Limit { used, .. }) = figures.get(gauge).map(|figure| &figure.shape)
                && used.limit > 0
                && !FULL_BY_DESIGN.contains(&gauge)
            {
                let cells = vec![Cell::Limit(LimitUse { most, ..used })];
                add_row(figures, &format!("{GAUGE}{gauge}"), &["peak"], hub, cells);
            }
        }
        for ((end, class), load) in self.messages {
            let (kind, number) = end.parts();
            let columns = &["completed", "delivered", "latency-us", "undelivered"];
            let cells = [load.completed, load.delivered, load.latency_us, load.undelivered].map(Cell::Count);
            add_row(figures, &format!("{}{class}", End::KINDS[kind]), columns, number, cells.into());
        }
    }
}

fn add_row(figures: &mut ByName<Figure>, name: &str, columns: &'static [&str], key: u16, cells: Vec<Cell>) {
    let empty = || Figure::new("By node", "node", Shape::Table { columns, rows: BTreeMap::new() });
    if let Shape::Table { rows, .. } = &mut figures.entry(metric_id(PREFIX, name)).or_insert_with(empty).shape
    {
        rows.insert(key.into(), cells);
    }
}
