//! A recording, judged from its first line to its last.

use super::lines::{self, Act, Line, NAME};
use super::summary::Summary;
use super::{Answer, Judge, JudgeError};
use crate::support::print::text;
use futures_util::future::BoxFuture;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::units::WallMs;
use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot::{self, error::TryRecvError};

/// Answers that are kept before they are written, in bytes.
const WRITTEN_AT_ONCE: usize = 1 << 16;

/// How long the clock goes on after the last line for answers that are still to come.
const LONGEST_WAIT: Duration = Duration::from_hours(24);

/// Judges everything that `input` holds.
///
/// # Errors
/// [`JudgeError`]. Unless it is to be strict, every line is answered nevertheless.
pub fn judge<J: Judge>(input: &mut dyn Read, is_strict: bool, is_summary: bool) -> Result<(), JudgeError> {
    let mut input = BufReader::with_capacity(WRITTEN_AT_ONCE, input);
    let mut recording = Recording::<J>::begin(is_summary.then(Summary::default));
    let mut text = Vec::new();
    loop {
        text.clear();
        let unreadable = |source| JudgeError::Unreadable { line: recording.line, source };
        if input.read_until(b'\n', &mut text).map_err(unreadable)? == 0 {
            break;
        }
        recording.line += 1;
        // Some editors begin a file with a mark of its encoding.
        let text = text.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(&text);
        if text.trim_ascii().is_empty() {
            continue;
        }
        let is_first = recording.at_ms.is_none() && recording.malformed.is_none();
        if let Err(why) = lines::read(text).and_then(|line| recording.take(line)) {
            // With other limits than it says no answer would be worth anything.
            let is_without_limits = is_first && lines::may_be_config(text);
            let ending = if is_without_limits { "; without its limits nothing else is judged" } else { "" };
            recording.malformed(why + ending);
            if is_strict || is_without_limits {
                break;
            }
        }
        // Who writes the recording while it is judged waits for its answers.
        recording.answer(input.buffer().is_empty());
    }
    recording.end()
}

struct Recording<J: Judge> {
    machine: Arc<MemoryMachine>,
    /// The engine; none before the first line that it has to answer.
    engine: Option<J>,
    config: J::Config,
    name: String,
    /// The line that was read last.
    line: u64,
    at_ms: Option<u64>,
    /// Lines whose answers are not told yet, in their order.
    waiting: VecDeque<Waiting>,
    told: String,
    summary: Option<Summary>,
    /// How many lines cannot be judged, which is the first, and why.
    malformed: Option<(u64, u64, String)>,
}

struct Waiting {
    line: u64,
    origin: Option<String>,
    stepped_back_ms: Option<u64>,
    answer: oneshot::Receiver<Answer>,
}

/// An answer that does not have to be waited for.
fn here(answer: Answer) -> oneshot::Receiver<Answer> {
    let (sender, result) = oneshot::channel();
    sender.send(answer).expect("somebody receives it");
    result
}

impl<J: Judge> Recording<J> {
    fn begin(summary: Option<Summary>) -> Self {
        Self {
            machine: MemoryMachine::new(),
            engine: None,
            config: J::Config::default(),
            name: NAME.to_owned(),
            line: 0,
            at_ms: None,
            waiting: VecDeque::new(),
            told: String::new(),
            summary,
            malformed: None,
        }
    }

    /// Does what a line says, at its time.
    fn take(&mut self, Line { at_ms, origin, act }: Line<J>) -> Result<(), String> {
        if matches!(act, Act::Config(..)) && self.at_ms.is_some() {
            return Err("`config` stands before everything else".to_owned());
        }
        let stepped_back_ms = self.clock_says(at_ms);
        let line = match act {
            Act::Config(config, name) => {
                (self.config, self.name) = (config, name);
                None
            }
            Act::Restart(dies) => {
                self.engine = None;
                dies(&self.machine);
                None
            }
            Act::Own(line) => Some(line),
        };
        // Now, and not when the next line needs it: what a node does at its start may last.
        if self.engine.is_none() {
            self.engine = Some(self.open()?);
        }
        let judged = line.zip(self.engine.as_mut()).map(|(line, engine)| engine.judge(line));
        let answer = judged.map_or_else(|| here(Answer::done()), |answer| self.started(answer));
        self.machine.settle();
        self.waiting.push_back(Waiting { line: self.line, origin, stepped_back_ms, answer });
        Ok(())
    }

