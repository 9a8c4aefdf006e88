//! `nightly --with` finds a plan that passes, but delivers less than in the older build.
//!
//! The older build is a script that edits the plan, and then runs this build.

use crate::common::{assert_exit, exit, groundhog_in, run_in_shell_at, single_spaced, stdout_json};
use crate::nightly_known::{THIS_BUILD, nightly, write_older};
use std::path::Path;

/// The registry has room for 2 of the 8 messages.
const SCENARIO: &str = "format = 1\nname = 'small'\nprotection = 'registry'\nnodes = 2\nregistry.max_entries = 2\n\
    script = [{ at_us = '50ms', do = 'send', node = 0, to = 1, count = 8 }]";

fn set_up(folder: &Path, edit: &str) {
    std::fs::write(folder.join("small.toml"), SCENARIO).unwrap();
    write_older(folder, &format!("sed -u '{edit}' | '{THIS_BUILD}' \"$@\""));
}

#[test]
#[ignore = "slow"]
fn fewer_deliveries_fail_a_shard_and_its_merge_with_a_minimal_case() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    set_up(folder, r#"s/"max_entries":2/"max_entries":99/"#);
    let output = nightly(folder, "small.toml --seeds 1 --out shard");
    let text = single_spaced(&assert_exit(&output, exit::METRIC_MISSED, "FAILED   deliveries of registry"));
    for expected in [
        "compared 1 plan with ./older, groundhog ",
        "0 better, 1 worse",
        "the minimal case of small seed 0 delivers 2 of",
        "2 in this build and 5 in the older one",
        "more losses 3 full",
        "first change",
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }

    let merged = stdout_json(&groundhog_in(folder, &["merge", "shard", "--json"]));
    let repeat = merged["failures"][0]["repeat"].as_str().unwrap();
    assert!(repeat.contains(" out/merged/"), "{repeat}");
    assert_exit(&run_in_shell_at(folder, repeat), exit::METRIC_MISSED, "2 in this build and 5");
}

#[test]
#[ignore = "slow"]
fn a_plan_that_is_not_clearly_worse_is_only_counted() {
    for (edit, counts) in [
        (r#"s/"schedule_seed":[0-9]*/"schedule_seed":1/"#, "compared 1 plan"),
        (r#"s/"max_entries":2/"max_entries":4/"#, "compared 1 plan"),
        (r#"s/"max_entries"/"unknown"/"#, "could not run 1 plan"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        set_up(folder.path(), edit);
        let code = if counts.starts_with("compared") { exit::SUCCESS } else { exit::INCOMPLETE };
        assert_exit(&nightly(folder.path(), "small.toml --seeds 1"), code, counts);
    }
}

#[test]
#[ignore = "slow"]
fn a_loss_of_mail_counts_unless_it_needs_one_exact_interval_between_passes() {
    let scenario = "format = 1\nname = 'small'\nnodes = 3\ncrypto = 'keyed-hash'\n\
        mail = { lifetime_ms = '1h', drain_every_ms = 500, carrier_bytes = 2000 }\n\
        script = [{ at_us = '10ms', do = 'process-crash', node = 1, down_us = '1s' },\n\
        { at_us = '500ms', do = 'send', node = 0, to = 1, count = 8 }]";
    let more_room = r#"s/"carrier_bytes":2000/"carrier_bytes":99999/"#;
    let at_one_interval = format!(r#"/"drain_every_us":500000/{more_room}"#);
    for (edit, code, counts) in
        [(more_room, exit::METRIC_MISSED, "1 worse"), (&at_one_interval, exit::SUCCESS, "compared 1 plan")]
    {
        let folder = tempfile::tempdir().unwrap();
        set_up(folder.path(), edit);
        std::fs::write(folder.path().join("small.toml"), scenario).unwrap();
        let text = single_spaced(&assert_exit(&nightly(folder.path(), "small.toml --seeds 1"), code, ""));
        assert!(text.contains(counts), "{text}");
    }
}

#[test]
#[ignore = "exhaustive: runs for half a minute"]
fn exhaustive_a_night_with_a_time_limit_compares_seeds_and_scripts() {
    let folder = tempfile::tempdir().unwrap();
    set_up(folder.path(), r#"s/"max_entries":[0-9]*/"max_entries":999/"#);
    let output = nightly(folder.path(), "small.toml --for 30s --json");
    assert_exit(&output, exit::METRIC_MISSED, "deliveries of registry");
    let tally = std::fs::read_to_string(folder.path().join("out/nightly/random-settings.json")).unwrap();
    assert!(tally.parse::<serde_json::Value>().unwrap()["added_scripts"].as_u64() > Some(0), "{tally}");
}

#[test]
#[ignore = "slow"]
fn losses_for_several_reasons_are_one_failure_that_can_be_accepted() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    set_up(folder, r#"s/"max_entries":2/"max_entries":99/; s/"tries":1,/"tries":9,/"#);
    let lossy = "format = 1\nname = 'lossy'\nprotection = 'registry'\nnodes = 2\nregistry.tries = 1\n\
        script = [{ at_us = '50ms', do = 'send', node = 0, to = 1, count = 20, every_us = '10ms' },\n\
        { at_us = '100ms', do = 'partition', from = 0, lasts_us = '100ms' }]";
    std::fs::write(folder.join("lossy.toml"), lossy).unwrap();
    let options = "lossy.toml small.toml --seeds 1";
    let text = single_spaced(&assert_exit(&nightly(folder, options), exit::METRIC_MISSED, "other examples"));
    assert!(
        text.matches("FAILED deliveries of").count() == 1 && text.contains("more losses 3 full"),
        "{text}"
    );
    let line =
        format!("{THIS_BUILD} nightly {options} --from 0 --with ./older --accept 'deliveries of registry'");
    assert_exit(&run_in_shell_at(folder, &line), exit::SUCCESS, "KNOWN   deliveries of registry");
}

#[test]
#[ignore = "slow"]
fn a_slower_disk_fails_the_comparison_of_builds_and_that_of_results() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let scenario = "format = 1\nname = 'slow'\nprotection = 'guard'\nnodes = 2\nmachines.flush_us = 50000\n\
        script = [{ at_us = '1s', do = 'send', node = 0, to = 1 },\n\
        { at_us = '2s', do = 'process-crash', node = 1, down_us = '1s' }]";
    std::fs::write(folder.join("slow.toml"), scenario).unwrap();
    write_older(
        folder,
        &format!(r#"sed -u 's/"flush_ns":50000000/"flush_ns":50000/' | '{THIS_BUILD}' "$@""#),
    );
    let text = single_spaced(&assert_exit(&nightly(folder, "slow.toml --seeds 1"), exit::METRIC_MISSED, ""));
    assert!(text.contains("has a max latency of"), "{text}");

    groundhog_in(folder, &["run", "slow.toml", "--set", "machines.flush_us=50", "--out", "before"]);
    groundhog_in(folder, &["run", "slow.toml", "--out", "after"]);
    assert_exit(
        &groundhog_in(folder, &["compare", "before", "after", "-v"]),
        exit::METRIC_MISSED,
        "time until ready",
    );
}
