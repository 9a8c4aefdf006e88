//! Legal but extreme settings under which the unmodified engines must pass, and how such settings are
//! reported.
//!
//! Most tests guard against a false alarm of an invariant. Each pins a scenario, a seed and settings that
//! reach a rare situation, and its name states the legitimate behaviour that the invariants must allow there.
//! Many values come from `groundhog random-settings`, and have no meaning beyond reproducing that run.

use crate::common::{groundhog_in, stdout_json};

/// Asserts that a run passes, and returns its summary. `settings` are separated by spaces.
fn assert_passes(scenario: &str, seed: &str, settings: &str) -> serde_json::Value {
    assert_verdict("PASSED", scenario, seed, settings)
}

/// Asserts the verdict of one run, and returns its summary.
fn assert_verdict(verdict: &str, scenario: &str, seed: &str, settings: &str) -> serde_json::Value {
    let mut arguments = vec!["run", scenario, "--seed", seed, "--no-shrink", "--json"];
    // Cut long faults short instead of lengthening the run, because the pinned seeds depend on that.
    arguments.extend(["--set", "time.fit_faults=0"]);
    arguments.extend(settings.split(' ').flat_map(|setting| ["--set", setting]));
    let summary = stdout_json(&groundhog_in(tempfile::tempdir().unwrap().path(), &arguments));
    assert_eq!(summary["verdict"], verdict, "{}", summary["failures"]);
    summary
}

#[test]
fn a_replay_after_a_frozen_clock_is_a_named_deviation() {
    let settings = "guard.clock_tolerance_ms=3600000 clocks.freezes=6 clocks.lasts_ms=1500000 \
        load.replay_after_ms=0 stores.bit_rot=4 load.messages=10 load.replays=600 \
        stores.lasts_ms=400000";
    let summary = assert_passes("corrupt-row", "1", settings);
    assert_eq!(summary["deviations"][0]["deviation"], "acted-again-after-clock-step");
}

#[test]
fn a_restored_disk_may_make_a_peer_wait_again() {
    let settings = "guard.asks_for_counter=1 stores.put_backs=4 stores.put_back_ms=1800000 \
        deviations.acted-again-after-rollback=1000 load.messages=10 load.every_us=90000000 \
        load.replays=0";
    assert_passes("upgrade-order", "1", settings);
}

#[test]
fn a_wait_starts_when_its_record_is_written() {
    let settings = "guard.asks_for_counter=1 disks.no_space=10 disks.lasts_ms=400000 load.messages=10 \
        load.every_us=90000000 load.replays=0";
    assert_passes("upgrade-order", "3", settings);
}

#[test]
fn a_refusal_that_a_stuck_disk_delays_is_not_a_longer_wait() {
    let settings = "guard.asks_for_counter=1 disks.stuck=10 disks.lasts_ms=900000 load.messages=10 \
        load.every_us=90000000 load.replays=0";
    assert_passes("upgrade-order", "2", settings);
}

#[test]
fn an_acceptance_may_share_its_batch_with_a_migration() {
    let settings = "guard.asks_for_counter=1 disks.stuck=10 disks.lasts_ms=900000 load.messages=10 \
        load.every_us=90000000 load.replays=0";
    assert_passes("upgrade-order", "4", settings);
}

#[test]
fn a_round_trip_longer_than_the_receipt_window_explains_retries() {
    let settings = "links.latency_us=36438632 links.jitter_us=16067773 links.loss_per_mille=0 \
        links.ordered_per_mille=1000";
    assert_passes("wait-table-full", "0", settings);
}

#[test]
fn a_message_may_become_stale_while_the_processor_is_busy() {
    let settings = "traffic.warmup_ms=0 traffic.duration_ms=100 traffic.rate_per_s=25000 machines.cores=1 \
        machines.verification_ns=1000000 guard.max_age_ms=1500";
    assert_passes("steady-guard", "0", settings);
}

#[test]
fn mail_in_custody_is_redelivered_after_the_store_was_removed() {
    let settings = "nodes=5 crypto=keyed-hash disks.failed_flushes=0 disks.write_backs=2 \
        store.unlisted=256 store.roots_removed=256 crashes.power_per_mille=299 \
        crashes.down_us=1352576218 disks.no_space=0 disks.lost_markers=162";
    assert_passes("mail-flood", "2081200001789", settings);
}

