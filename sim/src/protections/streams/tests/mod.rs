//! What is drawn from scenarios of streams, and plans in words.

mod descriptions;
mod generated_plans;
#[cfg(test)]
mod ledger;
mod levels;
#[cfg(test)]
mod metrics;
