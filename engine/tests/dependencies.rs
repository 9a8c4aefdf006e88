//! Tests what an embedder gets with the engine.

use std::process::Command;

#[test]
fn the_engine_enables_only_the_features_of_tokio_that_it_uses() {
    let arguments = "tree --offline -p groundhog-engine --edges normal --prefix none --format {p}:{f}";
    let output = Command::new(env!("CARGO")).args(arguments.split(' ')).output().unwrap();
    let tree = String::from_utf8(output.stdout).unwrap();
    let tokio = tree.lines().find(|line| line.starts_with("tokio v")).expect("the engine depends on tokio");
    assert!(tokio.ends_with(":rt,sync,time"), "{tokio}");
}
