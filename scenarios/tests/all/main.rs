//! The command, called as a process. One binary for all of these tests, since each costs seconds to link.

mod asked_for;
mod bench_admissions;
mod command;
mod common;
mod compare;
mod corpus;
mod determinism;
mod examination;
mod explained;
mod golden;
mod interrupted;
mod judge;
mod lost_output;
mod nightly;
mod nightly_history;
mod nightly_recovery;
mod pages;
mod recipes;
mod released;
mod replay;
mod shrink;
mod size;
mod slow_machines;
mod store;
mod store_looks;
mod sweep_plans;
