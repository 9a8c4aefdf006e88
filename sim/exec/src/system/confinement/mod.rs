//! Makes the kernel keep the processes of a run away from the rest of the machine.
//!
//! | Mechanism | Applies to | Effect |
//! |---|---|---|
//! | A [network] namespace | Groundhog and all that it starts | There is only a private loopback interface. |
//! | A [view] of the file system | All boots | Files are read-only. Devices, named pipes and sockets lead nowhere. |
//! | A mount and an IPC namespace | Each boot | Its own files and the [allowed] paths can change. |
//! | [Landlock](rules), or else a namespace for [processes] | Each boot, or else Groundhog | No signal gets out. |
//!
//! Without root, a user namespace grants the right to create the others.
//!
//! These mechanisms apply to the calling thread and are inherited, so each process is spawned by a thread that has
//! confined itself. A simulation cannot start threads, so it asks the *launcher* thread to do that.

mod allowed;
mod layers;
mod mounts;
mod namespaces;
mod network;
mod processes;
mod rules;
mod view;

pub use allowed::Allowed;
pub use processes::ProcessNamespace;

use namespaces::unshare;
use rustix::thread::{CapabilitySet, UnshareFlags};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{OnceLock, mpsc};
use std::{io, thread};
use view::View;

/// Each boot has its own.
pub const SHARED_MEMORY: &str = "/dev/shm";

/// Paths that hold no state of a program. The C library contacts the last three to look up user names.
pub const STATELESS: &[&str] = &[
    "/dev/null",
    "/dev/zero",
    "/dev/tty",
    "/dev/random",
    "/dev/urandom",
    "/proc",
    "/run/systemd/userdb",
    "/var/lib/sss/pipes",
    "/var/run/nscd",
];

/// What root could otherwise do to the machine without writing a file, such as setting its clock.
const DROPPED_CAPABILITIES: [CapabilitySet; 5] = [
    CapabilitySet::SYS_ADMIN,
    CapabilitySet::SYS_BOOT,
    CapabilitySet::SYS_MODULE,
    CapabilitySet::SYS_RAWIO,
    CapabilitySet::SYS_TIME,
];

static ACTIVE: OnceLock<Confinement> = OnceLock::new();

/// A process to spawn, the directories that it may change, and the receiver of the result.
type Job = (Command, Vec<PathBuf>, mpsc::Sender<io::Result<Child>>);

pub struct Confinement {
    allowed: Allowed,
    view: View,
    /// Whether a [`ProcessNamespace`] hides the machine's processes. It does not separate those of different boots.
    hides_processes: bool,
    /// Files that each boot finds in [`SHARED_MEMORY`].
    files: Vec<(PathBuf, &'static [u8])>,
    launcher: mpsc::Sender<Job>,
}

impl Confinement {
    /// `None` with `--unconfined`.
    pub fn active() -> Option<&'static Self> {
        ACTIVE.get()
    }

    /// Confines all later processes. This process must have only one thread, because it enters a user namespace.
    pub fn start(workspace: &Path, allowed: Allowed, files: Vec<(PathBuf, &'static [u8])>) -> io::Result<()> {
        let hides_processes = !rules::can_refuse_signals();
        if hides_processes && !processes::is_inside() {
            return Err(io::Error::other("nothing refuses its signals to other processes"));
        }
        namespaces::enter(UnshareFlags::NEWNET)?;
        network::start_loopback()?;

        let workspace = workspace.to_owned();
        let (launcher, jobs) = mpsc::channel();
        let (result_sender, result) = mpsc::channel();
        thread::Builder::new().name("launcher".to_owned()).spawn(move || {
            let prepare = || {
                unshare(UnshareFlags::NEWNS)?;
                let view = View::mount(&workspace, &allowed)?;
                ACTIVE.get_or_init(|| Self { allowed, view, hides_processes, files, launcher });
                io::Result::Ok(())
            };
            let _ = result_sender.send(prepare());
            for (mut command, directories, child_sender) in jobs {
                let spawn = || ACTIVE.wait().confine_thread(&directories).and_then(|()| command.spawn());
                let child = thread::scope(|scope| scope.spawn(spawn).join()).expect("it does not panic");
                // The command holds the child's ends of its pipes.
                drop(command);
                let _ = child_sender.send(child);
            }
        })?;
        result.recv().map_err(io::Error::other)??;
        namespaces::drop_capabilities_unless_root()?;
        // A system may grant the namespaces, and still refuse a later step.
        let mut trial = Command::new("/bin/sh");
        trial.args(["-c", ":"]);
        ACTIVE.wait().spawn(trial, Vec::new())?.wait().map(drop)
    }

    /// Spawns a process that may change only these directories and the allowed paths.
    pub fn spawn(&self, command: Command, directories: Vec<PathBuf>) -> io::Result<Child> {
        let (sender, child) = mpsc::channel();
        self.launcher.send((command, directories, sender)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        child.recv().map_err(io::Error::other)?
    }

    fn confine_thread(&self, directories: &[PathBuf]) -> io::Result<()> {
        unshare(UnshareFlags::NEWNS | UnshareFlags::NEWIPC)?;
        self.view.replace_shared_memory()?;
        self.allowed.open()?;
        directories.iter().try_for_each(|directory| mounts::make_writable(directory))?;
        self.files.iter().try_for_each(|(path, contents)| mounts::create_readable(path, contents))?;
        for capability in DROPPED_CAPABILITIES {
            rustix::thread::remove_capability_from_bounding_set(capability)?;
        }
        let writable = self.allowed.paths.iter().chain(directories);
        rules::restrict(writable, self.view.layers.directories().chain(self.allowed.parents.iter()))
    }

    pub const fn hides_processes(&self) -> bool {
        self.hides_processes
    }

    /// The first path that any program has created, changed or removed in an overlay, unless it `is_permitted`.
    pub fn first_diverted_change(&self, is_permitted: impl Fn(&Path) -> bool) -> Option<PathBuf> {
        self.view.layers.first_change(&is_permitted)
    }
}

fn is_below<'d>(path: &Path, directories: impl IntoIterator<Item = &'d PathBuf>) -> bool {
    directories.into_iter().any(|directory| path.starts_with(directory))
}
