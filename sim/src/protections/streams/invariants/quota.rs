//! `streams/quota`: an engine charges and refuses as exact token buckets do that saw what was released, in lock order.
//!
//! The clock of quotas is read where admissions are serialised, so it never goes backwards within a life.

use super::prelude::*;

/// See the module.
#[derive(Default)]
pub struct Quota;

impl Monitor for Quota {
    reads!(Engine { Quota });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Engine { node, event: Report::Own(event), .. } = event else { return };
        let EngineEvent::Quota { stream, charge, .. } = event else { return };
        let (stream, told) = (now.names.stream(stream), charge.refused);
        found.checked_if(now.quota_answer.is_some());
        if now.plan.config.quota.is_none() {
            found.broken(*node, format!("{node} used a quota, but the plan sets none"));
        } else if told == Some("quota-clock-regressed") {
            found.broken(*node, format!("{node} refused {stream} because the clock of its quota went back"));
        } else if let Some(expected) = now.quota_answer.filter(|expected| *expected != told) {
            let [told, expected] = [told, expected].map(|refused| refused.unwrap_or("charged"));
            let saw =
                format!("answered {told} for the quota of {stream}; exact token buckets give {expected}");
            found.broken(*node, format!("{node} {saw}"));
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
        let mut ledger = Ledger::over(Quota::ID, plan);
        ledger.engine(
            3,
            Report::Commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch: BatchNumber(1) }),
        );
        ledger
    }

    fn asks(ledger: &mut Ledger, number: u64, stream: &StreamKey, ms: u64, refused: Option<&'static str>) {
        let (transition, at) = (TransitionNumber(number), MonotonicNs(ms * 1_000_000));
        let charge = QuotaCharge { at, data_bytes: 10, limit: MessageLimit::Enforced, refused };
        ledger.engine(3, Report::Own(EngineEvent::Quota { transition, stream: *stream, charge }));
    }

    fn by_link(ledger: &mut Ledger, number: u64, stream: &StreamKey) {
        let (transition, decision) = (TransitionNumber(number), Decision::Refused { reason: "any" });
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
        for (charges, breaks) in cases {
            let mut ledger = ledger(Some(LIMITS));
            for (number, (ms, refused)) in (0..).zip(charges) {
                asks(&mut ledger, number, &stream(1, 3), *ms, *refused);
                by_link(&mut ledger, number, &stream(1, 3));
            }
            assert_eq!(ledger.finish().len(), breaks, "{charges:?}");
        }
    }

    #[test]
    fn a_full_table_gives_the_place_of_a_full_bucket_only() {
        for (ms, refused, breaks) in [
            (999, Some("quota-table-capacity-exhausted"), 0),
            (999, None, 1),
            (1_000, None, 0),
            (1_000, Some("quota-table-capacity-exhausted"), 1),
        ] {
            let mut ledger = ledger(Some(LIMITS));
            asks(&mut ledger, 0, &stream(1, 3), 0, None);
            by_link(&mut ledger, 0, &stream(1, 3));
            asks(&mut ledger, 1, &stream(2, 3), ms, refused);
            assert_eq!(ledger.finish().len(), breaks, "after {ms} ms");
        }
    }

    #[test]
    fn a_failed_batch_gives_back_what_its_transitions_and_those_on_top_were_charged() {
        for (fails, refused, breaks) in [(true, None, 0), (true, RATE, 1), (false, RATE, 0), (false, None, 1)]
        {
            let mut ledger = ledger(Some(LIMITS));
            let batch = BatchNumber(1);
            asks(&mut ledger, 0, &stream(1, 3), 0, None);
            ledger.engine(3, admission(0, 5, 5, 1));
            ledger
                .engine(3, Report::Commit(CommitEvent::BatchClosed { batch, records: &[], transitions: 1 }));
            asks(&mut ledger, 1, &stream(1, 3), 0, None);
            by_link(&mut ledger, 1, &stream(1, 3));
            ledger.engine(
                3,
                match fails {
                    true => {
                        Report::Commit(CommitEvent::BatchFailed { batch, undone: 2, state_digest: [0; 32] })
                    }
                    false => Report::Commit(CommitEvent::BatchDurable { batch }),
                },
            );
            asks(&mut ledger, 2, &stream(1, 3), 0, refused);
            assert_eq!(ledger.finish().len(), breaks, "fails: {fails}");
        }
    }

    #[test]
    fn an_engine_that_has_no_quota_asks_none_and_a_restart_forgets_it() {
        let mut none = ledger(None);
        asks(&mut none, 0, &stream(1, 3), 0, None);
        assert_eq!(none.finish().len(), 1);
        let mut again = ledger(Some(LIMITS));
        for life in 0..2 {
            for number in 0..2 {
                asks(&mut again, number, &stream(1, 3), 0, None);
                by_link(&mut again, number, &stream(1, 3));
            }
            let next_batch = BatchNumber(2 + life);
            again.engine(3, Report::Commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch }));
        }
        assert_eq!(again.finish(), Vec::<String>::new());
    }
}
