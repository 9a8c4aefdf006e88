//! Observes a program's file operations and standard output in its *trace*, the output of strace.
//!
//! [`calls`] lists the system calls to trace, and [`parse`] reads each line that strace prints. [`tasks`] and
//! [`memory`] reconstruct the kernel state that the lines leave implicit. The [`Recorder`] then turns each
//! call into file operations. Its handlers are in `open`, `writes`, `mmap`, `flushes`, `names`, `sockets`,
//! `outside` and `refusals`, and `answers` follows the standard output.

mod address;
mod answers;
mod calls;
mod flushes;
mod memory;
mod mmap;
mod names;
mod open;
mod outside;
mod parse;
mod recorder;
mod refusals;
mod sockets;
mod tasks;
#[cfg(test)]
mod tests;
mod writes;

pub(crate) use outside::AllowedPaths;
pub use outside::{allowed_write_warning, outside_server_warning};
pub(crate) use recorder::{Batch, Recorder};

use calls::{Class, Model};
use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, Stdio};

/// strace truncates the data of a longer write.
const MAX_WRITE_BYTES: usize = 16 << 20;

/// Calls whose data is not needed, so strace prints their arguments as plain numbers.
const RAW_CALLS: &[&str] = &["read", "readv", "preadv2", "close"];

/// The flushes of a single file.
const FILE_FLUSHES: [&str; 2] = ["fsync", "fdatasync"];

/// The strace command, without the program to trace.
///
/// Only the simulated disk has to be durable, so flushes succeed without reaching the kernel. The caller sets
/// `flushes_are_free` if the files are on a tmpfs, where a flush costs nothing. Flushes of a single file then
/// do reach the kernel, which lets the program see their errors.
pub(crate) fn strace(output: &Path, flushes_are_free: bool, options: &[OsString]) -> Command {
    // The `?` makes strace ignore a call that it or this architecture lacks.
    let call_set = |names: &[&str]| format!("?{}", names.join(",?"));
    let traced = calls::names(|class| !matches!(class, Class::Compared | Class::Harmless));
    let refused = calls::names(|class| class == Class::Refused);
    let mut skipped = calls::names(|class| class == Class::Modelled(Model::Flush));
    // Only the kernel knows whether the range of an msync is valid.
    skipped.retain(|name| *name != "msync");
    if flushes_are_free {
        skipped.retain(|name| !FILE_FLUSHES.contains(name));
    }
    let mut command = Command::new("strace");
    // Follow children (-f), stop only at traced calls (--seccomp-bpf), print no status messages (-qq), show
    // the path of each descriptor (-y), and print strings in hexadecimal (-xx) up to this length (-s).
    command.args(["-f", "--seccomp-bpf", "-qq", "-y", "-xx", "-s", &MAX_WRITE_BYTES.to_string()]);
    for option in [
        "signal=none".to_owned(),
        format!("raw={}", call_set(RAW_CALLS)),
        format!("trace={}", call_set(&traced)),
        format!("inject={}:retval=0", call_set(&skipped)),
        format!("inject={}:error=ENOSYS", call_set(&refused)),
    ] {
        command.args(["-e", &option]);
    }
    command.args(options).arg("-o").arg(output).arg("--");
    command
}

/// Checks that strace is installed and may trace a process here.
pub(crate) fn check_available() -> Result<(), String> {
    if !cfg!(target_os = "linux") {
        return Err("tracing needs Linux".to_owned());
    }
    let attempt =
        strace(Path::new("/dev/null"), false, &[]).args(["/bin/sh", "-c", ":"]).stdin(Stdio::null()).output();
    let output = attempt.map_err(|error| {
        format!(
            "cannot run strace: {error}. Install it with `apt-get install strace`, `dnf install strace` or `apk add strace`"
        )
    })?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(format!(
        "strace failed; it must be version 5.3 or newer, with permission to use ptrace: {}",
        stderr.trim()
    ))
}
