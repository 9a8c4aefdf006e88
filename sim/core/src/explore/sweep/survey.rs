//! Finds the crash points of a plan before it is swept, by running the plan with a [`Probe`] that lists them.
//!
//! The sweep crashes exactly these points, so their count is the total in `N of N crash points tried`.

use super::{Job, JobResult, Probe, ProbedIncarnation, Runner, Settings, SweepError};
use crate::outcome::Violation;
use crate::plan::{Plan, When};
use crate::sorted::SortedSet;
use crate::units::{Life, NodeId};
use crate::world::probe::Point;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// The crash points in a node's first incarnation (boot).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SweptNode {
    /// The node.
    pub node: NodeId,
    /// The indices of its points.
    pub points: Range<u64>,
    /// The number of disk operations with a point in at least one phase.
    pub operations: u64,
    /// The number of points at operations, one per phase.
    pub at_operations: u64,
    /// The number of points at steps that the node's code reports, such as those of a commit.
    pub at_steps: u64,
}

impl SweptNode {
    /// The number of points after a result that the node exposes.
    pub const fn after_results(&self) -> u64 {
        self.points.end - self.points.start - self.at_operations - self.at_steps
    }
}

/// The crash points to sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// The nodes that have points.
    pub nodes: Vec<SweptNode>,
    /// The first violation of each invariant that the plan violates without added crashes. The sweep ignores
    /// these invariants.
    pub broken: Vec<Violation>,
}

impl Survey {
    /// Runs the unmodified plan once for each selected node, to list the crash points of its first
    /// incarnation.
    ///
    /// # Errors
    /// [`SweepError`] if a node does not exist, or a run does not complete.
    pub fn of(plan: &Plan, settings: &Settings, runner: &mut dyn Runner) -> Result<Self, SweepError> {
        if let Some(node) = settings.nodes.iter().find(|node| node.index() >= plan.nodes.len()) {
            return Err(SweepError::NoNode(*node));
        }
        let all_nodes: Vec<NodeId> = plan.nodes.iter().map(|node| node.id).collect();
        let nodes = if settings.nodes.is_empty() { &all_nodes } else { &settings.nodes };
        let listing_job = |node: &NodeId| {
            // Only list the points: compute the disk states of none of them.
            let first_boot = ProbedIncarnation { images_of: 0..0, ..first_incarnation(*node, settings) };
            Job { plan: plan.clone(), probe: Probe { life: Some(first_boot) } }
        };
        let results = runner.run(nodes.iter().map(listing_job).collect()).ok_or(SweepError::Interrupted)?;
        let mut survey = Self::default();
        for (node, result) in nodes.iter().zip(results) {
            let JobResult { violations, probed, .. } = require_complete(result?)?;
            survey.nodes.extend(points_in_interval(*node, &probed.points, settings));
            for violation in violations {
                if !survey.breaks(violation.invariant) {
                    survey.broken.push(violation);
                }
            }
        }
        Ok(survey)
    }

    /// Whether the plan violates this invariant without added crashes.
    pub fn breaks(&self, invariant: &str) -> bool {
        self.broken.iter().any(|violation| violation.invariant == invariant)
    }

    /// The total number of points.
    pub fn points(&self) -> u64 {
        self.nodes.iter().map(|node| node.points.end - node.points.start).sum()
    }
}

/// Summarises the `points` whose time is in `settings.within`. `None` if there are none.
fn points_in_interval(node: NodeId, points: &[Point], settings: &Settings) -> Option<SweptNode> {
    let first_index_from = |time| points.partition_point(|point| point.time < time);
    let indices = first_index_from(settings.within.start)..first_index_from(settings.within.end);
    let points = points.get(indices.clone()).unwrap_or_default();
    let operation_number = |point: &Point| match point.at {
        When::Operation { operation, .. } => Some(operation),
        _ => None,
    };
    let at_operations = points.iter().filter_map(operation_number).count() as u64;
    let operations: SortedSet<u64> = points.iter().filter_map(operation_number).collect();
    (!points.is_empty()).then(|| SweptNode {
        node,
        points: indices.start as u64..indices.end as u64,
        operations: operations.len() as u64,
        at_operations,
        at_steps: points.iter().filter(|point| matches!(point.at, When::Step { .. })).count() as u64,
    })
}

/// Selects all crash points in a node's first incarnation.
pub(super) fn first_incarnation(node: NodeId, settings: &Settings) -> ProbedIncarnation {
    ProbedIncarnation {
        node,
        life: Life(0),
        // Cover the whole incarnation, and not only its startup.
        opening: false,
        // Compute the possible disk states (images) at every point.
        images_of: 0..u64::MAX,
        // Report a state even if a crash at an earlier point could leave it too.
        once: false,
        most_images: settings.most_images,
    }
}

/// Fails if a run of the unmodified plan ended early.
pub(super) fn require_complete(result: JobResult) -> Result<JobResult, SweepError> {
    match result.cut {
        Some(cut) => Err(SweepError::Cut(cut)),
        None => Ok(result),
    }
}
