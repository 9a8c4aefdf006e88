//! Fuzz targets for the files that users supply.

use super::{check, check_text};
use crate::input::arguments::parse_setting;
use crate::input::catalogue::{CATALOGUE, plans, questions};
use crate::input::scenario_file;
use groundhog_reports::input;
use groundhog_reports::input::FileKind;
use groundhog_reports::measured;
use groundhog_sim::plan::{Plan, Scenario};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Files that earlier releases wrote, in one folder per release commit.
const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released");

/// If a file can be decoded, text that is appended in its detected format is decoded after the old text.
#[test]
fn fuzz_text_decoder() {
    let empty_gzip = b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x03\0\0\0\0\0\0\0\0\0";
    let utf8_bom = &b"\xef\xbb\xbf"[..];
    let utf16_le_bom = b"\xff\xfe";
    let utf16_be_bom = b"\xfe\xff";
    // Each sample is an empty file in one encoding, with some text appended in that encoding.
    let samples = [utf8_bom, utf16_le_bom, utf16_be_bom, empty_gzip].map(|start| {
        let (_, format) = FileKind::Report.decode_all(start).unwrap();
        [start, &format.encode("{\"name\": \"é𝄞\"}\r\n")].concat()
    });
    check(&samples, |bytes| {
        let Ok((text, format)) = FileKind::Report.decode_all(bytes) else { return false };
        // The encoding is detected from the first bytes, so appending to a shorter text can change it.
        if text.len() >= 4 {
            let (longer, _) = FileKind::Report.decode_all(&*[bytes, &format.encode("é")].concat()).unwrap();
            assert_eq!(longer, [&text, "é".as_bytes()].concat());
        }
        true
    });
}

/// Asserts that every value that the scenario can generate for a key is within the key's legal range.
fn assert_in_range(scenario: &Scenario) {
    for key in scenario.protection.vocabulary().keys() {
        let (min, max) = scenario.distribution(key).bounds();
        assert!(key.range.contains(&min) && key.range.contains(&max), "{}", key.path);
    }
}

#[test]
fn fuzz_scenarios() {
    let samples: Vec<&str> = CATALOGUE.iter().chain(questions()).map(|entry| entry.text).collect();
    check_text(&samples, |text| scenario_file::read("fuzz.toml", text, &[]).inspect(assert_in_range).is_ok());
}

#[test]
fn fuzz_settings() {
    const SCENARIO: &str = "format = 1\nname = 'fuzz'\nnodes = 4";
    let samples = [
        "nodes=0x10",
        "profile=nfs",
        "links.latency_us={ min = 1, max = '10ms' }",
        "load.bytes={ choices = [1, '2K'], weights = [1, 3] }",
        "question.vary=nodes=2..9",
        "question.by=nodes=2,3",
        "question.require=p99<1.5s",
    ];
    check_text(&samples, |text| {
        let Ok(setting) = parse_setting(text) else { return false };
        scenario_file::read("fuzz.toml", SCENARIO, &[setting]).inspect(assert_in_range).is_ok()
    });
}

/// The files in the archive of the first release whose names end with `suffix`.
fn first_release_files(suffix: &str) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    let archive = format!("{RELEASED}/84f2efc/files.tar.gz");
    let listing = Command::new("tar").args(["-xvzf", &archive]).current_dir(&folder).output().unwrap();
    let names = String::from_utf8(listing.stdout).unwrap();
    let names = names.lines().filter(|name| name.ends_with(suffix));
    let files: Vec<String> =
        names.map(|name| fs::read_to_string(folder.path().join(name)).unwrap()).collect();
    assert!(!files.is_empty());
    files
}

/// A plan that is accepted survives a round trip.
#[test]
fn fuzz_plans() {
    const MAX_SAMPLE_BYTES: usize = 4_000;
    // The samples are the small plans of the first release, the regression corpus and the catalogue.
    let mut samples = first_release_files(".json");
    samples.retain(|text| text.len() <= MAX_SAMPLE_BYTES && Plan::from_json(text).is_ok());
    let corpus = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus")).unwrap();
    let corpus = corpus.map(|entry| entry.unwrap().path()).filter(|path| input::has_extension(path, "json"));
    samples.extend(corpus.map(|path| fs::read_to_string(path).unwrap()));
    samples.extend(plans().iter().map(|entry| entry.text.to_owned()));
    samples.retain(|text| text.len() <= MAX_SAMPLE_BYTES);
    samples.sort();
    check_text(&samples, |text| {
        let Ok(plan) = Plan::from_json(text) else { return false };
        assert_eq!(Plan::from_json(&plan.to_json()).as_ref(), Ok(&plan));
        true
    });
}

/// If a summary or baseline cannot be loaded, the error names its file.
#[test]
fn fuzz_summaries_and_baselines() {
    let mut samples = first_release_files("summary.json");
    // Add a summary and a baseline of a later release.
    for name in ["run/summary.json", "baselines/registry-full.json"] {
        samples.push(fs::read_to_string(format!("{RELEASED}/90409bd/{name}")).unwrap());
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("summary.json");
    check(&samples, |bytes| {
        fs::write(&file, bytes).unwrap();
        let result = measured(&file).or_else(|_| measured(folder.path()));
        result.inspect_err(|error| assert!(error.to_string().contains("summary.json"))).is_ok()
    });
}
