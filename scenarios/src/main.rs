//! The command `groundhog`.

use groundhog_allocator as _;

fn main() -> std::process::ExitCode {
    groundhog_scenarios::main()
}
