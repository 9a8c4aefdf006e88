//! Only Linux can confine a program, so other systems never have a [`Confinement`].

use groundhog_core::sorted::SortedSet;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

pub const SHARED_MEMORY: &str = "/dev/shm";
pub const STATELESS: &[&str] = &[];

pub struct Allowed;

impl Allowed {
    pub fn new(_: SortedSet<PathBuf>) -> Result<Self, (PathBuf, &'static str)> {
        Ok(Self)
    }
}

/// A namespace for process ids, which only Linux has.
pub struct ProcessNamespace {
    /// The process that does the work of this one.
    pub groundhog: Child,
}

impl ProcessNamespace {
    /// Returns `None`.
    ///
    /// # Errors
    /// Only on Linux.
    pub const fn start_if_needed() -> io::Result<Option<Self>> {
        Ok(None)
    }
}

pub enum Confinement {}

impl Confinement {
    pub const fn active() -> Option<&'static Self> {
        None
    }

    pub fn start(_: &Path, _: Allowed, _: Vec<(PathBuf, &'static [u8])>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn spawn(&self, _: Command, _: Vec<PathBuf>) -> io::Result<Child> {
        match *self {}
    }

    pub const fn hides_processes(&self) -> bool {
        match *self {}
    }

    pub fn first_diverted_change(&self, _: impl Fn(&Path) -> bool) -> Option<PathBuf> {
        match *self {}
    }
}
