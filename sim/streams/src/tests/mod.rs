//! Tests that need the streams protection: plan generation, descriptions, the ledger and metrics.

mod descriptions;
mod generated_plans;
mod ledger;
mod metrics;
mod swarm_keys;
mod swarm_levels;