#[test]
fn lower_numbers_can_rotate_the_filter_past_an_overtaken_message() {
    let settings = "nodes=2 crypto=keyed-hash disks.slow=256 disks.lost_markers=0 disks.no_space=0 \
        disks.lasts_ms=604800000 links.loss_per_mille=5 links.duplicate_per_mille=807 \
        guard.max_peers=455678 guard.clock_tolerance_ms=2162 guard.max_peer_age_ms=25337759 \
        guard.max_skew_ms=4800000 links.latency_us=60000000 links.ordered_per_mille=4 \
        links.jitter_us=0 links.chords=260179 \
        deviations.taken-for-copy=10000";
    assert_passes("filter-rotation", "2081200004303", settings);
}

#[test]
fn a_new_burst_after_an_overload_has_ended_is_not_a_retry_storm() {
    let settings = "nodes=4 load.every_us=3 load.after_quiesce_bursts=30 stores.lying_flushes=16 \
        network.one_way_per_mille=337 receipts.openings_per_mille=4 receipts.deferred_capacity=1000000";
    assert_passes("retry-storm", "2081200006796", settings);
}

#[test]
fn messages_behind_many_copies_on_a_slow_link_are_not_stuck() {
    let settings = "nodes=6 crypto=keyed-hash registry.connections=64 registry.tries=11 time.chaos_ms=5122 \
        time.settle_ms=100 links.spokes=1 links.bandwidth_bytes_per_s=2 registry.valid_for_s=1800";
    assert_passes("same-id-everywhere", "2081200009589", settings);
}

#[test]
fn messages_behind_many_copies_on_a_slow_processor_are_not_stuck() {
    let settings = "nodes=2 load.bursts=1 load.messages=8 load.every_us=0 load.replays=0 \
        registry.connections=64 machines.admission_ns=1s";
    assert_passes("handler-rejects", "1", settings);
}

#[test]
fn messages_behind_many_retries_of_lost_messages_are_not_stuck() {
    let settings =
        "nodes=3 crypto=keyed-hash load.arrivals=poisson load.after_quiesce_bursts=4 traffic.in_flight=4";
    assert_passes("slow-handler", "2000000634", settings);
}

#[test]
fn a_send_that_waits_for_a_slow_processor_has_not_begun() {
    assert_passes("receipts-limits", "2", "nodes=2 load.bursts=4 machines.admission_ns=1s");
}

#[test]
fn retries_of_messages_that_wait_for_a_slow_processor_are_justified() {
    assert_passes("retry-storm", "1", "machines.admission_ns=1s");
}

#[test]
fn messages_behind_one_large_batch_on_a_slow_disk_are_not_stuck() {
    let settings = "nodes=6 crypto=keyed-hash machines.metadata_us=411575 handlers.lasts_ms=14277 \
        handlers.stalls=2 mail.lifetime_ms=66734750 mail.floods=186 time.settle_ms=20763";
    assert_passes("reference-misses", "2081200001593", settings);
}

#[test]
fn a_false_positive_can_be_released_before_the_message_that_overtook_it() {
    let settings = "nodes=2 crypto=keyed-hash clocks.drifts_ppm=-146439 clocks.corrected_after_us=604800000000 \
        network.loss_per_mille=566 network.losses=256 network.stalled_channels=0 crashes.in_commit=256 \
        crashes.in_open_per_mille=1 disks.misdirected=16 disks.read_only=16 deviations.taken-for-copy=11";
    // One of the 11 tolerated deviations is that false positive. The other ten are lost messages that are
    // replayed after the filter has rotated past them.
    assert_passes("filter-rotation", "2081200000632", settings);
}

#[test]
fn a_chunked_lookup_is_forwarded_by_its_first_hop() {
    let settings = "nodes=8 crypto=keyed-hash adversaries.flood_waves=1 adversaries.flood_again_per_mille=4 \
        adversaries.flood_stamp_ms=2 peers.peer_reassembly_bytes=1000000000 \
        peers.namespace_every_us=0 peers.chunk_bytes=1051 config.store_budget_bytes=99371488 \
        config.slots=1 config.inbox_share=1924";
    assert_passes("ring-churn", "7700000000616", settings);
}

#[test]
fn an_attacker_can_have_a_new_counter_judged_by_the_old_one() {
    let settings = "nodes=6 crypto=keyed-hash load.altered_per_mille=12 load.every_us=0 load.bytes=2048 \
        clocks.corrected_after_us=250086101964 links.latency_us=14756 links.chords=0 \
        links.duplicate_per_mille=12";
    assert_passes("upgrade-order", "7700000001527", settings);
}

