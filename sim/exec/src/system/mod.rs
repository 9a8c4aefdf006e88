//! Resources of the real machine: processes, users, pipes, ports and temporary directories. Whatever a run
//! acquires is released, even if Groundhog is killed.

#[cfg_attr(not(target_os = "linux"), path = "confinement/unsupported.rs")]
pub(super) mod confinement;
pub(super) mod file_name;
pub(super) mod pipe;
pub(super) mod port;
mod process_tree;
pub(super) mod shared_memory;
pub(super) mod socket;
pub(super) mod threads;
pub(super) mod user;
mod watchdog;
pub(super) mod workspace;
