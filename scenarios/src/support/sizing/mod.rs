//! The parts of capacity sizing that run no simulation: metrics, requirements on them, and the search for the
//! value at which the requirements stop holding.

pub mod axis;
pub mod batches;
pub mod column;
pub mod confidence;
pub mod early_end;
pub mod evidence;
pub mod judgement;
pub mod levels;
pub mod metrics;
pub mod requirement;
pub mod scope;
pub mod search;
pub mod sequential;
pub mod steady_state;
