//! Makes the library with the simulated clocks and the seeded random bytes loadable by every program.
//!
//! A confined boot gets a copy in its shared memory. Otherwise it is a file in the temporary directory, which even a
//! program that changes its user can load. But the dynamic linker cannot use a `noexec` file system, and `LD_PRELOAD`
//! cannot quote a space, a colon or a dollar sign. The library is then a sealed file in memory, with a path in `/proc`
//! of a process that holds it open. That needs no inherited descriptor, so it works in every descendant.

use crate::system::confinement::{Confinement, SHARED_MEMORY};
use crate::system::user::User;
use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;

/// The compiled library. Empty on a platform that it does not support.
pub const CODE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/clock.so"));

pub const NAME: &str = "groundhog-clock.so";

enum Location {
    File(PathBuf),
    Memory {
        file: File,
        /// A process of `--user` that has the file as its standard output, because that user may not open
        /// Groundhog's descriptors. It ends with its standard input, and so with Groundhog.
        holder: Option<Child>,
    },
}

static LOCATION: OnceLock<Location> = OnceLock::new();

pub fn confined_path() -> PathBuf {
    Path::new(SHARED_MEMORY).join(NAME)
}

/// Stores the library, if possible in `root`, the parent of all node directories.
pub fn install(root: &Path, user: Option<&User>) -> io::Result<()> {
    let location = match memory_file_unless_loadable(root)? {
        _ if Confinement::active().is_some() => Location::File(confined_path()),
        Some(file) => {
            let holder = user.map(|user| start_holder(&file, user)).transpose()?;
            Location::Memory { file, holder }
        }
        None => {
            let path = root.join(NAME);
            File::create_new(&path)?.write_all(CODE)?;
            fs::set_permissions(&path, Permissions::from_mode(0o444))?;
            Location::File(path)
        }
    };
    LOCATION.set(location).map_err(|_| io::Error::other("the library is already installed"))
}

#[cfg(target_os = "linux")]
fn memory_file_unless_loadable(directory: &Path) -> io::Result<Option<File>> {
    use rustix::fs::{MemfdFlags, SealFlags, StatVfsMountFlags, fcntl_add_seals, memfd_create, statvfs};
    let is_plain = !directory.as_os_str().as_encoded_bytes().iter().any(|byte| b" :$".contains(byte));
    if is_plain && !statvfs(directory)?.f_flag.contains(StatVfsMountFlags::NOEXEC) {
        return Ok(None);
    }
    let mut file = File::from(memfd_create(NAME, MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING)?);
    file.write_all(CODE)?;
    fcntl_add_seals(&file, SealFlags::WRITE | SealFlags::GROW | SealFlags::SHRINK | SealFlags::SEAL)?;
    Ok(Some(file))
}

#[cfg(not(target_os = "linux"))]
fn memory_file_unless_loadable(_: &Path) -> io::Result<Option<File>> {
    Ok(None)
}

fn start_holder(file: &File, user: &User) -> io::Result<Child> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "read -r line", "groundhog-library"]).env_clear().current_dir("/");
    shell.stdin(Stdio::piped()).stdout(file.try_clone()?).stderr(Stdio::null());
    user.apply_to(&mut shell).process_group(0).spawn()
}

/// The variables that preload the library into a process of `user`, or of Groundhog's own user.
pub fn environment(user: Option<&User>) -> io::Result<[(&'static str, OsString); 2]> {
    let path = match LOCATION.get().ok_or_else(|| io::Error::other("the library is not installed"))? {
        Location::File(path) => path.clone(),
        Location::Memory { holder: Some(holder), .. } if user.is_some() => {
            format!("/proc/{}/fd/1", holder.id()).into()
        }
        Location::Memory { file, .. } => descriptor_path(file)?,
    };
    let prepend_to_variable = |name: &'static str, mut value: OsString| {
        if let Some(existing) = std::env::var_os(name) {
            value.push(":");
            value.push(existing);
        }
        (name, value)
    };
    Ok([
        prepend_to_variable("LD_PRELOAD", path.into()),
        // AddressSanitizer otherwise refuses to start after a preloaded library.
        prepend_to_variable("ASAN_OPTIONS", "verify_asan_link_order=0".into()),
    ])
}

/// A path by which another process of the same user can open one of Groundhog's descriptors.
pub fn descriptor_path(descriptor: &impl AsRawFd) -> io::Result<PathBuf> {
    Ok(Path::new("/proc/self/fd").canonicalize()?.join(descriptor.as_raw_fd().to_string()))
}
