//! The ids of a registry.

use super::page::{Page, number, share};
use crate::results::node_state::Look;
use groundhog_core::words::counted;
use groundhog_engine::registry::reservations::Snapshot;
use groundhog_engine::registry::{Message, WhenRejected};
use groundhog_engine::units::WallMs;

pub fn describe(page: &mut Page, look: &Look<'_>, snapshot: &Snapshot) {
    let Snapshot { reserved, running, signers, config, capacity, .. } = snapshot;
    // An id is valid throughout the second in which it expires.
    let last_valid = |message: &Message| WallMs(u64::from(message.expires_at_s) * 1_000 + 999);
    let expired = reserved.iter().filter(|message| page.has_passed(last_valid(message))).count();
    let policy = if config.when_rejected == WhenRejected::Release { "releases" } else { "keeps" };
    let summary = format!(
        "{} ids, of which {} expired; {}, {}; {policy} rejected ids",
        share(reserved.len(), *capacity),
        number(expired),
        counted(*running as u64, "running handler"),
        counted(*signers as u64, "signer"),
    );
    page.fact("registry", &summary);
    let row = |message: &Message| {
        let name = look.history.names.sentence(Some(look.node), &format!("message {}", message.id));
        vec![name, page.wall_time(last_valid(message))]
    };
    let rows: Vec<Vec<String>> = reserved.iter().map(row).collect();
    page.table(&["id", "expires"], &rows);
}
