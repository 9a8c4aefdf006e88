//! Simulates the streams protection. `workload` generates and validates plans, and `world` runs the engine on simulated
//! nodes. `checkers` passes the resulting events to the `invariants`, `metrics` and `coverage` points, which share one
//! `model`. Start reading at `world/set_up.rs`, which connects them for one run.

pub(crate) mod checkers;
#[doc(hidden)]
pub mod config;
#[doc(hidden)]
pub mod conformance;
pub(crate) mod coverage;
mod cycles;
#[doc(hidden)]
pub mod event;
#[doc(hidden)]
pub mod invariants;
#[doc(hidden)]
pub mod keys;
mod limits;
pub(crate) mod metrics;
pub(crate) mod model;
pub(crate) mod monitor;
#[doc(hidden)]
pub mod ring;
#[cfg(test)]
#[path = "tests/samples/mod.rs"]
pub(crate) mod samples;
mod subject;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod workload;
#[doc(hidden)]
pub mod world;

#[cfg(test)]
pub(crate) use world::transport_benchmark::run_transport_alone;

pub(crate) use config::{Config, Quota};
pub(crate) use workload::acts::{Accounts, Act, Burst, Flood, Forgery, FrameName, Replay, Route};
pub use workload::benchmark_plans;
pub(crate) use workload::fault::OwnFault;
#[cfg(test)]
pub(crate) use workload::link_features::NamespacePlan;
pub(crate) use workload::link_features::{ChunksPlan, LinksPlan, ReferencesPlan};
pub(crate) use workload::mail::{MailAct, MailPlan};
pub(crate) use workload::ring::{HOP_BUDGET, LinkTemplate, RingPlan};
pub(crate) use workload::store_acts::{RecordOf, StoreAct};

use groundhog_core::invariants::of_world::{DELIVERS, READY, RESOURCES, REST, RESTART};
use groundhog_core::plan::fault::check_fault_kind;
use groundhog_core::plan::keys as shared_keys;
use groundhog_core::plan::scenario::merge_sections;
use groundhog_core::plan::series::keys::with_series_keys;
use groundhog_core::plan::{Entry, FaultKind, PlanError};
use groundhog_core::protection::Vocabulary;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::{FaultId, NodeId};
use serde::{Deserialize, Serialize};
use std::ops::Deref;
use std::sync::{Arc, LazyLock};

/// The streams protection.
#[derive(Clone, Copy, Debug)]
pub struct Streams;

/// Describes streams to the code that all protections share: its scenario keys, plan fields, bugs,
/// invariants and coverage points.
static VOCABULARY: LazyLock<Vocabulary> = LazyLock::new(|| Vocabulary {
    // The sections of a scenario file. Those with faults or bursts also get the common series keys:
    // `period_ms`, `target` and `arrivals`.
    sections: merge_sections(with_series_keys(&[
        shared_keys::TimeKeys::SECTION,
        shared_keys::MachineKeys::SECTION,
        keys::ConfigKeys::SECTION,
        shared_keys::LinkKeys::SECTION,
        keys::LoadKeys::SECTION,
        shared_keys::CrashKeys::SECTION,
        shared_keys::DiskKeys::SECTION,
        shared_keys::NetworkKeys::SECTION,
        keys::SceneKeys::SECTION,
        keys::HandlerKeys::SECTION,
        shared_keys::ClockKeys::SECTION,
        keys::PeerKeys::SECTION,
        keys::AdversaryKeys::SECTION,
        keys::RingKeys::SECTION,
        keys::MailKeys::SECTION,
        keys::StoreKeys::SECTION,
        shared_keys::TrafficKeys::SECTION,
        keys::RelayKeys::SECTION,
        keys::LaneKeys::SECTION,
    ])),
    // For the shrinker: the JSON fields that hold a node, and those that hold a point in time.
    nodes: &["node", "to", "via", "origin", "destination", "peer", "of", "outside"],
    instants: &["taken_us"],
    // The fields that the shrinker reduces towards 1 instead of 0.
    usual: &[("count", 1), ("copies", 1), ("mails", 1), ("stopped_us", 1)],
    config: Entry::of(&Config::default()),
    // The fields of `config` that the shrinker may reset to their defaults, but must not reduce.
    settings: vec![
        "lease_length",
        "custody_entries",
        "retention_ms",
        "nodes_without_store",
        "lane_window",
        "send_buffer_bytes",
    ],
    bugs: [groundhog_engine::store::bugs::ALL, groundhog_engine::streams::bugs::ALL].concat(),
    detected_by: Some(invariants::catalogue::detected_by),
    // The world itself checks the last five, so the catalogue does not have them.
    invariants: invariants::catalogue::INVARIANTS
        .iter()
        .map(|invariant| invariant.about)
        .chain([DELIVERS, RESOURCES, READY, REST, RESTART])
        .collect(),
    deviations: invariants::deviations::DEVIATIONS.to_vec(),
    coverage: coverage::COVERAGE_POINTS.to_vec(),
});

