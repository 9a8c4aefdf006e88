//! Generates, validates and describes the plans of a program.

use super::ProgramProtection;
use super::own_keys::{build_config, check_config};
use crate::plan::check::{MAX_RUN_US, ensure, ensure_in_range};
use crate::plan::fault::check_fault_kind;
use crate::plan::scenario::TIME_MS;
use crate::plan::traffic::Traffic;
use crate::plan::{Draft, Entry, FaultKind, Plan, PlanError};
use crate::program::attacks;
use crate::program::guarantee::Guarantee;
use crate::program::plan_fields::PlanFields;
use crate::program::{Act, Program, record_damage, workload};
use crate::units::NodeId;

impl<P: Program> ProgramProtection<P> {
    pub(super) fn generate_plan(&self, draft: &mut Draft) {
        let traffic = Traffic::sample(draft);
        draft.draw_links();
        let senders = traffic.map(|traffic| traffic.add_senders(draft)).unwrap_or_default();
        // The senders of flows are linked already.
        if draft.scenario.flows.is_empty() {
            senders.iter().for_each(|sender| draft.add_spoke(sender.node, sender.to));
        }
        let scripted_sends = draft.begin_script();
        // A program uses only one channel of a connection.
        draft.links.iter_mut().for_each(|link| link.channels = 1);
        // Sample each of the program's own keys from its own random stream.
        draft.config = build_config::<P>(|key| draft.roll(key, &mut draft.dice(key.path, 0)));
        for (key, remedy) in self.program.unused_keys(&draft.scenario) {
            draft.report_unused(&[key], remedy);
        }
        let guarantee = Guarantee::generate(draft, &self.guarantee_keys);
        let abilities = self.program.abilities();
        if self.has_attacks {
            attacks::generate::add_long_bursts(draft, &abilities);
        }
        let routes = workload::generate_sends(draft, &senders, scripted_sends);
        workload::generate_replays(draft, &routes);
        attacks::guarantee::generate(draft, guarantee, &routes);
        if self.has_attacks {
            attacks::generate::add_attacks(draft, &abilities, &routes);
        }
        draft.draw_faults();
        workload::generate_store_faults(draft);
    }

    pub(super) fn validate_plan(&self, plan: &Plan) -> Result<(), PlanError> {
        Guarantee::check(plan, &self.guarantee_keys)?;
        let PlanFields { server, call_latency_us, recovery_ms, settle_ms, overtime_ms, .. } =
            PlanFields::of(plan);
        let has_server = server.is_some() && plan.protection.is_external();
        ensure(has_server || server.is_none(), "server", "only an external program can have one")?;
        ensure(has_server || call_latency_us == 0, "call_latency_us", "the plan has no server")?;
        ensure(has_server || settle_ms > 0 || recovery_ms == 0, "recovery_ms", "the plan has no server")?;
        ensure_in_range("settle_ms", settle_ms, 0, MAX_RUN_US / 1_000)?;
        ensure_in_range("recovery_ms", recovery_ms, 0, TIME_MS.end().unsigned_abs())?;
        ensure_in_range("overtime_ms", overtime_ms, 0, TIME_MS.end().unsigned_abs())?;
        for fault in &plan.faults {
            let FaultKind::Own(own) = &fault.kind else { continue };
            if P::PEER_KEY.is_some() {
                record_damage::check(plan, fault.id, own).map_err(|error| error.in_fault(fault.id))?;
            } else {
                // Other programs have no faults of their own, so the list of valid kinds is empty.
                check_fault_kind(fault.id, own, &[])?;
            }
        }
        check_config::<P>(plan)?;
        workload::parse_actions(plan).map(drop)
    }
}

pub(super) fn describe_action(node: NodeId, act: &Entry) -> String {
    act.read().map_or_else(|error| error.to_string(), |act: Act| act.describe(node))
}
