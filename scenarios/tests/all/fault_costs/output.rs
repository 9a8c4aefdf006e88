//! How the command shows the costs of faults.

use crate::common::{
    assert_exit, command, exit, groundhog, groundhog_in, single_spaced, stderr, stdout, stdout_json,
};
use crate::fault_keys::effect_column;
use std::fs;

#[test]
fn a_run_with_many_kinds_of_fault_fits_on_a_screen() {
    let text = stdout(&command(&["run", "crash-mid-batch"]).env("COLUMNS", "80").output().unwrap());
    assert!(text.lines().count() <= 37 && text.lines().all(|line| line.len() <= 80), "{text}");
    let worst = text.lines().skip_while(|line| !line.starts_with("  fault ")).nth(1).unwrap();
    assert!(worst.starts_with("  crash "), "{text}");
}

#[test]
#[ignore = "slow"]
fn the_tour_names_five_faults_that_each_have_a_cost() {
    let folder = tempfile::tempdir().unwrap();
    let summary = stdout_json(&groundhog_in(folder.path(), &["run", "tour", "--out", "out", "--json"]));
    let chart = fs::read_to_string(folder.path().join("out/charts/messages-per-second.svg")).unwrap();
    for (kind, column) in [
        ("clock-step", "refused"),
        ("stalled-channel", "delayed"),
        ("flood", "refused"),
        ("crash", "lost"),
        ("custody-stall", "delayed"),
    ] {
        assert!(effect_column(&summary, column)[&format!("effect-of-{kind}")] >= 20, "{kind}");
        assert_eq!(chart.lines().filter(|line| *line == kind.replace('-', " ")).count(), 1, "{kind}");
    }
    assert!(effect_column(&summary, "overtaken")["effect-of-stalled-channel"] > 0);
    assert!(!chart.contains("recovery from crash"), "it would cover the custody stall");
    let report = fs::read_to_string(folder.path().join("out/report.html")).unwrap();
    for text in ["26 links", "a second run timed the recovery from the flood", "config.slot_pool 20"] {
        assert!(report.contains(text), "{text}");
    }
    let (_, reasons) = report.rsplit_once("Not delivered, by reason").unwrap();
    assert!(reasons.split("</table>").next().unwrap().contains("from-the-future"));
}

#[test]
fn a_tolerated_duplicate_is_a_cost() {
    let summary = stdout_json(&groundhog(&["run", "same-id-everywhere", "--json"]));
    let duplicated = effect_column(&summary, "duplicated")["effect-of-replay"];
    assert_eq!(summary["deviations"][0]["times"], duplicated);
}

#[test]
fn a_cost_is_unknown_while_messages_fail_for_no_recorded_cause() {
    let text = single_spaced(&stdout(&groundhog(&["run", "registry-full"])));
    assert!(text.contains("cost unknown crash (") && text.contains("other causes full"), "{text}");
    assert!(!text.contains("no cost"), "{text}");
    let required = groundhog(&["run", "registry-full", "--require", "effect-of-crash.refused==0"]);
    assert!(!stdout(&required).contains("cost unknown") && stderr(&required).is_empty());
}

#[test]
fn the_starter_shows_each_of_its_faults_on_each_profile() {
    for profile in ["laptop-ssd", "nfs"] {
        let summary = stdout_json(&groundhog(&["run", "starter", "--json", "--profile", profile]));
        for (kind, column) in [
            ("clock-offset", "met"),
            ("stalled-channel", "overtaken"),
            ("crash", "lost"),
            ("flood", "met"),
            ("custody-stall", "waiting"),
        ] {
            assert!(effect_column(&summary, column)[&format!("effect-of-{kind}")] > 0, "{kind} on {profile}");
        }
    }
    let hasty = groundhog(&["run", "starter", "--profile", "laptop-ssd", "--set", "mail.drain_every_ms=20"]);
    assert!(single_spaced(&stdout(&hasty)).contains("adjusted custody stalls 1 -> 0"), "{}", stdout(&hasty));
}

#[test]
fn a_short_delegation_is_explained() {
    let output = groundhog(&["run", "steady-streams", "--set", "config.delegation_lifetime_ms=1m"]);
    assert!(single_spaced(&stdout(&output)).contains("a minute old when a run starts"));
}

#[test]
fn a_comparison_has_a_report_with_both_sides() {
    let folder = tempfile::tempdir().unwrap();
    let run = |line: &str| groundhog_in(folder.path(), &Vec::from_iter(line.split(' ')));
    run("run crash-mid-batch --set nodes=8 --out a");
    run("run crash-mid-batch --set nodes=8 --set machines.flush_us=9000 --out b");
    assert_eq!(run("compare a b --out both").status, run("compare a b").status);
    for chart in ["latency-of-the-delivered-messages", "throughput", "messages-that-each-fault-cost"] {
        let svg = fs::read_to_string(folder.path().join(format!("both/charts/crash-mid-batch-{chart}.svg")))
            .unwrap();
        assert!(svg.contains("before") && svg.contains("after"), "{chart}");
    }
    assert_exit(&run("compare a b --out b"), exit::ERROR, "use another folder");
    fs::write(folder.path().join("a/histograms/latency.hlog"), "0,1,1,AAAA\n").unwrap();
    assert_exit(&run("compare a b --out both"), exit::ERROR, "latency.hlog");
    assert!(folder.path().join("both/report.html").exists());
}
