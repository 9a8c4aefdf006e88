//! Scenarios, and the plans generated from them.
//!
//! A [`Scenario`] specifies distributions. [`generate`] samples them with a seed to produce a [`Plan`], which
//! lists every action and fault and fully determines a run.

mod adjustment;
pub(crate) mod check;
pub(crate) mod crash_model;
mod describe;
mod dice;
pub(crate) mod disk_model;
mod exact_seeds;
mod extensions;
pub(crate) mod fault;
#[doc(hidden)]
pub mod generator;
mod json_text;
pub(crate) mod message_limits;
mod notation;
mod options;
mod outline;
pub(crate) mod scenario;
#[doc(hidden)]
pub mod series;
#[doc(hidden)]
pub mod swarm;
mod text;
mod time_bounds;
#[doc(hidden)]
pub mod traffic;

#[doc(hidden)]
pub use crate::compat::renamed::plan::*;

#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::plan::*;

pub use adjustment::Adjustment;
pub use check::PlanError;
#[doc(hidden)]
pub use describe::FaultDescription;
#[doc(hidden)]
pub use dice::Dice;
pub use dice::Draw;
#[doc(hidden)]
pub use fault::{
    ClockFault, Death, DiskFault, DiskOperation, Fault, FaultKind, LinkFault, Phase, Survivors, Table, When,
};
#[doc(hidden)]
pub use generator::{Draft, Span};
pub use generator::{generate, generate_swarm};
pub use groundhog_engine::identity::signing::Crypto;
#[doc(hidden)]
pub use notation::Notation;
pub(crate) use notation::Notations;
#[doc(hidden)]
pub use scenario::Kind;
pub use scenario::{Key, Scenario, Section};

use crate::protection::Protected;
use crate::units::{ActionId, NodeId};
use json_text::JsonText;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The format that this build reads and writes.
#[doc(hidden)]
pub const FORMAT: u32 = 2;

/// The most nodes that a plan may hold.
#[doc(hidden)]
pub const MAX_NODES: usize = 10_000;

/// The complete input of one run. Its JSON form is the supported way to edit individual nodes, links, actions
/// and faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    #[doc(hidden)]
    pub profile: Profile,
    /// The replay protection that its nodes run.
    pub protection: Protected,
    /// The protection's configuration.
    pub config: Entry,
    /// The nodes, by id.
    #[doc(hidden)]
    pub nodes: Vec<NodePlan>,
    /// The links that exist.
    #[doc(hidden)]
    pub links: Vec<LinkPlan>,
    /// If this is a minimal case, the id of the invariant that it violates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shows: Option<String>,
    /// Present if it is a regression case.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regression: Option<Regression>,
    /// Workload and attacker actions, in order of id.
    #[doc(hidden)]
    pub actions: Vec<Action>,
    /// Faults, in order of id.
    #[doc(hidden)]
    pub faults: Vec<Fault>,
    /// The time by which all faults have ended.
    pub quiesce_us: u64,
    /// When the workload stops. The run ends then, or later if it has a backlog to drain.
    pub end_us: u64,
    /// The ceiling of each tolerated deviation. Exceeding it violates the invariant.
    pub deviations: BTreeMap<String, u64>,
    /// The swarm level chosen for each kind of fault, for information only. Empty without swarm.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "swarm::Levels::is_empty")]
    pub swarm: swarm::Levels,
    /// Additional protection-specific fields. Edit them with [`Entry::change`]: assigning a new entry also
    /// drops the plan's disk model and crash rules.
    #[serde(flatten, with = "extensions")]
    pub own: Entry,
}

/// A scheduled action of the workload or of an attacker.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action<A = Entry> {
    /// Its id, which stays the same when the shrinker removes other actions.
    pub id: ActionId,
    /// True simulated time.
    pub at_us: u64,
    /// The node that performs it.
    pub node: NodeId,
    /// The protection-specific content.
    #[serde(flatten)]
    pub act: A,
}

/// A protection-specific JSON object in a plan, such as `{"do": "send", "to": 3}`. Field order is preserved.
#[derive(Clone, PartialEq, Eq)]
pub struct Entry {
    text: JsonText,
    // The remaining fields belong to the plan, and are stored here because the released `Plan` cannot gain
    // fields. They are set only in `Plan::own`, and are invisible to protections.
    disk_model: Option<Arc<disk_model::DiskModel>>,
    crash_model: Option<Arc<crash_model::CrashModel>>,
    adjustments: Arc<[Adjustment]>,
}

impl Entry {
    /// Creates an entry by serializing a value.
    ///
    /// # Panics
    /// If the value does not serialize to a JSON object.
    pub fn of(value: &impl Serialize) -> Self {
        let text = serde_json::to_string(value).expect("the value serializes to JSON");
        assert!(text.starts_with('{'), "an entry is an object, not {text}");
        Self { text: JsonText::new(&text), disk_model: None, crash_model: None, adjustments: Arc::default() }
    }

