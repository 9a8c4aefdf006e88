//! The task executor. Nothing outside this module names madsim.
//!
//! With `--cfg madsim` tasks run on madsim, which also intercepts the standard library's clocks, entropy and
//! threads. Without the flag they run on a seeded queue that polls them in the same order and intercepts
//! nothing.

#[cfg(madsim)]
mod on_madsim;
#[cfg(not(madsim))]
mod portable;
pub mod progress;

cfg_select! {
    madsim => { use on_madsim as selected; }
    _ => { use portable as selected; }
}

pub(crate) use selected::{
    Handle, NodeHandle, NodeId, Runtime, StdClocks, add_node, drop_killed_tasks, prune, restart, spawn,
};

/// The name of this build's executor: `madsim` or `portable`.
pub const NAME: &str = selected::NAME;

/// Whether the standard library's clocks, entropy and threads are intercepted inside a run.
pub const INTERCEPTS_STD: bool = cfg!(madsim);
