//! Validates the streams-specific parts of a plan.

use super::acts::ActionContext;
use super::rewrites::Rewrite;
use crate::plan::PlanError;
use crate::plan::check::{MAX_RUN_US, MAX_WAIT_US, SHARE_TOO_HIGH, ensure, within};
use crate::plan::message_limits::MessageTotal;
use crate::protections::streams::{ChunksPlan, OwnFault, Plan, ReferencesPlan, RingPlan};
use groundhog_engine::streams::chunks::{CHUNK_DATA_MAX_BYTES, CHUNK_DATA_MIN_BYTES};
use groundhog_engine::streams::transaction::LIFETIME_MAX_MS;

/// The maximum size of a delegation reference table.
const MAX_REFERENCES: u32 = 65_536;

/// The space that a chunk's frame needs for its envelope.
const CHUNK_OVERHEAD_BYTES: usize = 2_048;

/// The longest time between two maintenance passes: a day.
const MAX_MAINTENANCE_MS: u64 = 86_400_000;

/// The longest successor list for which all shares together fit into the table's hard limit.
const MAX_SUCCESSORS: u64 = 15;

impl Plan {
    /// Validates the constraints that the types do not enforce.
    pub(crate) fn check(&self) -> Result<(), PlanError> {
        self.check_config()?;
        self.ring.as_ref().map_or(Ok(()), |ring| self.check_ring(ring))?;
        self.check_slots()?;
        self.check_acts()?;
        self.check_faults()
    }

    fn check_config(&self) -> Result<(), PlanError> {
        let config = &self.config;
        within("config.stream_capacity", config.stream_capacity.into(), 1, 1 << 20)?;
        within("config.store_budget_bytes", config.store_budget_bytes, 1 << 10, 1 << 40)?;
        within("config.delegation_lifetime_ms", config.delegation_lifetime_ms, 1, MAX_RUN_US)?;
        within("config.transaction_lifetime_ms", config.transaction_lifetime_ms, 1, LIFETIME_MAX_MS)?;
        let quota = config.quota.map(|quota| quota.config()).transpose();
        quota.map_err(|zero| PlanError::wrong("config", zero))?;
        config.mail.map_or(Ok(()), |mail| mail.check())?;
        for node in &self.nodes_without_store {
            self.node_exists(*node, format_args!("config.options.nodes_without_store"))?;
        }
        let references = config.links.references.map(|ReferencesPlan { sent, received }| [sent, received]);
        for entries in references.into_iter().flatten() {
            let what = format_args!("{entries} delegations, but 1 to {MAX_REFERENCES} are allowed");
            ensure((1..=MAX_REFERENCES).contains(&entries), "config.links.references", what)?;
        }
        let possible = CHUNK_DATA_MIN_BYTES..=CHUNK_DATA_MAX_BYTES - CHUNK_OVERHEAD_BYTES;
        config.links.chunks.map_or(Ok(()), |ChunksPlan { chunk_bytes, .. }| {
            let (least, most) = (possible.start(), possible.end());
            let what = format_args!("{chunk_bytes} bytes per chunk, but {least} to {most} are allowed");
            ensure(possible.contains(&(chunk_bytes as usize)), "config.links.chunks", what)
        })
    }

    fn check_ring(&self, ring: &RingPlan) -> Result<(), PlanError> {
        within("ring.successors", ring.successors.into(), 1, MAX_SUCCESSORS)?;
        within("ring.maintenance_ms", ring.maintenance_ms, 1, MAX_MAINTENANCE_MS)?;
        within("ring.hand_off_ms", ring.hand_off_ms, 0, MAX_MAINTENANCE_MS)?;
        within("ring.hop_budget", ring.hop_budget.into(), 1, crate::protections::streams::HOP_BUDGET.into())?;
        let links = &ring.links;
        for (name, (least, most), range) in [
            ("latency_us", links.latency_us, (0, MAX_WAIT_US)),
            ("jitter_us", links.jitter_us, (0, MAX_WAIT_US)),
            ("bandwidth_bytes_per_s", links.bandwidth_bytes_per_s, (0, u64::MAX)),
            ("channels", links.channels, (1, 4)),
        ] {
            let what = format_args!("the lowest {name}, {least}, is above the highest, {most}");
            ensure(least <= most, "ring", what)?;
            within(format_args!("ring.links.{name}"), least, range.0, range.1)?;
            within(format_args!("ring.links.{name}"), most, range.0, range.1)?;
        }
        let shares = [links.ordered_per_mille, links.loss_per_mille, links.duplicate_per_mille];
        ensure(shares.iter().all(|share| *share <= 1_000), "ring", SHARE_TOO_HIGH)?;
        let exist = ring.outside.iter().all(|node| node.index() < self.nodes.len());
        let in_order = ring.outside.is_sorted_by(|one, next| one < next);
        let what = "a node in `outside` does not exist, is out of order, or is listed twice";
        ensure(exist && in_order, "ring", what)
    }

