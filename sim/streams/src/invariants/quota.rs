//! `streams/quota`: the engine charges and refuses admissions like exact token buckets. An admission that is
//! rolled back is refunded.
//!
//! A lock serialises the admissions, and the buckets see them in that order. The engine reads the quota's
//! clock under that lock, so the readings never go back within a boot.
//!
//! The shared model runs the reference buckets, and provides their result for the current charge as
//! `quota_answer`. A result is `None` for a successful charge, or else the reason for the refusal. After a
//! failed batch the model can lose track of the buckets. It then provides no result, and the case is skipped.

use super::prelude::*;

/// Compares each quota charge with the reference quota.
#[derive(Default)]
pub struct Quota;

impl Monitor for Quota {
    reads!(Engine { Quota });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Engine { node, event: Report::Own(event), .. } = event else { return };
        let EngineEvent::Quota { stream, charge, .. } = event else { return };
        let actual = charge.refused;
        findings.checked_if(now.quota_answer.is_some());
        if now.plan.config.quota.is_none() {
            findings.violation(*node, format!("{node} used a quota, but the plan sets none"));
        } else if actual == Some("quota-clock-regressed") {
            let stream = now.names.stream(stream);
            findings.did_wrong(*node, format!("refused {stream} because the clock of its quota went back"));
        } else if let Some(expected) = now.quota_answer
            && expected != actual
        {
            let stream = now.names.stream(stream);
            let [actual, expected] = [actual, expected].map(|refused| refused.unwrap_or("charged"));
            let mistake =
                format!("answered {actual} for the quota of {stream}; exact token buckets give {expected}");
            findings.did_wrong(*node, mistake);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate as streams;
    use crate::invariants::fake::*;
    use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};
    use groundhog_engine::units::MonotonicNs;

