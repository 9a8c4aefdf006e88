//! Reads the three pipes of a running program: its standard output, its standard error and its trace.
//!
//! A [`Recorder`] turns the trace into file operations, and also extracts the program's writes to standard
//! output. With tracing, answers are taken from those writes and not from the pipe, because only the trace
//! shows which file operations preceded an answer.

use super::log::{LogFilter, MAX_KEPT_BYTES};
use super::stderr::StderrExcerpt;
use crate::command::ExternalProgram;
use crate::files::trace::{AllowedPaths, Batch, Recorder};
use crate::protocol::{MAX_ANSWER_BYTES, excerpt, extra_output};
use crate::system::pipe;
use crate::system::pipe::{Deadline, Lines, Pipe};
use crate::system::threads::Threads;
use groundhog_core::sorted::SortedSet;
use std::time::Duration;

/// How long the trace may lag behind a change to the real directory.
const TRACE_LAG: Duration = Duration::from_secs(2);

/// While the trace lags behind, the real directory is compared again at least this often.
const TRACE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Bytes pass through two stages: `read_pipes` buffers them, and `process_buffered` turns them into answers
/// and file operations.
pub struct ProcessOutput {
    stdout: Pipe,
    stderr: Pipe,
    stderr_excerpt: StderrExcerpt,
    trace: Pipe,
    /// `None` if tracing is off.
    pub(super) recorder: Option<Recorder>,
    /// The standard output that has been processed, but not yet taken as an answer.
    answers: Lines,
    /// Set if standard output is the log of an HTTP service, which may contain anything.
    log: Option<LogFilter>,
    /// Whether the program has used a server that Groundhog did not start.
    pub uses_outside_server: bool,
}

impl ProcessOutput {
    pub fn new(stdout: Pipe, stderr: Pipe, trace: Pipe, recorder: Option<Recorder>) -> Self {
        Self {
            stdout,
            stderr,
            stderr_excerpt: StderrExcerpt::default(),
            trace,
            recorder,
            answers: Lines::default(),
            log: None,
            uses_outside_server: false,
        }
    }

    pub fn treat_as_log(&mut self) {
        self.log = Some(LogFilter::default());
        self.allow_any_output();
    }

    pub const fn is_log(&self) -> bool {
        self.log.is_some()
    }

    /// Stops requiring a read before each line.
    pub fn allow_any_output(&mut self) {
        if let Some(recorder) = &mut self.recorder {
            recorder.allow_any_output();
        }
    }

    /// Takes the next complete line of standard output. Of a log, only lines that match `acted.log` are left.
    pub fn next_line(&mut self) -> Result<Option<Vec<u8>>, String> {
        if !self.is_log() && self.answers.pending().len() > MAX_ANSWER_BYTES {
            let start = excerpt(self.answers.pending());
            return Err(format!("the program's answer is longer than {MAX_ANSWER_BYTES} bytes{start}"));
        }
        Ok(self.answers.next_line().map(<[u8]>::to_vec))
    }

    /// The file operations since the previous call. There are none if tracing is off.
    pub fn take_operations(&mut self) -> Result<Batch, String> {
        let batch = self.recorder.as_mut().map_or(Ok(Batch::default()), Recorder::take_operations)?;
        self.uses_outside_server |= batch.outside_server.is_some();
        Ok(batch)
    }

    /// See [`Recorder::check_outside_use_ended`].
    pub fn check_outside_use_ended(&mut self) -> Result<(), String> {
        self.recorder.as_mut().map_or(Ok(()), Recorder::check_outside_use_ended)
    }

    /// The ports of servers that the program has tried to connect to since the previous call.
    pub fn take_connection_attempts(&mut self) -> SortedSet<u16> {
        let attempts = self.recorder.as_mut().map(|recorder| &mut recorder.sockets.connection_attempts);
        attempts.map(std::mem::take).unwrap_or_default()
    }

    /// Whether the trace shows that the program listens on this port.
    pub fn is_listening(&self, port: u16) -> bool {
        self.recorder.as_ref().is_some_and(|recorder| recorder.sockets.listening.contains(&port))
    }

