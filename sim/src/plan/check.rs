//! Parses and validates plans. The world runs only validated plans, so it may assert what is checked here.

use super::{
    DiskFault, FORMAT, Fault, FaultKind, LinkFault, LinkPlan, MAX_NODES, NodePlan, Plan, Survivors, When,
};
use crate::plan::traffic;
use crate::protection::Protected;
use crate::units::{MAX_DRIFT_PPM, NodeId};
use std::collections::BTreeSet;
use std::fmt::{Arguments, Display};

/// The most actions that a plan may hold.
pub const MAX_ACTIONS: usize = 1_000_000;

/// The most faults that a plan may hold.
pub const MAX_FAULTS: usize = 1_000_000;

/// The maximum number of disk changes whose survival a planned crash may specify.
pub const MAX_SURVIVORS: u32 = 1 << 20;

/// A plan is malformed, invalid or in an unsupported format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PlanError(String);

/// The longest run, in microseconds: a hundred days.
pub(crate) const MAX_RUN_US: u64 = 100 * 86_400 * 1_000_000;

/// The longest that one frame or one disk operation takes without a fault, in microseconds: a minute.
pub(crate) const MAX_WAIT_US: u64 = 60_000_000;

/// The error message for a share above 1,000.
pub(crate) const SHARE_TOO_HIGH: &str = "a value in thousandths is above 1,000";

impl PlanError {
    /// Creates an error from a location in the plan and a description.
    pub fn wrong(place: impl Display, what: impl Display) -> Self {
        Self(format!("{place}: {what}"))
    }
}

impl From<serde_json::Error> for PlanError {
    fn from(error: serde_json::Error) -> Self {
        Self(format!("the plan cannot be read: {error}"))
    }
}

/// Returns the error `what` at the location `place`, unless `holds` is true.
pub(crate) fn ensure(holds: bool, place: impl Display, what: impl Display) -> Result<(), PlanError> {
    if holds { Ok(()) } else { Err(PlanError::wrong(place, what)) }
}

/// Checks that `value` is in `least..=most`.
pub(crate) fn within(place: impl Display, value: u64, least: u64, most: u64) -> Result<(), PlanError> {
    let holds = (least..=most).contains(&value);
    ensure(holds, place, format_args!("{value} is not between {least} and {most}"))
}

/// Whether the plan must be edited as a JSON value before it can be deserialized.
fn needs_rewriting(outline: &serde_json::Value) -> bool {
    outline["format"] == 1 || super::exact_seeds::restore(&mut outline.clone()) == Ok(true)
}

impl Plan {
    /// Like [`Plan::from_json`], but looks for the plan's protection in `protections` first.
    ///
    /// # Errors
    /// If the text is not a plan in a supported format, or the plan is invalid.
    pub fn from_json_of(text: &str, protections: &[Protected]) -> Result<Self, PlanError> {
        let text = text.trim_start_matches('\u{feff}');
        let mut value = match super::outline::read(text)? {
            Some(outline) if !needs_rewriting(&outline) => outline,
            _ => serde_json::from_str(text)?,
        };
        let is_migrated = crate::compat::plan_format_1::migrate(&mut value);
        if let Some(format) = value.get("format")
            && value["actions"].is_array()
        {
            ensure(format.is_u64(), "format", format_args!("expected a plain integer, found {format}"))?;
        }
        // A summary also has a `format`, but unlike a plan it has a `kind`.
        let Some(found) = value["format"].as_u64().filter(|_| value["kind"].is_null()) else {
            let why = "this is not a plan; `groundhog run --out DIR` writes one, as plan.json";
            return Err(PlanError(why.to_owned()));
        };
        if found != u64::from(FORMAT) {
            let by = value["groundhog"].as_str().unwrap_or("unknown");
            return Err(PlanError(format!(
                "the plan has format {found}, but this build reads format {FORMAT} and format 1; the plan was written by groundhog {by}"
            )));
        }
        let was_rounded = super::exact_seeds::restore(&mut value)?;
        let mut plan: Self = if is_migrated || was_rounded {
            serde_json::from_value(value)?
        } else {
            // Read again from the text, so that errors carry line and column.
            serde_json::from_str(text)?
        };
        let known = protections.iter().find(|of| **of == plan.protection);
        plan.protection = known.copied().unwrap_or(plan.protection);
        plan.check()?;
        Ok(plan)
    }

