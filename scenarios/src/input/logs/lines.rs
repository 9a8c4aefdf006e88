//! Splits the bytes of a log into lines, or into objects if it is a JSON array or has indented objects.
//!
//! The log may be a pipe whose writer waits for each answer, so nothing here waits for bytes beyond the current line.

use memchr::{memchr, memchr_iter, memrchr};
use serde::de::IgnoredAny;
use std::borrow::Cow;
use std::io::{BufRead, BufReader, Read};

/// The length limit of a line, of a record that spans lines, and of a run of blank lines.
pub const MAX_LINE_BYTES: usize = 1 << 20;

/// The length limit of a run of NUL bytes. It keeps `/dev/zero` from being read forever.
const MAX_NUL_BYTES: u64 = 4 << 30;

const READ_BYTES: usize = 1 << 16;

/// A line that is not blank, or a JSON object.
#[derive(Clone)]
pub struct Line {
    /// That of its first line, from 1.
    pub number: usize,
    /// Without its ending and its colour codes.
    pub text: String,
    /// If not, `text` has replacement characters.
    pub is_utf8: bool,
    pub has_ending: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    Lines,
    /// One JSON array of objects.
    Array,
    /// Indented objects, as `jq .` prints them.
    Objects,
}

pub struct Lines<'a> {
    input: BufReader<&'a mut dyn Read>,
    /// The bytes from `start` on have been read, but not yet split.
    buffer: Vec<u8>,
    start: usize,
    layout: Layout,
    /// Once an LF has been seen, a lone CR no longer ends a line.
    has_line_feeds: bool,
    /// Whether the next line may open an array or an indented object. All that follows is then JSON.
    pub may_start_json: bool,
    /// The number of the next line.
    pub number: usize,
    pub bytes_read: u64,
    /// The number of the first line that follows NUL bytes.
    pub nul_bytes_at: Option<usize>,
    pub has_colours: bool,
}

impl<'a> Lines<'a> {
    pub fn new(input: &'a mut dyn Read) -> Self {
        Self {
            input: BufReader::with_capacity(READ_BYTES, input),
            buffer: Vec::new(),
            start: 0,
            layout: Layout::Lines,
            has_line_feeds: false,
            may_start_json: false,
            number: 1,
            bytes_read: 0,
            nul_bytes_at: None,
            has_colours: false,
        }
    }

    pub fn is_json(&self) -> bool {
        self.layout != Layout::Lines
    }

    /// Whether [`Self::read`] may have to wait for the writer.
    pub fn may_block(&self) -> bool {
        let end = if self.is_json() { b'}' } else { b'\n' };
        memchr(end, self.unread().trim_ascii_start()).is_none()
    }

    /// Reads up to `max_bytes` more into memory, and returns all that has not been split yet.
    pub fn preload(&mut self, max_bytes: u64) -> Result<&[u8], String> {
        let mut input = self.input.by_ref().take(max_bytes);
        self.bytes_read += input.read_to_end(&mut self.buffer).map_err(|error| error.to_string())? as u64;
        Ok(self.unread())
    }

    /// Returns `None` at the end of the log.
    pub fn read(&mut self) -> Result<Option<Line>, String> {
        let mut blank_bytes = 0;
        while blank_bytes <= MAX_LINE_BYTES {
            self.skip_nul_bytes()?;
            if self.may_start_json && !self.is_json() {
                self.detect_layout()?;
            }
            let length = if self.is_json() { self.object_length()? } else { self.line_length()? };
            if length == 0 {
                return Ok(None);
            }
            let line = self.take(length)?;
            if !line.text.trim_start().is_empty() {
                return Ok(Some(line));
            }
            blank_bytes += length;
        }
        Err(format!("more than {} MiB of blank lines; remove them", MAX_LINE_BYTES >> 20))
    }

    /// Skips the hole that logrotate's `copytruncate` leaves in a file whose writer keeps its offset. In
    /// concatenated files, it can precede any line.
    fn skip_nul_bytes(&mut self) -> Result<(), String> {
        static NULS: [u8; READ_BYTES] = [0; READ_BYTES];
        let limit = self.bytes_read + MAX_NUL_BYTES;
        while self.next_byte()? == Some(0) {
            let unread = self.unread();
            // Comparing the whole buffer is much faster than searching it.
            let other =
                if NULS.starts_with(unread) { None } else { unread.iter().position(|byte| *byte != 0) };
            self.start += other.unwrap_or(unread.len());
            self.nul_bytes_at.get_or_insert(self.number);
            if self.bytes_read > limit {
                let limit_gib = MAX_NUL_BYTES >> 30;
                return Err(format!(
                    "more than {limit_gib} GiB of NUL bytes; remove them with `tr -d '\\0'`"
                ));
            }
        }
        Ok(())
    }

