//! The actions and faults in a streams plan, and their generators.
//!
//! `acts`, `fault` and `store_acts` define what a plan can contain, and `check` validates it. `draft`
//! generates a plan by calling the other modules in turn.

pub mod acts;
pub(super) mod adversaries;
pub mod benchmark_plans;
pub(super) mod check;
pub(super) mod draft;
pub mod fault;
pub(super) mod flood_episodes;
pub(super) mod flooders;
pub(crate) mod hostile;
mod json;
pub(super) mod link_features;
pub(super) mod load;
pub(super) mod lost_mail;
pub mod mail;
pub(crate) mod mail_episodes;
pub(super) mod overtaking;
pub(crate) mod rewrites;
pub mod ring;
pub(crate) mod script;
mod second_runtimes;
pub(crate) mod settle_time;
pub(crate) mod shutdowns;
pub(super) mod steady;
pub mod store_acts;
mod store_faults;
