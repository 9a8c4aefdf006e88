//! Validates plans. The world runs only validated plans, so it may assert what is checked here.

mod faults;

use super::lines::Item;
use super::{Action, FORMAT, LinkPlan, MAX_NODES, NodePlan, Plan, traffic};
use crate::sorted::SortedSet;
use crate::units::{ActionId, FaultId, MAX_DRIFT_PPM, NodeId};
use std::fmt::Display;

/// The most actions that a plan may hold.
pub(crate) const MAX_ACTIONS: usize = 1_000_000;

/// The most faults that a plan may hold.
pub const MAX_FAULTS: usize = 1_000_000;

/// A planned crash can list which of the disk's unflushed changes survive it. This is the most changes that
/// it may choose from.
pub(crate) const MAX_SURVIVORS: u32 = 1 << 20;

/// A plan is malformed, invalid or in an unsupported format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{prefix}{problem}")]
pub struct PlanError {
    /// The location and a colon, or nothing.
    prefix: String,
    pub(super) problem: String,
    item: Option<Item>,
}

/// The longest run, in microseconds: a hundred days.
pub const MAX_RUN_US: u64 = 100 * 86_400 * 1_000_000;

/// The longest clock error or lifetime, in milliseconds: about 274 years. That is enough for a plan to set a
/// clock back to 1970.
pub const MAX_CALENDAR_SPAN_MS: u64 = 100_000 * 86_400 * 1_000;

/// The longest that one frame or one disk operation takes without a fault, in microseconds: a minute.
pub const MAX_WAIT_US: u64 = 60_000_000;

/// [`MAX_WAIT_US`] in nanoseconds.
pub(super) const MAX_WAIT_NS: u64 = MAX_WAIT_US * 1_000;

/// The error message for a `per_mille` value above 1,000.
pub const SHARE_TOO_HIGH: &str = "a value in thousandths is above 1,000";

impl PlanError {
    /// Creates an error from a location in the plan and a description.
    pub fn wrong(location: impl Display, problem: impl Display) -> Self {
        Self { prefix: format!("{location}: "), problem: problem.to_string(), item: None }
    }

    pub(super) const fn without_location(problem: String) -> Self {
        Self { prefix: String::new(), problem, item: None }
    }

    /// Records the action that is wrong, so that its line can be found.
    #[doc(hidden)]
    pub fn in_action(self, id: ActionId) -> Self {
        Self { item: Some(Item::Action(id)), ..self }
    }

    /// Like [`in_action`](Self::in_action), for a fault.
    #[doc(hidden)]
    pub fn in_fault(self, id: FaultId) -> Self {
        Self { item: Some(Item::Fault(id)), ..self }
    }

    /// Adds the line of its action or fault in `text`, from which `plan` was read.
    pub(super) fn with_line(mut self, plan: &Plan, text: &str) -> Self {
        if let Some(line) = self.item.and_then(|item| item.line(plan, text)) {
            self.prefix.insert_str(0, &format!("line {line}: "));
        }
        self
    }
}

impl From<serde_json::Error> for PlanError {
    fn from(error: serde_json::Error) -> Self {
        Self::wrong("the plan cannot be read", error)
    }
}

/// Returns an error that reports `problem` at `location`, unless `is_valid` is true.
pub fn ensure(is_valid: bool, location: impl Display, problem: impl Display) -> Result<(), PlanError> {
    if is_valid { Ok(()) } else { Err(PlanError::wrong(location, problem)) }
}

pub fn ensure_in_range(location: impl Display, value: u64, min: u64, max: u64) -> Result<(), PlanError> {
    let is_valid = (min..=max).contains(&value);
    ensure(is_valid, location, format_args!("{value} is not between {min} and {max}"))
}

impl Plan {
    /// Validates the plan's references and limits.
    ///
    /// # Errors
    /// The first problem found.
    pub fn check(&self) -> Result<(), PlanError> {
        let format = self.format;
        ensure(format == FORMAT, "plan", format_args!("this build does not read format {format}"))?;
        self.check_script()?;
        self.check_node_count()?;
        ensure(self.quiesce_us <= self.end_us, "plan", "quiesce_us comes after end_us")?;
        ensure(self.actions.len() <= MAX_ACTIONS, "plan", format_args!("more than {MAX_ACTIONS} actions"))?;
        ensure(self.faults.len() <= MAX_FAULTS, "plan", format_args!("more than {MAX_FAULTS} faults"))?;
        self.check_ids()?;
        self.check_nodes()?;
        self.check_ranges()?;
        self.check_links()?;
        self.check_actions()?;
        self.check_faults()?;
        self.protection.check(self)?;
        traffic::check(self)
    }

    fn check_node_count(&self) -> Result<(), PlanError> {
        let node_count = self.nodes.len();
        // The senders of steady traffic and their relays may exceed the limit. Counting them parses the
        // actions, so do it only if necessary.
        let is_within_limit = node_count <= MAX_NODES || node_count <= MAX_NODES + traffic::extra_nodes(self);
        let problem = format_args!("it has {node_count} nodes, but 1 to {MAX_NODES} are allowed");
        ensure(node_count > 0 && is_within_limit, "plan", problem)
    }