#[test]
fn an_admission_from_before_a_store_removal_can_be_answered_after_its_replay() {
    let settings = "nodes=6 crypto=keyed-hash disks.failed_directory_flushes=256 disks.failed_flushes=0 \
        disks.lost_markers=256 crashes.at_operation=256 store.shared_snapshots=0 \
        store.roots_removed=256";
    assert_passes("lane-interleaving", "7700000008341", settings);
}

#[test]
fn a_power_failure_can_take_a_store_that_was_never_opened() {
    let settings = "nodes=2 crypto=keyed-hash adversaries.parties=6 adversaries.rotations=256 \
        machines.flush_p99_us=11587 machines.garbage_appends=1 \
        machines.flush_directory_p50_us=7342725 machines.metadata_us=21 peers.namespace_messages=3 \
        peers.hostile_every_us=5501";
    // The disk is so slow that no message arrives.
    assert_verdict("NOTHING CHECKED", "malformed-records", "7700000011061", settings);
}

#[test]
fn damaged_records_can_crowd_out_a_slot_floor() {
    let settings = "nodes=10 crypto=keyed-hash mail.lifetime_ms=0 mail.stalls=0 store.unreadable=256 \
        traffic.newcomers=0 traffic.sender_rate_per_s=0.008566 traffic.arrivals=poisson \
        disks.misdirected=256 disks.failed_flushes=13";
    assert_passes("connection-rotation", "7700000006717", settings);
}

#[test]
fn a_node_with_a_damaged_boot_counter_refuses_to_start() {
    let settings = "nodes=3 crypto=keyed-hash time.chaos_ms=1000 time.settle_ms=1500 crashes.at_time=4 \
        crashes.power_per_mille=1000 crashes.down_us=20000 disks.misdirected=8 disks.write_backs=8";
    let summary = assert_passes("link-generations", "0", settings);
    let refusals = &summary["figures"]["refusals"]["counts"];
    assert!(refusals["disk"].as_u64() > Some(0), "{refusals}");
}

#[test]
fn a_message_fails_with_a_batch_that_ran_out_of_space_before_it_was_sent() {
    let settings = "nodes=2 crypto=keyed-hash disks.stuck=4 disks.failed_directory_flushes=4 \
        disks.arrivals=poisson guard.store=import";
    assert_passes("journal-full-disk", "7320001987", settings);
}

#[test]
fn a_lowered_budget_also_ends_for_a_second_runtime() {
    let settings = "nodes=4 crypto=keyed-hash store.budgets_lowered=2 store.records_swapped=2";
    assert_passes("two-allocators", "7700000024045", settings);
}

#[test]
#[ignore = "exhaustive: coverage targets need 200 seeds"]
fn exhaustive_a_point_that_swarm_testing_makes_rarer_has_its_own_target() {
    let arguments = ["run", "custody-stall-reset", "--seeds", "200", "--swarm", "--json"];
    let summary = stdout_json(&groundhog_in(tempfile::tempdir().unwrap().path(), &arguments));
    assert_eq!(summary["verdict"], "PASSED", "{}", summary["failures"]);
}

#[test]
fn the_list_of_coverage_points_gives_their_swarm_targets() {
    let list =
        stdout_json(&groundhog_in(tempfile::tempdir().unwrap().path(), &["list", "coverage", "--json"]));
    // The runs per 1,000 seeds that must reach a point, without and with swarm testing.
    let targets = |name: &str| {
        let point = list["coverage"].as_array().unwrap().iter().find(|point| point["name"] == name).unwrap();
        (point["due_in_1000_seeds"].as_u64(), point["due_in_1000_swarm_seeds"].as_u64())
    };
    assert_eq!(targets("store/scan-failed"), (Some(300), Some(150)));
    assert_eq!(targets("store/budget-lowered"), (Some(240), Some(240)));
}

#[test]
fn no_two_lines_of_a_verbose_summary_share_a_label() {
    let output =
        groundhog_in(tempfile::tempdir().unwrap().path(), &["run", "corrupt-row", "--seed", "0", "-v"]);
    let text = String::from_utf8(output.stdout).unwrap();
    for label in ["refused", "refused packets", "crashes"] {
        let prefix = format!("  {label:<16}");
        assert_eq!(text.lines().filter(|line| line.starts_with(&prefix)).count(), 1, "{label}: {text}");
    }
}

