//! `streams/quota`: the engine charges and refuses like exact token buckets that see the admissions in lock
//! order, except for those that were rolled back.
//!
//! The engine reads the quota's clock under the lock that serialises admissions, so it never goes back within
//! an incarnation.

use super::prelude::*;

/// Compares each quota charge with the reference quota.
#[derive(Default)]
pub struct Quota;

impl Monitor for Quota {
    reads!(Engine { Quota });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Engine { node, event: Report::Own(event), .. } = event else { return };
        let EngineEvent::Quota { stream, charge, .. } = event else { return };
        let actual = charge.refused;
        found.checked_if(now.quota_answer.is_some());
        if now.plan.config.quota.is_none() {
            found.violation(*node, format!("{node} used a quota, but the plan sets none"));
        } else if actual == Some("quota-clock-regressed") {
            let stream = now.names.stream(stream);
            found.violation(
                *node,
                format!("{node} refused {stream} because the clock of its quota went back"),
            );
        } else if let Some(expected) = now.quota_answer.filter(|expected| *expected != actual) {
            let stream = now.names.stream(stream);
            let [actual, expected] = [actual, expected].map(|refused| refused.unwrap_or("charged"));
            let saw =
                format!("answered {actual} for the quota of {stream}; exact token buckets give {expected}");
            found.violation(*node, format!("{node} {saw}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{Ledger, admission, stream};
    use crate::protections::streams::{self, Config};
    use groundhog_engine::host::observe::{BatchNumber, CommitEvent, TransitionNumber};
    use groundhog_engine::streams::events::Decision;
    use groundhog_engine::streams::key::StreamKey;
    use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};
    use groundhog_engine::units::MonotonicNs;

    const LIMITS: streams::Quota =
        streams::Quota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 1 };

    fn ledger(quota: Option<streams::Quota>) -> Ledger {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| config.quota = quota);
        let mut ledger = Ledger::checking(Quota::ID, plan);
        ledger.engine(
            3,
            Report::Commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch: BatchNumber(1) }),
        );
        ledger
    }

    fn report_charge(
        ledger: &mut Ledger,
        number: u64,
        stream: &StreamKey,
        ms: u64,
        refused: Option<&'static str>,
    ) {
        let transition = TransitionNumber(number);
        let at = MonotonicNs(ms * 1_000_000);
        let charge = QuotaCharge { at, data_bytes: 10, limit: MessageLimit::Enforced, refused };
        ledger.engine(3, Report::Own(EngineEvent::Quota { transition, stream: *stream, charge }));
    }

    fn report_link_local(ledger: &mut Ledger, number: u64, stream: &StreamKey) {
        let transition = TransitionNumber(number);
        let decision = Decision::Refused { reason: "any" };
        ledger.engine(3, Report::Own(EngineEvent::LinkLocal { transition, stream: *stream, decision }));
    }

    const RATE: Option<&str> = Some("message-rate-exhausted");

    #[test]
    fn charges_and_refusals_are_those_of_exact_buckets() {
        type Charges<'a> = &'a [(u64, Option<&'static str>)];
        let cases: [(Charges<'_>, usize); 6] = [
            (&[(0, None), (0, None), (0, RATE), (999, RATE), (1_000, None)], 0),
            (&[(0, None), (0, None), (0, None)], 1),
            (&[(0, None), (0, RATE)], 1),
            (&[(0, None), (0, None), (999, None)], 1),
            (&[(0, None), (0, None), (0, Some("byte-rate-exhausted"))], 1),
            (&[(5, None), (4, Some("quota-clock-regressed"))], 1),
        ];
        for (charges, expected_violations) in cases {
            let mut ledger = ledger(Some(LIMITS));
            for (number, (ms, refused)) in (0..).zip(charges) {
                report_charge(&mut ledger, number, &stream(1, 3), *ms, *refused);
                report_link_local(&mut ledger, number, &stream(1, 3));
            }
            assert_eq!(ledger.finish().len(), expected_violations, "{charges:?}");
        }
    }

    #[test]
    fn a_full_table_evicts_only_a_record_whose_buckets_are_full() {
        for (ms, refused, expected_violations) in [
            (999, Some("quota-table-capacity-exhausted"), 0),
            (999, None, 1),
            (1_000, None, 0),
            (1_000, Some("quota-table-capacity-exhausted"), 1),
        ] {
            let mut ledger = ledger(Some(LIMITS));
            report_charge(&mut ledger, 0, &stream(1, 3), 0, None);
            report_link_local(&mut ledger, 0, &stream(1, 3));
            report_charge(&mut ledger, 1, &stream(2, 3), ms, refused);
            assert_eq!(ledger.finish().len(), expected_violations, "after {ms} ms");
        }
    }

    #[test]
    fn a_failed_batch_refunds_every_transition_that_waited_for_it() {
        for (fails, refused, expected_violations) in
            [(true, None, 0), (true, RATE, 1), (false, RATE, 0), (false, None, 1)]
        {
            let mut ledger = ledger(Some(LIMITS));
            let batch = BatchNumber(1);
            report_charge(&mut ledger, 0, &stream(1, 3), 0, None);
            ledger.engine(3, admission(0, 5, 5, 1));
            ledger
                .engine(3, Report::Commit(CommitEvent::BatchClosed { batch, records: &[], transitions: 1 }));
            report_charge(&mut ledger, 1, &stream(1, 3), 0, None);
            report_link_local(&mut ledger, 1, &stream(1, 3));
            ledger.engine(
                3,
                match fails {
                    true => {
                        Report::Commit(CommitEvent::BatchFailed { batch, undone: 2, state_digest: [0; 32] })
                    }
                    false => Report::Commit(CommitEvent::BatchDurable { batch }),
                },
            );
            report_charge(&mut ledger, 2, &stream(1, 3), 0, refused);
            assert_eq!(ledger.finish().len(), expected_violations, "fails: {fails}");
        }
    }

    #[test]
    fn an_unconfigured_quota_is_never_charged_and_a_restart_refills_buckets() {
        let mut none = ledger(None);
        report_charge(&mut none, 0, &stream(1, 3), 0, None);
        assert_eq!(none.finish().len(), 1);
        let mut again = ledger(Some(LIMITS));
        for life in 0..2 {
            for number in 0..2 {
                report_charge(&mut again, number, &stream(1, 3), 0, None);
                report_link_local(&mut again, number, &stream(1, 3));
            }
            let next_batch = BatchNumber(2 + life);
            again.engine(3, Report::Commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch }));
        }
        assert_eq!(again.finish(), Vec::<String>::new());
    }
}
