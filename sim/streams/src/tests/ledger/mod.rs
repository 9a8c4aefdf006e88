//! Tests of the ledger, which records the events of a run. The ledger encodes each event, hashes it into the
//! fingerprint, and passes it to the invariants and to a sink. A sink can format the event as a line.

mod encodings;
mod fingerprints;
mod invariants;
mod lines;

use crate::samples::plan;
use groundhog_core::plan::Plan;

fn fault_free_plan(nodes: u16, messages: u32) -> Plan {
    plan(nodes, messages, vec![])
}
