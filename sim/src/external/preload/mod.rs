//! The C library that is preloaded into a program to give it simulated clocks and seeded random bytes.

pub(super) mod clock;
pub(super) mod library;
pub(super) mod random;
