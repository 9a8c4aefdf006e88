//! Seeds the random bytes of a boot's processes, through the library in `preload.c`.

use crate::system::workspace::{NodeDirectory, create_private_directory, let_programs_enter};
use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

/// The size of `struct seeds` in `preload.c`: the boot's seed, followed by counters that start at zero.
const FILE_BYTES: usize = 4_096;

/// The file from which the processes of one boot derive their seeds.
pub struct SeedFile {
    pub path: PathBuf,
}

impl SeedFile {
    pub fn new(home: &NodeDirectory, seed: u64) -> io::Result<Self> {
        home.replace("random", |directory| {
            create_private_directory(directory)?;
            let_programs_enter(directory)
        })?;
        let mut content = seed.to_ne_bytes().to_vec();
        content.resize(FILE_BYTES, 0);
        let path = home.join("random").join("seeds");
        fs::write(&path, content)?;
        // A program that root starts may become any user.
        fs::set_permissions(&path, Permissions::from_mode(0o666))?;
        Ok(Self { path })
    }

    /// The environment variable that makes a process use this file.
    pub fn variable(&self) -> (&'static str, OsString) {
        ("GROUNDHOG_RANDOM", self.path.clone().into())
    }
}