    /// A burst of two messages or 100 bytes, and a table (`records`) with room for the buckets of one origin.
    const LIMITS: streams::Quota =
        streams::Quota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 1 };

    /// A fake ledger that checks this invariant, after the receiver has opened its store.
    fn ledger(quota: Option<streams::Quota>) -> Ledger {
        let mut ledger = Ledger::configured(Quota::ID, |config| config.quota = quota);
        ledger.opened_empty_store(RECEIVER, BatchNumber(1));
        ledger
    }

    /// Reports that call `number` charges one message of 10 bytes at `at_ms`, or that the quota refuses it.
    fn report_charge(
        ledger: &mut Ledger,
        number: u64,
        stream: &StreamKey,
        at_ms: u64,
        refused: Option<&'static str>,
    ) {
        let transition = TransitionNumber(number);
        let at = MonotonicNs(at_ms * 1_000_000);
        let charge = QuotaCharge { at, data_bytes: 10, limit: MessageLimit::Enforced, refused };
        ledger.engine_reported(
            RECEIVER,
            Report::Own(EngineEvent::Quota { transition, stream: *stream, charge }),
        );
    }

    /// Reports the end of call `number`. The model then assigns the call's charge to the newest unfinished
    /// batch, if there is one, so that it can refund the charge if that batch fails. The model ignores the
    /// decision, so this uses a link-local refusal, which needs no stored record.
    fn end_call(ledger: &mut Ledger, number: u64, stream: &StreamKey) {
        let transition = TransitionNumber(number);
        let decision = Decision::Refused { reason: "any" };
        ledger.engine_reported(
            RECEIVER,
            Report::Own(EngineEvent::LinkLocal { transition, stream: *stream, decision }),
        );
    }

    const RATE_EXHAUSTED: Option<&str> = Some("message-rate-exhausted");
    const CHARGED: Option<&str> = None;

    #[test]
    fn charges_and_refusals_are_those_of_exact_buckets() {
        // The time in milliseconds and the reported result of each charge. The burst is two messages, and one
        // more is allowed each second. Each case ends with its expected number of violations.
        type Charges<'a> = &'a [(u64, Option<&'static str>)];
        let cases: [(Charges<'_>, usize); 6] = [
            // Correct: after the burst, the next token is available at exactly 1,000 ms.
            (&[(0, CHARGED), (0, CHARGED), (0, RATE_EXHAUSTED), (999, RATE_EXHAUSTED), (1_000, CHARGED)], 0),
            // The third charge exceeds the burst.
            (&[(0, CHARGED), (0, CHARGED), (0, CHARGED)], 1),
            // The second charge is refused although a token is left.
            (&[(0, CHARGED), (0, RATE_EXHAUSTED)], 1),
            // The third charge succeeds 1 ms too early.
            (&[(0, CHARGED), (0, CHARGED), (999, CHARGED)], 1),
            // The refusal has the wrong reason, because 80 of the 100 bytes are left.
            (&[(0, CHARGED), (0, CHARGED), (0, Some("byte-rate-exhausted"))], 1),
            // The quota's clock goes back, which is always a violation.
            (&[(5, CHARGED), (4, Some("quota-clock-regressed"))], 1),
        ];
        for (charges, expected_violations) in cases {
            let mut ledger = ledger(Some(LIMITS));
            for (number, (at_ms, refused)) in (0..).zip(charges) {
                report_charge(&mut ledger, number, &stream(SENDER, RECEIVER), *at_ms, *refused);
                end_call(&mut ledger, number, &stream(SENDER, RECEIVER));
            }
            assert_eq!(ledger.finish().len(), expected_violations, "{charges:?}");
        }
    }

    #[test]
    fn a_refusal_may_name_either_of_two_empty_buckets() {
        for (refused, expected_violations) in
            [(RATE_EXHAUSTED, 0), (Some("byte-rate-exhausted"), 0), (CHARGED, 1)]
        {
            let mut ledger = ledger(Some(streams::Quota { byte_burst: 20, ..LIMITS }));
            for (number, result) in (0..).zip([CHARGED, CHARGED, refused]) {
                report_charge(&mut ledger, number, &stream(SENDER, RECEIVER), 0, result);
                end_call(&mut ledger, number, &stream(SENDER, RECEIVER));
            }
            assert_eq!(ledger.finish().len(), expected_violations, "{refused:?}");
        }
    }

    #[test]
    fn a_full_table_evicts_only_a_record_whose_buckets_are_full() {
        // The table has room for one origin, whose buckets are full again one second after its message.
        for (at_ms, refused, expected_violations) in [
            (999, Some("quota-table-capacity-exhausted"), 0),
            (999, CHARGED, 1),
            (1_000, CHARGED, 0),
            (1_000, Some("quota-table-capacity-exhausted"), 1),
        ] {
            let mut ledger = ledger(Some(LIMITS));
            report_charge(&mut ledger, 0, &stream(SENDER, RECEIVER), 0, CHARGED);
            end_call(&mut ledger, 0, &stream(SENDER, RECEIVER));
            report_charge(&mut ledger, 1, &stream(OTHER_SENDER, RECEIVER), at_ms, refused);
            assert_eq!(ledger.finish().len(), expected_violations, "after {at_ms} ms");
        }
    }

    #[test]
    fn a_failed_batch_refunds_every_transition_that_waited_for_it() {
        // Two charges use up the burst, so a third succeeds only if their batch has failed.
        for (batch_fails, refused, expected_violations) in
            [(true, CHARGED, 0), (true, RATE_EXHAUSTED, 1), (false, RATE_EXHAUSTED, 0), (false, CHARGED, 1)]
        {
            let mut ledger = ledger(Some(LIMITS));
            let batch = BatchNumber(1);
            // Call 0 is admitted in this batch. Call 1 ends while the batch is in flight, so it waits for it
            // too.
            report_charge(&mut ledger, 0, &stream(SENDER, RECEIVER), 0, CHARGED);
            ledger.admitted(Admission { transition: 0, sequence: 5, digest_tag: 5, batch: 1 });
            ledger
                .commit_reported(RECEIVER, CommitEvent::BatchClosed { batch, records: &[], transitions: 1 });
            report_charge(&mut ledger, 1, &stream(SENDER, RECEIVER), 0, CHARGED);
            end_call(&mut ledger, 1, &stream(SENDER, RECEIVER));
            let batch_end = if batch_fails {
                CommitEvent::BatchFailed { batch, undone: 2, state_digest: [0; 32] }
            } else {
                CommitEvent::BatchDurable { batch }
            };
            ledger.commit_reported(RECEIVER, batch_end);
            report_charge(&mut ledger, 2, &stream(SENDER, RECEIVER), 0, refused);
            assert_eq!(ledger.finish().len(), expected_violations, "fails: {batch_fails}");
        }
    }

    #[test]
    fn an_unconfigured_quota_is_never_charged() {
        let mut without_quota = ledger(None);
        report_charge(&mut without_quota, 0, &stream(SENDER, RECEIVER), 0, CHARGED);
        assert_eq!(without_quota.finish().len(), 1);
    }

    #[test]
    fn a_restart_refills_the_buckets() {
        let mut restarted = ledger(Some(LIMITS));
        for boot in 0..2 {
            for number in 0..2 {
                report_charge(&mut restarted, number, &stream(SENDER, RECEIVER), 0, CHARGED);
                end_call(&mut restarted, number, &stream(SENDER, RECEIVER));
            }
            // The two charges have used up the burst. Opening the store again simulates a restart, after
            // which two more charges must succeed.
            let next_batch = BatchNumber(2 + boot);
            restarted.opened_empty_store(RECEIVER, next_batch);
        }
        assert_eq!(restarted.finish(), Vec::<String>::new());
    }
}
