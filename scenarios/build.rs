//! Embeds every regression case and baseline in the executable, so that it works from any directory.

use std::fmt::Write;
use std::path::Path;

fn main() -> std::io::Result<()> {
    embed("corpus")?;
    embed("baselines")
}

/// Writes `$OUT_DIR/NAME.rs` for the crate to `include!`: a slice with the file name and the text of each
/// JSON file in the folder `name`.
fn embed(name: &str) -> std::io::Result<()> {
    let folder =
        Path::new(&std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable")).join(name);
    println!("cargo::rerun-if-changed={}", folder.display());
    let mut paths: Vec<_> =
        std::fs::read_dir(&folder)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    paths.sort();
    let mut source = String::from("&[\n");
    for path in paths {
        let file_name =
            path.file_name().expect("a path with an extension has a file name").display().to_string();
        let _ = writeln!(source, "    ({file_name:?}, include_str!({:?})),", path.display().to_string());
    }
    source.push_str("]\n");
    std::fs::write(
        Path::new(&std::env::var("OUT_DIR").expect("cargo sets this variable")).join(format!("{name}.rs")),
        source,
    )
}
