//! HTML reports in a real browser, at phone and desktop widths: no text is clipped, no script fails, and the
//! controls work.
//!
//! A test injects a checking script into a report, and loads it in two frames of a host page. The script
//! appends its findings to the host page, which the headless browser then prints.

use crate::common::{SMALL_SEARCH, exit, groundhog_in, stderr, stdout};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

/// A script injected into the report. It sends script errors and clipped text to the parent frame.
const CHECK_LAYOUT: &str = "<script>
const problems = [];
addEventListener('error', event => problems.push('script error: ' + event.message));
addEventListener('load', () => {
  const page = document.documentElement;
  const excerpt = element => element.textContent.slice(0, 60);
  if (page.scrollWidth > page.clientWidth) problems.push(`${page.scrollWidth} px wide, in ${page.clientWidth}`);
  for (const box of document.querySelectorAll('body :not(svg, svg *)')) {
    const hides = ['hidden', 'clip'].includes(getComputedStyle(box).overflowX);
    if (hides && box.scrollWidth > box.clientWidth + 1) problems.push('cut off: ' + excerpt(box));
  }
  for (const text of document.querySelectorAll('svg text')) {
    const inner = text.getBoundingClientRect(), outer = text.ownerSVGElement.getBoundingClientRect();
    if (inner.width && (inner.right > outer.right + 1 || inner.left < outer.left - 1)) problems.push('cut off: ' + excerpt(text));
  }
  // Synchronous, so the result is there when the parent's load event triggers the dump.
  parent.document.getElementById('found').append(innerWidth + ' px: ' + (problems.join('; ') || 'fine') + '\\n');
});
</script>";

/// A host page that loads the report at both widths and collects the findings.
const HOST_PAGE: &str = "<!doctype html><pre id=found></pre>
<iframe src=page.html style='border:0;height:900px;width:400px'></iframe>
<iframe src=page.html style='border:0;height:900px;width:1400px'></iframe>";

/// Uses the controls of the timeline, and reports each expectation that the visible rows do not meet.
const USE_CONTROLS: &str = "<script>
addEventListener('load', () => {
  const problems = [];
  const expect = (what, holds) => holds || problems.push(what);
  const rows = () => [...document.querySelectorAll('.story tr.event')].filter(row => row.offsetHeight)
    .map(row => row.lastElementChild.textContent);
  const choose = (name, text) => {
    const select = document.querySelector(`select[name=${name}]`);
    select.selectedIndex = [...select.options].findIndex(option => option.text === text);
    expect(`${text} is offered`, select.selectedIndex >= 0);
  };
  const count = text => rows().filter(row => row.includes(text)).length;
  const initialRows = rows().length;
  const initialActs = count('act on');

  // A gap is a row that folds similar events. Its label starts with their number.
  const gap = [...document.querySelectorAll('.gap label')].find(label => label.textContent.includes('like those above'));
  gap.click();
  expect('a gap expands', rows().length >= initialRows + parseInt(gap.textContent) && count('act on') > initialActs);
  gap.click();
  expect('a gap folds again', rows().length === initialRows && count('intend') === 0);
  document.querySelector('.everything').click();
  expect('internal steps appear', count('intend') > 0);
  document.querySelector('.everything').click();

  choose('node', 'n0');
  // A row starts with its node, or with two nodes and an arrow for a frame between them.
  expect('only n0 remains', count('sign ') > 0 && rows().every(row => /^(n. . )?n0 /.test(row)));
  choose('node', 'all');
  choose('message', 'message 0#5');
  expect('a hidden message appears alone', count('act on') === 1 && count('act on message 0#5') === 1);
  expect('crashes remain', count('starts boot') > 0);
  choose('node', 'n0');
  expect('filters combine', count('act on') === 0 && count('message 0#5') > 0);
  expect('violations remain', [...document.querySelectorAll('.breach')].every(row => row.offsetHeight));
  parent.document.getElementById('found').append(innerWidth + ' px: ' + (problems.join('; ') || 'fine') + '\\n');
});
</script>";

