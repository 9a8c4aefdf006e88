//! Connection slots: whom new streams are charged to, and how many each may have.
//!
//! Promise: a stream is charged to its introducer from its first transaction until it is retired, whoever brings the later
//! ones. A slot with fewer streams than its floor is never refused because of streams that came through others.

mod charges;
mod limits;
mod occupancy;
mod spent_index;

pub use crate::compat::slots::*;

pub use charges::Charges;
pub use limits::{CapacityLimit, DEFAULT_SUCCESSORS, SlotIndex, SlotLimits};
pub(super) use occupancy::Occupancy;
pub use occupancy::{NoFreeSlot, SlotLease};
pub(super) use spent_index::SpentIndex;
