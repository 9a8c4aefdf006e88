//! Derives a program's file operations from its system calls, and describes what a crash lost of them.

pub(super) mod directory;
pub(super) mod image;
pub(super) mod losses;
mod mappings;
pub(super) mod operation;
pub(super) mod real_file;
pub(super) mod trace;
