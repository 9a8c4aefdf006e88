//! The settings of streams that were added after `Config` was released. A plan stores them under
//! `config.options`.

use super::{CONFIG, Config};
use crate::plan::check::{ensure, ensure_in_range};
use crate::plan::generator::adjust::MORE_NODES;
use crate::plan::keys::streams::{LANES, MAIL};
use crate::plan::{Draft, Entry, Key, Plan, PlanError};
use crate::protections::streams::model::specified;
use crate::units::NodeId;
use groundhog_engine::streams::Tuning;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::num::NonZero;

/// The content of `config.options`. An absent field has its production value.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    lease_length: NonZero<u64>,
    custody_entries: NonZero<usize>,
    #[serde(skip_serializing_if = "is_default_lane_window")]
    lane_window: NonZero<u64>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    nodes_without_store: BTreeSet<NodeId>,
    #[serde(skip_serializing_if = "super::is_default")]
    cancel_mail_per_mille: u64,
    #[serde(skip_serializing_if = "super::is_default")]
    send_buffer_bytes: u32,
}

fn is_default_lane_window(window: &NonZero<u64>) -> bool {
    *window == specified::tuning().lane_window
}

impl Default for Options {
    fn default() -> Self {
        // These are the checkers' own copy of the production values, independent of the engine's defaults.
        let Tuning { lease_length, custody_entries, lane_window, .. } = specified::tuning();
        Self {
            lease_length,
            custody_entries,
            lane_window,
            nodes_without_store: BTreeSet::new(),
            cancel_mail_per_mille: 0,
            send_buffer_bytes: 0,
        }
    }
}

impl Options {
    fn read(plan: &Plan) -> Result<Self, PlanError> {
        let options = plan.config.options().map_err(|error| PlanError::wrong("config.options", error))?;
        Ok(options.unwrap_or_default())
    }
}

/// Samples the options, and serializes them with `config` as the plan's `config` field. The options are
/// omitted if they all have their defaults.
pub fn to_plan_entry(draft: &Draft, config: &Config) -> Entry {
    let mut dice = draft.dice("tuning", 0);
    let options = Options {
        lease_length: NonZero::new(draft.roll(&CONFIG.lease_length, &mut dice))
            .expect("its range excludes 0"),
        custody_entries: NonZero::new(draft.roll(&CONFIG.custody_entries, &mut dice))
            .expect("its range excludes 0"),
        lane_window: NonZero::new(draft.roll(&CONFIG.lane_window, &mut dice)).expect("its range excludes 0"),
        nodes_without_store: pick_nodes_without_store(draft),
        cancel_mail_per_mille: config
            .mail
            .map_or(0, |_| draft.roll(&MAIL.cancel_per_mille, &mut draft.dice("cancelled mail", 0))),
        send_buffer_bytes: sample_send_buffer_bytes(draft),
    };
    let entry = Entry::of(config);
    if options == Options::default() { entry } else { entry.with_options(&options) }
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

/// Reads and validates a plan's lease length, custody size and lane window.
pub fn read_tuning(plan: &Plan) -> Result<Tuning, PlanError> {
    let Options { lease_length, custody_entries, lane_window, .. } = Options::read(plan)?;
    // Each value must be from 1 to the maximum of its scenario key.
    let check_range = |key: &Key, value| ensure_in_range(key.path, value, 1, key.range.end().unsigned_abs());
    check_range(&CONFIG.lease_length, lease_length.get())?;
    check_range(&CONFIG.custody_entries, custody_entries.get() as u64)?;
    check_range(&CONFIG.lane_window, lane_window.get())?;
    let mut tuning = Tuning::default();
    tuning.lane_window = lane_window;
    tuning.lease_length = lease_length;
    tuning.custody_entries = custody_entries;
    Ok(tuning)
}

/// Stops at the maximum of its key.
pub fn double_lane_window(plan: &mut Plan) {
    let mut options = Options::read(plan).expect("the plan was checked");
    let doubled = (2 * options.lane_window.get()).min(CONFIG.lane_window.range.end().unsigned_abs());
    options.lane_window = NonZero::new(doubled).expect("its range excludes 0");
    *plan = plan.with_config(plan.config.with_options(&options));
}

pub fn nodes_without_store(plan: &Plan) -> Result<BTreeSet<NodeId>, PlanError> {
    Ok(Options::read(plan)?.nodes_without_store)
}

/// `None` is unlimited.
pub fn send_buffer_bytes(plan: &Plan) -> Result<Option<NonZero<u32>>, PlanError> {
    Ok(NonZero::new(Options::read(plan)?.send_buffer_bytes))
}

pub fn cancel_mail_per_mille(plan: &Plan, config: &Config) -> Result<u64, PlanError> {
    let place = "config.options.cancel_mail_per_mille";
    let per_mille = Options::read(plan)?.cancel_mail_per_mille;
    ensure_in_range(place, per_mille, 0, 1_000)?;
    ensure(per_mille == 0 || config.mail.is_some(), place, "it requires config.mail")?;
    Ok(per_mille)
}
