//! Prepares the directories, the clocks and the command of one boot.

use super::ExternalProgram;
use super::clock::{Reading, SharedClock};
use super::command::Role;
use super::directory::Directory;
use super::random::SharedGenerator;
use super::trace::{self, AllowedPaths, Recorder};
use super::workspace::{self, NodeDirectory};
use std::ffi::OsStr;
use std::io::{self, PipeWriter};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The subdirectories that become the program's working directory and its `TMPDIR`.
const DISK: &str = "disk";
const SCRATCH: &str = "tmp";

/// What to start, and where.
pub struct Launch<'a> {
    pub program: &'a ExternalProgram,
    pub role: Role,
    pub home: &'a NodeDirectory,
    /// The value of `{port}`.
    pub port: Option<u16>,
    pub now: Reading,
    /// The seed of a server's random bytes. `None` leaves the kernel's.
    pub random_seed: Option<u64>,
}

/// A command that lacks only its standard streams.
pub struct Launched {
    pub command: Command,
    pub recorder: Option<Recorder>,
    pub clock: Option<SharedClock>,
}

impl Launch<'_> {
    /// `trace` receives the output of strace, and `stdout` the program's answers.
    pub fn prepare(
        &self,
        contents: &Directory,
        trace: &PipeWriter,
        stdout: &PipeWriter,
    ) -> io::Result<Launched> {
        let Self { program, role, home, port, now, random_seed } = *self;
        let command_line = program.command_line(role).map_err(io::Error::other)?;
        self.create_directories(contents)?;
        let disk = home.join(DISK);
        let clock = program.has_simulated_clock().then(|| SharedClock::new(home, now)).transpose()?;
        let generator =
            random_seed.map(|seed| SharedGenerator::new(home, seed, program.user(role))).transpose()?;
        let mut environment: Vec<_> = clock.iter().flat_map(SharedClock::environment).collect();
        environment.extend(generator.as_ref().map(SharedGenerator::variable));
        let mut command = Command::new(&command_line.executable);
        let mut recorder = None;
        if program.is_traced {
            let mut options = Vec::new();
            // These must not apply to strace itself.
            for (name, value) in environment {
                options.extend(["-E".into(), [name.as_ref(), value.as_os_str()].join(OsStr::new("="))]);
            }
            if let Some(user) = program.user(role) {
                options.extend(["-u".into(), user.name.clone().into()]);
            }
            command = trace::strace(&descriptor_path(trace)?, workspace::is_in_memory(&disk), &options);
            command.arg(&command_line.executable);
            let mut allowed = AllowedPaths(program.allowed.to_vec());
            allowed.0.push(home.join(SCRATCH));
            allowed.0.extend(generator.map(|generator| generator.path));
            let stdout_name = descriptor_path(stdout)?.read_link()?;
            recorder = Some(Recorder::new(disk.clone(), contents.clone(), stdout_name, allowed, port));
        } else {
            command.envs(environment);
            if let Some(user) = program.user(role) {
                user.switch(&mut command);
            }
        }
        command.args(command_line.arguments_with(port));
        command.current_dir(&disk).env("PWD", &disk).env("TMPDIR", home.join(SCRATCH));
        Ok(Launched { command, recorder, clock })
    }

    fn create_directories(&self, contents: &Directory) -> io::Result<()> {
        let hand_over =
            |path: &Path| self.program.user(self.role).map_or(Ok(()), |user| user.take_over(path));
        if self.program.is_traced || !self.home.join(DISK).exists() {
            self.home.replace(DISK, |path| contents.write_to(path).and_then(|()| hand_over(path)))?;
        }
        self.home.replace(SCRATCH, |path| std::fs::create_dir(path).and_then(|()| hand_over(path)))
    }
}

/// A path by which another process can open the pipe.
fn descriptor_path(writer: &PipeWriter) -> io::Result<PathBuf> {
    Ok(Path::new("/proc/self/fd").canonicalize()?.join(writer.as_raw_fd().to_string()))
}
