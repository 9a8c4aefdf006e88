//! Makes mimalloc the global allocator of a program that contains `use groundhog_allocator as _;`.
//!
//! Every run has its own thread. glibc would keep the memory of a large run in that thread's arena, so that a
//! nightly run would grow by one such run per arena. mimalloc shares freed memory between threads, and is
//! faster.
//!
//! The allocator's entry points are compiled with the crate that declares it. This is a separate crate so
//! that they are optimised in development builds, although the command is not.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
