//! Every sizing question in `questions/` gives the answer that its formula predicts. In JSON, metrics of time
//! are in nanoseconds.
//!
//! To stay quick, the expensive questions run only the values on either side of the expected answer.

use crate::common::{exit, groundhog, stderr, stdout, stdout_json};
use serde_json::Value;

const SECONDS_PER_DAY: f64 = 86_400.0;

/// A registry holds an id for its lifetime of 30 minutes, and through its last second.
const ID_HELD_S: f64 = 1_801.0;

/// The streams that all connection slots share, beyond the floor that each is guaranteed.
const POOL_STREAMS: f64 = 3_328.0;

/// The searches of `size LINE` with even arrivals, for which the formulas are exact.
#[track_caller]
fn run_size(line: &str) -> Vec<Value> {
    run_as_shipped(&format!("{line} --set traffic.arrivals=constant"))
}

/// The searches of `size LINE`, without their long runs.
#[track_caller]
fn run_as_shipped(line: &str) -> Vec<Value> {
    let output = groundhog(&Vec::from_iter(
        ["size", "--json", "--long-run=0"].into_iter().chain(line.split_whitespace()),
    ));
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{line}: {}{}", stdout(&output), stderr(&output));
    stdout_json(&output)["searches"].as_array().expect("searches").clone()
}

fn last_good(search: &Value) -> f64 {
    search["last_good"].as_f64().unwrap_or_else(|| panic!("no answer: {search}"))
}

/// A metric of each trial, in the order in which they ran.
fn trial_metrics(search: &Value, metric: &str) -> Vec<f64> {
    let trials = search["trials"].as_array().expect("trials");
    trials.iter().map(|trial| trial["metrics"][metric].as_f64().unwrap_or(f64::NAN)).collect()
}

/// Asserts that `actual` differs from `expected` by at most `tolerance_percent` percent.
#[track_caller]
fn assert_within(tolerance_percent: f64, actual: f64, expected: f64) {
    assert!(
        (actual - expected).abs() <= expected * tolerance_percent / 100.0,
        "{actual} is not within {tolerance_percent} % of {expected}"
    );
}

#[test]
#[ignore = "slow"]
fn a_registry_needs_its_rate_times_the_lifetime_plus_a_second() {
    // The question sends 50 messages a second.
    let full_size = &run_size("registry-entries --vary registry.max_entries=90050")[0];
    assert_eq!(trial_metrics(full_size, "held-ids"), [50.0 * ID_HELD_S]);
    let slow =
        &run_size("registry-entries --set traffic.rate_per_s=1 --vary registry.max_entries=1000..4000")[0];
    assert_eq!(slow["last_good"], 1_801);
}

#[test]
fn by_default_a_registry_is_sized_for_independent_senders() {
    // Even arrivals need exactly 3 * (3 + 1) ids, with which independent senders lose over a tenth.
    let load = "--set traffic.rate_per_s=3 --set registry.valid_for_s=3 --vary registry.max_entries=5..100";
    assert!((last_good(&run_size(&format!("registry-entries {load}"))[0]) - 12.0).abs() < f64::EPSILON);
    assert!(last_good(&run_as_shipped(&format!("registry-entries {load}"))[0]) > 20.0);
}

#[test]
fn ten_thousand_registry_entries_sustain_5_55_per_second() {
    let search = &run_size("registry-rate --vary traffic.rate_per_s=5.55,5.56 --seeds 1")[0];
    assert_within(0.1, last_good(search), 10_000.0 / ID_HELD_S);
}

#[test]
fn a_lane_admits_eight_messages_per_commit() {
    let commit_s = 0.0175;
    let search = &run_size("lane-rate --vary traffic.rate_per_s=440..480 --seeds 1 --confirm-seeds 0")[0];
    assert_within(2.0, last_good(search), 8.0 / commit_s);
}

#[test]
fn one_request_in_flight_is_admitted_once_per_commit_and_more_share_it() {
    let searches = run_size("admission-rate --vary traffic.in_flight=1,64 --by machines.flush_us=8750,17500");
    for (search, commit_s) in searches.iter().zip([0.00875, 0.0175]) {
        let goodput = trial_metrics(search, "goodput");
        assert_within(4.0, goodput[0], 1.0 / commit_s);
        assert_within(4.0, trial_metrics(search, "p99")[0], commit_s * 1e9);
        // A large batch takes several rounds of flushes, so the gain is less than 64.
        assert!(goodput[1] > 16.0 * goodput[0], "{goodput:?}");
    }
}

