//! Splits a log into records, holding only one in memory.
//!
//! The first bytes decide the [`Layout`]. A JSON array or a sequence of indented objects is split here. Any
//! other log is read line by line, and [`LineFormats`] classifies each line as an [`Item`].
//!
//! The log may be a pipe whose writer waits for each answer, so the reader avoids waiting for bytes beyond
//! the current item.

use super::formats::{Item, LineFormats};
use super::schema::Schema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};

/// The length limit of a line, and of a record that spans lines.
const MAX_RECORD_BYTES: usize = 1 << 20;

/// The length limit of a run of NUL bytes. It keeps `/dev/zero` from being read forever.
const MAX_NUL_BYTES: u64 = 4 << 30;

const BUFFER_BYTES: usize = 1 << 16;

/// A file may start with this mark, so concatenated files can have it at the start of any line.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

const MAY_BE_CUT: &str = "the last row has fewer cells than the header and no line ending, so it may be cut off; \
    if it is whole, end it with a line break";

/// How the records of a log are separated.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// No record has been read yet.
    Unknown,
    /// One record per line.
    Lines,
    /// One JSON array of objects.
    Array,
    /// Indented objects without separators, as `jq .` prints them.
    Objects,
}

pub struct RecordReader<'a, R> {
    input: BufReader<R>,
    layout: Layout,
    /// The line or record number of the latest item, from 1.
    position: u64,
    /// The number of lines after its first that the latest item spans. A quoted cell of a table can contain
    /// line breaks.
    continuation_lines: u64,
    /// The latest line ended with a CR that was the last available byte, so its LF may still follow.
    line_feed_may_follow: bool,
    /// Lines that were read in search of a closing quote, but are items of their own.
    unread_lines: VecDeque<Vec<u8>>,
    /// The latest line that was read is the last, and has no ending.
    lacks_line_ending: bool,
    /// The position of the first item that follows NUL bytes.
    pub nul_bytes_at: Option<u64>,
    pub formats: LineFormats<'a>,
}

impl<'a, R: Read> RecordReader<'a, R> {
    pub fn new(input: R, schema: &'a Schema<'a>) -> Self {
        let input = BufReader::with_capacity(BUFFER_BYTES, input);
        Self {
            input,
            layout: Layout::Unknown,
            position: 0,
            continuation_lines: 0,
            line_feed_may_follow: false,
            unread_lines: VecDeque::new(),
            lacks_line_ending: false,
            nul_bytes_at: None,
            formats: LineFormats::new(schema),
        }
    }

