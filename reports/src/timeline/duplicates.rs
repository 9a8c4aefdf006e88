//! Finds the rows in which the message of a violation is accepted more than once.

use super::rows::Row;
use groundhog_core::units::MessageId;
use std::collections::{BTreeMap, BTreeSet};

/// Numbers the acceptances of each message in `focus` that one node accepted repeatedly. Nodes that share a
/// server count as one.
pub fn number_acceptances(rows: &mut [Row], focus: &BTreeSet<MessageId>, has_shared_server: bool) {
    let mut acceptances: BTreeMap<_, Vec<&mut Row>> = BTreeMap::new();
    for row in rows {
        if let Some(message) = row.accepted.filter(|message| focus.contains(message)) {
            let acceptor = if has_shared_server { None } else { row.source_node };
            acceptances.entry((message, acceptor)).or_default().push(row);
        }
    }
    for repeated in acceptances.into_values().filter(|rows| rows.len() > 1) {
        for (row, number) in repeated.into_iter().zip(1..) {
            row.acceptance = Some(number);
        }
    }
}