#[test]
#[ignore = "slow"]
fn serial_flushes_on_nfs_limit_a_guard_to_756_peers() {
    let searches = run_size("guard-peers --vary traffic.senders=730,790 --seeds 1");
    let serial_flushes = &searches[0];
    let shared_flushes = &searches[1];
    assert_eq!(serial_flushes["first_bad"], 790);
    // The overloaded trial shows the most that the disk sustains.
    let peer_rate_per_s = 0.25;
    assert_within(2.0, trial_metrics(serial_flushes, "goodput")[1] / peer_rate_per_s, 756.0);
    assert_eq!(shared_flushes["status"], "all-pass");
}

#[test]
fn receipt_waits_follow_erlang_b() {
    // There are 256 waits, and a send holds one for 2.91 s on average.
    const SATURATION_PER_S: f64 = 87.9;
    // The Erlang B recurrence gives the probability that all waits are in use.
    let blocking = |rate: f64| {
        let load = 256.0 * rate / SATURATION_PER_S;
        (1..=256).fold(1.0, |blocked, waits| load * blocked / (f64::from(waits) + load * blocked))
    };
    let search = &run_as_shipped("receipts-rate --vary traffic.rate_per_s=70,100,150 --seeds 1")[0];
    assert_eq!(search["last_good"], 70);
    assert_within(15.0, trial_metrics(search, "refused%")[1], 100.0 * blocking(100.0));
    assert_within(4.0, trial_metrics(search, "goodput")[2], SATURATION_PER_S);
}

#[test]
fn a_handler_is_limited_by_the_window_only_if_the_receipt_follows_it() {
    let window_ms = 10_000.0;
    let round_trip_ms = 200.0;
    // The first search sends the receipt after the handler, and the second before it.
    let searches = run_size("handler-time");
    assert_within(1.1, last_good(&searches[0]), window_ms - round_trip_ms);
    assert_eq!(searches[1]["status"], "all-pass");
}

#[test]
fn an_attacker_takes_its_floors_and_the_pool_and_leaves_honest_floors() {
    // Each honest connection needs 24 streams. The attacker has 8 slots, and then 64.
    let search = &run_size("honest-floor --vary config.slot_floor=23,24")[0];
    assert_eq!(search["last_good"], 24);
    assert_eq!(
        trial_metrics(search, "attackers.streams-opened"),
        [23.0, 24.0].map(|floor| floor * 8.0 + POOL_STREAMS)
    );
    let wide = "--set adversaries.party_slots=64 --set adversaries.flood_keys=90";
    let search = &run_size(&format!("honest-floor --vary config.slot_floor=32 {wide}"))[0];
    assert_eq!(trial_metrics(search, "attackers.streams-opened"), [32.0 * 64.0 + POOL_STREAMS]);
}

#[test]
fn the_pool_holds_everything_above_the_floors() {
    // Each of 3 attacker slots opens 100 streams, and each of 2 honest connections opens 48.
    let floor = 32;
    let search = &run_size("honest-pool --set adversaries.party_slots=3 --confirm-seeds 0")[0];
    assert_eq!(search["last_good"], 3 * (100 - floor) + 2 * (48 - floor));
}

#[test]
#[ignore = "slow"]
fn a_newcomer_has_its_floor_until_the_attacker_has_used_every_slot() {
    // There are 326 free slots with a floor of 32. Each attacker connection uses 4, as it reconnects 3 times.
    let search = &run_size("newcomer-floor --vary adversaries.party_slots=81,82 --seeds 1")[0];
    assert_eq!(search["last_good"], 326 / 4);
    assert_eq!(
        trial_metrics(search, "attackers.streams-opened"),
        [324.0, 326.0].map(|slots| 32.0 * slots + POOL_STREAMS)
    );
    // The table never exceeds its capacity.
    assert!(trial_metrics(search, "fullest-table").iter().all(|streams| *streams <= 16_384.0));
}