    fn check_nodes(&self) -> Result<(), PlanError> {
        for (node, index) in self.nodes.iter().zip(0..) {
            let location = format_args!("node {index}");
            ensure(node.id == NodeId(index), location, format_args!("its id is {}", node.id.0))?;
            ensure(node.cores > 0, location, "it has no cores")?;
        }
        Ok(())
    }

    /// Checks that the protection's vocabulary has every bug, kind of fault, invariant and deviation that the
    /// plan names.
    fn check_ids(&self) -> Result<(), PlanError> {
        let protection = self.protection.id();
        let vocabulary = self.protection.vocabulary();
        // Looking up the bugs fails on an unknown id.
        vocabulary.bugs(&self.bugs).map_err(|problem| PlanError::wrong("plan", problem))?;
        for kind in self.swarm.keys() {
            let mut declared_kinds = vocabulary.keys().filter_map(|key| key.kind.as_ref());
            let problem = format_args!("unknown variant `{kind}`, which is not a kind of fault");
            ensure(declared_kinds.any(|declared| declared.id == kind), "swarm", problem)?;
        }
        if let Some(violated_id) = &self.shows {
            let is_known = vocabulary.all_invariants().iter().any(|invariant| invariant.id == violated_id);
            // The stand-in for a missing protection has no invariants, and says what is missing.
            if !is_known && vocabulary.invariants.is_empty() {
                self.protection.check(self)?;
            }
            ensure(is_known, "shows", format_args!("`{violated_id}` is not an invariant of {protection}"))?;
        }
        for id in self.deviations.keys() {
            let is_known = vocabulary.deviations.iter().any(|deviation| deviation.id == id);
            let problem = format_args!("`{id}` is not a tolerated deviation of {protection}");
            ensure(is_known, "deviations", problem)?;
        }
        Ok(())
    }

    /// Rejects duplicate bugs, and values so extreme that a violation under them would not indicate a bug in
    /// the engine.
    fn check_ranges(&self) -> Result<(), PlanError> {
        let unique: SortedSet<&String> = self.bugs.iter().collect();
        ensure(unique.len() == self.bugs.len(), "bugs", "one is listed twice")?;
        ensure_in_range("end_us", self.end_us, 1, MAX_RUN_US)?;
        self.machines().try_for_each(|machine| machine.check())?;
        self.check_crashes()?;
        self.check_ending()?;
        for link in &self.links {
            let location = format_args!("link {} - {}", link.a, link.b);
            ensure_in_range(location, link.latency_us, 0, MAX_WAIT_US)?;
            ensure_in_range(location, link.jitter_us, 0, MAX_WAIT_US)?;
        }
        for NodePlan { id, clock, .. } in &self.nodes {
            let location = format_args!("the clock of {id}");
            ensure_in_range(
                location,
                clock.drift_ppm.unsigned_abs().into(),
                0,
                MAX_DRIFT_PPM.unsigned_abs(),
            )?;
            ensure_in_range(location, clock.offset_ms.unsigned_abs(), 0, MAX_CALENDAR_SPAN_MS)?;
            ensure_in_range(location, clock.wrong_at_boot_ms.unsigned_abs(), 0, MAX_CALENDAR_SPAN_MS)?;
        }
        Ok(())
    }

    fn check_links(&self) -> Result<(), PlanError> {
        let mut links = SortedSet::new();
        for (index, link) in self.links.iter().enumerate() {
            let LinkPlan { a, b, number, channels, .. } = *link;
            let location = format_args!("link {index}");
            ensure(a <= b, location, "the lower node id must come first")?;
            // Node ids are consecutive, so `a` exists if `b` does.
            self.node_exists(b, location)?;
            // A simulated connection has a fixed array of `MAX_CHANNELS`, which is 4.
            let problem = format_args!("{channels} channels, but 1 to 4 are allowed");
            ensure((1..=4).contains(&channels), location, problem)?;
            ensure(link.loss_per_mille.max(link.duplicate_per_mille) <= 1_000, location, SHARE_TOO_HIGH)?;
            let problem = format_args!("another link between the same nodes has the number {number}");
            ensure(links.insert((a, b, number)), location, problem)?;
        }
        Ok(())
    }

    fn check_actions(&self) -> Result<(), PlanError> {
        let mut previous = None;
        for action in &self.actions {
            self.check_action(action, previous).map_err(|error| error.in_action(action.id))?;
            previous = Some(action.id);
        }
        Ok(())
    }

    fn check_action(&self, action: &Action, previous: Option<ActionId>) -> Result<(), PlanError> {
        let location = format_args!("action {}", action.id.0);
        ensure(previous <= Some(action.id), "plan", "its actions are not in order of id")?;
        ensure(previous != Some(action.id), location, "another action has the same id")?;
        ensure(action.at_us <= self.end_us, location, "it comes after end_us")?;
        self.node_exists(action.node, location)
    }

    #[doc(hidden)]
    pub fn node_exists(&self, node: NodeId, location: impl Display) -> Result<(), PlanError> {
        ensure(node.index() < self.nodes.len(), location, format_args!("there is no {node}"))
    }
}
