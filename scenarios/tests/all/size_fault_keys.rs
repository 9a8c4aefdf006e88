//! The effect of a fault follows each key for its size or duration, or `groundhog size` says why it does not.

use crate::common::{groundhog, stdout_json};
use groundhog_core::plan::series::is_fault_key;
use groundhog_sim::protections::built_in;

/// Shorter than most of the faults below, so that they have to lengthen it.
const LOAD: &str = "traffic.arrivals=constant traffic.rate_per_s=10 traffic.senders=2 traffic.warmup_ms=0 traffic.duration_ms=1s";

/// Each line has a protection, a key with its values, the settings that enable the fault, and one of these:
///
/// - `METRIC rises` or `METRIC falls` from the first value to the second;
/// - `adjusted` if the fault is cut, so that there is no answer;
/// - otherwise, a measured size that `assumes` reports.
const CASES: &str = "
    guard | crashes.down_us=3s | crashes.at_time=1 | downtime of 3 s
    guard | crashes.down_us=3s | crashes.in_commit=1 | downtime of 3 s
    guard | disks.lasts_ms=3s | disks.errors=1 | disk fault lasting 3 s
    guard | disks.slow_factor=2,50 | disks.slow=1 | max rises
    guard | stores.lasts_ms=3s | stores.lying_flushes=1 | disk fault lasting 3 s
    guard | stores.put_back_ms=1h | stores.put_backs=1 | adjusted
    guard | network.lasts_ms=3s | network.partitions=1 | partition lasting 3 s
    guard | network.delay_us=3s | network.delays=1 | added delay of 3 s
    guard | network.delay_us=3s | network.delays=1 network.lasts_ms=1s | adjusted
    guard | network.narrow_bytes_per_s=10,1M | network.narrow=1 | max falls
    guard | network.loss_per_mille=1,1000 | network.losses=1 | undelivered rises
    guard | network.duplicate_per_mille=1,1000 | network.duplicates=1 | refused.replay rises
    guard | clocks.offset_ms=10m | clocks.skewed_per_mille=500 | clock difference of 600 s
    guard | clocks.drift_ppm=500000 | clocks.skewed_per_mille=500 | clock difference of 900 ms
    guard | clocks.wrong_at_boot_ms=10m | clocks.wrong_at_boot_per_mille=1000 clocks.corrected_after_us=1.5s | clock difference of 600 s
    guard | clocks.corrected_after_us=1h | clocks.wrong_at_boot_per_mille=1000 clocks.wrong_at_boot_ms=1s | adjusted
    guard | clocks.step_ms=10m | clocks.steps=1 traffic.duration_ms=2s | clock step of 600 s
    guard | clocks.drifts_ppm=500000 | clocks.drifts=1 | clock difference of 150 ms
    guard | clocks.snapshot_behind_ms=10m | clocks.snapshots=1 crashes.down_us=200ms traffic.duration_ms=2s | clock step of 600 s
    guard | clocks.lasts_ms=3s | clocks.pauses=1 | clock fault lasting 3 s
    guard | load.messages=40 | load.bursts=1 load.every_us=100ms | burst of 40 messages
    guard | load.every_us=3s | load.bursts=1 load.messages=2 | burst lasting 3 s
    guard | load.replay_after_ms=1h | load.replays=1 | adjusted
    streams | clocks.offset_ms=10m | clocks.skewed_per_mille=500 | clock difference of 600 s
    streams | clocks.offset_ms=10m | clocks.skewed_per_mille=500 config.clock_tolerance_ms=3s | adjusted
    streams | load.messages=40 | load.bursts=1 load.every_us=100ms | burst of 40 messages
    streams | load.every_us=1s | load.bursts=1 | burst lasting 3 s
    streams | handlers.lasts_ms=3s | handlers.stalls=1 | fault lasting 3 s
    streams | handlers.slow_factor=2,500 | handlers.slow_processors=1 | max rises
    streams | scenes.lasts_ms=3s | scenes.stalled_channels=1 | link fault lasting 3 s
    streams | scenes.flood=30 | scenes.floods=1 | burst of 30 messages
    streams | scenes.behind=30 | scenes.stalled_classes=1 scenes.beside=1 | burst of 30 messages
    streams | scenes.beside=3 | scenes.stalled_classes=1 scenes.behind=1 | burst of 3 messages
    streams | scenes.every_us=3s | scenes.floods=1 scenes.flood=2 | burst lasting 3 s
    streams | peers.dropped_ms=3s | peers.dropped_connections=1 | link fault lasting 3 s
    streams | peers.namespace_messages=9 | peers.namespace_bursts=1 | burst of 9 messages
    streams | peers.namespace_every_us=1s | peers.namespace_bursts=1 | burst lasting 5 s
    streams | peers.long_messages=3 | peers.long_bursts=1 peers.long_bytes=9 | burst of 3 messages
    streams | peers.long_every_us=3s | peers.long_bursts=1 peers.long_bytes=9 | burst lasting 3 s
    streams | peers.hostile_messages=9 | peers.hostile_frames=1 | total of 9 messages
    streams | peers.hostile_every_us=1s | peers.hostile_frames=1 peers.hostile_messages=4 | total of 4 messages
    streams | adversaries.away_us=3s | adversaries.reconnects=1 | link fault lasting 3 s
    streams | adversaries.flood_keys=9 | adversaries.parties=1 | total of 9 messages
    streams | adversaries.flood_every_us=1s | adversaries.parties=1 adversaries.flood_keys=4 | total of 4 messages
    streams | adversaries.flood_wave_ms=3s | adversaries.parties=1 adversaries.flood_keys=1 adversaries.flood_every_us=1s adversaries.flood_waves=2 | adjusted
    streams | mail.away_ms=1h | mail.absences=1 mail.lifetime_ms=1d mail.origins=1 | adjusted
    streams | mail.mails=64 | mail.absences=1 mail.lifetime_ms=1d | adjusted
    streams | mail.take_after_us=1,3s | mail.absences=2 mail.lifetime_ms=1d mail.origins=1 mail.drain_every_ms=100 | mail-in-custody rises
    streams | mail.flood_mails=1,9 | mail.floods=1 mail.lifetime_ms=1d | mail.held rises
    streams | store.stopped_us=1h | store.records_removed=1 load.bursts=9 load.target=any | adjusted
    streams | ring.away_ms=1h | ring.successors=1 ring.leaves=1 | adjusted";

