//! What the code that all protections share can read in their actions, faults and configurations.

use super::traffic::schedule::Schedule;
use crate::units::NodeId;
use serde::Deserialize;
use serde_json::{Map, Value};

/// The fields of an [`Entry`](super::Entry) that have the same meaning in every protection. One that the entry lacks
/// is 0 or empty.
#[derive(Debug)]
#[non_exhaustive]
pub struct CommonFields {
    /// The kind of an action or a fault, such as `send`.
    pub kind: String,
    /// The node that a fault affects.
    pub node: NodeId,
    /// The node that an action sends to.
    pub to: Option<NodeId>,
    /// The relay that it sends through.
    pub(crate) via: Option<NodeId>,
    /// The number of messages of an action.
    pub count: u64,
    /// The interval between them.
    pub every_us: u64,
    /// How long an action waits before its second step.
    pub(crate) after_us: u64,
    /// The schedule of a send action that is part of steady traffic.
    pub(crate) schedule: Option<Schedule>,
    /// The greatest difference between two clocks that a configuration allows.
    pub(crate) clock_tolerance_ms: Option<u64>,
}

impl CommonFields {
    pub(super) fn read(fields: &Map<String, Value>) -> Self {
        let number = |name| fields.get(name).and_then(Value::as_u64);
        let node = |name| NodeId::deserialize(fields.get(name)?).ok();
        let kind = fields.get("do").or(fields.get("kind")).and_then(Value::as_str);
        Self {
            kind: kind.unwrap_or_default().to_owned(),
            node: node("node").unwrap_or(NodeId(0)),
            to: node("to"),
            via: node("via"),
            count: number("count").unwrap_or(0),
            every_us: number("every_us").unwrap_or(0),
            after_us: number("after_us").unwrap_or(0),
            schedule: fields.get("options").and_then(|options| Schedule::deserialize(options).ok()),
            clock_tolerance_ms: number("clock_tolerance_ms"),
        }
    }
}
