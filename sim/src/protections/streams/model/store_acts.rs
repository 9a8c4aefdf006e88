//! Lists a plan's store acts, with the records that each one names.
//!
//! Coverage points count these. Invariants must not read them, because an act may have no effect.

use super::prelude::*;
use crate::protections::streams::RecordOf;
use std::collections::BTreeMap;

/// One act on a node's store.
#[derive(Clone, Debug)]
pub struct StoreChange {
    /// The node that owns the store.
    pub node: NodeId,
    /// The act itself.
    pub act: StoreAct,
    /// The records that the act names. Empty if it affects all records or none.
    pub records: Vec<(RecordName, StreamKey, Table)>,
    /// Whether it has begun.
    pub has_begun: bool,
}

impl StoreChange {
    /// Whether the act removes all of the node's records.
    pub(crate) const fn removes_all_records(&self) -> bool {
        matches!(self.act, StoreAct::RemoveStore)
    }

    /// Whether the act makes `node` forget `stream` in `table`, so that the stream starts again.
    pub fn forgets(&self, node: NodeId, stream: &StreamKey, table: Table) -> bool {
        self.node == node
            && self.act.forgets()
            && (self.removes_all_records() || self.targets_record(stream, table))
    }

    /// Whether the act names this stream's record in a table.
    pub(crate) fn targets_record(&self, stream: &StreamKey, table: Table) -> bool {
        self.records
            .iter()
            .any(|(_, record_stream, record_table)| record_stream == stream && *record_table == table)
    }
}

/// The store acts of one plan, by fault id.
pub type StoreActs = BTreeMap<FaultId, StoreChange>;

/// Collects the store acts of `plan`, none of which has begun.
pub fn of_run(plan: &Plan, names: &Names) -> StoreActs {
    let accounts = plan.accounts();
    // A plan identifies a record by its nodes, class and table. This finds its file name and stream.
    let resolve = |record: &RecordOf| -> Option<(RecordName, StreamKey, Table)> {
        let endpoints = (accounts.of(record.origin), accounts.of(record.destination), record.class);
        let stream = names.key(plan, endpoints)?;
        Some((record_name_of(record.table, &stream), stream, record.table))
    };
    let changes = plan.store_acts().map(|(fault, node, act)| {
        let records = act.records().iter().filter_map(resolve).collect();
        (fault, StoreChange { node, act: *act, records, has_begun: false })
    });
    changes.collect()
}
