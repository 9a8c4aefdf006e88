//! Puts every regression case and baseline into the command, so that it has them wherever it is started.

use std::fmt::Write;
use std::path::Path;

fn main() -> std::io::Result<()> {
    embed("corpus")?;
    embed("baselines")
}

/// Writes `NAME.rs`, a list of the name and text of each JSON file in the folder `name`.
fn embed(name: &str) -> std::io::Result<()> {
    let folder = Path::new(&std::env::var("CARGO_MANIFEST_DIR").expect("cargo says it")).join(name);
    println!("cargo::rerun-if-changed={}", folder.display());
    let mut paths: Vec<_> =
        std::fs::read_dir(&folder)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    paths.sort();
    let mut list = String::from("&[\n");
    for path in paths {
        let file = path.file_name().expect("it ends with .json").display().to_string();
        let _ = writeln!(list, "    ({file:?}, include_str!({:?})),", path.display().to_string());
    }
    list.push_str("]\n");
    std::fs::write(
        Path::new(&std::env::var("OUT_DIR").expect("cargo says it")).join(format!("{name}.rs")),
        list,
    )
}