#[test]
fn newcomers_without_a_relay_deliver_their_traffic() {
    let options = "--set traffic.newcomers=1 --set traffic.rate_per_s=4 --show delivered";
    let search = &run_size(&format!("steady-streams --vary traffic.senders=2 {options}"))[0];
    // 4 messages a second for 10 s.
    assert_eq!(trial_metrics(search, "delivered"), [4.0 * 10.0]);
}

/// How long a lost mail stays in custody: 7 days and 606 s.
const CUSTODY_DAYS: f64 = 7.0 + 606.0 / SECONDS_PER_DAY;

#[test]
fn custody_needs_an_entry_for_each_mail_lost_in_seven_days() {
    let actual = Vec::from_iter(
        run_as_shipped(
            "custody-entries --by mail.lost_per_day=5,10 --vary config.custody_entries=35,36,70,71 --seeds 1",
        )
        .iter()
        .map(last_good),
    );
    assert_eq!(actual, [5.0, 10.0].map(|rate| (rate * CUSTODY_DAYS).ceil()));
}

#[test]
fn custody_stalls_from_9_13_lost_mails_a_day_after_64_of_them() {
    let search = &run_as_shipped("custody-loss-rate --vary mail.lost_per_day=9.13,9.14,16 --seeds 1")[0];
    assert_within(0.1, last_good(search), 64.0 / CUSTODY_DAYS);
    // The 64th mail fills custody, 63 intervals after the first.
    assert_within(1.0, trial_metrics(search, "custody-stalls.start")[2], 63.0 / 16.0 * SECONDS_PER_DAY * 1e9);
}

#[test]
fn a_lease_is_written_once_per_length_and_a_crash_skips_less_than_one() {
    // 1,000 messages are sent. The first search has no crash, and the second has 10.
    let lengths = [1.0_f64, 16.0, 256.0];
    let searches = run_size("lease-length --vary config.lease_length=1,16,256 --seeds 1");
    assert_eq!(trial_metrics(&searches[0], "leases.writes"), lengths.map(|length| (1_000.0 / length).ceil()));
    assert_eq!(trial_metrics(&searches[0], "leases.skipped"), [0.0; 3]);
    let skipped = trial_metrics(&searches[1], "leases.skipped");
    assert!(skipped[2] > skipped[1], "{skipped:?}");
    assert!(skipped.iter().zip(lengths).all(|(skipped, length)| *skipped < 10.0 * length), "{skipped:?}");
}

#[test]
fn a_quota_admits_its_burst_plus_its_rate_and_the_burst_absorbs_jitter() {
    // The sender has a rate of 8 a second, so one second of jitter needs a burst of 1 + 8.
    let burst =
        last_good(&run_size("sender-quota --set traffic.jitter_us=1000000 --seeds 1 --confirm-seeds 0")[0]);
    assert_within(12.0, burst, 1.0 + 8.0);
    // At a quota of 4 a second, the default burst of 32 and 120 s of quota are delivered.
    let overload = "--vary config.quota_messages_per_s=4,8 --set traffic.jitter_us=100000";
    let search = &run_size(&format!("sender-quota {overload} --seeds 1"))[0];
    assert_within(1.0, trial_metrics(search, "delivered")[0], 32.0 + 4.0 * 120.0);
}

#[test]
fn a_stream_takes_one_block_and_two_inodes() {
    let search = &run_size("stream-footprint --vary traffic.senders=10,40")[0];
    // The store's note takes one more of each.
    assert_eq!(trial_metrics(search, "footprint.blocks"), [11.0, 41.0]);
    assert_eq!(trial_metrics(search, "footprint.inodes"), [21.0, 81.0]);
    let bytes = trial_metrics(search, "footprint.bytes");
    assert_within(1.0, bytes[1], 4.0 * bytes[0]);
    // A full window holds 32 digests of 32 bytes.
    assert!((1_024.0..4_096.0).contains(&(bytes[0] / 10.0)), "{bytes:?}");
}

/// An answer may be up to `tolerance_percent` percent below the true limit, but never above it.
#[track_caller]
fn assert_safe(tolerance_percent: f64, actual: f64, limit: f64) {
    assert!(actual <= limit, "{actual} is above {limit}");
    assert_within(tolerance_percent, actual, limit);
}