    /// Validates the plan's references and limits.
    ///
    /// # Errors
    /// The first problem found.
    pub fn check(&self) -> Result<(), PlanError> {
        let format = self.format;
        let nodes = self.nodes.len();
        let protection = self.protection.id();
        ensure(format == FORMAT, "plan", format_args!("this build does not read format {format}"))?;
        let what = format_args!("it has {nodes} nodes, but 1 to {MAX_NODES} are allowed");
        let fits = nodes <= MAX_NODES || nodes <= MAX_NODES + traffic::extra_nodes(self);
        ensure(nodes > 0 && fits, "plan", what)?;
        ensure(self.quiesce_us <= self.end_us, "plan", "quiesce_us comes after end_us")?;
        ensure(self.actions.len() <= MAX_ACTIONS, "plan", format_args!("more than {MAX_ACTIONS} actions"))?;
        ensure(self.faults.len() <= MAX_FAULTS, "plan", format_args!("more than {MAX_FAULTS} faults"))?;
        let vocabulary = self.protection.vocabulary();
        vocabulary.bugs(&self.bugs).map_err(|what| PlanError::wrong("plan", what))?;
        for kind in self.swarm.keys() {
            let mut known = vocabulary.keys().filter_map(|key| key.kind.as_ref());
            let what = format_args!("unknown variant `{kind}`, which is not a kind of fault");
            ensure(known.any(|known| known.id == kind), "swarm", what)?;
        }
        if let Some(shown) = &self.shows {
            let is_known = vocabulary.all_invariants().iter().any(|about| about.id == shown);
            ensure(is_known, "shows", format_args!("`{shown}` is not an invariant of {protection}"))?;
        }
        for id in self.deviations.keys() {
            let is_known = vocabulary.deviations.iter().any(|deviation| deviation.id == id);
            let what = format_args!("`{id}` is not a tolerated deviation of {protection}");
            ensure(is_known, "deviations", what)?;
        }
        for (node, number) in self.nodes.iter().zip(0..) {
            let place = format_args!("node {number}");
            ensure(node.id == NodeId(number), place, format_args!("its id is {}", node.id.0))?;
            ensure(node.cores > 0, place, "it has no cores")?;
        }
        self.check_ranges()?;
        self.check_links()?;
        self.check_actions()?;
        self.check_faults()?;
        self.protection.check(self)?;
        traffic::check(self)
    }

    /// Rejects duplicate bugs, and values so extreme that a violation under them would not indicate a bug in
    /// the engine.
    fn check_ranges(&self) -> Result<(), PlanError> {
        let unique: BTreeSet<&String> = self.bugs.iter().collect();
        ensure(unique.len() == self.bugs.len(), "bugs", "one is listed twice")?;
        within("end_us", self.end_us, 1, MAX_RUN_US)?;
        let latency = &self.profile.disk_latency;
        for ns in [latency.metadata_ns, latency.transfer_ns, latency.flush_ns, latency.flush_directory_ns] {
            within("profile.disk_latency", ns, 0, MAX_WAIT_US * 1_000)?;
        }
        self.crash_model().check()?;
        if let Some(model) = self.disk_model() {
            model.check(latency)?;
        }
        for link in &self.links {
            let place = format_args!("link {} - {}", link.a, link.b);
            within(place, link.latency_us, 0, MAX_WAIT_US)?;
            within(place, link.jitter_us, 0, MAX_WAIT_US)?;
        }
        for NodePlan { id, clock, .. } in &self.nodes {
            let place = format_args!("the clock of {id}");
            within(place, clock.drift_ppm.unsigned_abs().into(), 0, MAX_DRIFT_PPM.unsigned_abs())?;
            within(place, clock.offset_ms.unsigned_abs(), 0, MAX_RUN_US)?;
            within(place, clock.wrong_at_boot_ms.unsigned_abs(), 0, MAX_RUN_US)?;
        }
        Ok(())
    }

    fn check_links(&self) -> Result<(), PlanError> {
        let mut links = BTreeSet::new();
        for (index, link) in self.links.iter().enumerate() {
            let LinkPlan { a, b, number, channels, .. } = *link;
            let place = format_args!("link {index}");
            ensure(a <= b, place, "the lower node id must come first")?;
            self.node_exists(b, place)?;
            let what = format_args!("{channels} channels, but 1 to 4 are allowed");
            ensure((1..=4).contains(&channels), place, what)?;
            ensure(link.loss_per_mille.max(link.duplicate_per_mille) <= 1_000, place, SHARE_TOO_HIGH)?;
            let what = format_args!("another link between the same nodes has the number {number}");
            ensure(links.insert((a, b, number)), place, what)?;
        }
        Ok(())
    }

