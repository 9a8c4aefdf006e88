//! `streams/quota-charges`: the inputs of the quota are those of the transaction. `streams/quota` checks its arithmetic.

use super::prelude::*;
use crate::protections::streams::model::reference_quota::DueCharge;
use groundhog_engine::streams::events::Decision;
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};

/// Whether each node's current admission has asked its quota.
pub type QuotaCharges = PerNode<bool>;

fn check_charge(node: NodeId, payer: &StreamKey, charge: &QuotaCharge, now: &Now<'_>) -> Option<String> {
    let DueCharge { payer: due_payer, data_bytes, is_delegated } = (*now.due_charges.get(node)?)?;
    let name = || now.names.stream(&due_payer);
    if *payer != due_payer {
        Some(format!("charged {} instead of {}", now.names.stream(payer), name()))
    } else if charge.data_bytes != data_bytes {
        Some(format!("charged {} for {} bytes, but the message has {data_bytes}", name(), charge.data_bytes))
    } else if (charge.limit == MessageLimit::Delegated) != is_delegated {
        let verb = if is_delegated { "applied" } else { "skipped" };
        Some(format!("wrongly {verb} the message limit of {}", name()))
    } else if now.view.monotonic_clock(node, now.at).is_some_and(|clock| clock != charge.at) {
        Some(format!("charged {} at a time that its monotonic clock did not show", name()))
    } else {
        None
    }
}

impl Monitor for QuotaCharges {
    reads!(Seen { Arrived } Engine { Quota Transition LinkLocal });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.quota.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let (node, report) = match *event {
            Event::Seen(Observed::Arrived { node, .. }) => return *self.at(node) = false,
            Event::Engine { node, event: Report::Own(report), .. } => (node, report),
            _ => return,
        };
        let mistake = match report {
            EngineEvent::Quota { stream, charge, .. } => {
                *self.at(node) = true;
                check_charge(node, &stream, &charge, now)
            }
            EngineEvent::Transition { stream, decision: Decision::Verdict { verdict, .. }, .. }
            | EngineEvent::LinkLocal { stream, decision: Decision::Verdict { verdict, .. }, .. } => {
                let is_charged = *self.at(node);
                (is_charged != verdict.admits()).then(|| {
                    let verb = if is_charged { "charged" } else { "did not charge" };
                    format!(
                        "{verb} {} for a transaction judged as {}",
                        now.names.stream(&stream),
                        verdict.id()
                    )
                })
            }
            _ => return,
        };
        found.checked();
        found.violation(node, mistake.map(|mistake| format!("{node} {mistake}")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::Config;
    use crate::protections::streams::invariants::fake::{Ledger, admission, stream};
    use crate::protections::streams::model::specified;
    use groundhog_engine::host::observe::TransitionNumber;
    use groundhog_engine::units::MonotonicNs;

    /// The violations of admitting 10 bytes of data.
    fn admit(charged: Option<(u64, MessageLimit)>) -> Vec<String> {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| config.quota = Some(specified::QUOTA));
        let mut ledger = Ledger::checking(QuotaCharges::ID, plan);
        let stream = stream(1, 3);
        ledger.observe(3, &DueCharge { payer: stream, data_bytes: 10, is_delegated: false });
        if let Some((data_bytes, limit)) = charged {
            let charge = QuotaCharge { at: MonotonicNs(0), data_bytes, limit, refused: None };
            ledger.engine(
                3,
                Report::Own(EngineEvent::Quota { transition: TransitionNumber(0), stream, charge }),
            );
        }
        ledger.engine(3, admission(0, 5, 1, 1));
        ledger.finish()
    }

    #[test]
    fn an_admission_pays_for_its_data_and_one_message() {
        assert_eq!(admit(Some((10, MessageLimit::Enforced))), Vec::<String>::new());
        assert!(admit(Some((300, MessageLimit::Enforced)))[0].ends_with("but the message has 10"));
        assert!(admit(Some((10, MessageLimit::Delegated)))[0].contains("wrongly skipped"));
        assert!(admit(None)[0].contains("did not charge"));
    }
}
