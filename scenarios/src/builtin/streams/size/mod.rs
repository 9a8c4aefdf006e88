//! Sizing experiments with fixed plans.

pub mod custody;
mod ramp;
pub mod slot_floor;
