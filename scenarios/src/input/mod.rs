//! What the user gives a command: scenario files, traffic logs, arguments, and names from the catalogue.

pub mod arguments;
pub mod axis;
pub mod catalogue;
pub mod durations;
pub mod entries;
#[cfg(test)]
pub mod fuzz;
pub mod invented_senders;
pub mod keys;
#[cfg_attr(not(feature = "builtin"), allow(dead_code, reason = "only `judge` uses all of it"))]
pub mod logs;
pub mod plan_file;
pub mod samples;
pub mod scenario_file;
pub mod short_runs;
pub mod small_limits;
pub mod steady_state;
pub mod streams_keys;
pub mod targets;
pub mod traffic_log;
