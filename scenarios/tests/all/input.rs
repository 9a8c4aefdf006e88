//! Input files may be compressed or UTF-16, numbers may have units, and oversized input is rejected cleanly.

use crate::common::folder::Folder;
use crate::common::{assert_exit, exit, groundhog, groundhog_in, stderr, stdout, stdout_json};
use flate2::{Compression, write::GzEncoder};
use std::fs;
use std::io::Write;
use std::path::Path;

fn read_crate_file(file: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap()
}

/// Encodes text as a Windows tool might: UTF-16 with a byte order mark and CRLF line ends, and then gzip.
fn compressed_utf16(text: &str) -> Vec<u8> {
    let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    gzip(&bytes)
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn each_kind_of_file_can_be_compressed_utf16_with_an_upper_case_extension() {
    for (command_line, stem, extension, text) in [
        ("plan FILE", "a", "toml", read_crate_file("catalogue/registry-full.toml")),
        ("plan FILE", "a", "json", read_crate_file("plans/restart-outage.json")),
        ("plan registry-full --profile FILE", "a", "toml", read_crate_file("profiles/nfs.toml")),
        ("corpus list --corpus .", "a", "json", read_crate_file("corpus/partial-undo.json")),
        ("compare . .", "a", "json", read_crate_file("baselines/registry-full.json")),
        ("compare . .", "summary", "json", read_crate_file("tests/released/90409bd/run/summary.json")),
        ("history FILE", "a", "jsonl", read_crate_file("tests/released/90409bd/history.jsonl")),
        ("judge guard FILE", "a", "jsonl", r#"{"at_ms": 0, "do": "restart"}"#.to_owned()),
    ] {
        // Runs the command on a file with this name and content, and returns the output without the name.
        let run = |name: String, bytes: &[u8]| {
            let folder = tempfile::tempdir().unwrap();
            fs::write(folder.path().join(&name), bytes).unwrap();
            let command_line = command_line.replace("FILE", &name);
            let output = groundhog_in(folder.path(), &command_line.split(' ').collect::<Vec<_>>());
            assert!(output.status.success(), "{command_line}: {output:?}");
            stdout(&output).replace(&name, "FILE")
        };
        let encoded = run(format!("{stem}.{}.gz", extension.to_uppercase()), &compressed_utf16(&text));
        assert_eq!(encoded, run(format!("{stem}.{extension}"), text.as_bytes()), "{command_line}");
    }
}

#[test]
fn a_value_with_a_unit_gives_the_same_plan_as_the_plain_number() {
    for (flag, with_unit, plain) in [
        ("--seed=", "0x2a", "42"),
        ("--seed=", "1_000", "1000"),
        ("--set=links.latency_us=", "10ms", "10000"),
        ("--set=links.latency_us=", "{ min = 1e3, max = '2ms' }", "{ min = 1000, max = 2000 }"),
        ("--set=links.loss_per_mille=", "10%", "100"),
        ("--set=machines.disk_capacity_bytes=", "2G", "2147483648"),
        ("--set=traffic.rate_per_s=", "0.0055k/s", "5.5"),
    ] {
        let plan = |value| stdout_json(&groundhog(&["plan", "steady-guard", &format!("{flag}{value}")]));
        assert_eq!(plan(with_unit), plan(plain), "{flag}{with_unit}");
    }
}

#[test]
fn units_and_ranges_are_checked() {
    for (flag, cause) in [
        ("--seeds=10ms", "the unit `ms` does not apply"),
        ("--seed=-1", "-1 is out of range"),
        ("--jobs=2k", "2000 is not in"),
        ("--max-memory=2T", "2097152 is not in"),
        ("--set=protection=registry", "this scenario is for guard"),
        ("--set=nodes=10%", "the unit `%` does not apply"),
        ("--set=links.latency_us=1ns", "rounded"),
        ("--set=links.loss_per_mille=101%", "which is 1010"),
    ] {
        assert_exit(&groundhog(&["run", "steady-guard", flag]), exit::ERROR, cause);
    }
}

#[test]
fn oversized_messages_and_counts_are_rejected_by_name() {
    let folder = tempfile::tempdir().unwrap();
    for file in ["plans/restart-outage.json", "plans/group-commit.json"] {
        for field in ["count", "bytes"] {
            let mut plan: serde_json::Value = read_crate_file(file).parse().unwrap();
            plan["actions"][0][field] = u32::MAX.into();
            fs::write(folder.path().join("plan.json"), plan.to_string()).unwrap();
            assert_exit(
                &groundhog_in(folder.path(), &["plan", "plan.json"]),
                exit::ERROR,
                &format!("action 0: `{field}`"),
            );
        }
    }
}

/// Runs the command with at most 2 GiB of virtual memory.
#[cfg(target_os = "linux")]
fn within_2_gib(folder: &Path, arguments: &str) -> std::process::Output {
    let script = format!("ulimit -v 2097152; exec \"$0\" {arguments}");
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_groundhog")]).current_dir(folder).output().unwrap()
}

#[test]
#[cfg(target_os = "linux")]
fn plans_that_are_too_large_end_with_an_exit_code_instead_of_an_abort() {
    let folder = tempfile::tempdir().unwrap();
    // A burst of 100 million messages must stop at the memory limit.
    let mut plan = stdout_json(&groundhog(&["plan", "restart-rejoin"]));
    plan["faults"] = serde_json::json!([]);
    plan["actions"] = serde_json::json!([
        {"id": 0, "at_us": 1_000_000, "node": 0, "do": "send", "to": 1, "count": 100_000_000, "every_us": 0, "bytes": 1}
    ]);
    fs::write(folder.path().join("burst.json"), plan.to_string()).unwrap();
    for command_line in ["run burst.json --jobs 1 --max-memory 100", "replay burst.json --max-memory 100"] {
        let output = within_2_gib(folder.path(), command_line);
        assert!(
            output.status.code() == Some(exit::INCOMPLETE) && stdout(&output).contains("memory"),
            "{command_line}: {output:?}"
        );
    }

    // The actions are counted before they are read, so their content does not matter.
    let empty_actions = "{},".repeat(1_000_000);
    let long = plan.to_string().replacen(r#""actions":["#, &format!(r#""actions":[{empty_actions}"#), 1);
    fs::write(folder.path().join("long.json"), long).unwrap();
    let output = within_2_gib(folder.path(), "run long.json");
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(exit::ERROR) && error.contains("more than 1000000 actions"),
        "{output:?}"
    );
}

const SCENARIO_HEAD: &str = "format = 1\nname = 'x'\nnodes = 3\n";

/// A gzip file in which `unit` fills about `mib` MiB between `head` and `tail`.
#[cfg(target_os = "linux")]
fn repeated(head: &str, unit: &str, mib: usize, tail: &str) -> Vec<u8> {
    let member = gzip(unit.repeat((1 << 20) / unit.len()).as_bytes());
    [gzip(head.as_bytes()), member.repeat(mib), gzip(tail.as_bytes())].concat()
}

#[test]
#[cfg(target_os = "linux")]
fn a_file_beyond_the_limits_of_its_kind_is_rejected_in_a_few_words() {
    let scenario = |rest: String| format!("{SCENARIO_HEAD}{rest}").into_bytes();
    let list = |mib| repeated("{\"z\":[", "0,", mib, "0]}\n");
    let comments = repeated(SCENARIO_HEAD, "# comment\n", 5, "");
    let requirements = scenario(format!("require = [{}]", "'p99<1s',".repeat(1_001)));
    let long_key = scenario(format!("'{}' = 1", "é".repeat(500_000)));
    let fields = String::from_iter((0..20_000).map(|index| format!("field{index} = 1\n")));
    for (command_line, name, content, cause) in [
        ("run a.toml", "a.toml", comments.clone(), "4 MiB, the limit for a scenario"),
        ("size a.toml", "a.toml", comments.clone(), "4 MiB"),
        ("run steady-guard --profile a.toml", "a.toml", comments.clone(), "4 MiB"),
        ("exec --http a.toml -- true {listen}", "a.toml", comments, "4 MiB"),
        ("compare a.json a.json", "a.json", list(5), "4 MiB"),
        ("compare . .", "summary.json", list(65), "64 MiB"),
        ("nightly --list a.json", "a.json", list(65), "64 MiB"),
        ("history a", "a", list(129), "128 MiB, the limit for a history"),
        ("history a", "a", list(33), "line 1 exceeds 32 MiB"),
        ("history a", "a", repeated("", "\n", 1, ""), "at most 100000 lines"),
        ("run a.json", "a.json", list(70), "not a plan"),
        ("run a.json", "a.json", repeated("[", "0,", 70, "0]"), "not a plan"),
        ("run a.toml", "a.toml", requirements, "a.toml:4: require: expected at most 1000 items"),
        ("run a.toml", "a.toml", long_key, "no such key"),
        ("run a.toml", "a.toml", scenario(format!("[[script]]\ndo = 'send'\n{fields}")), "field0"),
    ] {
        let folder = Folder::with(name, content);
        let output = within_2_gib(folder.path(), command_line);
        assert_exit(&output, exit::ERROR, cause);
        assert!(stderr(&output).len() < 10_000, "{command_line}");
    }
}

#[test]
fn a_script_of_5000_faults_is_within_the_limits() {
    let fault =
        |second| format!("[[script]]\nat_us = '{second}s'\ndo = 'crash'\nnode = 0\ndown_us = '10ms'\n");
    let script = String::from_iter((1..=5_000).map(fault));
    let plan = Folder::with("a.toml", format!("{SCENARIO_HEAD}{script}")).json("plan a.toml");
    assert_eq!(plan["faults"].as_array().unwrap().len(), 5_000);
}

#[test]
fn a_request_file_can_be_compressed_utf16() {
    let folder = Folder::with("a.toml.gz", compressed_utf16("request = 'POST /{id}'\n\nbdy = ''\n"));
    folder.assert_prints(
        "exec --http a.toml.gz -- true {listen}",
        exit::ERROR,
        "line 3: unknown field `bdy`",
    );
}

#[test]
fn the_torn_entry_of_a_gzip_history_is_reported() {
    let night =
        gzip(read_crate_file("tests/released/90409bd/history.jsonl").lines().next().unwrap().as_bytes());
    let folder = Folder::with("history.gz", [&night[..], &night[..night.len() / 2]].concat());
    folder.assert_prints("history history.gz", exit::SUCCESS, "The last entry of the file is incomplete");
}
