//! The command `groundhog`.

/// Every run has its own thread. glibc would keep the memory of a large run in that thread's arena, so that a nightly run
/// would grow by one such run per arena. mimalloc shares freed memory between threads, and is faster.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    groundhog_scenarios::main()
}