/// Opens a page at two widths and asserts that `script` finds nothing wrong.
fn assert_no_findings(page: &Path, script: &str) {
    let browser = std::env::var("GROUNDHOG_BROWSER").unwrap_or_else(|_| "chromium".to_owned());
    let findings_text = findings(&browser, page, script);
    let mut results: Vec<&str> = findings_text.lines().collect();
    results.sort_unstable();
    assert_eq!(results, ["1400 px: fine", "400 px: fine"], "{}", page.display());
}

/// Injects `script` into the page, opens it in the browser, and returns the findings.
fn findings(browser: &str, page: &Path, script: &str) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    let html = fs::read_to_string(page).expect("a page");
    let (head, rest) = html.split_once("<head>").expect("a page has a head");
    fs::write(folder.path().join("page.html"), format!("{head}<head>{script}{rest}")).expect("a file");
    let host_page = folder.path().join("shown.html");
    fs::write(&host_page, HOST_PAGE).expect("a file");
    let mut command = Command::new(browser);
    command.args([
        "--headless",
        "--disable-gpu",
        "--no-first-run",
        "--disable-background-networking",
        "--disable-sync",
    ]);
    // Chromium does not start as root without this flag.
    if fs::metadata(&host_page).expect("a file").uid() == 0 {
        command.arg("--no-sandbox");
    }
    command.arg(format!("--user-data-dir={}", folder.path().join("profile").display()));
    command
        .args(["--allow-file-access-from-files", "--dump-dom"])
        .arg(format!("file://{}", host_page.display()));
    let output = command.output().unwrap_or_else(|error| panic!("{browser}: {error}"));
    let dom = stdout(&output);
    match dom.split_once("<pre id=\"found\">").and_then(|(_, rest)| rest.split_once("</pre>")) {
        Some((findings, _)) => findings.to_owned(),
        None => format!("nothing is shown: {}", stderr(&output)),
    }
}

#[test]
#[ignore = "needs chromium, or the browser named in GROUNDHOG_BROWSER"]
fn no_report_has_clipped_text_or_a_script_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let run_failing = |arguments: &[&str]| {
        let output = groundhog_in(folder.path(), arguments);
        assert!(output.status.code() == Some(exit::FAILED), "{}{}", stdout(&output), stderr(&output));
    };
    // Produce each kind of report: a failing run, a nightly run with its history, and a capacity search.
    run_failing(&["run", "crash-mid-batch", "--seed", "2", "--bug", "no-directory-flush", "--out", "one"]);
    let nightly = ["nightly", "handler-rejects", "same-id-everywhere", "--from", "5", "--seeds", "2"];
    let nightly = [&nightly[..], &["--history", "history", "--out", "night"]].concat();
    // A trend needs two runs.
    assert!(groundhog_in(folder.path(), &nightly).status.success());
    run_failing(&[&nightly[..], &["--bug", "no-registry"]].concat());
    let search: Vec<&str> = SMALL_SEARCH.split(' ').chain(["--out", "size"]).collect();
    assert!(groundhog_in(folder.path(), &search).status.success());
    let limits = ["size", "steady-streams", "--long-run", "0", "--out", "limits"];
    assert!(groundhog_in(folder.path(), &limits).status.success());
    for page in [
        "size/report.html",
        "limits/report.html",
        "one/report.html",
        "night/report.html",
        "night/nightly.html",
    ] {
        assert_no_findings(&folder.path().join(page), CHECK_LAYOUT);
    }
}

#[test]
#[ignore = "needs chromium, or the browser named in GROUNDHOG_BROWSER"]
fn a_timeline_expands_and_is_filtered_by_node_and_message() {
    let folder = tempfile::tempdir().expect("a folder");
    let output =
        groundhog_in(folder.path(), &["run", "corrupt-row", "--bug", "one-sided-horizon", "--out", "one"]);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}{}", stdout(&output), stderr(&output));
    assert_no_findings(&folder.path().join("one/report.html"), USE_CONTROLS);
}
