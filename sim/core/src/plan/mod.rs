//! Scenarios, and the plans generated from them.
//!
//! A [`Scenario`] specifies distributions. [`generate`] samples them with a seed to produce a [`Plan`], which
//! lists every action and fault and fully determines a run.

mod adjustment;
#[doc(hidden)]
pub mod check;
mod common_fields;
#[doc(hidden)]
pub mod crash_model;
#[doc(hidden)]
pub mod cycles;
mod describe;
#[doc(hidden)]
pub mod dice;
pub(crate) mod disk_model;
pub(crate) mod ending;
mod entry;
pub(crate) mod exact_seeds;
#[doc(hidden)]
pub mod fault;
mod format_1;
pub(crate) mod fragment;
#[doc(hidden)]
pub mod generator;
#[doc(hidden)]
pub mod groups;
#[doc(hidden)]
pub mod hardware;
mod json_text;
#[doc(hidden)]
pub mod keys;
mod lines;
#[doc(hidden)]
pub mod machine;
#[doc(hidden)]
pub mod message_limits;
#[doc(hidden)]
pub mod notation;
mod outline;
mod parse;
pub(crate) mod processor_model;
mod resource;
#[doc(hidden)]
pub mod scenario;
#[doc(hidden)]
pub mod script;
#[doc(hidden)]
pub mod series;
#[doc(hidden)]
pub mod stalls;
mod stored_crashes;
#[doc(hidden)]
pub mod swarm;
mod text;
mod time_bounds;
#[doc(hidden)]
pub mod traffic;

pub use adjustment::Adjustment;
pub use check::PlanError;
pub use common_fields::CommonFields;
#[doc(hidden)]
pub use describe::FaultDescription;
#[doc(hidden)]
pub use dice::Dice;
pub use dice::Draw;
pub use entry::Entry;
#[doc(hidden)]
pub use fault::ClockFault;
#[doc(hidden)]
pub use fault::Death;
#[doc(hidden)]
pub use fault::DiskFault;
#[doc(hidden)]
pub use fault::DiskOperation;
#[doc(hidden)]
pub use fault::Fault;
#[doc(hidden)]
pub use fault::FaultKind;
#[doc(hidden)]
pub use fault::LinkFault;
#[doc(hidden)]
pub use fault::Phase;
#[doc(hidden)]
pub use fault::Survivors;
#[doc(hidden)]
pub use fault::Table;
#[doc(hidden)]
pub use fault::When;
#[doc(hidden)]
pub use generator::Draft;
#[doc(hidden)]
pub use generator::Span;
pub use generator::{generate, generate_swarm};
pub use groundhog_engine::identity::signing::Crypto;
pub(crate) use groups::NodeRole;
#[doc(hidden)]
pub use hardware::ClockPlan;
#[doc(hidden)]
pub use hardware::Costs;
#[doc(hidden)]
pub use hardware::DiskLatency;
pub use hardware::DiskProfile;
#[doc(hidden)]
pub use hardware::LinkPlan;
#[doc(hidden)]
pub use hardware::NodePlan;
#[doc(hidden)]
pub use hardware::Profile;
#[doc(hidden)]
pub use notation::Notation;
pub use scenario::Kind;
pub use scenario::{Key, Scenario, Section};

