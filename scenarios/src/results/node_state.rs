//! What `replay --state` needs from a run. The built-in protections supply the text, through an [`Inspector`].

use crate::error::Result;
use crate::process::print::text::{first_of, width, wrapped};
use crate::results::exit::print_answer;
use groundhog_core::ledger::observer::Line;
use groundhog_core::world::nodes::node_copy::Memory;
use groundhog_engine::streams::key::StreamKey;
use groundhog_engine::streams::window::Digest;
use groundhog_reports::Exit;
use groundhog_reports::timeline::MessageNames;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{NodeId, SimTime};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The number of other nodes that lacked room to name.
const MAX_SHORTAGES: usize = 2;

#[derive(Clone, Copy)]
pub struct Inspector {
    /// Adds what an event shows to the history.
    pub follow: fn(&mut History, &Line<'_>),
    pub describe: fn(&Look<'_>, &Memory) -> String,
}

/// The values that something has taken, each with its time, oldest first.
pub type Changes<T> = Vec<(SimTime, T)>;

/// What the events of a run show that its tables do not.
#[derive(Default)]
#[cfg_attr(not(feature = "builtin"), expect(dead_code))]
pub struct History {
    inspector: Option<Inspector>,
    pub names: MessageNames,
    /// How often each node has lacked room, and when it last did.
    pub shortages: BTreeMap<NodeId, (u64, SimTime)>,
    /// The peers that have taken each slot of each node.
    pub slot_holders: BTreeMap<(NodeId, u16), Changes<NodeId>>,
    /// The times at which each node has begun to receive each stream.
    pub stream_openings: BTreeMap<(NodeId, StreamKey), Changes<SimTime>>,
    /// Whether the carriers have lost each mail for each node.
    pub mail_losses: BTreeMap<(NodeId, Digest), Changes<bool>>,
}

impl History {
    pub fn new(inspector: Option<Inspector>) -> Self {
        Self { inspector, ..Self::default() }
    }

    pub fn take(&mut self, line: &Line<'_>) {
        self.names.take(line);
        if let Some(inspector) = self.inspector {
            (inspector.follow)(self, line);
        }
    }

    /// The nodes that have lacked room, the most often first, each with the last time that it did.
    pub fn fullest_nodes(&self) -> Vec<(NodeId, SimTime)> {
        let mut shortages = Vec::from_iter(&self.shortages);
        shortages.sort_by_key(|(_, (times, _))| Reverse(*times));
        shortages.into_iter().map(|(node, (_, last))| (*node, *last)).collect()
    }
}

/// Fails unless the simulator knows the tables of the plan's protection.
pub fn check(plan: &Plan, inspector: Option<Inspector>) -> Result<()> {
    if plan.protection.can_check_rest() && inspector.is_some() {
        return Ok(());
    }
    let id = plan.protection.id();
    Err(format!("--state shows only the built-in protections, not `{id}`; --disk writes any node's files")
        .into())
}

/// A look at one node at one time.
#[cfg_attr(not(feature = "builtin"), expect(dead_code))]
pub struct Look<'a> {
    pub plan: &'a Plan,
    pub history: &'a History,
    pub node: NodeId,
    pub time: SimTime,
    pub is_verbose: bool,
}

impl Look<'_> {
    pub fn print(&self, moment: &str, memory: Option<&Memory>) -> Result<Exit> {
        let state = match (memory, self.history.inspector) {
            (Some(memory), Some(inspector)) => (inspector.describe)(self, memory),
            _ => "It is down or still starting. Choose another time with --at, or write its files with --disk.\n"
                .to_owned(),
        };
        let mut text = format!("{} {moment}\n\n{state}", self.node);
        let mut shortages = self.history.fullest_nodes();
        shortages.retain(|shortage| *shortage != (self.node, self.time));
        if !shortages.is_empty() {
            let places = Vec::from_iter(shortages.iter().map(|(node, last)| format!("{node} at {last}")));
            let hint = format!("Last refusals for lack of room: {}.", first_of(&places, MAX_SHORTAGES));
            text += &format!("\n{}\n", wrapped(&hint, width(), 0));
        }
        print_answer(&text)
    }
}
