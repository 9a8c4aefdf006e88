//! Builds the sequence diagram of a run.

use crate::support::simulate::{self, Manner};
use groundhog_reports::Story;
use groundhog_reports::timeline::{Describer, Diagram, Until};
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::RunError;
use groundhog_sim::units::NodeId;
use std::collections::BTreeSet;
use std::sync::OnceLock;

/// Captions the events of the built-in protections. Without it, events appear with their own descriptions.
pub static DESCRIBER: OnceLock<Describer> = OnceLock::new();

/// An empty diagram. If `nodes` is empty, the diagram chooses its own columns.
pub fn diagram(plan: &Plan, until: Until, nodes: BTreeSet<NodeId>) -> Diagram {
    Diagram::new(plan, until, nodes, DESCRIBER.get().copied())
}

/// Runs a plan and selects the steps that fit one screen of `width` columns.
pub fn story(plan: &Plan, until: Until, width: usize) -> Result<Story, RunError> {
    let diagram = diagram(plan, until, BTreeSet::new());
    let take = |diagram: &mut Diagram, line: &Line<'_>| diagram.take(line, true);
    let (outcome, diagram) = simulate::gather(plan, &Manner::default(), diagram, take)?;
    Ok(diagram.story(&outcome, width))
}
