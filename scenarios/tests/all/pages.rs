//! Pages in a real browser, as wide as a telephone and as a desk: no text is cut off, and no script fails.

use crate::common::{SMALL_SEARCH, err, groundhog_in, out};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

/// What looks at a page from within, and tells whoever shows it.
const LOOK: &str = "<script>
const found = [];
addEventListener('error', event => found.push('script error: ' + event.message));
addEventListener('load', () => {
  const page = document.documentElement, start = element => element.textContent.slice(0, 60);
  if (page.scrollWidth > page.clientWidth) found.push(`${page.scrollWidth} px wide, in ${page.clientWidth}`);
  for (const box of document.querySelectorAll('body :not(svg, svg *)')) {
    const hides = ['hidden', 'clip'].includes(getComputedStyle(box).overflowX);
    if (hides && box.scrollWidth > box.clientWidth + 1) found.push('cut off: ' + start(box));
  }
  for (const text of document.querySelectorAll('svg text')) {
    const inner = text.getBoundingClientRect(), outer = text.ownerSVGElement.getBoundingClientRect();
    if (inner.width && (inner.right > outer.right + 1 || inner.left < outer.left - 1)) found.push('cut off: ' + start(text));
  }
  // Synchronous, so the result is there when the parent's load event triggers the dump.
  parent.document.getElementById('found').append(innerWidth + ' px: ' + (found.join('; ') || 'fine') + '\\n');
});
</script>";

/// A page that shows another in both widths, and what is found there.
const SHOW: &str = "<!doctype html><pre id=found></pre>
<iframe src=page.html style='border:0;height:900px;width:400px'></iframe>
<iframe src=page.html style='border:0;height:900px;width:1400px'></iframe>";

/// What the browser finds of a page.
fn look(browser: &str, page: &Path) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    let text = fs::read_to_string(page).expect("a page");
    let (head, rest) = text.split_once("<head>").expect("a page has a head");
    fs::write(folder.path().join("page.html"), format!("{head}<head>{LOOK}{rest}")).expect("a file");
    let shown = folder.path().join("shown.html");
    fs::write(&shown, SHOW).expect("a file");
    let mut command = Command::new(browser);
    command.args([
        "--headless",
        "--disable-gpu",
        "--no-first-run",
        "--disable-background-networking",
        "--disable-sync",
    ]);
    // It does not start as root otherwise.
    command.args((fs::metadata(&shown).expect("a file").uid() == 0).then_some("--no-sandbox"));
    command.arg(format!("--user-data-dir={}", folder.path().join("profile").display()));
    command.args(["--allow-file-access-from-files", "--dump-dom"]).arg(format!("file://{}", shown.display()));
    let output = command.output().unwrap_or_else(|error| panic!("{browser}: {error}"));
    let shown = out(&output);
    let found = shown.split_once("<pre id=\"found\">").and_then(|(_, rest)| rest.split_once("</pre>"));
    found.map_or_else(|| format!("nothing is shown: {}", err(&output)), |(found, _)| found.to_owned())
}

#[test]
#[ignore = "needs chromium, or the browser named in GROUNDHOG_BROWSER"]
fn nothing_on_a_page_is_cut_off_and_no_script_fails() {
    let browser = std::env::var("GROUNDHOG_BROWSER").unwrap_or_else(|_| "chromium".to_owned());
    let folder = tempfile::tempdir().expect("a folder");
    let call = |arguments: &[&str]| {
        let output = groundhog_in(folder.path(), arguments);
        assert!(output.status.code() == Some(1), "{}{}", out(&output), err(&output));
    };
    call(&["run", "crash-mid-batch", "--seed", "2", "--bug", "no-directory-flush", "--out", "one"]);
    let night = ["nightly", "handler-rejects", "registry-flood", "--from", "5", "--seeds", "2"];
    call(&[&night[..], &["--bug", "no-registry", "--history", "history", "--out", "night"]].concat());
    let search: Vec<&str> = SMALL_SEARCH.split(' ').chain(["--out", "size"]).collect();
    assert!(groundhog_in(folder.path(), &search).status.success());
    for page in ["size/report.html", "one/report.html", "night/report.html", "night/nightly.html"] {
        let found = look(&browser, &folder.path().join(page));
        let mut widths: Vec<&str> = found.lines().collect();
        widths.sort_unstable();
        assert_eq!(widths, ["1400 px: fine", "400 px: fine"], "{page}");
    }
}
