//! The settings of streams that a plan stores under `config.options`.

use super::{CONFIG, Config};
use crate::keys::{LANES, MAIL};
use crate::model::specified;
use groundhog_core::plan::check::{ensure, ensure_in_range};
use groundhog_core::plan::generator::adjust::MORE_NODES;
use groundhog_core::plan::{Draft, Key, PlanError};
use groundhog_core::units::NodeId;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeSet;
use std::num::NonZero;

/// The content of `config.options`. An absent field has its production value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    pub(crate) lease_length: NonZero<u64>,
    pub(crate) custody_entries: NonZero<usize>,
    #[serde(skip_serializing_if = "is_default_lane_window")]
    pub(crate) lane_window: NonZero<u64>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) nodes_without_store: BTreeSet<NodeId>,
    #[serde(skip_serializing_if = "super::is_default")]
    pub(crate) cancel_mail_per_mille: u64,
    /// 0 is unlimited.
    #[serde(skip_serializing_if = "super::is_default")]
    pub(crate) send_buffer_bytes: u32,
}

/// Stored plans may have `null` for the defaults.
pub(super) fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Options, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

fn is_default_lane_window(window: &NonZero<u64>) -> bool {
    *window == specified::LANE_WINDOW
}

impl Default for Options {
    fn default() -> Self {
        // These are the checkers' own copy of the production values, independent of the engine's defaults.
        Self {
            lease_length: specified::LEASE_LENGTH,
            custody_entries: specified::CUSTODY_ENTRIES,
            lane_window: specified::LANE_WINDOW,
            nodes_without_store: BTreeSet::new(),
            cancel_mail_per_mille: 0,
            send_buffer_bytes: 0,
        }
    }
}

pub(super) fn sample(draft: &Draft, has_mail: bool) -> Options {
    let mut dice = draft.dice("tuning", 0);
    Options {
        lease_length: NonZero::new(draft.roll(&CONFIG.lease_length, &mut dice))
            .expect("its range excludes 0"),
        custody_entries: NonZero::new(draft.roll(&CONFIG.custody_entries, &mut dice))
            .expect("its range excludes 0"),
        lane_window: NonZero::new(draft.roll(&CONFIG.lane_window, &mut dice)).expect("its range excludes 0"),
        nodes_without_store: pick_nodes_without_store(draft),
        cancel_mail_per_mille: if has_mail {
            draft.roll(&MAIL.cancel_per_mille, &mut draft.dice("cancelled mail", 0))
        } else {
            0
        },
        send_buffer_bytes: sample_send_buffer_bytes(draft),
    }
}

fn sample_send_buffer_bytes(draft: &Draft) -> u32 {
    let key = &LANES.send_buffer_bytes;
    // As with an interval between faults, a smaller value is the heavier one.
    match draft.roll(key, &mut draft.dice(key.path, 0)) {
        0 => 0,
        bytes => draft.intensity(key).every(bytes),
    }
}

fn pick_nodes_without_store(draft: &Draft) -> BTreeSet<NodeId> {
    let key = &CONFIG.nodes_without_store;
    let mut dice = draft.dice(key.path, 0);
    let requested = draft.roll(key, &mut dice);
    if requested == 0 {
        return BTreeSet::new();
    }
    let mut nodes: Vec<NodeId> = (0..draft.scenario.nodes as u16).map(NodeId).collect();
    dice.shuffle(&mut nodes);
    // Cap the request at the number of nodes. If it was higher, the report suggests more nodes.
    let count = draft.limit_and_report(key, requested, nodes.len() as u64, MORE_NODES);
    nodes.into_iter().take(count as usize).collect()
}

impl Config {
    pub(crate) fn check_options(&self) -> Result<(), PlanError> {
        let options = &self.options;
        let check_range =
            |key: &Key, value| ensure_in_range(key.path, value, 1, key.range.end().unsigned_abs());
        check_range(&CONFIG.lease_length, options.lease_length.get())?;
        check_range(&CONFIG.custody_entries, options.custody_entries.get() as u64)?;
        check_range(&CONFIG.lane_window, options.lane_window.get())?;
        let retention = &CONFIG.retention_ms;
        ensure_in_range(retention.path, self.retention_ms, 0, retention.range.end().unsigned_abs())?;
        let location = "config.options.cancel_mail_per_mille";
        ensure_in_range(location, options.cancel_mail_per_mille, 0, 1_000)?;
        ensure(options.cancel_mail_per_mille == 0 || self.mail.is_some(), location, "it requires config.mail")
    }

    /// Stops at the maximum of its key.
    pub(crate) fn double_lane_window(&mut self) {
        let doubled = (2 * self.options.lane_window.get()).min(CONFIG.lane_window.range.end().unsigned_abs());
        self.options.lane_window = NonZero::new(doubled).expect("its range excludes 0");
    }
}