/// The endings of the names of keys for a size or duration.
const SIZE_ENDINGS: [&str; 7] = ["_ms", "_us", "_ppm", "_factor", "messages", "mails", "_keys"];

/// Keys with such an ending that set a limit or the behaviour of a node or attacker, and not the size of a fault.
const OTHER_KEYS: &str = "period_ms copy_every_us cancel_after_us rotate_every_ms wave_spread_us quiet_chaos_ms \
                          party_factor flood_stamp_ms pending_messages mailbox_messages lifetime_ms drain_every_ms \
                          maintenance_ms hand_off_ms";

#[test]
#[ignore = "slow"]
fn the_effect_of_a_fault_follows_every_key_for_its_size() {
    for protection in built_in() {
        for path in protection.vocabulary().keys().map(|key| key.path).filter(|path| is_fault_key(path)) {
            let is_size = SIZE_ENDINGS.iter().any(|ending| path.ends_with(ending))
                && !OTHER_KEYS.split_whitespace().any(|name| path.ends_with(name));
            assert!(!is_size || CASES.contains(&format!("| {path}=")), "{path} needs a case");
        }
    }
    CASES.trim().lines().for_each(check_case);
}

fn check_case(case: &str) {
    let [protection, vary, settings, effect] = Vec::from_iter(case.split('|').map(str::trim))[..] else {
        panic!("{case} does not have four fields");
    };
    let trend = effect.split_once(' ').filter(|(_, trend)| ["rises", "falls"].contains(trend));
    let metric = trend.map_or("offered", |(metric, _)| metric);
    let mut line = format!(
        "size steady-{protection} --vary {vary} --require offered>=0 --show {metric} --seeds 1 --long-run 0 --json"
    );
    for setting in LOAD.split(' ').chain(settings.split(' ')) {
        line += &format!(" --set {setting}");
    }
    let search = stdout_json(&groundhog(&Vec::from_iter(line.split(' '))))["searches"][0].take();
    let text = |field: &str| search[field].as_str().unwrap_or_default();
    let is_as_expected = if let Some((_, trend)) = trend {
        let [first, second] =
            [0, 1].map(|trial| search["trials"][trial]["metrics"][metric].as_f64().expect(case));
        if trend == "rises" { first < second } else { first > second }
    } else if effect == "adjusted" {
        text("status") == "inconclusive"
            && text("answer").contains("not with the settings that were asked for")
    } else {
        text("status") == "all-pass" && text("assumes").contains(effect)
    };
    assert!(is_as_expected, "{case}: {search}");
}
