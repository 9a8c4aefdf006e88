//! Checks the table of system calls against the kernel's headers and the manual.
//!
//! The table `CALLS` omits the calls that need no handling. They are listed here, so that a new call of the
//! kernel fails a test until someone classifies it.

use super::{CALLS, Class, class, names};
use std::collections::BTreeSet;
use std::process::Command;

/// Calls that only read, or that change only the calling processes.
const STATELESS: &str = "\
    _sysctl access afs_syscall alarm arch_prctl brk cachestat capget capset clock_getres clock_gettime \
    clock_nanosleep create_module epoll_create epoll_create1 epoll_ctl epoll_ctl_old epoll_pwait \
    epoll_pwait2 epoll_wait epoll_wait_old eventfd eventfd2 execve execveat exit exit_group faccessat \
    faccessat2 fanotify_init fanotify_mark fgetxattr file_getattr flistxattr fsconfig fsopen fspick fstat \
    fstatfs futex futex_requeue futex_wait futex_waitv futex_wake get_kernel_syms get_mempolicy \
    get_robust_list get_thread_area getcpu getcwd getdents getdents64 getegid geteuid getgid getgroups \
    getitimer getpeername getpgid getpgrp getpid getpmsg getppid getpriority getrandom getresgid getresuid \
    getrlimit getrusage getsid getsockopt gettid gettimeofday getuid getxattr getxattrat \
    inotify_add_watch inotify_init inotify_init1 inotify_rm_watch io_cancel io_destroy io_getevents \
    io_pgetevents ioperm iopl ioprio_get ioprio_set kcmp landlock_add_rule landlock_create_ruleset \
    landlock_restrict_self lgetxattr listmount listns listxattr listxattrat llistxattr lookup_dcookie \
    lsm_get_self_attr lsm_list_modules lsm_set_self_attr lstat map_shadow_stack mbind membarrier \
    migrate_pages mincore mlock mlock2 mlockall modify_ldt move_pages mq_getsetattr mq_notify \
    mq_timedreceive mseal msgrcv munlock munlockall name_to_handle_at nanosleep newfstatat nfsservctl \
    open_tree open_tree_attr pause perf_event_open personality pidfd_getfd pidfd_open \
    pkey_alloc pkey_free poll ppoll prctl pread64 preadv prlimit64 process_madvise process_mrelease \
    process_vm_readv pselect6 ptrace putpmsg query_module readahead readlink readlinkat recvfrom recvmmsg \
    recvmsg restart_syscall rseq rseq_slice_yield rt_sigaction rt_sigpending rt_sigprocmask rt_sigqueueinfo \
    rt_sigreturn rt_sigsuspend rt_sigtimedwait rt_tgsigqueueinfo sched_get_priority_max \
    sched_get_priority_min sched_getaffinity sched_getattr sched_getparam sched_getscheduler \
    sched_rr_get_interval sched_setaffinity sched_setattr sched_setparam sched_setscheduler sched_yield \
    seccomp security select set_mempolicy set_mempolicy_home_node set_robust_list set_thread_area \
    set_tid_address setfsgid setfsuid setgid setgroups setitimer setpriority setregid setresgid setresuid \
    setreuid setrlimit setsockopt setuid shmdt shutdown sigaltstack signalfd signalfd4 stat statfs statmount \
    setpgid setsid statx sysfs sysinfo syslog tgkill time timer_create timer_delete \
    timer_getoverrun timer_gettime \
    timer_settime timerfd_create timerfd_gettime timerfd_settime times tkill tuxcall umask uname unshare \
    uprobe uretprobe uselib userfaultfd ustat vhangup vserver wait4 waitid";

/// Privileged calls that reconfigure the machine and store no data of the program.
const ADMINISTRATIVE: &str = "\
    adjtimex clock_adjtime clock_settime delete_module finit_module init_module kexec_file_load kexec_load \
    mount_setattr quotactl quotactl_fd reboot setdomainname sethostname settimeofday swapoff";

#[test]
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), ignore = "needs Linux on x86-64")]
fn every_call_of_the_kernel_is_classified_once() {
    // No call may appear twice in `CALLS` and the two lists above.
    let mut known = names(|_| true);
    known.extend(STATELESS.split(' ').chain(ADMINISTRATIVE.split(' ')));
    let distinct: BTreeSet<&str> = known.iter().copied().collect();
    assert_eq!(distinct.len(), known.len());

    // The C preprocessor prints a macro `SYS_NAME` for each call of the kernel. None may be missing from the
    // lists.
    let arguments = ["-E", "-dM", "-include", "sys/syscall.h", "-x", "c", "/dev/null"];
    let macros = String::from_utf8(Command::new("cc").args(arguments).output().unwrap().stdout).unwrap();
    let kernel: BTreeSet<&str> = macros.split(' ').filter_map(|word| word.strip_prefix("SYS_")).collect();
    assert!(kernel.contains("fsync"), "{macros}");
    let unclassified = Vec::from_iter(kernel.difference(&distinct));
    assert_eq!(unclassified, Vec::<&&str>::new());
}

#[test]
fn the_manual_gives_each_call_its_class() {
    let manual = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/system-calls.md");
    let manual = std::fs::read_to_string(manual).unwrap();
    let mut documented = BTreeSet::new();
    for row in manual.lines() {
        // A row of the table is "| calls | class | notes |", with each call in backticks.
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let ["", calls, stated @ ("Modelled" | "Harmless" | "INCOMPLETE"), _, ""] = cells[..] else {
            continue;
        };
        // Every second piece is between backticks.
        for name in calls.split('`').skip(1).step_by(2) {
            let actual = match class(name) {
                Class::Modelled(_) => "Modelled",
                // The manual groups the classes by their effect on a run. A `Compared` call makes the run
                // incomplete if it changes a file. strace disables `Refused` calls.
                Class::Incomplete(_) | Class::Compared => "INCOMPLETE",
                Class::Refused | Class::Metadata | Class::Signal | Class::Harmless => "Harmless",
            };
            assert_eq!(stated, actual, "{name}");
            documented.insert(name);
        }
    }
    // The manual lists exactly the calls of the table.
    assert_eq!(documented, CALLS.iter().flat_map(|(_, names)| *names).copied().collect());
}
