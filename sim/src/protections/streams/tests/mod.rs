//! Tests that need the streams protection: plan generation, descriptions, the ledger and metrics.

mod descriptions;
mod generated_plans;
#[cfg(test)]
mod ledger;
#[cfg(test)]
mod metrics;
mod swarm_levels;
