//! Stores a [`Log`] among the `draws` of a [`Scenario`], because the released struct has no field for it.
//!
//! A [`Draw`] holds only integers, so `traffic.log` holds a position, from 1, in a list of this process's logs.

use crate::plan::keys::TRAFFIC;
use crate::plan::traffic::{self, log::Log};
use crate::plan::{Draw, Scenario};
use std::sync::{Arc, Mutex, PoisonError};

static LOGS: Mutex<Vec<Arc<Log>>> = Mutex::new(Vec::new());

impl Log {
    /// The log that is the load of a scenario, if it has one.
    pub fn of(scenario: &Scenario) -> Option<Arc<Self>> {
        let (position, _) = scenario.draws.get(TRAFFIC.log.path)?.bounds();
        if !traffic::is_used(scenario) {
            return None;
        }
        let index = usize::try_from(position).ok()?.checked_sub(1)?;
        LOGS.lock().unwrap_or_else(PoisonError::into_inner).get(index).cloned()
    }

    /// Makes this the load of `scenario`.
    pub fn store(self: &Arc<Self>, scenario: &mut Scenario) {
        let mut logs = LOGS.lock().unwrap_or_else(PoisonError::into_inner);
        let index = logs.iter().position(|known| Arc::ptr_eq(known, self)).unwrap_or_else(|| {
            logs.push(Arc::clone(self));
            logs.len() - 1
        });
        scenario.draws.insert(TRAFFIC.log.path, Draw::Fixed(index as i64 + 1));
    }
}
