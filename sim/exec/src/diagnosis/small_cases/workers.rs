//! The small cases in which one fault strikes the background work on the only message.

use super::{Arrivals, CaseBuilder, without_faults};
use crate::work::WorkFault;
use groundhog_core::plan::{Entry, Fault, FaultKind, Plan};
use std::mem::discriminant;

/// The fault is tried at each of this many steps.
const MAX_STEPS: u32 = 24;

impl CaseBuilder<'_> {
    /// Tries a crash and a lost reply, if they struck the work in the observed run.
    pub(super) fn struck_work(&self) -> Vec<Plan> {
        if !self.diagnosis.was_work_struck {
            return Vec::new();
        }
        let mut struck: Vec<(&Fault, WorkFault)> = Vec::new();
        for fault in &self.plan.faults {
            if let FaultKind::Own(entry) = &fault.kind
                && let Ok(kind) = entry.read::<WorkFault>()
                && self.outcome.fault_spans.iter().any(|span| span.fault == fault.id)
                && !struck.iter().any(|(_, other)| discriminant(other) == discriminant(&kind))
            {
                struck.push((fault, kind));
            }
        }
        let arrivals = Arrivals { original_us: self.send.at_us, copy: None };
        let alone = without_faults(self.case(arrivals, Vec::new()));
        let mut cases = Vec::new();
        for skip in 0..MAX_STEPS {
            for &(fault, mut kind) in &struck {
                *kind.skip_mut() = skip;
                let faults = vec![Fault { kind: FaultKind::Own(Entry::of(&kind)), ..fault.clone() }];
                cases.push(Plan { faults, ..alone.clone() });
            }
        }
        cases
    }
}
