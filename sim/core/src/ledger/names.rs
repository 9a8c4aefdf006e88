//! Formats each event as one line of a timeline: its time, node and kind, and then its description.
//!
//! Lines abbreviate hashes, so two different events can have the same line. To compare events, use their
//! encodings.

use super::event::Event;
use crate::plan::Plan;
use crate::units::{FaultId, Lane, Life, NodeId, SimTime};
use groundhog_engine::identity::Did;
use std::collections::BTreeMap;

/// Maps a DID to the node that owns the account.
pub type AccountOf = Box<dyn Fn(&Did) -> Option<NodeId> + Send>;

/// The names of accounts, lanes and faults in a timeline.
pub struct Names {
    /// Finds the node of an account. Unknown accounts are shown as DIDs.
    pub account_of: AccountOf,
    /// The protection's lane names, by number.
    pub lanes: &'static [&'static str],
    /// What each fault does, in words.
    pub faults: BTreeMap<FaultId, String>,
}

impl Names {
    /// Creates the names for a run of `plan`.
    pub fn new(account_of: AccountOf, lanes: &'static [&'static str], plan: &Plan) -> Self {
        let labels = plan.faults.iter().map(|fault| (fault.id, plan.describe_fault(fault).label()));
        Self { account_of, lanes, faults: labels.collect() }
    }

    /// The name of a lane, or `traffic` if the protection has not named it.
    pub fn lane(&self, lane: Lane) -> &'static str {
        self.lanes.get(usize::from(lane.0)).copied().unwrap_or("traffic")
    }

    /// The line of one event.
    pub fn line(&self, at: SimTime, event: &Event<'_>) -> String {
        let mut line = line_head(at, event);
        event.say(&mut line, self).expect("writing to a string cannot fail");
        line.truncate(line.trim_end().len());
        line
    }
}

/// The start of an event's line: its time, node and kind. `n3.1` means boot 1 of node 3.
pub(super) fn line_head(at: SimTime, event: &Event<'_>) -> String {
    let place = match event.place() {
        (Some(NodeId(node)), Some(Life(life))) => format!("n{node}.{life}"),
        (Some(NodeId(node)), None) => format!("n{node}"),
        (None, _) => String::new(),
    };
    let seconds = at.as_us() / 1_000_000;
    let micros = at.as_us() % 1_000_000;
    format!("{seconds:>4}.{micros:06} s {place:<7} {:<12} ", event.word())
}

/// Strips the time and node from an event line of the form `SECONDS s NODE TEXT`, for callers that show them
/// separately. The determinism check needs this because it also reads the events of released executables,
/// which send only whole lines.
pub fn without_time_and_place(line: &str) -> &str {
    let after_time = line.split_once(" s ").map_or(line, |(_, rest)| rest);
    // The node, which may be empty, ends at the first space.
    after_time.split_once(' ').map_or(after_time, |(_, rest)| rest).trim_start()
}
