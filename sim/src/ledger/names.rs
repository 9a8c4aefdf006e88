//! Formats each event as one line. Hashes are abbreviated, so compare encodings rather than lines.

use super::event::Event;
use crate::plan::Plan;
use crate::units::{FaultId, Lane, Life, NodeId, SimTime};
use groundhog_engine::identity::Did;
use std::collections::BTreeMap;

/// Columns of a line before what happened: time, place, kind.
pub const HEAD_COLUMNS: usize = 35;

/// Whose account a DID is.
pub type AccountOf = Box<dyn Fn(&Did) -> Option<NodeId> + Send>;

/// What things are called.
pub struct Names {
    /// The node of an account; strangers are called by their DIDs.
    pub account_of: AccountOf,
    /// What the protection calls its lanes, by number.
    pub lanes: &'static [&'static str],
    /// What each fault does, in words.
    pub faults: BTreeMap<FaultId, String>,
}

impl Names {
    /// Those of a run of `plan`.
    pub fn new(account_of: AccountOf, lanes: &'static [&'static str], plan: &Plan) -> Self {
        let labels = plan.faults.iter().map(|fault| (fault.id, plan.told(fault).label()));
        Self { account_of, lanes, faults: labels.collect() }
    }

    /// What a lane is called.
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

/// A line without its time and its place, for whoever says those beside it.
pub fn without_time_and_place(line: &str) -> &str {
    let after_time = line.split_once(" s ").map_or(line, |(_, rest)| rest);
    // A place, or nothing, stands before the first space.
    after_time.split_once(' ').map_or(after_time, |(_, rest)| rest).trim_start()
}

/// The start of an event's line: its time, node and kind.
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