#[test]
fn a_sector_may_become_readable_between_a_boot_and_its_read() {
    let settings = "nodes=7 crypto=keyed-hash store.stores_removed=195 store.unreadable=256 \
        store.records_swapped=1 store.roots_removed=256 network.one_way_per_mille=250 \
        network.narrow=0 time.chaos_ms=11 time.settle_ms=18815";
    assert_passes("retirement", "8800000012616", settings);
}

#[test]
fn a_wait_may_end_between_two_verdicts_of_one_batch() {
    let settings = "nodes=4 crypto=keyed-hash links.duplicate_per_mille=27 \
        machines.flush_directory_p50_us=10000000 machines.create_us=4 stores.put_back_ms=18992950 \
        stores.lying_flushes=2 stores.bit_rot=4";
    assert_passes("upgrade-order", "8800000024068", settings);
}

#[test]
fn a_failed_read_of_the_lease_does_not_silence_a_guard() {
    let settings = "nodes=3 crypto=keyed-hash disks.read_only=16 disks.no_space=8 disks.failing_batches=16 \
        disks.misdirected=0 disks.failed_directory_flushes=160 \
        disks.power_after_failure_per_mille=108 disks.stuck=256";
    let summary = assert_passes("lossy-flush", "8800000033578", settings);
    let deviations = summary["deviations"].as_array().unwrap();
    assert!(deviations.iter().all(|used| used["deviation"] != "silent-after-failed-read"), "{deviations:?}");
}

#[test]
fn a_power_failure_may_take_the_unflushed_marker_of_a_removed_record() {
    let settings = "nodes=3 crypto=keyed-hash store.stopped_us=52503 store.records_removed=256 \
        store.markers_removed=48 store.budgets_lowered=256 store.without_charge=256 \
        mail.lifetime_ms=0 mail.stalls=256 mail.absences=256 mail.dies_per_mille=145 \
        mail.refusing_per_mille=549";
    assert_passes("crash-mid-batch", "8800000042208", settings);
}

#[test]
fn a_redelivery_does_not_make_a_marker_durable() {
    let settings = "nodes=4 crypto=keyed-hash disks.slow_factor=3 crashes.power_per_mille=1000 \
        crashes.in_commit=256 crashes.in_open_per_mille=3 links.hubs=2 links.chords=3 \
        peers.namespace_every_us=405 peers.hostile_messages=46 peers.namespace_relayed_per_mille=11 \
        peers.hostile_every_us=21044";
    assert_passes("tight-custody", "8800000051952", settings);
}

#[test]
fn a_paused_machine_delays_the_restore_of_a_backup() {
    let settings = "nodes=4 crypto=keyed-hash crashes.in_commit=256 crashes.in_open_per_mille=3 \
        crashes.at_operation=1 clocks.pauses=40 adversaries.readdressed_per_mille=10 \
        adversaries.parties=0 adversaries.signals=0 adversaries.put_backs=53 \
        adversaries.flood_keys=0";
    assert_passes("bad-records", "8900000002991", settings);
}

#[test]
fn a_false_positive_refuses_every_queued_duplicate() {
    let settings = "nodes=3 crypto=keyed-hash links.hubs=2 links.ordered_per_mille=1 \
        links.duplicate_per_mille=1000 links.jitter_us=59 links.chords=1 load.every_us=0 \
        load.returned_per_mille=1000 disks.misdirected=16 disks.stuck=1 disks.slow_factor=5";
    assert_passes("filter-rotation", "8800000060011", settings);
}

#[test]
fn a_batch_that_met_a_disk_error_may_fail_after_the_faults_end() {
    let settings = "nodes=4 crypto=keyed-hash scenes.stalled_channels=16 scenes.stalled_classes=0 \
        machines.hash_kib_ns=9667 machines.queue_depth=1024 machines.signature_ns=34428 \
        machines.flush_p99_us=10000000 mail.lost_for_days=14 time.settle_ms=100";
    assert_passes("tight-tables", "8800000061095", settings);
}

#[test]
fn an_injected_snapshot_does_not_overfill_a_store() {
    let settings = "nodes=7 crypto=keyed-hash config.store_budget_bytes=1024 config.slots=38 \
        config.delegation_lifetime_ms=1001871229 crashes.at_time=0 crashes.at_poll=1 \
        links.channels=4 links.loss_per_mille=3";
    assert_passes("hard-cutover", "9000000005691", settings);
}