    /// Checks that a node has at most one link to each peer, and a slot for each link.
    fn check_slots(&self) -> Result<(), PlanError> {
        let several = self.links.iter().position(|link| link.a == link.b || link.number > 0);
        let what = "streams keeps one connection with each peer, and none with itself";
        ensure(several.is_none(), format_args!("link {}", several.unwrap_or(0)), what)?;
        let most = self.config.slot_limits().slots;
        let mut peers = vec![0; self.nodes.len()];
        for (index, end) in
            self.links.iter().zip(0_usize..).flat_map(|(link, at)| [(at, link.a), (at, link.b)])
        {
            peers[end.index()] += 1;
            let what = format_args!("{end} has more links than its {most} connection slots");
            ensure(peers[end.index()] <= most, format_args!("link {index}"), what)?;
        }
        Ok(())
    }

    fn check_acts(&self) -> Result<(), PlanError> {
        let links = self.links.iter().map(|link| (link.a, link.b)).collect();
        let mut messages = MessageTotal::default();
        for action in &self.actions {
            action.act.check(&ActionContext { plan: self, action, links: &links })?;
            messages.add(action.id, action.act.frames())?;
        }
        Ok(())
    }

    fn check_faults(&self) -> Result<(), PlanError> {
        for fault in &self.faults {
            Rewrite::of(&fault.kind)
                .map_err(|what| PlanError::wrong(format!("fault {}", fault.id.0), what))?;
        }
        for (id, fault) in &self.own_faults {
            let place = format_args!("fault {}", id.0);
            let (node, records) = match fault {
                OwnFault::StallHandler { node, .. } => (*node, Vec::new()),
                OwnFault::Store { node, act, .. } => (*node, act.records()),
            };
            self.node_exists(node, place)?;
            for of in records {
                self.node_exists(of.origin, place)?;
                self.node_exists(of.destination, place)?;
                let what = format_args!("{node} does not hold that record, {} does", of.holder());
                ensure(of.holder() == node, place, what)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Crypto;
    use crate::protections::streams::workload::benchmark_plans;
    use crate::protections::streams::{Act, Config, LinksPlan, NamespacePlan};
    use groundhog_engine::streams::key::Class;

    /// The validation error of a plan with these link features and burst settings, if any.
    fn validation_error(links: LinksPlan, class: Class, bytes: u32, envelopes: u32) -> Option<String> {
        let mut plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        plan.config.change(|config: &mut Config| config.links = links);
        for action in &mut plan.actions {
            action.act.change(|act: &mut Act| {
                if let Act::Send(burst) = act {
                    (burst.class, burst.bytes, burst.envelopes) = (class, bytes, envelopes);
                }
            });
        }
        plan.check().err().map(|error| error.to_string())
    }

    #[test]
    fn bursts_and_limits_that_connections_cannot_support_are_rejected() {
        let chunks = |chunk_bytes| {
            let (pending_messages, cost_bytes, peer_cost_bytes, tombstones) = (1, 1 << 20, 1 << 20, 1);
            let chunks =
                ChunksPlan { chunk_bytes, pending_messages, cost_bytes, peer_cost_bytes, tombstones };
            LinksPlan { chunks: Some(chunks), ..LinksPlan::default() }
        };
        let namespace = Some(NamespacePlan { delegates_message_limit: true });
        let declared = LinksPlan { namespace, ..LinksPlan::default() };
        let references = Some(ReferencesPlan { sent: 0, received: 1 });
        let (application, plain) = (Class::Application, LinksPlan::default());
        assert_eq!(validation_error(plain, application, 64, 0), None);
        assert_eq!(validation_error(declared, application, 64, 2), None);
        assert_eq!(validation_error(chunks(1_024), application, 100_000, 0), None);
        for (links, class, bytes, envelopes, expected) in [
            (plain, application, 100_000, 0, "a frame holds at most"),
            (chunks(1_024), application, 60_000_000, 0, "a message sent in chunks holds at most"),
            (chunks(1), application, 64, 0, "1 bytes per chunk"),
            (LinksPlan { references, ..plain }, application, 64, 0, "0 delegations"),
            (plain, application, 64, 1, "declares none"),
            (declared, Class::Control, 64, 1, "must be of class application"),
        ] {
            let error = validation_error(links, class, bytes, envelopes).expect("the plan is invalid");
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn unused_link_features_are_not_serialized() {
        let plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        let text = plan.to_json();
        assert!(!text.contains("\"links\": {") && !text.contains("envelopes"), "{text}");
    }
}
