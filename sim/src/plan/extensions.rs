//! The serde adapter for [`Plan::own`](super::Plan::own), the entry that holds a plan's protection-specific
//! fields.
//!
//! The released `Plan` struct cannot gain fields, so three later additions are stored inside that entry: the
//! disk model, the crash rules and the adjusted settings. In JSON they are top-level fields of the plan,
//! beside those of the protection.

use super::crash_model::CrashModel;
use super::disk_model::DiskModel;
use super::{Adjustment, Entry};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

/// The JSON form of the entry. The prefix `groundhog_` avoids a collision with a field of a third-party
/// protection.
#[derive(Serialize, Deserialize)]
struct Fields {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    groundhog_disk_model: Option<DiskModel>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    groundhog_crashes: Option<CrashModel>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    groundhog_adjusted: Vec<Adjustment>,
    /// All remaining fields, which belong to the protection.
    #[serde(flatten)]
    own: Entry,
}

pub fn serialize<S: Serializer>(own: &Entry, serializer: S) -> Result<S::Ok, S::Error> {
    let fields = Fields {
        groundhog_disk_model: own.disk_model.as_deref().cloned(),
        groundhog_crashes: own.crash_model.as_deref().cloned(),
        groundhog_adjusted: own.adjustments.to_vec(),
        own: own.clone(),
    };
    fields.serialize(serializer)
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Entry, D::Error> {
    let mut fields = Fields::deserialize(deserializer)?;
    // `seed_exact` and `schedule_seed_exact` are among the remaining fields, but are not the protection's.
    fields.own.change(super::exact_seeds::remove);
    Ok(Entry {
        disk_model: fields.groundhog_disk_model.map(Arc::new),
        crash_model: fields.groundhog_crashes.map(Arc::new),
        adjustments: fields.groundhog_adjusted.into(),
        ..fields.own
    })
}
