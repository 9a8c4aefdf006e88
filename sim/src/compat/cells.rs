//! How the released [`Cell`] holds a maximum: as the use of a limit of 0. When seeds are combined, the highest use of
//! equal limits is kept.

use crate::figures::{Cell, CellValue, LimitUse};

const NO_LIMIT: u64 = 0;

impl Cell {
    /// A cell that keeps the largest number when runs are combined.
    pub(crate) const fn maximum(most: u64) -> Self {
        Self::Limit(LimitUse { most, limit: NO_LIMIT })
    }

    /// What the cell holds.
    #[doc(hidden)]
    pub const fn value(self) -> CellValue {
        match self {
            Self::Count(count) => CellValue::Count(count),
            Self::Limit(LimitUse { most, limit: NO_LIMIT }) => CellValue::Maximum(most),
            Self::Limit(used) => CellValue::Limit(used),
            Self::Longest { ns } => CellValue::LongestNs(ns),
        }
    }
}
