//! Tests of `streams/origin-rate`.

use super::*;
use crate::Config;
use crate::invariants::fake::*;

/// With `records: 1`, the quota table has token buckets for only one stream per class.
const LIMITS: Quota =
    Quota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 1 };

fn ledger(quota: Option<Quota>) -> Ledger {
    Ledger::configured(OriginRate::ID, |config| config.quota = quota)
}

/// A transaction that is not mail arrives, is admitted and is dispatched.
fn dispatch(ledger: &mut Ledger, sequence: u64) {
    let transaction = transaction(SENDER, RECEIVER, sequence, DIGEST_TAG);
    ledger.arrived_and_judged(RECEIVER, &transaction, RETRANSMITTED, VerdictKind::Advance);
    ledger.dispatched(RECEIVER, &transaction);
}

#[test]
fn dispatches_may_not_exceed_the_burst_plus_the_refill() {
    // Two messages use up the burst, and the third is allowed one second later.
    for (wait_us, expected_violations) in [(990_000, 1), (1_000_000, 0)] {
        let mut ledger = ledger(Some(LIMITS));
        dispatch(&mut ledger, 1);
        dispatch(&mut ledger, 2);
        ledger.wait_us(wait_us);
        dispatch(&mut ledger, 3);
        assert_eq!(ledger.finish().len(), expected_violations, "after {wait_us} us");
    }
}

#[test]
fn mail_neither_uses_nor_extends_the_allowance() {
    for (direct_messages, expected_violations) in [(2, 0), (3, 1)] {
        let mut ledger = ledger(Some(LIMITS));
        for sequence in 0..9 {
            let mail = transaction(SENDER, RECEIVER, sequence, DIGEST_TAG);
            ledger.arrived_and_judged(RECEIVER, &mail, Passage::FROM_INBOX, VerdictKind::Advance);
            ledger.dispatched(RECEIVER, &mail);
        }
        (9..9 + direct_messages).for_each(|sequence| dispatch(&mut ledger, sequence));
        assert_eq!(ledger.finish().len(), expected_violations);
    }
}

#[test]
fn mail_neither_justifies_nor_meets_a_lack_of_message_tokens() {
    for (earlier, last) in [(Passage::FROM_INBOX, RETRANSMITTED), (RETRANSMITTED, Passage::FROM_INBOX)] {
        let mut ledger = ledger(Some(LIMITS));
        (0..9).for_each(|sequence| ledger.arrived(RECEIVER, &with_sequence(sequence), earlier));
        ledger.arrived(RECEIVER, &with_sequence(9), last);
        ledger.answered(RECEIVER, &with_sequence(9), last, Answer::Refused("message-rate-exhausted"));
        assert_eq!(ledger.finish().len(), 1);
    }
}

#[test]
fn traffic_for_another_node_justifies_no_refusal_of_traffic_for_this_one() {
    for (destination, expected_violations) in [(RECEIVER, 0), (OTHER_SENDER, 1)] {
        let mut ledger = ledger(Some(LIMITS));
        for sequence in [1, 2] {
            ledger.arrived(RECEIVER, &transaction(SENDER, destination, sequence, DIGEST_TAG), RETRANSMITTED);
        }
        let refused = transaction(SENDER, RECEIVER, 3, DIGEST_TAG);
        ledger.arrived(RECEIVER, &refused, RETRANSMITTED);
        ledger.answered(RECEIVER, &refused, RETRANSMITTED, Answer::Refused("message-rate-exhausted"));
        assert_eq!(ledger.finish().len(), expected_violations);
    }
}

#[test]
fn a_restart_resets_the_allowance_and_no_quota_means_no_limit() {
    let mut restarted = ledger(Some(LIMITS));
    let mut without_quota = ledger(None);
    // Each boot dispatches two messages, which is the whole burst.
    for sequences_of_boot in [[1, 2], [3, 4]] {
        for sequence in sequences_of_boot {
            dispatch(&mut restarted, sequence);
        }
        restarted.restarted(RECEIVER);
    }
    (0..9).for_each(|sequence| dispatch(&mut without_quota, sequence));
    assert_eq!((restarted.finish().len(), without_quota.finish().len()), (0, 0));
}

/// Each of `origins` sends `arrivals` messages, and the last message is refused for `reason`. Returns the
/// number of violations.
fn violations_after_refusal(
    quota: Option<Quota>,
    origins: &[u16],
    arrivals: u64,
    reason: &'static str,
) -> usize {
    let mut ledger = ledger(quota);
    let mut last = with_sequence(1);
    for origin in origins {
        for sequence in 0..arrivals {
            last = transaction(*origin, RECEIVER, sequence, DIGEST_TAG);
            ledger.arrived(RECEIVER, &last, RETRANSMITTED);
        }
    }
    ledger.answered(RECEIVER, &last, RETRANSMITTED, Answer::Refused(reason));
    ledger.finish().len()
}

#[test]
fn a_message_may_be_refused_only_after_the_burst() {
    let reason = "message-rate-exhausted";
    assert_eq!(violations_after_refusal(Some(LIMITS), &[SENDER], LIMITS.message_burst, reason), 1);
    assert_eq!(violations_after_refusal(Some(LIMITS), &[SENDER], LIMITS.message_burst + 1, reason), 0);
}

#[test]
fn only_a_second_origin_can_find_a_table_of_one_record_full() {
    let reason = "quota-table-capacity-exhausted";
    assert_eq!(violations_after_refusal(Some(LIMITS), &[SENDER], 3, reason), 1);
    assert_eq!(violations_after_refusal(Some(LIMITS), &[SENDER, OTHER_SENDER], 1, reason), 0);
}

#[test]
fn no_traffic_justifies_a_refusal_for_a_regressed_clock() {
    // The quota uses the monotonic clock, which never goes back.
    assert_eq!(violations_after_refusal(Some(LIMITS), &[SENDER], 9, "quota-clock-regressed"), 1);
}

#[test]
fn a_byte_refusal_is_not_judged_if_the_plan_has_no_message_sizes() {
    assert_eq!(violations_after_refusal(Some(LIMITS), &[SENDER], 1, "byte-rate-exhausted"), 0);
}

#[test]
fn without_a_quota_only_a_refusal_for_the_quota_is_a_violation() {
    assert_eq!(violations_after_refusal(None, &[SENDER], 9, "byte-rate-exhausted"), 1);
    assert_eq!(violations_after_refusal(None, &[SENDER], 9, "stream-capacity-exceeded"), 0);
}

#[test]
fn a_byte_refusal_within_the_burst_is_a_violation() {
    // The invariant reads only the message size from the plan, and `plan_of_a_burst` sets that to one
    // byte. Exactly `byte_burst` arrivals therefore fit, and only the next one may be refused.
    for (arrivals, expected_violations) in [(LIMITS.byte_burst, 1), (LIMITS.byte_burst + 1, 0)] {
        let mut one_byte_messages = plan_of_a_burst(SENDER, RECEIVER, 1);
        one_byte_messages.config.change(|config: &mut Config| config.quota = Some(LIMITS));
        let mut ledger = Ledger::checking(OriginRate::ID, one_byte_messages);
        for sequence in 1..=arrivals {
            ledger.arrived(RECEIVER, &transaction(SENDER, RECEIVER, sequence, DIGEST_TAG), RETRANSMITTED);
        }
        ledger.answered(
            RECEIVER,
            &transaction(SENDER, RECEIVER, arrivals, DIGEST_TAG),
            RETRANSMITTED,
            Answer::Refused("byte-rate-exhausted"),
        );
        assert_eq!(ledger.finish().len(), expected_violations, "{arrivals} arrivals");
    }
}
