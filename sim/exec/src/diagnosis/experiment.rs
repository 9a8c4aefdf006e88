//! What the experiments with an external program share: keeping only the start of a plan, and recording its run.

use super::record::Record;
use groundhog_core::invariants::InvariantSelection;
use groundhog_core::ledger::LedgerOptions;
use groundhog_core::ledger::observer::Line;
use groundhog_core::plan::Plan;
use groundhog_core::run::{RunOptions, run};
use groundhog_core::world::run_state::lock;
use serde_json::{Map, Value};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

/// `plan` without the actions and the messages that are due after `limit_us`.
pub fn without_later_actions(plan: &Plan, limit_us: u64) -> Plan {
    let mut plan = plan.clone();
    plan.actions.retain(|action| action.at_us <= limit_us);
    for action in &mut plan.actions {
        let Some(last) = (limit_us - action.at_us).checked_div(action.act.common().every_us) else {
            continue;
        };
        if last + 1 < action.act.common().count {
            action.act.change(|fields: &mut Map<String, Value>| fields["count"] = (last + 1).into());
        }
    }
    plan
}

/// Runs `plan` without invariants. Returns `None` if the run does not reach its end.
pub fn record_of(mut plan: Plan, stop: &Arc<AtomicBool>) -> Option<Record> {
    plan.set_probes_recovery(false);
    let record = Arc::new(Mutex::new(Record::default()));
    let shared = Arc::clone(&record);
    let sink = Box::new(move |line: &Line<'_>| _ = lock(&shared).follow(line));
    let invariants = InvariantSelection::Ids(Default::default());
    let ledger = LedgerOptions { invariants, unhashed: true, sink: Some(sink) };
    let outcome = run(&plan, RunOptions { ledger, stop: Arc::clone(stop), ..RunOptions::default() }).ok()?;
    outcome.cut.is_none().then(|| std::mem::take(&mut *lock(&record)))
}
