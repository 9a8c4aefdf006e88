//! An ordered map and an ordered set that compile quickly, for the simulator's private state.
//!
//! The simulator iterates in key order so that runs are deterministic, and has about 200 types of maps and
//! sets. The standard `BTreeMap` is compiled anew for each, which would be over a third of this crate's machine
//! code and build time. These types behave like the standard ones, with a fraction of the code. The public
//! API uses the standard ones.

mod iter;
mod map;
mod order;
mod set;
#[cfg(test)]
mod tests;

pub use map::SortedMap;
pub use order::SharedSort;
pub use set::SortedSet;
