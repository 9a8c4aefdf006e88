//! Every shipped question, checked against its closed form.
//!
//! To stay quick, the expensive questions run only the values on either side of the expected answer.

use crate::common::{err, groundhog, json, out};
use serde_json::Value;

/// The searches of `size LINE`.
#[track_caller]
fn size(line: &str) -> Vec<Value> {
    let output = groundhog(&Vec::from_iter(["size", "--json"].into_iter().chain(line.split_whitespace())));
    assert_eq!(output.status.code(), Some(0), "{line}: {}{}", out(&output), err(&output));
    json(&output)["searches"].as_array().expect("searches").clone()
}

fn last_good(search: &Value) -> f64 {
    search["last_good"].as_f64().unwrap_or_else(|| panic!("no answer: {search}"))
}

/// A metric of each trial, in the order in which they ran.
fn measured(search: &Value, metric: &str) -> Vec<f64> {
    let trials = search["trials"].as_array().expect("trials");
    trials.iter().map(|trial| trial["metrics"][metric].as_f64().unwrap_or(f64::NAN)).collect()
}

#[track_caller]
fn assert_within(percent: f64, found: f64, expected: f64) {
    assert!(
        (found - expected).abs() <= expected * percent / 100.0,
        "{found} is not within {percent} % of {expected}"
    );
}

#[test]
fn a_registry_needs_its_rate_times_the_lifetime_plus_a_second() {
    let full_size = &size("registry-entries --vary registry.max_entries=90050")[0];
    assert_eq!(measured(full_size, "held-ids"), [50.0 * 1_801.0]);
    let slow = &size("registry-entries --set traffic.rate_per_s=1 --vary registry.max_entries=1000..4000")[0];
    assert_eq!(slow["last_good"], 1_801);
}

#[test]
fn ten_thousand_registry_entries_sustain_5_55_per_second() {
    let search = &size("registry-rate --vary traffic.rate_per_s=5.55,5.56 --seeds 1")[0];
    assert_within(0.1, last_good(search), 10_000.0 / 1_801.0);
}

#[test]
fn a_lane_admits_eight_messages_per_commit() {
    assert_within(2.0, last_good(&size("lane-rate --seeds 1 --confirm-seeds 0")[0]), 8.0 / 0.0175);
}

#[test]
fn one_request_in_flight_is_admitted_once_per_commit_and_more_share_it() {
    let searches = size("admission-rate --vary traffic.in_flight=1,64 --by machines.flush_us=8750,17500");
    for (search, commit_s) in searches.iter().zip([0.00875, 0.0175]) {
        let goodput = measured(search, "goodput");
        assert_within(4.0, goodput[0], 1.0 / commit_s);
        assert_within(4.0, measured(search, "p99")[0], commit_s * 1e9);
        // A large batch takes several rounds of flushes, so the gain is less than 64.
        assert!(goodput[1] > 16.0 * goodput[0], "{goodput:?}");
    }
}

#[test]
fn serial_flushes_on_nfs_limit_a_guard_to_756_peers() {
    let searches = size("guard-peers --vary traffic.senders=730,790 --seeds 1");
    assert_eq!(searches[0]["first_bad"], 790);
    assert_within(2.0, measured(&searches[0], "goodput")[1] / 0.25, 756.0);
    assert_eq!(searches[1]["status"], "all-pass");
}

#[test]
fn receipt_waits_follow_erlang_b() {
    const SATURATION_PER_S: f64 = 87.9;
    let blocking = |rate: f64| {
        let load = 256.0 * rate / SATURATION_PER_S;
        (1..=256).fold(1.0, |blocked, waits| load * blocked / (f64::from(waits) + load * blocked))
    };
    let search = &size("receipts-rate --vary traffic.rate_per_s=70,100,150 --seeds 1")[0];
    assert_eq!(search["last_good"], 70);
    assert_within(15.0, measured(search, "refused%")[1], 100.0 * blocking(100.0));
    assert_within(4.0, measured(search, "goodput")[2], SATURATION_PER_S);
}

#[test]
fn a_handler_is_limited_by_the_window_only_if_the_receipt_follows_it() {
    let searches = size("handler-time");
    assert_within(1.1, last_good(&searches[0]), 10_000.0 - 200.0);
    assert_eq!(searches[1]["status"], "all-pass");
}

#[test]
fn an_attacker_takes_its_floors_and_the_pool_and_leaves_honest_floors() {
    let search = &size("honest-floor --vary config.slot_floor=23,24")[0];
    assert_eq!(search["last_good"], 24);
    assert_eq!(measured(search, "attackers.streams-opened"), [23.0, 24.0].map(|floor| floor * 8.0 + 3_328.0));
    let wide = "--set adversaries.party_slots=64 --set adversaries.flood_keys=90";
    let search = &size(&format!("honest-floor --vary config.slot_floor=32 {wide}"))[0];
    assert_eq!(measured(search, "attackers.streams-opened"), [32.0 * 64.0 + 3_328.0]);
}

#[test]
fn the_pool_holds_everything_above_the_floors() {
    assert_eq!(
        size("honest-pool --set adversaries.party_slots=3 --confirm-seeds 0")[0]["last_good"],
        68 * 3 + 32
    );
}

#[test]
fn a_newcomer_has_its_floor_until_the_attacker_has_used_every_slot() {
    let search = &size("newcomer-floor --vary adversaries.party_slots=81,82 --seeds 1")[0];
    assert_eq!(search["last_good"], 326 / 4);
    assert_eq!(
        measured(search, "attackers.streams-opened"),
        [324.0, 326.0].map(|slots| 32.0 * slots + 3_328.0)
    );
    assert!(measured(search, "fullest-table").iter().all(|streams| *streams <= 16_384.0));
}

