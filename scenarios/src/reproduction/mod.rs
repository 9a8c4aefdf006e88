//! The commands that find a bug and reproduce it from a seed.

pub mod plan;
pub mod replay;
pub mod run;
pub mod shrink;
pub mod sweep;