    /// A `[` may also start a line's prefix, and a `{` a one-line record, so the byte after the bracket decides.
    fn detect_layout(&mut self) -> Result<(), String> {
        loop {
            let mut marks =
                self.unread().iter().copied().enumerate().filter(|(_, byte)| !b" \t\r".contains(byte));
            match (marks.next(), marks.next()) {
                (Some((index, b'[')), Some((_, b'{' | b'\n'))) => {
                    self.start += index + 1;
                    self.layout = Layout::Array;
                }
                (Some((_, b'{')), Some((_, b'\n'))) => self.layout = Layout::Objects,
                (None | Some((_, b'[' | b'{')), None) if self.read_more()? => continue,
                _ => {}
            }
            return Ok(());
        }
    }

    /// The length of the next line with its ending, or 0 at the end of the log.
    fn line_length(&mut self) -> Result<usize, String> {
        loop {
            if let Some(end) = memchr(b'\n', self.unread()) {
                self.has_line_feeds = true;
                return Ok(end + 1);
            }
            // An LF may still follow the last byte.
            if let (false, [before_last @ .., _]) = (self.has_line_feeds, self.unread())
                && let Some(end) = memchr(b'\r', before_last)
            {
                return Ok(end + 1);
            }
            if !self.read_more()? {
                return Ok(self.unread().len());
            }
        }
    }

    /// Skips to the next object, and returns its length, or 0 at the end of the log.
    fn object_length(&mut self) -> Result<usize, String> {
        match (self.skip_separators()?, self.layout) {
            (Some(b'{'), _) => {}
            (Some(b']'), Layout::Array) => {
                self.start += 1;
                self.layout = Layout::Objects;
                return self
                    .skip_separators()?
                    .map_or(Ok(0), |_| Err("unexpected text after the JSON array".into()));
            }
            (Some(_), _) => return Err("expected a JSON object".to_owned()),
            (None, Layout::Array) => return Err("the JSON array has no closing `]`".to_owned()),
            (None, _) => return Ok(0),
        }
        loop {
            // serde_json takes a number that a read has cut in two for a syntax error, so stop at a brace.
            let end = memrchr(b'}', self.unread()).unwrap_or(0);
            let mut values = serde_json::Deserializer::from_slice(&self.unread()[..=end]).into_iter();
            match values.next().expect("the text starts with a brace") {
                Ok(IgnoredAny) => return Ok(values.byte_offset()),
                Err(error) if !error.is_eof() => return Err(format!("{error} of this record")),
                Err(_) if self.read_more()? => {}
                Err(_) => return Err("the log ends inside this record".to_owned()),
            }
        }
    }

    /// Returns the byte after the whitespace and commas between two objects, up to the length limit.
    fn skip_separators(&mut self) -> Result<Option<u8>, String> {
        for _ in 0..MAX_LINE_BYTES {
            match self.next_byte()? {
                Some(b'\n') => self.number += 1,
                Some(b' ' | b'\t' | b'\r' | b',') => {}
                _ => break,
            }
            self.start += 1;
        }
        self.next_byte()
    }

    fn take(&mut self, length: usize) -> Result<Line, String> {
        self.check_length(length)?;
        let bytes = &self.buffer[self.start..self.start + length];
        let decoded = String::from_utf8_lossy(bytes);
        // Concatenated files can have a byte order mark at the start of any line.
        let text = decoded.trim_matches(['\n', '\r', '\u{feff}']);
        let line = Line {
            number: self.number,
            text: without_colours(text, &mut self.has_colours).into_owned(),
            is_utf8: matches!(decoded, Cow::Borrowed(_)),
            has_ending: matches!(bytes, [.., b'\n' | b'\r']),
        };
        self.number += if self.is_json() { memchr_iter(b'\n', bytes).count() } else { 1 };
        self.start += length;
        Ok(line)
    }

    fn unread(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    fn next_byte(&mut self) -> Result<Option<u8>, String> {
        if self.start == self.buffer.len() && !self.read_more()? {
            return Ok(None);
        }
        Ok(Some(self.buffer[self.start]))
    }

    /// Returns false at the end of the log.
    fn read_more(&mut self) -> Result<bool, String> {
        self.check_length(self.unread().len())?;
        self.buffer.drain(..std::mem::take(&mut self.start));
        let bytes = self.input.fill_buf().map_err(|error| error.to_string())?;
        let length = bytes.len();
        self.buffer.extend_from_slice(bytes);
        self.input.consume(length);
        self.bytes_read += length as u64;
        Ok(length > 0)
    }

    fn check_length(&self, length: usize) -> Result<(), String> {
        if length <= MAX_LINE_BYTES {
            return Ok(());
        }
        let noun = if self.is_json() { "record" } else { "line" };
        Err(format!("the {noun} length exceeds the limit of {} MiB", MAX_LINE_BYTES >> 20))
    }
}

/// Removes the escape sequences that a logger writes for a terminal, and sets `has_colours` if there are any.
pub fn without_colours<'t>(text: &'t str, has_colours: &mut bool) -> Cow<'t, str> {
    if !text.contains('\x1b') {
        return text.into();
    }
    *has_colours = true;
    anstream::adapter::strip_str(text).collect()
}
