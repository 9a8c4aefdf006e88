//! Store acts: operator actions on a node's store, and external damage to it. An act identifies a record by
//! stream and table, and is durable at once.

use super::rewrites::Rewrite;
use groundhog_core::plan::script::{ClassName, TableName};
use groundhog_core::units::NodeId;
use groundhog_core::words::count;
use groundhog_engine::streams::key::{Class, Table};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Identifies a record by its stream and table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecordOf {
    /// The node that signs the stream's transactions.
    pub origin: NodeId,
    /// The node that admits them.
    #[schemars(extend("same_as" = "node"))]
    pub destination: NodeId,
    /// Its class.
    #[schemars(with = "ClassName", extend("default" = "application"))]
    pub class: Class,
    /// Selects the sender's lease or the receiver's window.
    #[schemars(with = "TableName", extend("default" = "receiver"))]
    pub table: Table,
}

impl RecordOf {
    /// The node whose store holds it.
    pub const fn holder(&self) -> NodeId {
        match self.table {
            Table::Sender => self.origin,
            Table::Receiver => self.destination,
        }
    }
}

/// An operator action on a store, or damage to it. It does nothing if its record does not exist, or if it
/// would remove or rename a record that has no marker yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum StoreAct {
    /// The record's file is removed, and its marker stays.
    RemoveRecord {
        /// The affected record.
        of: RecordOf,
    },
    /// The presence marker is removed, and the record stays.
    RemoveMarker {
        /// The affected record.
        of: RecordOf,
    },
    /// The record's file is renamed over another record of the same store, whose content is lost.
    Rename {
        /// The affected record.
        of: RecordOf,
        /// The record that is overwritten.
        to: RecordOf,
    },
    /// The record's file name is changed to upper case.
    UpperCase {
        /// The affected record.
        of: RecordOf,
    },
    /// Two records of one store swap their file names.
    Swap {
        /// The first record.
        of: RecordOf,
        /// The second record.
        with: RecordOf,
    },
    /// The record's file is truncated.
    Truncate {
        /// The affected record.
        of: RecordOf,
        /// The new length in bytes. A file that is not longer than this loses its last byte.
        #[schemars(extend("default" = 0))]
        to_bytes: u32,
    },
    /// One bit of the record's file is flipped in place.
    FlipBit {
        /// The affected record.
        of: RecordOf,
        /// Which bit, modulo the file's number of bits.
        #[schemars(extend("default" = 0))]
        bit: u32,
    },
    /// One sector of the record's file can no longer be read, until the plan's period with faults ends.
    Unreadable {
        /// The affected record.
        of: RecordOf,
        /// Which sector, modulo the file's number of sectors.
        #[schemars(extend("default" = 0))]
        sector: u32,
    },
    /// The store's directory is removed with everything in it.
    RemoveStore,
    /// While the fault lasts, the store is opened with this budget. An incarnation that booted with it is
    /// restarted when the fault ends.
    LowerBudget {
        /// The budget in bytes, at most `config.store_budget_bytes`.
        to_bytes: u64,
    },
    /// An operator clears one stream: marker and record are removed, in this order.
    Clear {
        /// The affected record.
        of: RecordOf,
    },
    /// The receiver's record is rewritten in the legacy format, which does not charge the stream to an
    /// introducer.
    WithoutCharge {
        /// The affected record.
        of: RecordOf,
    },
    /// A snapshot of all streams, as an older build wrote it, is added to the store.
    SharedSnapshot,
    /// The record is edited, and gets a valid checksum.
    #[serde(skip)]
    Rewrite {
        /// The affected record.
        of: RecordOf,
        /// The edit.
        rewrite: Rewrite,
    },
    /// The store's note is removed, which leaves the store as a release up to 0.1.6 does.
    #[serde(skip)]
    RemoveNote,
}

/// Formats the record as in `sender record of n1->n3/control`.
impl fmt::Display for RecordOf {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { origin, destination, class, table } = self;
        write!(formatter, "{} record of n{}->n{}/{class}", table.id(), origin.0, destination.0)
    }
}

impl StoreAct {
    /// Returns the id under which the act is counted, and the start of a sentence that describes it. The
    /// caller ends the sentence with when the act happens.
    pub(crate) fn kind_and_description(&self, node: NodeId) -> (&'static str, String) {
        let target =
            self.records().first().map_or_else(String::new, |record| format!("the {record} at {node}"));
        match self {
            Self::RemoveRecord { .. } => ("record-removed", target + " is removed, and its marker stays,"),
            Self::RemoveMarker { .. } => ("marker-removed", format!("the marker of {target} is removed")),
            Self::Rename { to, .. } => {
                ("record-renamed", format!("{target} takes the file name of the {to}"))
            }
            Self::UpperCase { .. } => ("record-in-upper-case", target + " gets its file name in upper case"),
            Self::Swap { with, .. } => {
                ("records-swapped", format!("{target} swaps its file name with the {with}"))
            }
            Self::Truncate { to_bytes, .. } => {
                ("record-truncated", format!("{target} is truncated to {to_bytes} bytes"))
            }
            Self::FlipBit { bit, .. } => ("record-bit-flipped", format!("bit {bit} of {target} is flipped")),
            Self::Unreadable { sector, .. } => {
                ("record-unreadable", format!("sector {sector} of {target} goes bad"))
            }
            Self::RemoveStore => ("store-removed", format!("the whole store of {node} is removed")),
            Self::LowerBudget { to_bytes } => {
                let budget = count(*to_bytes);
                ("budget-lowered", format!("the budget of the store of {node} is lowered to {budget} bytes"))
            }
            Self::Clear { .. } => ("stream-cleared", format!("an operator clears {target}")),
            Self::WithoutCharge { .. } => (
                "record-without-charge",
                format!("{target} is replaced by a legacy record without a slot charge"),
            ),
            Self::Rewrite { of, rewrite } => rewrite.kind_and_description(*of),
            Self::RemoveNote => ("note-removed", format!("the note of the store of {node} is removed")),
            Self::SharedSnapshot => {
                let change = "gets a snapshot of all streams from an older build";
                ("shared-snapshot", format!("the store of {node} {change}"))
            }
        }
    }

    /// The records that the act refers to.
    pub fn records(&self) -> Vec<RecordOf> {
        match *self {
            Self::RemoveRecord { of }
            | Self::RemoveMarker { of }
            | Self::UpperCase { of }
            | Self::Truncate { of, .. }
            | Self::FlipBit { of, .. }
            | Self::Unreadable { of, .. }
            | Self::Clear { of }
            | Self::Rewrite { of, .. }
            | Self::WithoutCharge { of } => vec![of],
            Self::Rename { of, to: other } | Self::Swap { of, with: other } => vec![of, other],
            Self::RemoveStore | Self::RemoveNote | Self::LowerBudget { .. } | Self::SharedSnapshot => {
                Vec::new()
            }
        }
    }

    /// Whether it lasts until the fault's end time. Only a lowered budget does.
    pub(crate) const fn has_duration(&self) -> bool {
        matches!(self, Self::LowerBudget { .. })
    }
}
