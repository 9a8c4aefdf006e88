//! Runs many simulations, shrinks failures and collects results.

pub mod backlog;
pub mod baselines;
pub mod bottleneck;
pub mod calibration;
pub mod campaign;
pub mod corpus;
pub mod deliveries;
pub mod diagnosis;
pub mod exit;
pub mod explanation;
mod external_shrinking;
pub mod file_names;
pub mod incidents;
#[cfg(feature = "builtin")]
pub mod judge;
pub mod last_good_night;
pub mod node_state;
pub mod noise;
pub mod older_build;
pub mod options;
pub mod random_settings;
pub mod recording;
pub mod results;
pub mod rule;
pub mod scratch_directory;
pub mod seed_list;
pub mod self_test;
pub mod shrinking;
pub mod sim_test;
pub mod simulate;
pub mod slowdowns;
pub mod timeline;
pub mod triage;
mod violation_output;