    /// The number of the latest item, from 1.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// What [`Self::position`] counts. A whole array can be on one line, so line numbers would not identify
    /// its records.
    pub fn position_noun(&self) -> &'static str {
        match self.layout {
            Layout::Unknown | Layout::Lines => "line",
            Layout::Array | Layout::Objects => "record",
        }
    }

    /// Whether reading the next item may have to wait for the writer.
    pub fn may_block(&self) -> bool {
        let end = if self.layout == Layout::Lines { b'\n' } else { b'}' };
        !self.input.buffer().contains(&end)
    }

    /// Reads the next item, or returns `None` at the end of the log.
    pub fn next_item(&mut self) -> io::Result<Option<Item>> {
        self.position += 1 + std::mem::take(&mut self.continuation_lines);
        if !self.unread_lines.is_empty() {
            return self.read_line_item(Vec::new());
        }
        self.skip_line_feed_of_split_crlf()?;
        self.skip_nul_bytes()?;
        match self.layout {
            Layout::Unknown => self.detect_layout(),
            Layout::Lines => self.read_line_item(Vec::new()),
            Layout::Objects => match self.peek_after_whitespace()? {
                Some(_) => self.read_object_item(Vec::new()).map(Some),
                None => Ok(None),
            },
            Layout::Array => self.next_array_element(),
        }
    }

    /// Skips the hole that logrotate's `copytruncate` leaves in a file whose writer keeps its offset. In
    /// concatenated files, it can precede any line.
    fn skip_nul_bytes(&mut self) -> io::Result<()> {
        static NULS: [u8; BUFFER_BYTES] = [0; BUFFER_BYTES];
        let mut skipped = 0;
        while let available @ [0, ..] = self.input.fill_buf()? {
            // Comparing the whole buffer is much faster than searching it.
            let length = if NULS.starts_with(available) {
                available.len()
            } else {
                available.iter().take_while(|byte| **byte == 0).count()
            };
            self.input.consume(length);
            self.nul_bytes_at.get_or_insert(self.position);
            skipped += length as u64;
            if skipped > MAX_NUL_BYTES {
                let limit_gib = MAX_NUL_BYTES >> 30;
                return Err(io::Error::other(format!(
                    "more than {limit_gib} GiB of NUL bytes; remove them with `tr -d '\\0'`"
                )));
            }
        }
        Ok(())
    }

    /// Reads an item while the layout is unknown. A `[` may also start a line's prefix, and a `{` a one-line
    /// record, so the byte after the bracket decides.
    fn detect_layout(&mut self) -> io::Result<Option<Item>> {
        const BLANKS: &[u8] = b" \t\r";
        let Some(bracket @ (b'[' | b'{')) = self.peek_skipping(BLANKS)? else {
            return self.read_line_item(Vec::new());
        };
        self.input.consume(1);
        match (bracket, self.peek_skipping(BLANKS)?) {
            (b'[', Some(b'{' | b']' | b'\n')) => {
                // From here on, `position` counts records instead of lines.
                self.layout = Layout::Array;
                self.position = 1;
                self.next_array_element()
            }
            (b'{', Some(b'\n')) => {
                self.layout = Layout::Objects;
                self.position = 1;
                self.read_object_item(vec![bracket]).map(Some)
            }
            _ => self.read_line_item(vec![bracket]),
        }
    }

    /// Reads one line as an item. `line` holds any bytes of it that have already been consumed.
    fn read_line_item(&mut self, line: Vec<u8>) -> io::Result<Option<Item>> {
        let Some(line) = self.next_line(line)? else { return Ok(None) };
        let line = self.join_quoted_lines(line)?;
        let mut item = self.formats.classify(&line);
        let may_be_cut = self.lacks_line_ending && self.unread_lines.is_empty();
        if may_be_cut
            && matches!(&item, Item::Record(row) if row.is_short_row && !self.formats.ends_with_action(row))
        {
            item = Item::Malformed(MAY_BE_CUT.to_owned());
        }
        // Other lines leave the layout open. The first record or table header decides it.
        if self.formats.is_line_based() {
            self.layout = Layout::Lines;
        }
        Ok(Some(item))
    }

    /// Completes `line`, or returns `None` at the end of the log.
    fn next_line(&mut self, mut line: Vec<u8>) -> io::Result<Option<Vec<u8>>> {
        if let Some(unread) = self.unread_lines.pop_front() {
            return Ok(Some(unread));
        }
        let ending = self.read_line_keeping_cr_in_object(&mut line)?;
        if line.is_empty() && ending.is_none() {
            return Ok(None);
        }
        self.lacks_line_ending = ending.is_none();
        if line.starts_with(BYTE_ORDER_MARK) {
            line.drain(..BYTE_ORDER_MARK.len());
        }
        Ok(Some(line))
    }

    /// Like `read_line`, but continues after a lone CR inside a JSON object, where a CR is only whitespace.
    fn read_line_keeping_cr_in_object(&mut self, line: &mut Vec<u8>) -> io::Result<Option<u8>> {
        let mut ending = self.read_line(line)?;
        while ending == Some(b'\r') && is_open_object(line) && !self.input.fill_buf()?.starts_with(b"\n") {
            line.push(b'\r');
            ending = self.read_line(line)?;
        }
        Ok(ending)
    }

    /// Appends the text up to the next LF, CRLF or CR. Returns the last byte of that ending, or `None` at the
    /// end of the log.
    fn read_line(&mut self, line: &mut Vec<u8>) -> io::Result<Option<u8>> {
        self.skip_line_feed_of_split_crlf()?;
        loop {
            let available = self.input.fill_buf()?;
            if available.is_empty() {
                return Ok(None);
            }
            let length =
                available.iter().position(|byte| matches!(byte, b'\n' | b'\r')).unwrap_or(available.len());
            line.extend_from_slice(&available[..length]);
            let (ending, ending_length) = match available[length..] {
                [] => (None, 0),
                [b'\r', b'\n', ..] => (Some(b'\n'), 2),
                [byte, ..] => (Some(byte), 1),
            };
            self.input.consume(length + ending_length);
            self.check_length(line)?;
            if ending.is_some() {
                self.line_feed_may_follow = ending == Some(b'\r') && self.input.buffer().is_empty();
                return Ok(ending);
            }
        }
    }

    /// Consumes the LF of a CRLF whose CR ended the previous read.
    fn skip_line_feed_of_split_crlf(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.line_feed_may_follow) && self.input.fill_buf()?.starts_with(b"\n") {
            self.input.consume(1);
        }
        Ok(())
    }

    /// If `first` ends inside a quoted cell, appends the lines up to the closing quote. If they do not form a
    /// row or a header, the quote is a stray one, and `first` is returned alone.
    fn join_quoted_lines(&mut self, first: Vec<u8>) -> io::Result<Vec<u8>> {
        let Some(mut splitter) = self.formats.open_quote(&first) else { return Ok(first) };
        let mut joined = first.clone();
        let mut lines = vec![first];
        while let Some(line) = self.next_line(Vec::new())? {
            joined.push(b'\n');
            joined.extend_from_slice(&line);
            self.check_length(&joined)?;
            // This line starts inside quotes, so it is parsed with an opening quote in front.
            let closes = splitter.cells(&format!("\"{}", String::from_utf8_lossy(&line))).is_some();
            lines.push(line);
            if self.formats.interrupts_quote(&lines) {
                break;
            }
            if closes && self.formats.is_row_or_header(&joined) {
                self.continuation_lines = lines.len() as u64 - 1;
                return Ok(joined);
            }
            if closes {
                break;
            }
        }
        for line in lines.drain(1..).rev() {
            self.unread_lines.push_front(line);
        }
        Ok(lines.remove(0))
    }

    /// Reads the separator and the next object of a JSON array. Returns `None` after the closing bracket.
    fn next_array_element(&mut self) -> io::Result<Option<Item>> {
        // Every element but the first follows a comma.
        if self.position > 1 {
            match self.peek_after_whitespace()? {
                Some(b',') => self.input.consume(1),
                Some(b']') | None => {}
                Some(_) => return Err(io::Error::other("expected `,` or `]` in the JSON array")),
            }
        }
        match self.peek_after_whitespace()? {
            Some(b']') => self.close_array().map(|()| None),
            Some(_) => self.read_object_item(Vec::new()).map(Some),
            None => Err(io::Error::other("the JSON array has no closing `]`")),
        }
    }

    /// Consumes the closing bracket of the array, which must end the log.
    fn close_array(&mut self) -> io::Result<()> {
        self.input.consume(1);
        match self.peek_after_whitespace()? {
            Some(_) => Err(io::Error::other("unexpected text after the JSON array")),
            None => Ok(()),
        }
    }

    /// Reads the rest of an object that starts with `start`. serde_json does not read past the closing brace.
    fn read_object_item(&mut self, start: Vec<u8>) -> io::Result<Item> {
        let input = start.chain(&mut self.input).take(MAX_RECORD_BYTES as u64 + 1);
        let mut text = Vec::new();
        // Parse only to find the end of the object, and copy its bytes meanwhile.
        let tee = Tee { input, copy: &mut text };
        let parsed = IgnoredAny::deserialize(&mut serde_json::Deserializer::from_reader(tee));
        self.check_length(&text)?;
        if !text.starts_with(b"{") {
            return Err(io::Error::other("expected a JSON object"));
        }
        parsed.map_err(|error| io::Error::other(format!("{error} of this record")))?;
        Ok(self.formats.classify(&text))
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
        self.peek_skipping(b" \t\r\n")
    }

    /// Consumes bytes that are in `skipped`, up to the length limit, and returns the next byte without
    /// consuming it.
    fn peek_skipping(&mut self, skipped: &[u8]) -> io::Result<Option<u8>> {
        for _ in 0..MAX_RECORD_BYTES {
            match self.input.fill_buf()?.first() {
                Some(byte) if skipped.contains(byte) => self.input.consume(1),
                _ => break,
            }
        }
        Ok(self.input.fill_buf()?.first().copied())
    }
}

/// Whether `line` starts a JSON object but does not end it.
fn is_open_object(line: &[u8]) -> bool {
    line.trim_ascii_start().starts_with(b"{") && !line.trim_ascii_end().ends_with(b"}")
}

/// Keeps a copy of everything that is read.
struct Tee<'a, R> {
    input: R,
    copy: &'a mut Vec<u8>,
}

impl<R: Read> Read for Tee<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        self.copy.extend_from_slice(&buffer[..length]);
        Ok(length)
    }
}