    /// Processes the next buffered line of the trace, or all buffered standard output if tracing is off.
    /// Threads that appear in the trace are added to `threads`. Returns false if nothing was buffered.
    pub fn process_buffered(&mut self, threads: &mut Threads) -> Result<bool, String> {
        let Some(recorder) = &mut self.recorder else { return self.move_stdout_to_answers() };
        let line = self.trace.lines.next_line();
        let written_to_stdout =
            line.map(|line| recorder.record(&String::from_utf8_lossy(line))).transpose()?;
        threads.extend(recorder.take_new_threads());
        // Discard what came through the pipe, because the same bytes appear in the trace.
        self.stdout.lines.keep_last(0);
        let Some(written_to_stdout) = written_to_stdout else { return Ok(false) };
        self.add_output(&written_to_stdout)?;
        Ok(true)
    }

    fn add_output(&mut self, bytes: &[u8]) -> Result<(), String> {
        if let Some(log) = &mut self.log {
            log.add(bytes, &mut self.answers);
            self.stderr.lines.extend(bytes);
        } else {
            self.answers.extend(bytes);
        }
        self.check_kept_bytes(self.answers.pending().len())
    }

    /// Fails if lines of this total size are too much to keep. They cannot be dropped, because the verdict
    /// depends on them.
    pub fn check_kept_bytes(&self, size: usize) -> Result<(), String> {
        if size <= MAX_KEPT_BYTES {
            return Ok(());
        }
        let lines = if self.is_log() { "lines that match acted.log" } else { "answers" };
        Err(format!(
            "the program printed too many {lines} at once: they take over {} MiB",
            MAX_KEPT_BYTES >> 20
        ))
    }

    /// Returns false if there was nothing to move.
    fn move_stdout_to_answers(&mut self) -> Result<bool, String> {
        if self.stdout.lines.pending().is_empty() {
            return Ok(false);
        }
        let output = std::mem::take(&mut self.stdout.lines);
        self.add_output(output.pending())?;
        Ok(true)
    }

    /// Waits at most `wait` for output on any pipe. Returns whether one was ready.
    pub fn read_pipes(&mut self, deadline: &mut Deadline, wait: Duration) -> Result<bool, String> {
        let read = pipe::read_ready([&mut self.trace, &mut self.stdout, &mut self.stderr], deadline, wait);
        self.stderr_excerpt.take_from(&mut self.stderr.lines);
        read.map_err(|error| format!("cannot read from the program: {error}"))
    }

    /// Fails if there is unread output, which would be taken for the answer to the next request.
    pub fn check_no_extra_output(&self) -> Result<(), String> {
        match self.answers.pending() {
            extra @ [_, ..] if !self.is_log() => Err(extra_output(extra)),
            _ => Ok(()),
        }
    }

    /// Checks that the trace explains everything in the real directory, and waits for a trace that lags
    /// behind. Without a trace, checks that no outside file has changed, and waits for a short-lived one to go.
    pub fn verify(&mut self, threads: &mut Threads) -> Result<(), String> {
        let mut deadline = Deadline::after(TRACE_LAG);
        self.read_pipes(&mut deadline, Duration::ZERO)?;
        loop {
            while self.process_buffered(threads)? {}
            let problem = match &mut self.recorder {
                Some(recorder) => recorder
                    .unexplained_change()?
                    .map(|path| format!("{path} changed in a way that the trace does not show")),
                None => {
                    let listed = ExternalProgram::installed()
                        .map(|program| program.allowed.clone())
                        .unwrap_or_default();
                    AllowedPaths { listed, provided: Vec::new() }.check_overlays().err()
                }
            };
            let Some(problem) = problem else { return Ok(()) };
            if deadline.has_passed() {
                return Err(problem);
            }
            self.read_pipes(&mut deadline, TRACE_POLL_INTERVAL)?;
        }
    }

    /// The first and the last lines of standard error.
    pub fn stderr_lines(&mut self) -> Vec<String> {
        // Whatever has been read is still worth reporting if this fails.
        let _ = self.read_pipes(&mut Deadline::after(Duration::ZERO), Duration::ZERO);
        self.stderr_excerpt.lines()
    }
}