#[test]
fn downtime_times_the_crash_rate_is_the_share_that_is_lost() {
    // The question allows 5 % of the messages to be lost.
    let crash_interval_us = 10e6;
    let search = &run_size("crash-downtime --vary crashes.down_us=470ms,510ms")[0];
    assert_safe(6.0, last_good(search), 0.05 * crash_interval_us);
}

#[test]
fn a_burst_adds_all_of_its_ids_to_those_of_the_steady_load() {
    let search = &run_size("registry-burst --vary registry.max_entries=1049,1050 --seeds 4")[0];
    // 50 ids a second are each held for 11 s, and the burst has 500.
    assert_eq!(search["last_good"], 50 * 11 + 500);
}

#[test]
fn a_guard_tolerates_its_maximum_skew_and_no_more() {
    let max_skew_ms = 300_000.0;
    assert_safe(1.0, last_good(&run_size("guard-skew")[0]), max_skew_ms);
}

#[test]
fn receipts_survive_a_partition_that_ends_before_their_last_attempt() {
    // The second attempt follows after 12 s, and each further one after 15 s.
    for (attempts, last_attempt_ms) in [(2, 12_000), (4, 42_000)] {
        let values = format!("{},{}", last_attempt_ms - 100, last_attempt_ms + 1_000);
        let options =
            format!("--set receipts.attempts={attempts} --vary network.lasts_ms={values} --seeds 3");
        assert_eq!(run_size(&format!("receipts-partition {options}"))[0]["last_good"], last_attempt_ms - 100);
    }
}

#[test]
fn every_send_during_a_partition_holds_a_wait() {
    assert_eq!(
        run_size("receipts-waits --vary receipts.waits=400,401 --seeds 1")[0]["last_good"],
        50 * 8 + 1
    );
}

#[test]
fn every_mail_that_a_stalled_application_has_not_taken_holds_an_entry() {
    let search = &run_as_shipped("custody-backlog --vary config.custody_entries=63,64 --seeds 1")[0];
    // The inbox keeps only 64 of the 4 x 30 mails.
    assert_eq!(search["last_good"], 64);
    assert_eq!(trial_metrics(search, "losses"), [56.0; 2]);
}

#[test]
fn a_carrier_needs_room_for_all_mail_of_a_long_absence() {
    let search = &run_as_shipped("mail-absence --set mail.bytes=16 --vary mail.carrier_bytes=34559,34560")[0];
    assert_eq!(search["last_good"], 48 * (16 + 704));
    // The longer run changes nothing about the absence.
    assert!(search["notes"][0].as_str().is_some_and(|note| note.contains("time.chaos_ms")), "{search}");
    assert!(!search["warnings"].to_string().contains("adjusted"), "{search}");
}

#[test]
fn an_absence_may_not_outlast_the_lifetime_of_mail() {
    let search = &run_as_shipped("mail-absence --set mail.lifetime_ms=3d --vary mail.away_ms=71h,73h")[0];
    assert_eq!(search["last_good"], 71 * 3_600_000);
}

#[test]
fn an_absence_meets_the_most_lost_mail_and_does_not_lose_its_own() {
    let absences = "--set mail.origins=4 --set mail.mails=10 --set mail.take_after_us=20s --set mail.away_ms=10m \
                    --set mail.absences=1";
    let question = "custody-entries --by mail.lost_per_day=3 --vary config.custody_entries=59,62 --seeds 1";
    // Three lost mails a day hold 22 entries, and an absence needs 40 more.
    assert_eq!(run_as_shipped(&format!("{question} {absences}"))[0]["last_good"], 62);
}

#[test]
fn a_disk_stall_delays_the_messages_that_arrive_during_it() {
    // With one stall per 20 s, a p99 below 100 ms allows a stall of 100 ms + 1 % of 20 s = 300 ms.
    assert_eq!(run_size("disk-stall --vary disks.lasts_ms=270,320 --seeds 4")[0]["last_good"], 270);
}

#[test]
fn recovery_opens_and_reads_the_record_of_every_stream() {
    let search = &run_size("recovery-time --vary traffic.senders=20,60")[0];
    assert_eq!(trial_metrics(search, "footprint.records"), [20.0, 60.0]);
    let recovery_ns = trial_metrics(search, "recovery");
    // Each of the 40 additional records takes 2 ms.
    assert_within(5.0, recovery_ns[1] - recovery_ns[0], 40.0 * 2e6);
}
