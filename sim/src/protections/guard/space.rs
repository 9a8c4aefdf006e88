//! Decides whether a guard on a full disk could have freed space.

use super::Config;
use super::format::{CURRENT_VERSION, decode, regime_tag};
use crate::invariants::{RecordImage, View};
use crate::ledger::effects::journal_reader::JournalReader;
use crate::plan::Plan;
use crate::recovery::{FullDisk, deletable_records};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::store::name::JOURNAL_MARKER;
use std::num::NonZeroU32;

/// How long a guard may keep a peer after it has become idle.
const CLEANUP_NS: u64 = 60_000_000_000;

/// An upper bound on the bytes that a record takes in the first frame of a journal.
const ENTRY_BYTES: u64 = 128;

/// An upper bound on the blocks that the directories, the marker and rounding add to two journals.
const OVERHEAD_BLOCKS: u64 = 10;

/// Whether the disk holds records of idle peers. A record has no timestamp, but all peers are idle once the guard
/// has stored nothing for long enough.
pub(super) fn keeps_expired_records(plan: &Plan, view: &dyn View, full: &FullDisk) -> bool {
    let config: Config = plan.config.read_validated();
    let FullDisk { node, at, stalled_since, life, .. } = *full;
    // A quarantine, or late messages that need no write, can keep a peer active at first.
    let active_ns = config.limits.quarantine_ns() + CLEANUP_NS;
    let idle_ns = config.limits.max_peer_age_ms.saturating_mul(1_000_000).saturating_add(active_ns);
    let waited_ns = at.0.saturating_sub(stalled_since.0);
    // An inherited record can be the alias of a peer that must be kept. Probes inherit some too.
    if config.inherited_peers > 0
        || config.is_probed(node)
        || waited_ns <= view.clock_span(node, stalled_since.min(at), at).longest_ns(idle_ns)
    {
        return false;
    }
    // An import keeps the files, however old, until it has written the journal's marker.
    let has_marker = view.visible_records(node).iter().any(|(name, _)| name.to_string() == JOURNAL_MARKER);
    if !has_marker && life.is_some_and(|life| config.has_journal(node, life)) {
        return false;
    }
    let Some(file) = view.visible_journal(node) else {
        return deletable_records(view, node).any(|name| expires(&view.visible_image(node, name)));
    };
    let (journal, _) = JournalReader::default().read(&file);
    let (expired, live): (Vec<_>, Vec<_>) = journal.names().partition(|name| expires(&journal.entry(*name)));
    !expired.is_empty() && !view.has_unfreeable_space(node) && holds_two_journals(plan, &config, live.len())
}

/// Whether a compaction fits on the disk. If not, the live records fill it, whatever else has expired.
pub(super) fn holds_two_journals(plan: &Plan, config: &Config, live_records: usize) -> bool {
    let frame_bytes = 1_024 + ENTRY_BYTES * live_records as u64;
    let file_bytes = frame_bytes + u64::from(config.limits.journal_spare_bytes).max(4 * frame_bytes);
    let block_bytes = plan.disk_model().and_then(|model| model.block_bytes).map_or(512, NonZeroU32::get);
    2 * file_bytes + OVERHEAD_BLOCKS * u64::from(block_bytes) <= plan.profile.disk_capacity_bytes
}

/// Whether it is the record of a peer that does not become dormant.
fn expires(image: &RecordImage) -> bool {
    let RecordImage::Whole { value, .. } = image else { return false };
    let [version, regime, _highest] = decode(value)[..] else { return false };
    version == u64::from(CURRENT_VERSION) && regime == regime_tag(Regime::Unproven)
}