#[test]
fn a_program_reports_its_own_keys_that_have_no_effect() {
    // `key` has no effect with the `disabling` setting, so the summary must list it as adjusted only then.
    for (scenario, disabling, enabling, key) in [
        ("slow-handler", "receipts.handlers=1", "receipts.handlers=0", "receipts.hanging_per_mille"),
        (
            "same-id-everywhere",
            "registry.rejected_per_mille=0",
            "registry.rejected_per_mille=9",
            "registry.panics_per_mille",
        ),
        ("same-id-everywhere", "registry.tries=1", "registry.tries=2", "registry.again_ms"),
        ("short-leases", "guard.copies=1", "guard.copies=2", "guard.again_ms"),
        ("short-leases", "load.replays=0", "load.replays=1", "guard.tampered_every"),
    ] {
        let is_reported = |setting: &str| {
            let summary = assert_passes(scenario, "0", &format!("{setting} {key}=7"));
            summary["adjusted"].to_string().contains(key)
        };
        assert_eq!((is_reported(disabling), is_reported(enabling)), (true, false), "{key}");
    }
}

#[test]
fn the_advised_ceiling_is_enough_for_the_whole_run() {
    let folder = tempfile::tempdir().unwrap();
    // A crash empties the registry, so the run fails and advises a ceiling for that tolerated deviation.
    let output = groundhog_in(folder.path(), &["run", "handler-rejects", "--set", "crashes.at_time=1"]);
    let text = String::from_utf8(output.stdout).unwrap();
    let advice = text.lines().find_map(|line| line.strip_prefix("  to accept")).expect(&text).trim();
    assert_passes("handler-rejects", "0", &format!("crashes.at_time=1 {advice}"));
}

#[test]
fn a_snapshot_is_not_injected_into_a_directory_that_is_not_durable() {
    let settings = "nodes=4 crypto=keyed-hash disks.failed_directory_flushes=256 disks.read_only=0 \
        disks.no_space=5 config.delegation_lifetime_ms=8769941151 config.quota_messages_per_s=0 \
        config.slot_pool=47 config.quota_message_burst=15 time.chaos_ms=1 time.settle_ms=23761";
    assert_passes("hard-cutover", "9100000003337", settings);
}

#[test]
fn relays_split_long_lookups_and_their_destination_reassembles_them() {
    let settings = "time.chaos_ms=300000 ring.searches_per_mille=1000 ring.hop_budget=64 ring.leaves=0 \
        crashes.at_time=0 network.partitions=0 load.bursts=20 load.after_quiesce_bursts=10 load.bytes=3000 \
        peers.chunk_bytes=1024";
    assert_passes("ring-churn", "1", settings);
}

#[test]
fn a_batch_writes_only_as_many_files_at_once_as_the_machine_allows() {
    assert_passes("unflushed-markers", "0", "nodes=4 machines.concurrent_files=1");
}

#[test]
fn the_processor_time_of_disk_operations_may_delay_a_message_until_it_is_stale() {
    let settings = "nodes=2 crypto=keyed-hash machines.flush_cpu_ns=1000000000 machines.metadata_us=6781 \
        machines.create_us=8 stores.lasts_ms=5196 time.fit_faults=0 load.replays=20";
    assert_passes("store-reopens", "960008095", settings);
}

#[test]
fn a_legacy_sender_may_collide_with_itself_if_an_inherited_record_spares_it_the_migration() {
    let settings = "nodes=4 crypto=keyed-hash stores.bit_rot=14 stores.lying_flushes=0 guard.asks_for_counter=1 \
        guard.store=import guard.inherited_peers=4";
    assert_passes("upgrade-order", "960004708", settings);
}

#[test]
fn an_admission_may_wait_behind_the_verifications_of_later_messages() {
    let settings = "crypto=keyed-hash machines.verification_ns=1000000 machines.admission_ns=1000 machines.cores=1 \
        traffic.senders=8 traffic.rate_per_s=4000 traffic.duration_ms=1s guard.max_age_ms=3000";
    assert_passes("steady-guard", "0", settings);
}

#[test]
fn rest_waits_for_the_frames_of_retries_on_a_slow_link() {
    let settings = "nodes=2 crypto=keyed-hash crashes.at_poll=15 crashes.power_per_mille=1000 links.spokes=3 \
        links.bandwidth_bytes_per_s=4 links.loss_per_mille=15 time.chaos_ms=604800000 time.rest=1 time.fit_faults=1";
    // The link is so slow that only retries arrive.
    assert_verdict("NOTHING CHECKED", "crash-after-receipt", "9000490", settings);
}
