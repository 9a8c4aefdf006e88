//! The waits, the backlog and the seen table of a device.

use super::page::{Page, number, share};
use crate::results::node_state::Look;
use groundhog_core::words::counted;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::Attempt;
use groundhog_engine::receipts::snapshot::{Snapshot, Wait};
use std::cmp::Reverse;

pub fn describe(page: &mut Page, look: &Look<'_>, snapshot: &Snapshot) {
    let Snapshot { seen, deferred, config, .. } = snapshot;
    // Each sender numbers its own messages, so an id has a meaning only at that node.
    let cells = |page: &Page, attempt: Attempt, sender| {
        let name = look.history.names.sentence(sender, &format!("message {}", attempt.message));
        vec![name, page.name(attempt.peer), attempt.number.to_string()]
    };

    let mut waits = snapshot.waits.clone();
    waits.sort_by_key(|wait| wait.deadline);
    page.fact("waits", &format!("{} sends wait for a receipt", share(waits.len(), config.waits)));
    let row = |wait: &Wait| {
        let step = if wait.is_window_open { "times out" } else { "retries" };
        let mut row = cells(page, wait.attempt, Some(look.node));
        row.push(format!("{step} at {}", page.monotonic_time(wait.deadline)));
        row
    };
    let rows: Vec<Vec<String>> = waits.iter().map(row).collect();
    page.table(&["send", "to", "attempt", "next"], &rows);

    let mut backlog = snapshot.backlog.clone();
    backlog.sort_by_key(|(_, messages)| Reverse(*messages));
    let total = counted(backlog.iter().map(|(_, messages)| *messages as u64).sum(), "unfinished message");
    let deferred = share(*deferred, config.deferred_capacity);
    page.fact("backlog", &format!("{total}; {deferred} deferred"));
    let row = |(sender, messages): &(Option<Did>, usize)| {
        vec![sender.map_or("all unauthenticated".to_owned(), |sender| page.name(sender)), number(*messages)]
    };
    let rows: Vec<Vec<String>> = backlog.iter().map(row).collect();
    page.table(&["sender", "messages"], &rows);

    page.fact("seen", &format!("{} attempts, newest first", share(seen.len(), config.seen_capacity.get())));
    let rows: Vec<Vec<String>> =
        seen.iter().map(|attempt| cells(page, *attempt, page.node_of(attempt.peer))).collect();
    page.table(&["received", "from", "attempt"], &rows);
}
