//! Observes a program's file operations and standard output with strace.

mod outside;
mod parse;
mod recorder;
mod tasks;
#[cfg(test)]
mod tests;

pub(super) use outside::AllowedPaths;
pub(super) use recorder::Recorder;

use std::path::Path;
use std::process::{Command, Stdio};

/// strace truncates the data of a longer write.
const MAX_WRITE_BYTES: usize = 16 << 20;

/// The traced system calls. A `?` marks those that some architectures or versions of strace lack.
const TRACED: &str = "?open,?creat,openat,?openat2,close,?close_range,dup,?dup2,dup3,fcntl,read,readv,lseek,\
    write,writev,pwrite64,pwritev,pwritev2,truncate,ftruncate,fallocate,fsync,fdatasync,sync,syncfs,mmap,msync,\
    ?rename,?renameat,renameat2,?unlink,unlinkat,?mkdir,mkdirat,?rmdir,chdir,fchdir,?fork,?vfork,clone,?clone3,\
    ?link,linkat,?symlink,symlinkat,?mknod,mknodat,setxattr,lsetxattr,fsetxattr,sendfile,splice,copy_file_range,\
    connect,accept,accept4,io_uring_setup,io_setup,setsid,setpgid";

/// The strace command, without the program to trace.
pub(super) fn strace(output: &Path) -> Command {
    let mut command = Command::new("strace");
    command.args(["-f", "--seccomp-bpf", "-qq", "-y", "-xx", "-s", &MAX_WRITE_BYTES.to_string()]);
    command.args(["-e", "signal=none", "-e", "raw=read,readv,close", "-e", &format!("trace={TRACED}")]);
    // Only the simulated disk has to be durable.
    command.args(["-e", "inject=fsync,fdatasync,sync,syncfs:retval=0"]);
    // Asynchronous I/O would bypass the trace. Runtimes fall back to ordinary calls.
    command.args(["-e", "inject=io_uring_setup,io_setup:error=ENOSYS"]);
    // Every descendant must stay in the process group that a crash kills.
    command.args(["-e", "inject=setsid,setpgid:retval=0"]);
    command.arg("-o").arg(output).arg("--");
    command
}

/// Checks that strace is installed and may trace a process here.
pub(super) fn check_available() -> Result<(), String> {
    if !cfg!(target_os = "linux") {
        return Err("tracing needs Linux".to_owned());
    }
    let probe = strace(Path::new("/dev/null")).args(["/bin/sh", "-c", ":"]).stdin(Stdio::null()).output();
    let output = probe.map_err(|error| {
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
