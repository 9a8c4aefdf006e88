//! Requirements such as `p99<100ms`: how they are written, the metrics that they name, and whether a run meets them.

pub mod column;
pub mod judgement;
pub mod metrics;
pub mod requirement;
pub mod scope;
pub mod share;
#[cfg(test)]
mod tests;