    /// Time passes until the recorded clock says this. Where it went back it was set: no time passed that is known.
    fn clock_says(&mut self, at_ms: u64) -> Option<u64> {
        let before = self.at_ms.replace(at_ms).unwrap_or(at_ms);
        self.machine.pass(Duration::from_millis(at_ms.saturating_sub(before)));
        self.machine.set_wall(WallMs(at_ms));
        Some(before.saturating_sub(at_ms)).filter(|back_ms| *back_ms > 0)
    }

    fn open(&self) -> Result<J, String> {
        let mut opened = self.started(J::open(&self.machine, &self.name, &self.config));
        loop {
            self.machine.settle();
            match opened.try_recv() {
                Ok(opened) => return opened,
                Err(TryRecvError::Empty) if self.machine.pass_to_next() => {}
                Err(_) => return Err("the engine does not open".to_owned()),
            }
        }
    }

    /// Has the machine run something, and says where its result comes.
    fn started<T: Send + 'static>(&self, work: BoxFuture<'static, T>) -> oneshot::Receiver<T> {
        let (sender, result) = oneshot::channel();
        let work = async move {
            // Nobody waits any more once the recording is over.
            let _ = sender.send(work.await);
        };
        self.machine.host().spawn("judge", work).expect("the machine is never going down");
        result
    }

    fn malformed(&mut self, why: String) {
        let answer = here(Answer::new("malformed").with("error", why.clone()));
        self.waiting.push_back(Waiting { line: self.line, origin: None, stepped_back_ms: None, answer });
        self.malformed.get_or_insert((0, self.line, why)).0 += 1;
    }

    /// Tells what is known, in the order of the lines, and writes it if enough has come together or somebody waits for it.
    fn answer(&mut self, is_awaited: bool) {
        while let Some(first) = self.waiting.front_mut() {
            let mut answer = match first.answer.try_recv() {
                Ok(answer) => answer,
                Err(TryRecvError::Empty) => break,
                // The process that would have given it is gone.
                Err(TryRecvError::Closed) => Answer::new("unanswered"),
            };
            if let Some(back_ms) = first.stepped_back_ms {
                answer = answer.with("clock_stepped_back_ms", back_ms);
            }
            match &mut self.summary {
                Some(summary) => summary.count(first.origin.take(), &answer),
                None => {
                    let answer = serde_json::to_string(&Answer { line: Some(first.line), ..answer });
                    self.told.push_str(&answer.expect("an answer has a form in JSON"));
                    self.told.push('\n');
                }
            }
            self.waiting.pop_front();
        }
        if self.told.len() >= WRITTEN_AT_ONCE || is_awaited && !self.told.is_empty() {
            text::out(&std::mem::take(&mut self.told));
        }
    }

    /// The recording is over: what still waits gets its time.
    fn end(mut self) -> Result<(), JudgeError> {
        let clock = self.machine.host();
        let began = clock.monotonic_now();
        self.answer(true);
        while !self.waiting.is_empty()
            && clock.monotonic_now().since(began) < LONGEST_WAIT
            && self.machine.pass_to_next()
        {
            self.answer(false);
        }
        // Whoever still has no answer now gets none.
        self.engine = None;
        self.machine.crash();
        self.answer(true);
        if let Some(summary) = self.summary.filter(|_| self.at_ms.is_some() || self.malformed.is_some()) {
            text::out(&summary.told(J::ORIGIN));
        }
        match self.malformed {
            Some((count, line, why)) => Err(JudgeError::Malformed { count, of: self.line, line, why }),
            None if self.at_ms.is_none() => Err(JudgeError::Empty),
            None => Ok(()),
        }
    }
}
