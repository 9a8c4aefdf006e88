//! Builds what the world needs to start a run of streams: the run's state, and the consumers of its events.

use super::node;
use super::prelude::*;
use crate::checkers::StreamsMonitor;
use crate::conformance::{Audit, defaults};
use crate::event::subjects::Subjects;
use crate::event::{LANES, kinds};
use crate::invariants::{Names as NodesByAccount, catalogue};
use crate::{Plan as StreamsPlan, VOCABULARY};
use groundhog_core::invariants::InvariantSelection;
use groundhog_core::ledger::Readers;
use groundhog_core::ledger::mask::EventMask;
use groundhog_core::ledger::names::Names as TimelineNames;
use groundhog_core::plan::{Plan as GeneralPlan, PlanError};
use groundhog_core::protection::Setup;
use groundhog_core::world::recently_accepted::RecentlyAccepted;

/// The events that can commit a node to something that it must still honour after a crash.
///
/// A crash sweep hashes these events up to each crash point. Two crashes that leave the same disk image are
/// different cases if one of these events happened between them. The engine's reports of transitions and
/// batches are included, so a decision counts even before its result has left the node.
///
/// The part before `::` is the event's source. `Seen` marks what the simulator observes of a node.
const EXPOSING_EVENTS: EventMask = kinds![
    Seen::ReserveAnswered,
    Seen::Exposed,
    World::FrameSent,
    Seen::Relayed,
    Seen::Arrived,
    Seen::Answered,
    Seen::Dispatched,
    Seen::Handled,
    Engine::Transition,
    Commit::Released,
    Commit::BatchClosed,
    Commit::BatchDurable
];

/// Parses the parts of `plan` that are specific to streams, and sets up a run of it.
pub(super) fn set_up_run(
    plan: &Arc<GeneralPlan>,
    selection: &InvariantSelection,
) -> Result<Setup, PlanError> {
    // This keeps the packets that an attacker replays after a crash.
    let accepted = RecentlyAccepted::new(plan);
    let plan = Arc::new(StreamsPlan::of(plan)?);
    let bugs = VOCABULARY.bugs(&plan.bugs).map_err(|what| PlanError::wrong("plan", what))?;
    // The audit collects the differences between components of the engine and their reference models.
    let audit = Audit::new(selection);
    // Compare the engine's defaults with the documented ones. No node is involved, so node 0 reports.
    defaults::check(&audit.auditor(Component::Defaults, NodeId(0)));
    let state = RunState::new(Arc::clone(&plan), bugs, accepted, Arc::clone(&audit));
    let nodes_by_account = index_nodes_by_account(&plan, &state);
    // The consumers of the run's events: the invariants, and the naming and filtering of timelines.
    let readers = Readers {
        monitor: Box::new(
            StreamsMonitor::new(&plan, &nodes_by_account, catalogue::build_all(), selection)
                .with_audit(&audit),
        ),
        names: TimelineNames::new(Box::new(move |did| nodes_by_account.node(did)), LANES, &plan),
        subjects: Box::new(Subjects::new(&plan)),
    };
    Ok(Setup::new(state, node::store_root(), EXPOSING_EVENTS, readers))
}

/// Maps each account to the node after which reports name it. This leaves out any second runtime.
fn index_nodes_by_account(plan: &StreamsPlan, state: &RunState) -> NodesByAccount {
    let account_owner = &state.account_owners;
    let node_ids = plan.nodes.iter().map(|node| node.id);
    let node_accounts = state.nodes.iter().map(|node| node.identity.did);
    let owning_nodes = node_ids.zip(node_accounts).filter(|(node, _)| account_owner.of(*node) == *node);
    NodesByAccount::new(owning_nodes)
}
