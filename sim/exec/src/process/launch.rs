//! Prepares the directories, the clocks and the command of one boot.
//!
//! [`Process`](super::Process) adds the standard streams to the command and spawns it.

use crate::command::{ExternalProgram, Role};
use crate::files::directory::Directory;
use crate::files::trace;
use crate::files::trace::{AllowedPaths, Recorder};
use crate::preload::clock::{ClockReading, SharedClock};
use crate::preload::library;
use crate::preload::library::descriptor_path;
use crate::preload::random::SeedFile;
use crate::system::confinement::{Confinement, SHARED_MEMORY};
use crate::system::port::Ports;
use crate::system::workspace;
use crate::system::workspace::NodeDirectory;
use std::ffi::{OsStr, OsString};
use std::io::{self, PipeWriter};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The subdirectories that become the program's working directory and its `TMPDIR`.
pub const DISK: &str = "disk";
const SCRATCH: &str = "tmp";

/// The named pipe to which strace writes.
pub const TRACE: &str = "trace";

/// What to start, and where.
pub struct Launch<'a> {
    pub program: &'a ExternalProgram,
    pub role: Role,
    pub home: &'a NodeDirectory,
    pub ports: &'a Ports,
    /// The node's clocks at the start.
    pub now: ClockReading,
    /// The seed of the random bytes of its processes.
    pub random_seed: u64,
}

/// A command that lacks only its standard streams, and the means to observe it and to set its clocks.
pub struct PreparedCommand {
    pub command: Command,
    /// `None` if tracing is off.
    pub recorder: Option<Recorder>,
    /// `None` if the program sees the real clocks.
    pub clock: Option<SharedClock>,
}

impl Launch<'_> {
    /// Writes `contents` to the working directory and builds the command. `stdout` receives the program's answers.
    pub fn prepare(&self, contents: &Directory, stdout: &PipeWriter) -> io::Result<PreparedCommand> {
        let Self { program, role, home, ports, now, random_seed } = *self;
        let words = program.words(role, ports).map_err(io::Error::other)?;
        self.create_directories(contents)?;
        let disk = home.join(DISK);
        let clock = program.has_simulated_clock().then(|| SharedClock::new(home, now)).transpose()?;
        // The library that simulates the clocks also seeds the random bytes.
        let seed_file = clock.is_some().then(|| SeedFile::new(home, random_seed)).transpose()?;
        let mut environment: Vec<_> = clock.iter().map(SharedClock::variable).collect();
        environment.extend(seed_file.as_ref().map(SeedFile::variable));
        if clock.is_some() {
            environment.push(("GROUNDHOG_DISK", disk.clone().into()));
            environment.extend(library::environment(program.user(role))?);
        }
        if let Some(user) = program.user(role) {
            environment.extend(user.environment(&home.join(SCRATCH)));
        }

        let (mut command, recorder) = if program.is_traced {
            let mut command = self.strace_command(environment);
            command.arg(&words[0]);
            let clock_file = clock.as_ref().map(|clock| clock.path.clone());
            let shared_files = clock_file.into_iter().chain(seed_file.map(|file| file.path));
            (command, Some(self.recorder(contents, stdout, shared_files)?))
        } else {
            let mut command = Command::new(&words[0]);
            command.envs(environment);
            if let Some(user) = program.user(role) {
                user.apply_to(&mut command);
            }
            (command, None)
        };
        command.args(&words[1..]);
        command.current_dir(&disk).env("PWD", &disk);
        for scratch_variable in ["TMPDIR", "XDG_RUNTIME_DIR"] {
            command.env(scratch_variable, home.join(SCRATCH));
        }
        Ok(PreparedCommand { command, recorder, clock })
    }

    /// The strace command, still without the program to run.
    fn strace_command(&self, environment: Vec<(&str, OsString)>) -> Command {
        let mut options = Vec::new();
        // `-E` sets a variable for the program alone. The preloaded library must not affect strace itself.
        for (name, value) in environment {
            let assignment = [name.as_ref(), value.as_os_str()].join(OsStr::new("="));
            options.extend(["-E".into(), assignment]);
        }
        let user = self.program.user(self.role);
        if let Some(account) = user.and_then(|user| user.account.as_ref()) {
            options.extend(["-u".into(), account.name.clone().into()]);
        }
        // To save time, strace is told to skip real flushes. That is unnecessary on a tmpfs, where they cost
        // nothing.
        let flushes_are_free = workspace::is_in_memory(&self.home.join(DISK));
        let mut command = trace::strace(&self.home.join(TRACE), flushes_are_free, &options);
        // strace can switch only to a user with an account.
        if let Some(user) = user.filter(|user| user.account.is_none()) {
            command.args(user.setpriv_command());
        }
        command
    }

    /// The recorder for the trace of a program that starts on `contents` and answers on `stdout`.
    fn recorder(
        &self,
        contents: &Directory,
        stdout: &PipeWriter,
        shared_files: impl Iterator<Item = PathBuf>,
    ) -> io::Result<Recorder> {
        // The preloaded library writes to the shared files.
        let mut provided = Vec::from_iter(shared_files.chain([self.home.join(SCRATCH)]));
        if Confinement::active().is_some() {
            provided.push(SHARED_MEMORY.into());
        }
        let allowed = AllowedPaths { listed: self.program.allowed.to_vec(), provided };
        // The recorder must recognise writes to standard output. The trace names that pipe as its link in
        // `/proc` does, such as `pipe:[7]`.
        let stdout_name = descriptor_path(stdout)?.read_link()?;
        Ok(Recorder::new(self.home.join(DISK), contents.clone(), stdout_name, allowed, &self.ports.servers))
    }

    fn create_directories(&self, contents: &Directory) -> io::Result<()> {
        let give_to_user =
            |path: &Path| self.program.user(self.role).map_or(Ok(()), |user| user.chown_recursively(path));
        // Without tracing, the simulated disk is not used, so the files of the previous boot are kept.
        if self.program.is_traced || !self.home.join(DISK).exists() {
            self.home.replace(DISK, |path| contents.write_to(path).and_then(|()| give_to_user(path)))?;
        }
        self.home.replace(SCRATCH, |path| {
            workspace::create_private_directory(path).and_then(|()| give_to_user(path))
        })
    }
}

/// The variables that let a Python service run as it does from the user's shell.
pub(crate) fn service_environment() -> io::Result<[(&'static str, OsString); 2]> {
    // In `gunicorn app:app`, the module is in the user's directory, but the service starts elsewhere.
    let mut module_path = std::env::current_dir()?.into_os_string();
    if let Some(inherited) = std::env::var_os("PYTHONPATH") {
        module_path.push(":");
        module_path.push(inherited);
    }
    // Python would otherwise hold back what it prints to a pipe.
    Ok([("PYTHONPATH", module_path), ("PYTHONUNBUFFERED", "1".into())])
}
