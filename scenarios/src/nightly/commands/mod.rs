//! The commands that run one phase of a nightly run alone, or work on its results.

pub mod baseline;
pub mod compare;
pub mod corpus;
pub mod history;
pub mod merge;
pub mod random_settings;
pub mod self_test;
