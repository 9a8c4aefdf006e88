//! The `groundhog` binary.

use groundhog_allocator as _;

fn main() -> std::process::ExitCode {
    groundhog_scenarios::main()
}
