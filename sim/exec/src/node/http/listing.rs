//! Runs `acted.command`, which lists what a service has committed.
//!
//! The command is not part of the simulation: it is not traced, sees the real clocks and takes no simulated
//! time. Without a server, it runs in a copy of a node's directory, because even a reader may change files, as
//! SQLite does when it opens a database.

use crate::boot::sessions::Session;
use crate::command::ExternalProgram;
use crate::command::settings::has_server;
use crate::files::real_file;
use crate::process::stderr::{StderrExcerpt, join_abort_reason};
use crate::system::pipe::Lines;
use crate::system::workspace::{NodeDirectory, ProcessGroup, create_private_directory};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};

/// The limit on its standard output and its standard error together.
const MAX_OUTPUT_BYTES: u64 = 64 << 20;

/// The standard output of the command for this node, or the reason for ending the run.
pub fn run(session: &mut Session) -> Result<String, String> {
    run_in(session).unwrap_or_else(|error| Err(format!("cannot run acted.command: {error}")))
}

fn run_in(session: &mut Session) -> io::Result<Result<String, String>> {
    let scratch = NodeDirectory::new()?;
    let mut command = prepare(session, &scratch.join("disk"))?;
    let stdout = scratch.join("stdout");
    let stderr = scratch.join("stderr");
    command.stdin(Stdio::null()).stdout(File::create(&stdout)?).stderr(File::create(&stderr)?);
    // The copy links to the sockets of the node's own servers.
    let directories = [scratch.path.clone()].into_iter().chain(session.working_directory());
    let mut group = ProcessGroup::spawn(command, directories.collect())?;
    let is_too_long = || {
        let lengths = [&stdout, &stderr].map(|path| path.metadata().map_or(0, |file| file.len()));
        lengths.iter().sum::<u64>() > MAX_OUTPUT_BYTES
    };
    let process = session.process.as_mut().ok_or_else(|| io::Error::other("the node is not running"))?;
    let has_ended = || is_too_long() || !matches!(group.leader.try_wait(), Ok(None));
    process.serve_outsider(has_ended).map_err(io::Error::other)?;
    let problem = match group.leader.try_wait()? {
        _ if is_too_long() => format!("printed more than {} MiB", MAX_OUTPUT_BYTES >> 20),
        Some(status) if status.success() => {
            return Ok(Ok(String::from_utf8_lossy(&fs::read(&stdout)?).into_owned()));
        }
        Some(status) => format!("failed ({status})"),
        None => {
            format!("did not end within {:?}; if it is only slow, raise --answer-timeout", process.timeout)
        }
    };
    drop(group);
    let mut lines = Lines::default();
    lines.extend(&fs::read(&stderr)?);
    lines.extend(b"\n");
    let mut excerpt = StderrExcerpt::default();
    excerpt.take_from(&mut lines);
    Ok(Err(join_abort_reason(&format!("acted.command {problem}"), &excerpt.lines())))
}

/// `copy` is where the node's directory is copied if the command needs it.
fn prepare(session: &Session, copy: &Path) -> io::Result<Command> {
    let program = ExternalProgram::installed().ok_or(io::ErrorKind::NotFound)?;
    let mut line = program.effects_command().ok_or(io::ErrorKind::NotFound)?.clone();
    let mut directory = std::env::current_dir()?;
    if !has_server() {
        copy_directory(&session.working_directory().ok_or(io::ErrorKind::NotFound)?, copy)?;
        line.resolve_arguments_except(|path| copy.join(path).exists());
        directory = copy.to_owned();
    }
    let words = line.words(&session.ports);
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).env("PWD", &directory).current_dir(directory);
    Ok(command)
}

fn copy_directory(from: &Path, to: &Path) -> io::Result<()> {
    create_private_directory(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        match entry.file_type()? {
            kind if kind.is_dir() => copy_directory(&entry.path(), &target)?,
            kind if kind.is_file() => real_file::create(&target, &real_file::read(&entry.path())?)?,
            // A Unix socket leads to the node's own server.
            _ => symlink(entry.path(), target)?,
        }
    }
    Ok(())
}
