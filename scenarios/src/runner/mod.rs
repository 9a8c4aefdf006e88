//! Runs many simulations, and shrinks and explains their failures.

pub mod bottleneck;
pub mod campaign;
pub mod corpus;
pub mod deliveries;
pub mod diagnosis;
pub mod explanation;
mod external_shrinking;
pub mod failures;
pub mod last_good_night;
pub mod older_build;
pub mod options;
pub mod recording;
pub mod rule;
pub mod self_test;
pub mod shrinking;
pub mod simulate;
pub mod timeline;
pub mod triage;
