//! Splits a log into JSON records, holding only one in memory.

use serde::Deserialize;
use serde::de::IgnoredAny;
use std::io::{self, BufRead, BufReader, Read};

/// The length limit of a line, and of a record that spans lines.
const MAX_RECORD_BYTES: usize = 1 << 20;

/// A file with more text than this before its first record is probably not a JSON log.
const MAX_TITLE_LINES: u64 = 10;

const BUFFER_BYTES: usize = 1 << 16;

/// Concatenating files leaves these between records.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// No record has been read yet.
    Unknown,
    Lines,
    Array,
    /// Indented objects without separators, as `jq .` prints them.
    Objects,
}

/// One item of a log.
pub enum Item {
    /// Text that should be a JSON object.
    Record(Vec<u8>),
    /// A line of other text before the first record.
    Title,
    /// A blank line or a comment.
    Blank,
}

pub struct RecordReader<R> {
    input: BufReader<R>,
    layout: Layout,
    position: u64,
    titles: u64,
}

impl<R: Read> RecordReader<R> {
    pub fn new(input: R) -> Self {
        let input = BufReader::with_capacity(BUFFER_BYTES, input);
        Self { input, layout: Layout::Unknown, position: 0, titles: 0 }
    }

    /// The number of the latest item, from 1.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// What [`Self::position`] counts. A whole array can be on one line, so line numbers would not identify its records.
    pub fn position_noun(&self) -> &'static str {
        match self.layout {
            Layout::Unknown | Layout::Lines => "line",
            Layout::Array | Layout::Objects => "record",
        }
    }

    /// Whether reading the next item may have to wait for the writer.
    pub fn may_block(&self) -> bool {
        !self.input.buffer().contains(&b'}')
    }

    pub fn next_item(&mut self) -> io::Result<Option<Item>> {
        self.position += 1;
        match self.layout {
            Layout::Unknown => self.detect_layout(),
            Layout::Lines => self.finish_line(Vec::new()),
            Layout::Objects => match self.peek_after_whitespace()? {
                Some(_) => self.finish_object(Vec::new()).map(Some),
                None => Ok(None),
            },
            Layout::Array => self.next_element(),
        }
    }

    fn detect_layout(&mut self) -> io::Result<Option<Item>> {
        const BLANKS: &[u8] = b" \t\r";
        let Some(bracket @ (b'[' | b'{')) = self.peek_after(BLANKS)? else {
            return self.finish_line(Vec::new());
        };
        self.input.consume(1);
        match (bracket, self.peek_after(BLANKS)?) {
            (b'[', Some(b'{' | b']' | b'\n')) => {
                self.layout = Layout::Array;
                self.position = 1;
                self.next_element()
            }
            (b'{', Some(b'\n')) => {
                self.layout = Layout::Objects;
                self.position = 1;
                self.finish_object(vec![bracket]).map(Some)
            }
            _ => self.finish_line(vec![bracket]),
        }
    }

    /// Reads the rest of a line that starts with `line`.
    fn finish_line(&mut self, mut line: Vec<u8>) -> io::Result<Option<Item>> {
        self.input.by_ref().take(MAX_RECORD_BYTES as u64 + 1).read_until(b'\n', &mut line)?;
        if line.is_empty() {
            return Ok(None);
        }
        line.pop_if(|last| *last == b'\n');
        self.check_length(&line)?;
        if line.starts_with(BYTE_ORDER_MARK) {
            line.drain(..BYTE_ORDER_MARK.len());
        }
        if matches!(line.trim_ascii(), [] | [b'#', ..] | [b'/', b'/', ..]) {
            return Ok(Some(Item::Blank));
        }
        // A line with a brace may be a damaged record, which must not be skipped.
        let may_be_title = self.layout == Layout::Unknown && self.titles < MAX_TITLE_LINES;
        if may_be_title && !line.contains(&b'{') && !line.contains(&b'}') {
            self.titles += 1;
            return Ok(Some(Item::Title));
        }
        self.layout = Layout::Lines;
        Ok(Some(Item::Record(line)))
    }

    fn next_element(&mut self) -> io::Result<Option<Item>> {
        if self.position > 1 {
            match self.peek_after_whitespace()? {
                Some(b',') => self.input.consume(1),
                Some(b']') | None => {}
                Some(_) => return Err(io::Error::other("expected `,` or `]` in the JSON array")),
            }
        }
        match self.peek_after_whitespace()? {
            Some(b']') => self.input.consume(1),
            Some(_) => return self.finish_object(Vec::new()).map(Some),
            None => return Err(io::Error::other("the JSON array has no closing `]`")),
        }
        match self.peek_after_whitespace()? {
            Some(_) => Err(io::Error::other("unexpected text after the JSON array")),
            None => Ok(None),
        }
    }

    /// Reads the rest of an object that starts with `start`. serde_json does not read past the closing brace.
    fn finish_object(&mut self, start: Vec<u8>) -> io::Result<Item> {
        let input = start.chain(&mut self.input).take(MAX_RECORD_BYTES as u64 + 1);
        let mut text = Vec::new();
        let parsed =
            IgnoredAny::deserialize(&mut serde_json::Deserializer::from_reader(Tee(input, &mut text)));
        self.check_length(&text)?;
        if !text.starts_with(b"{") {
            return Err(io::Error::other("expected a JSON object"));
        }
        parsed.map_err(|error| io::Error::other(format!("{error} of this record")))?;
        Ok(Item::Record(text))
    }

    fn check_length(&self, text: &[u8]) -> io::Result<()> {
        if text.len() <= MAX_RECORD_BYTES {
            return Ok(());
        }
        let noun = self.position_noun();
        Err(io::Error::other(format!(
            "the {noun} length exceeds the limit of {} MiB",
            MAX_RECORD_BYTES >> 20
        )))
    }

    fn peek_after_whitespace(&mut self) -> io::Result<Option<u8>> {
        self.peek_after(b" \t\r\n")
    }

    /// Consumes bytes that are in `skipped`, up to the length limit, and returns the next byte without consuming it.
    fn peek_after(&mut self, skipped: &[u8]) -> io::Result<Option<u8>> {
        for _ in 0..MAX_RECORD_BYTES {
            match self.input.fill_buf()?.first() {
                Some(byte) if skipped.contains(byte) => self.input.consume(1),
                _ => break,
            }
        }
        Ok(self.input.fill_buf()?.first().copied())
    }
}

/// Keeps a copy of everything that is read.
struct Tee<'a, R>(R, &'a mut Vec<u8>);

impl<R: Read> Read for Tee<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1.extend_from_slice(&buffer[..length]);
        Ok(length)
    }
}
