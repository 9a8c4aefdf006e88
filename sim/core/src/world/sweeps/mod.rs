//! What only sweeps need: the lists of a run's crash points and disk calls. Listing them changes no event.

pub(super) mod crash_points;
pub(crate) mod history_tracker;
pub mod probe;
