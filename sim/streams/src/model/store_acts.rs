//! Lists a plan's store acts, with the records that each one names.
//!
//! Coverage points count these. Invariants must not read them, because an act may have no effect.

use super::prelude::*;
use crate::RecordOf;

/// One act on a node's store.
#[derive(Clone, Debug)]
pub struct StoreChange {
    pub node: NodeId,
    pub act: StoreAct,
    /// The records that the act names. Empty if it affects all records or none.
    records: Vec<(StreamKey, Table)>,
    pub has_begun: bool,
}

impl StoreChange {
    /// Whether the act makes `node` forget `stream` in `table`, so that the stream starts again.
    pub fn forgets(&self, node: NodeId, stream: &StreamKey, table: Table) -> bool {
        match self.act {
            StoreAct::RemoveStore => self.node == node,
            StoreAct::Clear { .. } => self.node == node && self.records.contains(&(*stream, table)),
            _ => false,
        }
    }
}

/// The store acts of one plan, by fault id.
pub type StoreActs = BTreeMap<FaultId, StoreChange>;

/// Collects the store acts of `plan`, none of which has begun.
pub fn of_run(plan: &Plan, names: &Names) -> StoreActs {
    let accounts = plan.accounts();
    // A plan identifies a record by its nodes, class and table. This finds its stream.
    let resolve = |record: &RecordOf| -> Option<(StreamKey, Table)> {
        let endpoints = (accounts.of(record.origin), accounts.of(record.destination), record.class);
        Some((names.key(plan, endpoints)?, record.table))
    };
    let changes = plan.store_acts().map(|(fault, node, act)| {
        let records = act.records().iter().filter_map(resolve).collect();
        (fault, StoreChange { node, act: *act, records, has_begun: false })
    });
    changes.collect()
}
