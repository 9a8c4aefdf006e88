//! Parses the output of `strace -f -y -xx`. All strings and paths in it are hexadecimal, so punctuation is
//! always syntax.
//!
//! A line holds the thread, the call and its result. If another thread interrupts a call, strace splits it:
//!
//! ```text
//! 7 fsync(3<\x2f\x61>) = 0
//! 7 fsync(3<\x2f\x61> <unfinished ...>
//! 7 <... fsync resumed>) = 0
//! ```
//!
//! Each descriptor is followed by its path in angle brackets, here `/a`.

use groundhog_core::sorted::SortedMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

/// What one line reports about a system call.
#[derive(Debug, PartialEq, Eq)]
pub struct Call<'a> {
    pub thread: u32,
    pub name: &'a str,
    pub arguments: Vec<Value<'a>>,
    /// False if an earlier line reported the start of this call.
    pub begins: bool,
    /// `None` if a later line reports the end of this call.
    pub result: Option<Value<'a>>,
}

impl<'a> Call<'a> {
    /// The argument at an index, or an empty value.
    pub fn argument(&self, index: usize) -> Value<'a> {
        self.arguments.get(index).copied().unwrap_or(Value::EMPTY)
    }

    /// Whether any argument includes the flag.
    pub fn has_flag(&self, flag: &str) -> bool {
        self.arguments.iter().any(|argument| argument.has_flag(flag))
    }
}

/// An argument or a result, as strace prints it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Value<'a> {
    pub text: &'a str,
}

/// What a descriptor refers to, or referred to before it was deleted.
#[derive(Default)]
pub struct Target {
    pub path: PathBuf,
    pub is_deleted: bool,
}

impl Value<'_> {
    /// The placeholder for an argument that a call does not have.
    pub const EMPTY: Self = Self { text: "" };

    /// Reads a non-negative number or a descriptor. Fails for the result of a failed call, which is -1.
    pub fn number(self) -> Result<u64, String> {
        let digits = self.text.split(['<', ' ']).next().unwrap_or_default();
        let parsed =
            digits.strip_prefix("0x").map_or_else(|| digits.parse(), |hex| u64::from_str_radix(hex, 16));
        parsed.map_err(|_| unreadable(self.text))
    }

    pub fn has_flag(self, flag: &str) -> bool {
        self.text.split(['|', '=', ',', '}', ' ']).any(|word| word == flag)
    }

    /// All strings in the value, concatenated. For an I/O vector, this is its data.
    pub fn bytes(self) -> Result<Vec<u8>, String> {
        let mut bytes = Vec::new();
        // Every second piece is between quotes.
        for string in self.text.split('"').skip(1).step_by(2) {
            bytes.extend(decode(string).ok_or_else(|| unreadable(self.text))?);
        }
        Ok(bytes)
    }

    pub fn path(self) -> Result<PathBuf, String> {
        Ok(OsString::from_vec(self.bytes()?).into())
    }

    /// What a descriptor refers to: an absolute path, or a name such as `pipe:[7]`. `None` for a deleted
    /// file.
    pub fn target(self) -> Option<PathBuf> {
        self.last_target().filter(|target| !target.is_deleted).map(|target| target.path)
    }

    /// Like [`target`](Self::target), but also returns the last path of a deleted file.
    pub fn last_target(self) -> Option<Target> {
        let (_descriptor, rest) = self.text.split_once('<')?;
        let (target, suffix) = rest.split_once('>')?;
        let target = decode(target)?;
        // Depending on its version, strace writes `(deleted)` after the angle brackets or inside them.
        let is_deleted = suffix.starts_with("(deleted)") || target.ends_with(b" (deleted)");
        Some(Target { path: OsString::from_vec(target).into(), is_deleted })
    }

    /// The number that a pointer such as `[7]` led to when the call began. `None` for `NULL`.
    pub fn pointee(self) -> Option<u64> {
        let (digits, _) = self.text.strip_prefix('[')?.split_once(']')?;
        digits.parse().ok()
    }
}

/// Decodes a string that consists only of four-character escapes, `\xNN`.
fn decode(escaped: &str) -> Option<Vec<u8>> {
    let digit = |character: u8| char::from(character).to_digit(16);
    let byte = |escape: &[u8]| match *escape {
        [b'\\', b'x', high, low] => Some((digit(high)? << 4 | digit(low)?) as u8),
        _ => None,
    };
    escaped.as_bytes().chunks(4).map(byte).collect()
}

/// The error for text that cannot be parsed. It quotes only the start, because a line can hold a whole write.
fn unreadable(text: &str) -> String {
    format!("cannot parse this output of strace: {text:.200}")
}

/// Parses lines in order, and joins the halves of a call that another thread interrupted.
#[derive(Default)]
pub struct Parser {
    /// The first half of the interrupted call of each thread.
    unfinished: SortedMap<u32, String>,
    /// Both halves of the latest resumed call, which the returned [`Call`] borrows.
    joined: String,
}

impl Parser {
    /// Returns `None` for a line that reports no system call.
    pub fn parse<'a>(&'a mut self, line: &'a str) -> Result<Option<Call<'a>>, String> {
        let error = || unreadable(line);
        let (thread, text) = line.split_once(' ').ok_or_else(error)?;
        let thread = thread.parse().map_err(|_| error())?;
        let mut text = text.trim_start();
        let is_exit_or_signal = text.starts_with("+++") || text.starts_with("---");
        if is_exit_or_signal {
            return Ok(None);
        }
        let begins = !text.starts_with("<... ");
        if !begins {
            let (_, rest) = text.split_once(" resumed>").ok_or_else(error)?;
            self.joined = self.unfinished.remove(&thread).ok_or_else(error)? + rest;
            text = &self.joined;
        }
        let (call, result) = if let Some(first_half) = unfinished_call(text) {
            self.unfinished.insert(thread, first_half.to_owned());
            (first_half, None)
        } else {
            let (call, result) = finished_call(text).ok_or_else(error)?;
            (call, Some(result))
        };
        let (name, arguments) = call.split_once('(').ok_or_else(error)?;
        Ok(Some(Call { thread, name, arguments: split_arguments(arguments), begins, result }))
    }
}

/// The part `name(arguments` of a call that has not ended, or `None` if `text` reports the end of a call.
fn unfinished_call(text: &str) -> Option<&str> {
    text.strip_suffix(" <unfinished ...>").or_else(|| text.strip_suffix(" <detached ...>"))
}

/// Splits `name(arguments) = result` into `name(arguments` and the result.
fn finished_call(text: &str) -> Option<(&str, Value<'_>)> {
    let (call, result) = text.rsplit_once(" = ")?;
    Some((call.trim_end().strip_suffix(')')?, Value { text: result }))
}

/// Splits at the commas that are outside all brackets.
fn split_arguments(text: &str) -> Vec<Value<'_>> {
    let mut arguments = Vec::new();
    let mut depth = 0_usize;
    let mut start = 0;
    for (index, byte) in text.bytes().enumerate() {
        match byte {
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' => depth = depth.saturating_sub(1),
            b',' if depth == 0 => {
                arguments.push(Value { text: text[start..index].trim() });
                start = index + 1;
            }
            _ => {}
        }
    }
    arguments.push(Value { text: text[start..].trim() });
    arguments
}