    /// Deserializes the entry.
    ///
    /// # Errors
    /// If it is not a valid `T`. The error names the field or value.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, serde_json::Error> {
        if let Ok(value) = serde_json::from_str(&self.text) {
            return Ok(value);
        }
        // Retry from a `Value`, whose errors have no line and column. A position within this entry would not
        // match the plan file.
        match serde_json::from_value(self.fields().into()) {
            Ok(value) => Ok(value),
            // `T` may have rejected only the `options` field, which holds settings that were added after its
            // release.
            Err(error) => self.read_without_options().ok_or(error),
        }
    }

    /// Like [`read`](Self::read), but parses only once, however often the plan is cloned, checked and run.
    #[cfg_attr(not(any(test, feature = "streams")), expect(dead_code, reason = "only streams uses it"))]
    pub(crate) fn read_cached<T>(&self) -> Result<T, serde_json::Error>
    where
        T: DeserializeOwned + Clone + json_text::Cacheable,
    {
        self.text.cached(|| self.read())
    }

    /// Like [`read`](Self::read), for an entry that has been validated.
    ///
    /// # Panics
    /// If it is not a valid `T`.
    pub fn read_validated<T: DeserializeOwned>(&self) -> T {
        self.read().unwrap_or_else(|error| panic!("{self:?}: {error}"))
    }

    /// Edits the entry as a `T`.
    ///
    /// # Panics
    /// If it is not a valid `T`.
    pub fn change<T: Serialize + DeserializeOwned>(&mut self, change: impl FnOnce(&mut T)) {
        let mut value = self.read_validated();
        change(&mut value);
        // `T` may have no `options` field, so carry that over from the old entry.
        let edited = self.keep_options::<T>(Self::of(&value));
        // Replace only the text, to keep the fields that belong to the plan.
        self.text = edited.text;
    }

    /// The value of an unsigned integer field, or 0 if there is none.
    pub fn number(&self, field: &str) -> u64 {
        self.fields().get(field).and_then(Value::as_u64).unwrap_or(0)
    }

    /// Its fields, in their order.
    pub fn fields(&self) -> Map<String, Value> {
        serde_json::from_str(&self.text).expect("an entry is an object")
    }
}

/// An empty object.
impl Default for Entry {
    fn default() -> Self {
        Self { text: JsonText::new("{}"), disk_model: None, crash_model: None, adjustments: Arc::default() }
    }
}

impl fmt::Debug for Entry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

impl Serialize for Entry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.fields().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Entry {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Map::deserialize(deserializer).map(|fields: Map<String, Value>| Self::of(&fields))
    }
}

/// Why a plan is in the regression corpus.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Regression {
    /// The date on which it was added, such as 2026-12-17.
    pub added: String,
    /// Why it was added, in a sentence.
    pub reason: String,
}

/// One node.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodePlan {
    /// Its id, equal to its index.
    pub id: NodeId,
    /// Processor cores.
    pub cores: u8,
    /// Its clocks at boot.
    pub clock: ClockPlan,
}

/// A node's clocks.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockPlan {
    /// Wall clock minus true time when the run begins.
    pub offset_ms: i64,
    /// The rate error of both the wall clock and the monotonic clock, in parts per million.
    pub drift_ppm: i32,
    /// The wall clock's error after each boot, until it is corrected.
    pub wrong_at_boot_ms: i64,
    /// The time from a boot until the correction; 0 if the clock is correct at boot.
    pub corrected_after_us: u64,
}

/// The machines of a run.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Profile {
    /// Which unflushed changes can survive a power failure.
    pub disk: DiskProfile,
    /// The latencies of disk operations.
    pub disk_latency: DiskLatency,
    /// The processor time of each kind of work.
    pub costs: Costs,
    /// Space on each disk in bytes; 0 is unlimited.
    pub disk_capacity_bytes: u64,
    /// Names on the disks are compared ignoring case, as on a default APFS volume.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk_ignores_case: bool,
}

/// Which unflushed changes can survive a power failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskProfile {
    /// Each name change, size change and sector survives or is lost independently.
    #[default]
    Strict,
    /// Like ext4 with `data=ordered`.
    Ordered,
}

/// The base latency of each kind of disk operation, in nanoseconds, and the random jitter that is added to
/// it.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskLatency {
    /// Create, open, rename, remove, list, length, create directory, lock.
    pub metadata_ns: u64,
    /// Read or write, for each started 4 KiB.
    pub transfer_ns: u64,
    /// Flush of a file.
    pub flush_ns: u64,
    /// Flush of a directory.
    pub flush_directory_ns: u64,
    /// The maximum random extra latency, in thousandths of the base latency.
    pub jitter_per_mille: u32,
}

/// Processor costs in nanoseconds.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Costs {
    /// One signature made.
    pub signature_ns: u64,
    /// One signature verified.
    pub verification_ns: u64,
    /// 1,024 bytes hashed.
    pub hash_kib_ns: u64,
    /// 1,024 bytes encoded or decoded.
    pub code_kib_ns: u64,
    /// One message handled by the application.
    pub handler_ns: u64,
}

/// A link, which can carry a connection. Several links can join the same two nodes, and a link can join a
/// node to itself.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkPlan {
    /// One end, the lower id.
    pub a: NodeId,
    /// The other end.
    pub b: NodeId,
    /// Distinguishes links between the same two nodes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub number: u8,
    /// Minimum one-way latency.
    pub latency_us: u64,
    /// Maximum random extra latency, sampled for each frame.
    pub jitter_us: u64,
    /// Bandwidth of each direction; 0 is unlimited.
    pub bandwidth_bytes_per_s: u64,
    /// The number of channels per connection, 1 to 4.
    pub channels: u8,
    /// Whether each channel delivers in order.
    pub ordered: bool,
    /// Share of frames lost throughout the run, per 1,000.
    pub loss_per_mille: u16,
    /// Share of frames duplicated throughout the run, per 1,000.
    pub duplicate_per_mille: u16,
}

/// Whether a value is its type's default, which a plan's JSON omits.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