/// An action with its content parsed as an [`Act`].
pub type Action = groundhog_core::plan::Action<Act>;

/// The streams-specific fields of a plan, other than its configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Own {
    /// The ring of nodes, or `None` if only the plan's listed links connect them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ring: Option<RingPlan>,
}

/// A plan with its streams-specific entries parsed. It dereferences to the underlying
/// [`groundhog_core::plan::Plan`], which all protections share and which holds those entries as JSON.
#[derive(Clone, Debug)]
pub struct Plan {
    plan: Arc<groundhog_core::plan::Plan>,
    /// The limits of the engines.
    pub config: Config,
    /// The ring of nodes, or `None` if only the plan's listed links connect them.
    pub ring: Option<RingPlan>,
    /// Workload and adversary actions, in order of id.
    pub actions: Vec<Action>,
    own_faults: SortedMap<FaultId, OwnFault>,
    extra_accounts: groundhog_core::plan::traffic::ExtraAccounts,
}

impl Deref for Plan {
    type Target = groundhog_core::plan::Plan;

    fn deref(&self) -> &Self::Target {
        &self.plan
    }
}

impl Plan {
    /// Parses the streams-specific entries of a plan.
    ///
    /// # Errors
    /// [`PlanError`] for the first entry that is not valid for streams.
    pub fn of(plan: &Arc<groundhog_core::plan::Plan>) -> Result<Self, PlanError> {
        let Own { ring } = plan.own.read().map_err(|error| PlanError::wrong("plan", error))?;
        let config = plan.config.read_cached().map_err(|error| PlanError::wrong("config", error))?;
        Ok(Self {
            actions: parse_actions(plan)?,
            extra_accounts: groundhog_core::plan::traffic::ExtraAccounts::of(plan),
            config,
            ring,
            own_faults: parse_own_faults(plan)?,
            plan: Arc::clone(plan),
        })
    }

    /// The faults that change a store: each one's id, node and act.
    pub(crate) fn store_acts(&self) -> impl Iterator<Item = (FaultId, NodeId, &StoreAct)> {
        self.own_faults.iter().filter_map(|(id, fault)| match fault {
            OwnFault::Store { node, act, .. } => Some((*id, *node, act)),
            OwnFault::Shutdown { .. } | OwnFault::StallHandler { .. } => None,
        })
    }
}

fn parse_actions(plan: &groundhog_core::plan::Plan) -> Result<Vec<Action>, PlanError> {
    let actions = plan.actions.iter().map(|action| {
        let to_plan_error =
            |error| PlanError::wrong(format_args!("action {}", action.id.0), error).in_action(action.id);
        let act = action.act.read_cached().map_err(to_plan_error)?;
        Ok::<_, PlanError>(Action { id: action.id, at_us: action.at_us, node: action.node, act })
    });
    actions.collect()
}

fn parse_own_faults(plan: &groundhog_core::plan::Plan) -> Result<SortedMap<FaultId, OwnFault>, PlanError> {
    let own_faults = plan.faults.iter().filter_map(|fault| {
        let FaultKind::Own(entry) = &fault.kind else { return None };
        // If parsing fails because the kind is unknown, report that instead, with the list of valid kinds.
        let to_plan_error = |error| match check_fault_kind(fault.id, entry, &OwnFault::KINDS) {
            Ok(()) => PlanError::wrong(format_args!("fault {}", fault.id.0), error).in_fault(fault.id),
            Err(unknown_kind) => unknown_kind,
        };
        Some(entry.read_cached().map(|parsed| (fault.id, parsed)).map_err(to_plan_error))
    });
    own_faults.collect()
}
