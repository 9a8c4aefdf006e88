//! The rates that the flows of a plan put on single streams, each of which has its own quota.

use super::{flow_of, schedule_of};
use crate::plan::{Action, Plan};
use crate::sorted::SortedMap;

/// The messages of one class from one account to one receiver.
#[derive(Clone, Copy, Debug, Default)]
pub struct StreamRate {
    /// The index of a flow that uses it.
    pub flow: usize,
    pub messages_per_s: f64,
    pub bytes_per_s: f64,
}

/// One for each route and class. Of several accounts, it is that of the busiest. No run reads them.
pub fn stream_rates(plan: &Plan) -> Vec<StreamRate> {
    let mut streams = SortedMap::<_, StreamRate>::new();
    for action in &plan.actions {
        let (Some(schedule), Some(flow)) = (schedule_of(action), flow_of(plan, action)) else { continue };
        let messages_per_s =
            1e9 / schedule.interval_ns.max(1) as f64 * share_of_busiest_account(plan, action);
        let fields = action.act.fields();
        let class = fields.get("class").map(ToString::to_string);
        let bytes = fields.get("bytes").and_then(serde_json::Value::as_f64).unwrap_or(0.0);
        let stream = streams.entry((action.node, action.act.common().to, class)).or_default();
        if messages_per_s > stream.messages_per_s {
            stream.flow = flow;
        }
        stream.messages_per_s += messages_per_s;
        stream.bytes_per_s += messages_per_s * bytes;
    }
    streams.values().copied().collect()
}

fn share_of_busiest_account(plan: &Plan, action: &Action) -> f64 {
    let Some(logged) = schedule_of(action).and_then(|schedule| plan.logged_flow(&schedule)) else {
        return 1.0;
    };
    let mut messages = SortedMap::<u16, u64>::new();
    logged.accounts.iter().for_each(|account| *messages.entry(*account).or_default() += 1);
    messages.values().max().map_or(1.0, |most| *most as f64 / logged.accounts.len() as f64)
}
