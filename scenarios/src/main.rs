//! The `groundhog` binary.

// Linking this crate installs the global allocator.
use groundhog_allocator as _;

fn main() -> std::process::ExitCode {
    groundhog_scenarios::main()
}