    fn check_actions(&self) -> Result<(), PlanError> {
        let in_order = self.actions.is_sorted_by_key(|action| action.id);
        ensure(in_order, "plan", "its actions are not in order of id")?;
        let mut ids = BTreeSet::new();
        for action in &self.actions {
            let place = format_args!("action {}", action.id.0);
            ensure(ids.insert(action.id), place, "another action has the same id")?;
            ensure(action.at_us <= self.end_us, place, "it comes after end_us")?;
            self.node_exists(action.node, place)?;
        }
        Ok(())
    }

    fn check_faults(&self) -> Result<(), PlanError> {
        let mut ids = BTreeSet::new();
        for fault in &self.faults {
            let place = format_args!("fault {}", fault.id.0);
            ensure(ids.insert(fault.id), place, "another fault has the same id")?;
            let ends_in_time = fault.until_us.is_none_or(|until_us| until_us <= self.quiesce_us);
            ensure(ends_in_time, place, "it ends after quiesce_us")?;
            self.check_when(fault, place)?;
            match &fault.kind {
                FaultKind::Link { from, to, number, fault, .. } => {
                    let mut links = self.links_between(*from, *to);
                    ensure(!links.is_empty(), place, format_args!("{from} and {to} are not linked"))?;
                    if let Some(number) = number {
                        links.retain(|link| link.number == *number);
                        let what = format_args!("no link between {from} and {to} has the number {number}");
                        ensure(!links.is_empty(), place, what)?;
                    }
                    if let LinkFault::Loss { per_mille } | LinkFault::Duplicate { per_mille } = fault {
                        ensure(*per_mille <= 1_000, place, SHARE_TOO_HIGH)?;
                    }
                    if let LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel } = fault
                    {
                        let channels = links.iter().map(|link| link.channels).min().unwrap_or(0);
                        let what = format_args!(
                            "the link has {channels} channels, counted from 0, and no channel {channel}"
                        );
                        ensure(*channel < channels, place, what)?;
                    }
                }
                FaultKind::Own(_) => {}
                kind => kind.nodes().into_iter().try_for_each(|node| self.node_exists(node, place))?,
            }
            if let FaultKind::Crash { survivors: Some(Survivors { of, kept }), .. } = &fault.kind {
                let what = format_args!("more than {MAX_SURVIVORS} changes of one disk");
                ensure(*of <= MAX_SURVIVORS, place, what)?;
                let in_order = kept.is_sorted_by(|one, next| one < next);
                ensure(in_order, place, "the changes in `kept` are not in order, or one is listed twice")?;
                let what = format_args!("an index in `kept` is not below the number of changes, {of}");
                ensure(kept.last().is_none_or(|last| last < of), place, what)?;
            }
            if let FaultKind::SlowProcessor { factor, .. }
            | FaultKind::Disk { fault: DiskFault::Slow { factor }, .. } = &fault.kind
            {
                let what = format_args!("the factor is {factor}, but must be at least 2");
                ensure(*factor >= 2, place, what)?;
            }
        }
        Ok(())
    }

    fn check_when(&self, fault: &Fault, place: Arguments<'_>) -> Result<(), PlanError> {
        match fault.at {
            When::Time { us } => {
                let until = fault.until_us.unwrap_or(self.quiesce_us);
                return ensure(us <= until, place, "it begins after it ends, or after quiesce_us");
            }
            When::Step { count, .. } => ensure(count > 0, place, "steps are counted from 1")?,
            When::Operation { node, .. } => {
                if let FaultKind::Crash { node: crashed, .. } = fault.kind {
                    let what =
                        format_args!("an operation of {node} can only crash {node} itself, not {crashed}");
                    ensure(crashed == node, place, what)?;
                }
            }
            When::Poll { .. } => {}
        }
        fault.at.life().map_or(Ok(()), |(node, _)| self.node_exists(node, place))
    }

    /// Checks that there is a node of this id.
    pub(crate) fn node_exists(&self, node: NodeId, place: impl Display) -> Result<(), PlanError> {
        ensure(node.index() < self.nodes.len(), place, format_args!("there is no {node}"))
    }

    /// The links between two nodes, whether they are listed or created on demand.
    #[doc(hidden)]
    pub fn links_between(&self, one: NodeId, other: NodeId) -> Vec<LinkPlan> {
        let ends = (one.min(other), one.max(other));
        let mut links: Vec<_> = self.links.iter().filter(|link| (link.a, link.b) == ends).cloned().collect();
        if links.is_empty() {
            links.extend(self.protection.link(self, ends.0, ends.1));
        }
        links
    }
}
