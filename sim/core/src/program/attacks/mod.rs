//! The attacks on a `Program`, other than the replays at fixed times that the section `[load]` generates.
//!
//! Most of them wait for an event, such as a node accepting a message, so their timing adapts to a disk of
//! any speed. Their action in the plan only starts that wait, which is called *arming* the attack. `generate`,
//! `guarantee` and `after_faults` add the actions to a plan, and the other modules carry out the attacks.

pub mod after_faults;
pub mod forgeries;
pub(super) mod gaps;
pub mod generate;
pub(super) mod guarantee;
pub(super) mod history;
pub mod holds;
pub mod races;
pub mod respelling;
pub mod retries;
pub mod tampering;

pub use history::ReplaySelection;
