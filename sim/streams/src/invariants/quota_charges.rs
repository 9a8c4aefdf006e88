//! `streams/quota-charges`: the engine charges each admitted transaction to the right stream, for the right
//! size and at the right time, and charges no other transaction. A separate invariant, `streams/quota`,
//! checks whether the quota then had to refuse the charge.
//!
//! Before each admission, the simulated node works out the expected charge (a `DueCharge`) independently of
//! the engine. This monitor compares it with the charge that the engine reports.

use super::prelude::*;
use crate::model::reference_quota::DueCharge;
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};

/// The monitor. Its state is one flag per node: whether the current admission has been charged.
pub type QuotaCharges = PerNode<bool>;

/// Describes how the reported charge differs from the one that is due, if it does. `now` holds the state of
/// the run at the time of the report.
fn check_charge(node: NodeId, payer: &StreamKey, charge: &QuotaCharge, now: &Now<'_>) -> Option<String> {
    // Without a due charge for this node, there is nothing to compare.
    let due = now.due_charges.get(node).copied().flatten();
    let DueCharge { payer: due_payer, data_bytes, limit } = due?;
    let due_name = || now.names.stream(&due_payer);
    if *payer != due_payer {
        Some(format!("charged {} instead of {}", now.names.stream(payer), due_name()))
    } else if charge.data_bytes != data_bytes {
        Some(format!(
            "charged {} for {} bytes, but the message has {data_bytes}",
            due_name(),
            charge.data_bytes
        ))
    } else if charge.limit != limit {
        let action = if charge.limit == MessageLimit::Enforced { "applied" } else { "skipped" };
        Some(format!("wrongly {action} the message limit of {}", due_name()))
    } else if now.view.monotonic_clock(node, now.at).is_some_and(|clock| clock != charge.at) {
        Some(format!("charged {} at a time that its monotonic clock did not show", due_name()))
    } else {
        None
    }
}

impl Monitor for QuotaCharges {
    reads!(Seen { Arrived } Engine { Quota Transition LinkLocal });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.quota.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let (node, report) = match *event {
            Event::Seen(Observed::Arrived { node, .. }) => {
                *self.at(node) = false;
                return;
            }
            Event::Engine { node, event: Report::Own(report), .. } => (node, report),
            _ => return,
        };
        let mistake = match report {
            EngineEvent::Quota { stream, charge, .. } => {
                *self.at(node) = true;
                check_charge(node, &stream, &charge, now)
            }
            // A stream's durable window reports its verdict in `Transition`, and a connection's window in
            // `LinkLocal`.
            EngineEvent::Transition { stream, decision: Decision::Verdict { verdict, .. }, .. }
            | EngineEvent::LinkLocal { stream, decision: Decision::Verdict { verdict, .. }, .. } => {
                // The verdict ends the admission. Any charge was reported before it.
                let is_charged = *self.at(node);
                (is_charged != verdict.admits()).then(|| {
                    let action = if is_charged { "charged" } else { "did not charge" };
                    format!(
                        "{action} {} for a transaction judged as {}",
                        now.names.stream(&stream),
                        verdict.id()
                    )
                })
            }
            _ => return,
        };
        findings.checked();
        findings.did_wrong(node, mistake);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::{Ledger, RECEIVER, SENDER, first_admission, stream};
    use crate::model::specified;
    use groundhog_engine::units::MonotonicNs;

    /// The violations of admitting 10 bytes of data, whose message limit is not delegated. `charged` is the
    /// number of bytes and the limit that the engine reports, or `None` if it reports no charge.
    fn violations_of_charge(charged: Option<(u64, MessageLimit)>) -> Vec<String> {
        let mut ledger = Ledger::configured(QuotaCharges::ID, |config| config.quota = Some(specified::QUOTA));
        let stream = stream(SENDER, RECEIVER);
        ledger.observe(RECEIVER, &DueCharge { payer: stream, data_bytes: 10, limit: MessageLimit::Enforced });
        if let Some((data_bytes, limit)) = charged {
            let charge = QuotaCharge { at: MonotonicNs(0), data_bytes, limit, refused: None };
            ledger.engine_reported(
                RECEIVER,
                Report::Own(EngineEvent::Quota { transition: TransitionNumber(0), stream, charge }),
            );
        }
        ledger.engine_reported(RECEIVER, first_admission());
        ledger.finish()
    }

    #[test]
    fn an_admission_pays_for_its_data_and_one_message() {
        assert_eq!(violations_of_charge(Some((10, MessageLimit::Enforced))), Vec::<String>::new());
        assert!(
            violations_of_charge(Some((300, MessageLimit::Enforced)))[0].ends_with("but the message has 10")
        );
        for limit in [MessageLimit::Delegated, MessageLimit::Mail] {
            assert!(violations_of_charge(Some((10, limit)))[0].contains("wrongly skipped"));
        }
        assert!(violations_of_charge(None)[0].contains("did not charge"));
    }
}