#[test]
fn newcomers_without_a_relay_deliver_their_traffic() {
    let options = "--set traffic.newcomers=1 --set traffic.rate_per_s=4 --show delivered";
    let search = &size(&format!("steady-streams --vary traffic.senders=2 {options}"))[0];
    assert_eq!(measured(search, "delivered"), [4.0 * 10.0]);
}

/// How long a lost mail stays in custody.
const CUSTODY_DAYS: f64 = 7.0 + 606.0 / 86_400.0;

#[test]
fn custody_needs_an_entry_for_each_mail_lost_in_seven_days() {
    let found = Vec::from_iter(
        size("custody-entries --by mail.lost_per_day=5,10 --seeds 1 --confirm-seeds 0").iter().map(last_good),
    );
    assert_eq!(found, [5.0, 10.0].map(|rate| (rate * CUSTODY_DAYS).ceil()));
}

#[test]
fn custody_stalls_from_9_13_lost_mails_a_day_after_64_of_them() {
    let search = &size("custody-loss-rate --vary mail.lost_per_day=9.13,9.14,16 --seeds 1")[0];
    assert_within(0.1, last_good(search), 64.0 / CUSTODY_DAYS);
    assert_within(1.0, measured(search, "custody-stalls.start")[2], 64.0 / 16.0 * 86_400e9);
}

#[test]
fn a_lease_is_written_once_per_length_and_a_crash_skips_less_than_one() {
    let lengths = [1.0_f64, 16.0, 256.0];
    let searches = size("lease-length --vary config.lease_length=1,16,256");
    assert_eq!(measured(&searches[0], "leases.writes"), lengths.map(|length| (1_000.0 / length).ceil()));
    assert_eq!(measured(&searches[0], "leases.skipped"), [0.0; 3]);
    let skipped = measured(&searches[1], "leases.skipped");
    assert!(skipped[2] > skipped[1], "{skipped:?}");
    assert!(skipped.iter().zip(lengths).all(|(skipped, length)| *skipped < 10.0 * length), "{skipped:?}");
}

#[test]
fn a_quota_admits_its_burst_plus_its_rate_and_the_burst_absorbs_jitter() {
    let burst =
        last_good(&size("sender-quota --set traffic.jitter_us=1000000 --seeds 1 --confirm-seeds 0")[0]);
    assert_within(12.0, burst, 1.0 + 8.0);
    let overload = "--vary config.quota_messages_per_s=4,8 --set traffic.jitter_us=100000";
    let search = &size(&format!("sender-quota {overload} --seeds 1"))[0];
    assert_within(1.0, measured(search, "delivered")[0], 32.0 + 4.0 * 120.0);
}

#[test]
fn a_stream_takes_one_block_and_two_inodes() {
    let search = &size("stream-footprint --vary traffic.senders=10,40")[0];
    assert_eq!(measured(search, "footprint.blocks"), [10.0, 40.0]);
    assert_eq!(measured(search, "footprint.inodes"), [20.0, 80.0]);
    let bytes = measured(search, "footprint.bytes");
    assert_within(1.0, bytes[1], 4.0 * bytes[0]);
    // A full window holds 32 digests of 32 bytes.
    assert!((1_024.0..4_096.0).contains(&(bytes[0] / 10.0)), "{bytes:?}");
}

/// An answer may be up to `percent` below the true limit, but never above it.
#[track_caller]
fn assert_safe(percent: f64, found: f64, limit: f64) {
    assert!(found <= limit, "{found} is above {limit}");
    assert_within(percent, found, limit);
}

#[test]
fn downtime_times_the_crash_rate_is_the_share_that_is_lost() {
    assert_safe(
        6.0,
        last_good(&size("crash-downtime --vary crashes.down_us=400ms..600ms --precision 3")[0]),
        0.05 * 10e6,
    );
}

#[test]
fn a_burst_adds_all_of_its_ids_to_those_of_the_steady_load() {
    let search = &size("registry-burst --vary registry.max_entries=1049,1050 --seeds 4")[0];
    assert_eq!(search["last_good"], 50 * 11 + 500);
}

#[test]
fn a_guard_tolerates_its_maximum_skew_and_no_more() {
    assert_safe(1.0, last_good(&size("guard-skew")[0]), 300_000.0);
}

#[test]
fn receipts_survive_a_partition_that_ends_before_their_last_attempt() {
    for (attempts, last_attempt_ms) in [(2, 12_000), (4, 42_000)] {
        let values = format!("{},{}", last_attempt_ms - 100, last_attempt_ms + 1_000);
        let options =
            format!("--set receipts.attempts={attempts} --vary network.lasts_ms={values} --seeds 3");
        assert_eq!(size(&format!("receipts-partition {options}"))[0]["last_good"], last_attempt_ms - 100);
    }
}

#[test]
fn a_disk_stall_delays_the_messages_that_arrive_during_it() {
    assert_eq!(size("disk-stall --vary disks.lasts_ms=270,320 --seeds 4")[0]["last_good"], 270);
}

#[test]
fn recovery_opens_and_reads_the_record_of_every_stream() {
    let search = &size("recovery-time --vary traffic.senders=20,60")[0];
    assert_eq!(measured(search, "footprint.records"), [20.0, 60.0]);
    let recovery_ns = measured(search, "recovery");
    assert_within(5.0, recovery_ns[1] - recovery_ns[0], 40.0 * 2e6);
}
