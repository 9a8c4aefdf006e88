//! The options that describe an external program: `-- COMMAND`, `--server` and the others.

use crate::error::Result;
use crate::input::durations::parse_real_time;
use clap::Args;
use groundhog_exec::ExternalProgram;
use groundhog_reports::input::read_text;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Args)]
#[command(next_help_heading = "External program")]
pub struct ProgramOptions {
    /// Let the program write to this path outside its working directory, such as a log; repeatable
    #[arg(long, value_name = "PATH")]
    allow: Vec<PathBuf>,
    /// Real time that the program may take for one answer [default: 10s]
    #[arg(long, value_name = "TIME", value_parser = parse_real_time)]
    answer_timeout: Option<Duration>,
    /// Run without strace. This tests only process crashes between requests
    #[arg(long)]
    pub no_trace: bool,
    /// Let the program change your files and use your network, if this system cannot confine it
    #[arg(long)]
    pub unconfined: bool,
    /// Let the program see the machine's clocks instead of its node's simulated ones
    #[arg(long)]
    real_clock: bool,
    /// Run this server on one more node. It listens on {port}, and the program reaches it at its own {port}. Repeat it for more servers, at {port2} and so on
    #[arg(long, value_name = "COMMAND", conflicts_with = "no_trace")]
    server: Vec<String>,
    /// Test an HTTP service that listens on {listen}, with the request that this TOML file describes
    #[arg(long, value_name = "FILE")]
    http: Option<PathBuf>,
    /// Start the server's disk, or else each node's, with the files in this directory
    #[arg(long, value_name = "DIR")]
    image: Option<PathBuf>,
    /// Run the server, or else the program, as the user with this name or number. Needs root
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// The program and its arguments. It answers JSON lines, or HTTP with --http, and keeps its state in its working directory
    #[arg(last = true, required = true, value_name = "COMMAND")]
    program: Vec<OsString>,
}

impl ProgramOptions {
    /// Turns the options back into command-line arguments, for repeat commands and child processes.
    pub fn to_arguments(&self) -> Vec<OsString> {
        let mut words: Vec<OsString> =
            self.allow.iter().flat_map(|path| ["--allow".into(), path.into()]).collect();
        if let Some(timeout) = self.answer_timeout {
            words.push(format!("--answer-timeout={}ms", timeout.as_millis().max(1)).into());
        }
        if self.no_trace {
            words.push("--no-trace".into());
        }
        if self.unconfined {
            words.push("--unconfined".into());
        }
        if self.real_clock {
            words.push("--real-clock".into());
        }
        words.extend(self.server.iter().flat_map(|command| ["--server".into(), command.into()]));
        words.extend(self.http.iter().flat_map(|file| ["--http".into(), file.into()]));
        words.extend(self.image.iter().flat_map(|directory| ["--image".into(), directory.into()]));
        words.extend(self.user.iter().flat_map(|name| ["--user".into(), name.into()]));
        words.push("--".into());
        words.extend_from_slice(&self.program);
        words
    }

    /// Whether the command has the placeholder for the port of a service, but nothing replaces it.
    pub fn has_unused_listen_placeholder(&self) -> bool {
        self.http.is_none() && self.program.iter().any(|word| word.to_string_lossy().contains("{listen}"))
    }

    /// Builds the program that the options describe.
    pub fn into_program(self) -> Result<ExternalProgram> {
        let mut program = ExternalProgram::new(&self.program[0], &self.program[1..])?;
        program.allowed = self.allow;
        program.answer_timeout = self.answer_timeout.unwrap_or(program.answer_timeout);
        program.is_traced = !self.no_trace;
        program.is_confined = !self.unconfined;
        program.uses_real_clock = self.real_clock;
        for command in &self.server {
            let words = shlex::split(command)
                .ok_or("--server: the command ends inside quotes or after a backslash")?;
            program.add_server(&words.into_iter().map(OsString::from).collect::<Vec<_>>())?;
        }
        if let Some(file) = &self.http {
            let text = read_text(file).map_err(|error| format!("--http: {}: {error}", file.display()))?;
            program.set_http(file, &text)?;
            for warning in program.http_warnings() {
                crate::process::print::text::err(format_args!("warning: --http: {warning}\n"));
            }
        }
        if let Some(directory) = &self.image {
            program.set_image(directory)?;
        }
        if let Some(name) = &self.user {
            program.set_user(name)?;
        }
        Ok(program)
    }
}
