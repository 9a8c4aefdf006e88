//! Compiles the library that gives external programs their simulated clocks, random bytes and disk errors.
//!
//! The simulator preloads this C library into their processes.

const HEADER: &str = "src/preload/preload.h";
const SOURCES: [&str; 10] = [
    "src/preload/clock/aliases.c",
    "src/preload/clock/frequency.c",
    "src/preload/clock/shared.c",
    "src/preload/clock/spins.c",
    "src/preload/clock/time.c",
    "src/preload/clock/timers.c",
    "src/preload/clock/waits.c",
    "src/preload/disk_errors/preload.c",
    "src/preload/random/preload.c",
    "src/preload/writes/snapshot.c",
];

fn main() {
    for source in SOURCES.iter().chain([&HEADER]) {
        println!("cargo::rerun-if-changed={source}");
    }
    compile_clock_library();
}

/// Writes `clock.so`, which is empty for a target that the library does not support.
fn compile_clock_library() {
    let env_var = |name| std::env::var(name).unwrap_or_default();
    let library = std::path::Path::new(&env_var("OUT_DIR")).join("clock.so");
    let is_supported = env_var("CARGO_CFG_TARGET_OS") == "linux"
        && env_var("CARGO_CFG_TARGET_ENV") == "gnu"
        && env_var("CARGO_CFG_TARGET_POINTER_WIDTH") == "64"
        && matches!(env_var("CARGO_CFG_TARGET_ARCH").as_str(), "x86_64" | "aarch64");
    if !is_supported {
        return std::fs::write(library, []).expect("the output directory is writable");
    }
    let mut compiler = cc::Build::new().opt_level(2).debug(false).pic(true).get_compiler().to_command();
    compiler.args(["-std=gnu11", "-shared", "-pthread"]).args(SOURCES).args(["-ldl", "-o"]).arg(library);
    assert!(compiler.status().is_ok_and(|status| status.success()), "{compiler:?} failed");
}
