//! Parses the output of `strace -f -y -xx`. All strings and paths in it are hexadecimal, so punctuation is always syntax.

use std::collections::BTreeMap;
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
        self.arguments.get(index).copied().unwrap_or(Value(""))
    }

    /// Whether any argument includes the flag.
    pub fn has_flag(&self, flag: &str) -> bool {
        self.arguments.iter().any(|argument| argument.has_flag(flag))
    }
}

/// An argument or a result, as strace prints it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Value<'a>(pub &'a str);

impl Value<'_> {
    /// A non-negative number or a descriptor. A failed call has no such result.
    pub fn number(self) -> Result<u64, String> {
        let digits = self.0.split(['<', ' ']).next().unwrap_or_default();
        let parsed =
            digits.strip_prefix("0x").map_or_else(|| digits.parse(), |hex| u64::from_str_radix(hex, 16));
        parsed.map_err(|_| unreadable(self.0))
    }

    pub fn has_flag(self, flag: &str) -> bool {
        self.0.split(['|', '=', ',', '}', ' ']).any(|word| word == flag)
    }

    /// All strings in the value, concatenated. For an I/O vector, this is its data.
    pub fn bytes(self) -> Result<Vec<u8>, String> {
        let mut bytes = Vec::new();
        for string in self.0.split('"').skip(1).step_by(2) {
            bytes.extend(decode(string).ok_or_else(|| unreadable(self.0))?);
        }
        Ok(bytes)
    }

    pub fn path(self) -> Result<PathBuf, String> {
        Ok(OsString::from_vec(self.bytes()?).into())
    }

    /// What a descriptor refers to: an absolute path, or a name such as `pipe:[7]`. `None` for a deleted file.
    pub fn target(self) -> Option<PathBuf> {
        self.last_target().filter(|(_, is_deleted)| !is_deleted).map(|(target, _)| target)
    }

    /// Like [`target`](Self::target), but a deleted file has its last path, and `true`.
    pub fn last_target(self) -> Option<(PathBuf, bool)> {
        let (target, after) = self.0.split_once('<')?.1.split_once('>')?;
        let target = decode(target)?;
        // The position of the marker depends on the version of strace.
        let is_deleted = after.starts_with("(deleted)") || target.ends_with(b" (deleted)");
        Some((OsString::from_vec(target).into(), is_deleted))
    }

    /// The number that a pointer such as `[7]` led to when the call began. `None` for `NULL`.
    pub fn pointee(self) -> Option<u64> {
        self.0.strip_prefix('[')?.split_once(']')?.0.parse().ok()
    }
}

fn decode(escaped: &str) -> Option<Vec<u8>> {
    let digit = |character: u8| char::from(character).to_digit(16);
    let byte = |escape: &[u8]| match *escape {
        [b'\\', b'x', high, low] => Some((digit(high)? << 4 | digit(low)?) as u8),
        _ => None,
    };
    escaped.as_bytes().chunks(4).map(byte).collect()
}

fn unreadable(text: &str) -> String {
    format!("cannot parse this output of strace: {text:.200}")
}

/// Parses lines in order, and joins the halves of a call that another thread interrupted.
#[derive(Default)]
pub struct Parser {
    unfinished: BTreeMap<u32, String>,
    joined: String,
}

impl Parser {
    /// Returns `None` for a line that reports no system call.
    pub fn parse<'a>(&'a mut self, line: &'a str) -> Result<Option<Call<'a>>, String> {
        let error = || unreadable(line);
        let (thread, text) = line.split_once(' ').ok_or_else(error)?;
        let thread = thread.parse().map_err(|_| error())?;
        let mut text = text.trim_start();
        if text.starts_with("+++") || text.starts_with("---") {
            return Ok(None);
        }
        let begins = !text.starts_with("<... ");
        if !begins {
            let (_, rest) = text.split_once(" resumed>").ok_or_else(error)?;
            self.joined = self.unfinished.remove(&thread).ok_or_else(error)? + rest;
            text = &self.joined;
        }
        let start = text.strip_suffix(" <unfinished ...>").or_else(|| text.strip_suffix(" <detached ...>"));
        let (call, result) = if let Some(start) = start {
            self.unfinished.insert(thread, start.to_owned());
            (start, None)
        } else {
            let (call, result) = text.rsplit_once(" = ").ok_or_else(error)?;
            (call.trim_end().strip_suffix(')').ok_or_else(error)?, Some(Value(result)))
        };
        let (name, arguments) = call.split_once('(').ok_or_else(error)?;
        Ok(Some(Call { thread, name, arguments: split_arguments(arguments), begins, result }))
    }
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
                arguments.push(Value(text[start..index].trim()));
                start = index + 1;
            }
            _ => {}
        }
    }
    arguments.push(Value(text[start..].trim()));
    arguments
}
