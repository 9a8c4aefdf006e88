//! The C library that is preloaded into a program to give it simulated clocks, seeded random bytes and disk errors.

pub(super) mod clock;
pub(super) mod disk_errors;
pub(super) mod library;
pub(super) mod random;
