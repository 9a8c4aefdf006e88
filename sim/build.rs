//! Compiles the library that gives external programs their simulated clocks, random bytes and disk errors.
//!
//! The simulator preloads this C library into their processes. Only the `external` feature needs it.

const HEADER: &str = "src/external/preload/preload.h";
const SOURCES: [&str; 9] = [
    "src/external/preload/clock/aliases.c",
    "src/external/preload/clock/frequency.c",
    "src/external/preload/clock/shared.c",
    "src/external/preload/clock/spins.c",
    "src/external/preload/clock/time.c",
    "src/external/preload/clock/timers.c",
    "src/external/preload/clock/waits.c",
    "src/external/preload/disk_errors/preload.c",
    "src/external/preload/random/preload.c",
];

fn main() {
    for source in SOURCES.iter().chain([&HEADER]) {
        println!("cargo::rerun-if-changed={source}");
    }
    #[cfg(feature = "external")]
    compile_clock_library();
}

/// Writes `clock.so`, which is empty for a target that the library does not support.
#[cfg(feature = "external")]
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
