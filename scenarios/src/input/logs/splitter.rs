//! Splits a row of CSV or TSV into cells. Quotes follow RFC 4180.

use csv_core::{ReadFieldResult, ReaderBuilder, Terminator};

/// A tie goes to the last.
pub const DELIMITERS: [char; 4] = ['|', ',', ';', '\t'];

/// Splits rows at one delimiter.
pub struct Splitter {
    delimiter: char,
    parser: csv_core::Reader,
}

impl Splitter {
    /// A splitter for each delimiter that `line` contains.
    pub fn candidates(line: &str) -> impl Iterator<Item = Self> {
        DELIMITERS.into_iter().filter(|delimiter| line.contains(*delimiter)).map(Self::new)
    }

    pub fn new(delimiter: char) -> Self {
        let parser =
            ReaderBuilder::new().delimiter(delimiter as u8).terminator(Terminator::Any(b'\n')).build();
        Self { delimiter, parser }
    }

    pub const fn delimiter(&self) -> char {
        self.delimiter
    }

    /// Splits a row into trimmed cells. Returns `None` if it ends inside quotes.
    pub fn cells(&mut self, row: &str) -> Option<Vec<String>> {
        self.parser.reset();
        let input = [row.as_bytes(), b"\n"].concat();
        let mut rest = &input[..];
        let mut cell = vec![0; input.len()];
        let mut cells = Vec::new();
        loop {
            let (ReadFieldResult::Field { record_end }, read, written) =
                self.parser.read_field(rest, &mut cell)
            else {
                return None;
            };
            rest = &rest[read..];
            cells.push(String::from_utf8_lossy(&cell[..written]).trim().to_owned());
            if record_end {
                return Some(cells);
            }
        }
    }

    /// Splits a row as if quotes were ordinary characters.
    pub fn literal_cells(&self, row: &str) -> Vec<String> {
        row.split(self.delimiter).map(|cell| cell.trim().to_owned()).collect()
    }
}