use crate::protection::Protected;
use crate::units::{ActionId, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The format that this build reads and writes.
pub(crate) const FORMAT: u32 = 2;

/// The most nodes that a plan may hold.
pub const MAX_NODES: usize = 10_000;

/// The complete input of one run. Its JSON form is the supported way to edit individual nodes, links, actions
/// and faults.
// With `remote = "Self"`, serde derives inherent functions, which `stored_crashes` wraps. In JSON, the prefix
// `groundhog_` avoids a collision with a field of a third-party protection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Plan {
    /// The version of the plan format.
    pub format: u32,
    /// The version of Groundhog that wrote it.
    pub groundhog: String,
    /// The name of the scenario that it was generated from.
    pub scenario: String,
    /// The seed that generated it. It also seeds random choices during the run, such as latencies.
    pub seed: u64,
    /// The seed of the executor that picks the next ready task.
    pub schedule_seed: u64,
    /// The ids of the enabled injected bugs.
    pub bugs: Vec<String>,
    /// The signature scheme.
    pub crypto: Crypto,
    /// Disk and processor characteristics.
    pub profile: Profile,
    /// The replay protection that its nodes run.
    pub protection: Protected,
    /// The protection's configuration.
    pub config: Entry,
    /// The nodes, by id.
    pub nodes: Vec<NodePlan>,
    /// The links that exist.
    pub links: Vec<LinkPlan>,
    /// If this is a minimal case, the id of the invariant that it violates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shows: Option<String>,
    /// Present if it is a regression case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regression: Option<Regression>,
    /// Workload and attacker actions, in order of id.
    pub actions: Vec<Action>,
    /// Faults, in order of id.
    pub faults: Vec<Fault>,
    /// The time by which all faults have ended.
    pub quiesce_us: u64,
    /// When the workload stops. The run ends then, or later if it has a backlog to drain.
    pub end_us: u64,
    /// The ceiling of each tolerated deviation. Exceeding it violates the invariant.
    pub deviations: BTreeMap<String, u64>,
    /// The swarm level chosen for each kind of fault, for information only. Empty without swarm.
    #[serde(default, skip_serializing_if = "swarm::Levels::is_empty")]
    pub swarm: swarm::Levels,
    /// The details of the disks that `profile` lacks.
    #[serde(rename = "groundhog_disk_model", default, skip_serializing_if = "Option::is_none")]
    pub disk_model: Option<disk_model::DiskModel>,
    /// The costs of the processors that `profile` lacks.
    #[serde(rename = "groundhog_processor", default, skip_serializing_if = "Option::is_none")]
    pub processor_model: Option<processor_model::ProcessorModel>,
    /// By the name of a group, its machines, if they differ from those above.
    #[doc(hidden)]
    #[serde(rename = "groundhog_machines", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub group_machines: BTreeMap<String, machine::GroupMachine>,
    /// What a crash leaves, and what is replayed after it.
    #[serde(
        rename = "groundhog_crashes",
        default = "crash_model::CrashModel::oldest",
        skip_serializing_if = "crash_model::CrashModel::is_oldest"
    )]
    pub crashes: crash_model::CrashModel,
    /// The rules for drain passes and for the end of the run.
    #[serde(rename = "groundhog_ending", default, skip_serializing_if = "is_default")]
    pub ending: ending::Ending,
    /// The settings that generation changed or left unused.
    #[serde(rename = "groundhog_adjusted", default, skip_serializing_if = "Vec::is_empty")]
    pub adjusted: Vec<Adjustment>,
    /// The actions and faults that each entry of the scenario's script became.
    #[serde(rename = "groundhog_script", default, skip_serializing_if = "Vec::is_empty")]
    pub script: Vec<script::EntryTrace>,
    /// The name of each entry of `traffic.flows`.
    #[doc(hidden)]
    #[serde(rename = "groundhog_flows", default, skip_serializing_if = "Vec::is_empty")]
    pub flows: Vec<String>,
    /// The messages of a traffic log, and those of the flows that have several accounts on a node.
    #[serde(rename = "groundhog_log", default, skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<traffic::LoggedFlow>,
    /// Whether it is run from a file. It then takes no settings and may have been edited, so `adjusted` is not
    /// reported.
    #[serde(skip)]
    pub is_fixed: bool,
    /// Additional protection-specific fields.
    #[serde(flatten)]
    pub own: Entry,
}

impl Plan {
    /// Creates a plan without nodes, actions or faults.
    pub fn new(scenario: &str, protection: Protected, profile: Profile) -> Self {
        Self {
            format: FORMAT,
            groundhog: env!("CARGO_PKG_VERSION").to_owned(),
            scenario: scenario.to_owned(),
            seed: 0,
            schedule_seed: 0,
            bugs: Vec::new(),
            crypto: Crypto::KeyedHash,
            profile,
            protection,
            config: Entry::default(),
            nodes: Vec::new(),
            links: Vec::new(),
            shows: None,
            regression: None,
            actions: Vec::new(),
            faults: Vec::new(),
            quiesce_us: 0,
            end_us: 0,
            deviations: BTreeMap::new(),
            swarm: swarm::Levels::default(),
            disk_model: None,
            processor_model: None,
            group_machines: BTreeMap::new(),
            crashes: crash_model::CrashModel::default(),
            ending: ending::Ending::default(),
            adjusted: Vec::new(),
            script: Vec::new(),
            flows: Vec::new(),
            log: Vec::new(),
            is_fixed: false,
            own: Entry::default(),
        }
    }
}

/// A scheduled action of the workload or of an attacker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action<A = Entry> {
    /// Its id, which stays the same when the shrinker removes other actions.
    pub id: ActionId,
    /// When it happens, in true simulated time and not by the node's clock.
    pub at_us: u64,
    /// The node that performs it.
    pub node: NodeId,
    /// The protection-specific content.
    #[serde(flatten)]
    pub act: A,
}

/// Why a plan is in the regression corpus.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Regression {
    /// The date on which it was added, such as 2026-12-17.
    pub added: String,
    /// Why it was added, in a sentence.
    pub reason: String,
}

/// Whether a value is its type's default, which a plan's JSON omits.
#[doc(hidden)]
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
