//! Classifies every Linux system call that can store or flush state. This table decides what strace traces
//! and how the recorder handles each call. Tests compare it with the kernel's list of calls and with the
//! manual.

use groundhog_core::sorted::SortedMap;
use std::sync::LazyLock;

/// Selects the recorder's handler for a modelled call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Model {
    Open,
    /// It changes only the state that [`Tasks`](super::tasks::Tasks) follows.
    TaskState,
    Read,
    Write,
    Copy,
    Resize,
    Flush,
    Map,
    Rename,
    Link,
    Remove,
    CreateDirectory,
    Socket,
    SystemV,
}

/// Where the arguments of a call name the file that it changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A path at this argument index.
    Path(usize),
    /// A directory descriptor at this index, followed by a path.
    PathAt(usize),
    /// A file descriptor at this index.
    Descriptor(usize),
}

/// When a successful call makes the run incomplete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// If it changes this subject. The exceptions are pipes other than standard output, and paths on which
    /// the program may write freely, such as those given to `--allow`.
    Changes(Subject),
    Always,
}

/// How Groundhog treats a system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Traced, and applied to the model of the files or of the processes.
    Modelled(Model),
    /// Traced, but not modelled. It can end the run with the verdict INCOMPLETE.
    Incomplete(Condition),
    /// Not traced. If it changes a file, the comparison with the real directory makes the run incomplete.
    Compared,
    /// Harmless, because strace makes it fail with `ENOSYS`.
    Refused,
    /// Harmless, because each boot gets new files. It is traced only because confinement can refuse it.
    Metadata,
    /// Harmless, and traced for the same reason.
    Signal,
    /// Not traced, because it cannot make state survive a simulated crash.
    Harmless,
}

/// The names of the calls in each class.
pub const CALLS: &[(Class, &[&str])] = {
    use Class::{Compared, Harmless, Incomplete, Metadata, Modelled, Refused, Signal};
    use Condition::{Always, Changes};
    use Subject::{Descriptor, Path, PathAt};
    &[
        (Modelled(Model::Open), &["open", "creat", "openat", "openat2"]),
        (Modelled(Model::TaskState), &["close", "close_range", "dup", "dup2", "dup3", "fcntl", "lseek"]),
        (Modelled(Model::TaskState), &["chdir", "fchdir", "fork", "vfork", "clone", "clone3"]),
        (Modelled(Model::Read), &["read", "readv", "preadv2"]),
        (Modelled(Model::Write), &["write", "writev", "pwrite64", "pwritev", "pwritev2"]),
        (Modelled(Model::Copy), &["copy_file_range", "sendfile", "splice"]),
        (Modelled(Model::Resize), &["truncate", "ftruncate", "fallocate"]),
        (Modelled(Model::Flush), &["fsync", "fdatasync", "sync", "syncfs", "msync", "sync_file_range"]),
        (Modelled(Model::Map), &["mmap", "mremap"]),
        (Modelled(Model::Rename), &["rename", "renameat", "renameat2"]),
        (Modelled(Model::Link), &["link", "linkat"]),
        (Modelled(Model::Remove), &["unlink", "unlinkat", "rmdir"]),
        (Modelled(Model::CreateDirectory), &["mkdir", "mkdirat"]),
        (Modelled(Model::Socket), &["bind", "getsockname", "listen", "accept", "accept4", "connect"]),
        (Modelled(Model::Socket), &["sendto", "sendmsg", "sendmmsg"]),
        (Modelled(Model::SystemV), &["shmget", "semget", "msgget"]),
        (Incomplete(Changes(Path(0))), &["mknod", "setxattr", "lsetxattr"]),
        (Incomplete(Changes(Path(1))), &["symlink"]),
        (Incomplete(Changes(PathAt(0))), &["mknodat"]),
        (Incomplete(Changes(PathAt(1))), &["symlinkat"]),
        (Incomplete(Changes(Descriptor(0))), &["fsetxattr", "vmsplice"]),
        (Incomplete(Changes(Descriptor(1))), &["tee"]),
        (Incomplete(Always), &["mq_open", "add_key", "request_key", "keyctl", "bpf", "process_vm_writev"]),
        (Incomplete(Always), &["setxattrat", "open_by_handle_at", "acct", "swapon"]),
        (Incomplete(Always), &["mount", "umount2", "move_mount", "fsmount", "chroot", "pivot_root", "setns"]),
        (Compared, &["ioctl", "mprotect", "pkey_mprotect", "madvise", "remap_file_pages"]),
        // Asynchronous I/O would bypass the trace. Runtimes fall back to ordinary calls.
        (Refused, &["io_uring_setup", "io_setup"]),
        (Metadata, &["chmod", "fchmod", "fchmodat", "fchmodat2", "chown", "fchown", "lchown", "fchownat"]),
        (Metadata, &["utime", "utimes", "futimesat", "utimensat"]),
        (Signal, &["kill", "pidfd_send_signal"]),
        // Each boot gets new files, without the attributes and locks of the old ones.
        (Harmless, &["file_setattr", "flock"]),
        (Harmless, &["removexattr", "lremovexattr", "fremovexattr", "removexattrat"]),
        // These can start write-back but never make anything durable.
        (Harmless, &["munmap", "fadvise64"]),
        // What these create ends with the processes.
        (Harmless, &["memfd_create", "memfd_secret", "pipe", "pipe2", "socket", "socketpair"]),
        // These need an object from a call above.
        (Harmless, &["shmat", "shmctl", "semop", "semtimedop", "semctl", "msgsnd", "msgctl"]),
        (Harmless, &["mq_timedsend", "mq_unlink", "io_uring_enter", "io_uring_register", "io_submit"]),
    ]
};

/// The names of all calls whose class `is_wanted`.
pub fn names(is_wanted: impl Fn(Class) -> bool) -> Vec<&'static str> {
    let wanted_rows = CALLS.iter().filter(|(class, _)| is_wanted(*class));
    wanted_rows.flat_map(|(_, names)| *names).copied().collect()
}

/// The kernel's name for a call. strace prints a number for one that is newer than itself.
pub fn kernel_name(printed: &str) -> &str {
    // 0x1cf is the number of `setxattrat`.
    if printed == "syscall_0x1cf" { "setxattrat" } else { printed }
}

/// The class of a call, by the name that strace prints. A call that is not in the table is harmless.
pub fn class(name: &str) -> Class {
    static BY_NAME: LazyLock<SortedMap<&str, Class>> = LazyLock::new(|| {
        CALLS.iter().flat_map(|(class, names)| names.iter().map(|name| (*name, *class))).collect()
    });
    BY_NAME.get(kernel_name(name)).copied().unwrap_or(Class::Harmless)
}

#[cfg(test)]
mod tests;
