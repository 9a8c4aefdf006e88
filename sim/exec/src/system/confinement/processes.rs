//! Hides the machine's processes, if Landlock cannot refuse signals to them.
//!
//! Groundhog and the programs must agree on process ids, and a process cannot change its namespace for them. Groundhog
//! therefore starts itself again in a new one. That needs a new `/proc`, which a container refuses by default, so
//! Landlock is preferred.

use super::{namespaces, rules};
use rustix::mount::{MountFlags, mount};
use rustix::process::{Signal, set_parent_process_death_signal};
use rustix::thread::{CapabilitySet, CapabilitySets, UnshareFlags};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::{fs, io};

const INIT_NAME: &str = "groundhog-init";

/// The end of the first process kills all others. Once its input has ended, it therefore gives the watchdog five
/// seconds to clean up. Signal 0 only tests whether another process is left.
const INIT_SCRIPT: &str = r#"
read -r line
tries=0
while [ $((tries += 1)) -le 50 ] && kill -0 -1; do sleep 0.1; done
"#;

/// A namespace in which Groundhog runs with the same arguments. Dropping it waits until the namespace is empty.
pub struct ProcessNamespace {
    /// The process that does the work of this one.
    pub groundhog: Child,
    init: Child,
}

impl ProcessNamespace {
    /// Returns `None` if this process can confine programs itself. Call it before any input is read, and while there
    /// is only one thread. After it has returned a namespace, no thread can be started.
    ///
    /// # Errors
    /// If the system refuses the namespace or its `/proc`.
    pub fn start_if_needed() -> io::Result<Option<Self>> {
        if rules::can_refuse_signals() {
            return Ok(None);
        }
        let has_outer_proc = fs::read_link("/proc/self")? != Path::new(&std::process::id().to_string());
        if has_outer_proc {
            mount_proc()?;
        }
        if is_inside() { Ok(None) } else { Self::start().map(Some) }
    }

    fn start() -> io::Result<Self> {
        let executable = std::env::current_exe()?;
        namespaces::enter(UnshareFlags::NEWPID)?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", INIT_SCRIPT, INIT_NAME]).env_clear().current_dir("/").process_group(0);
        let init = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        // Only a process in the namespace can mount its `/proc`, and an ordinary user loses other capabilities at `exec`.
        let sets = rustix::thread::capabilities(None)?;
        if !rustix::process::geteuid().is_root() {
            rustix::thread::set_capabilities(
                None,
                CapabilitySets { inheritable: CapabilitySet::SYS_ADMIN, ..sets },
            )?;
            rustix::thread::configure_capability_in_ambient_set(CapabilitySet::SYS_ADMIN, true)?;
        }
        let mut arguments = std::env::args_os();
        let name = arguments.next().unwrap_or_default();
        Ok(Self { groundhog: Command::new(executable).arg0(name).args(arguments).spawn()?, init })
    }
}

impl Drop for ProcessNamespace {
    fn drop(&mut self) {
        // The first process cannot end before Groundhog has been reaped. Both calls do nothing if it has been.
        let _ = self.groundhog.kill();
        let _ = self.groundhog.wait();
        let _ = self.init.wait();
    }
}

fn mount_proc() -> io::Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let options = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    mount("proc", "/proc", "proc", options, None).map_err(|error| {
        io::Error::other(format!(
            "without the Landlock of Linux 6.12 it needs a /proc of its own, which Docker permits with \
             `--security-opt systempaths=unconfined`: {error}"
        ))
    })?;
    namespaces::drop_capabilities_unless_root()
}

/// Whether this process is in a [`ProcessNamespace`].
pub(super) fn is_inside() -> bool {
    let command_line = fs::read("/proc/1/cmdline").unwrap_or_default();
    command_line.split(|byte| *byte == 0).any(|word| word == INIT_NAME.as_bytes())
}
