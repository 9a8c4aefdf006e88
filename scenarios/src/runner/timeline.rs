//! Builds the sequence diagram of a run.

use groundhog_reports::timeline::{Describer, Diagram, Until};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::NodeId;
use std::collections::BTreeSet;

/// Captions the events of the built-in protections. Without it, events appear with their own descriptions.
const DESCRIBER: Option<Describer> = cfg_select! {
    feature = "builtin" => Some(crate::captions::caption),
    _ => None,
};

/// An empty diagram, to which the caller adds the events of a run of `plan`. `until` selects where it ends.
/// `nodes` are its columns; if there are none, the diagram chooses them.
pub fn diagram(plan: &Plan, until: Until, nodes: BTreeSet<NodeId>) -> Diagram {
    Diagram::new(plan, until, nodes, DESCRIBER)
}
