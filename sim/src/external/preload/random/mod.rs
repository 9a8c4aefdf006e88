//! Seeds the random bytes of a shared server, through the library in `preload.c`.
//!
//! A program derives its random numbers from the seed in its `open` request. A server such as Redis is not
//! the user's code and cannot do that.

use crate::external::system::user::User;
use crate::external::system::workspace::{NodeDirectory, create_private_directory};
use std::ffi::OsString;
use std::path::PathBuf;
use std::{fs, io};

/// The file with the state of the generator that the processes of one boot share.
pub struct SharedGenerator {
    pub path: PathBuf,
}

impl SharedGenerator {
    /// `user` runs the server, and must be able to write the file.
    pub fn new(home: &NodeDirectory, seed: u64, user: Option<&User>) -> io::Result<Self> {
        let path = home.join("random").join("state");
        home.replace("random", |directory| {
            create_private_directory(directory)?;
            fs::write(&path, seed.to_ne_bytes())?;
            user.map_or(Ok(()), |user| user.chown_recursively(directory))
        })?;
        Ok(Self { path })
    }

    /// The environment variable that makes a process use this generator.
    pub fn variable(&self) -> (&'static str, OsString) {
        ("GROUNDHOG_RANDOM", self.path.clone().into())
    }
}
