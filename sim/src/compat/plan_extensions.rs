//! Stores a plan's [`Extensions`], for which the released [`Plan`] has no field.
//!
//! In JSON they are top-level fields. In memory, only the entries `own` and `config` have room for private
//! data. Both are public and can be assigned, so each holds a reference, and the one in `own` has precedence.

use crate::plan::swarm::Levels;
use crate::plan::{
    Action, Crypto, Entry, Extensions, Fault, LinkPlan, NodePlan, Plan, Profile, Regression, exact_seeds,
};
use crate::protection::Protected;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Plan {
    pub(crate) fn extensions(&self) -> &Extensions {
        static NONE: Extensions = Extensions {
            disk_model: None,
            processor_model: None,
            crash_model: None,
            ending: None,
            adjustments: Vec::new(),
            script: Vec::new(),
            log: Vec::new(),
            is_fixed: false,
        };
        self.own.extensions.as_deref().or(self.config.extensions.as_deref()).unwrap_or(&NONE)
    }

    pub(crate) fn set_extensions(&mut self, extensions: Extensions) {
        self.own.extensions = Some(Arc::new(extensions));
        self.config.extensions.clone_from(&self.own.extensions);
    }

    pub(crate) fn change_extensions(&mut self, change: impl FnOnce(&mut Extensions)) {
        let mut extensions = self.extensions().clone();
        change(&mut extensions);
        self.set_extensions(extensions);
    }

    /// A copy with another configuration. It keeps the extensions even if `own` has been assigned.
    pub(crate) fn with_config(&self, config: Entry) -> Self {
        let mut plan = Self { config, ..self.clone() };
        plan.set_extensions(self.extensions().clone());
        plan
    }
}

/// Plans are equal whichever entry holds their extensions.
impl PartialEq for Plan {
    fn eq(&self, other: &Self) -> bool {
        macro_rules! have_equal_fields {
            ($($field:ident),*) => {{
                let Self { $($field),* } = self;
                $(*$field == other.$field)&&*
            }};
        }
        let are_equal = have_equal_fields! {
            format, groundhog, scenario, seed, schedule_seed, bugs, crypto, profile, protection, config, nodes,
            links, shows, regression, actions, faults, quiesce_us, end_us, deviations, swarm, own
        };
        are_equal && self.extensions() == other.extensions()
    }
}

impl Serialize for Plan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.own.extensions.is_none() && self.config.extensions.is_some() {
            // `own` has been assigned, and the extensions are written with it.
            return StoredPlan::serialize(&self.with_config(self.config.clone()), serializer);
        }
        StoredPlan::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Plan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut plan = StoredPlan::deserialize(deserializer)?;
        plan.config.extensions.clone_from(&plan.own.extensions);
        Ok(plan)
    }
}

/// The JSON form of a plan.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Plan")]
struct StoredPlan {
    format: u32,
    groundhog: String,
    scenario: String,
    seed: u64,
    schedule_seed: u64,
    bugs: Vec<String>,
    crypto: Crypto,
    profile: Profile,
    protection: Protected,
    config: Entry,
    nodes: Vec<NodePlan>,
    links: Vec<LinkPlan>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    shows: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    regression: Option<Regression>,
    actions: Vec<Action>,
    faults: Vec<Fault>,
    quiesce_us: u64,
    end_us: u64,
    deviations: BTreeMap<String, u64>,
    #[serde(default, skip_serializing_if = "Levels::is_empty")]
    swarm: Levels,
    #[serde(flatten, serialize_with = "serialize_own", deserialize_with = "deserialize_own")]
    own: Entry,
}

/// The top-level fields that [`StoredPlan`] does not name.
#[derive(Serialize, Deserialize)]
struct RemainingFields {
    #[serde(flatten)]
    extensions: Extensions,
    #[serde(flatten)]
    own: Entry,
}

fn serialize_own<S: Serializer>(own: &Entry, serializer: S) -> Result<S::Ok, S::Error> {
    let extensions = own.extensions.as_deref().cloned().unwrap_or_default();
    RemainingFields { extensions, own: own.clone() }.serialize(serializer)
}

fn deserialize_own<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Entry, D::Error> {
    let RemainingFields { extensions, mut own } = RemainingFields::deserialize(deserializer)?;
    own.change(exact_seeds::remove);
    own.extensions = Some(Arc::new(extensions));
    Ok(own)
}
