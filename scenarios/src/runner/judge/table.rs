//! Reads the lines of a CSV or TSV log.

use super::mapping::Pairs;
use csv_core::{ReadFieldResult, ReaderBuilder, Terminator};

const DELIMITERS: [u8; 3] = [b',', b';', b'\t'];

/// The column names of a table, and a parser for its delimiter.
pub struct Table {
    parser: csv_core::Reader,
    pub columns: Vec<String>,
}

impl Table {
    /// Reads `line` as a header, with the delimiter that gives the most named columns.
    pub fn with_header(line: &str) -> Option<Self> {
        let delimiters = DELIMITERS.into_iter().filter(|byte| line.as_bytes().contains(byte));
        let tables = delimiters.filter_map(|delimiter| Self::with_delimiter(line, delimiter));
        tables.max_by_key(|table| table.columns.iter().filter(|name| !name.is_empty()).count())
    }

    fn with_delimiter(header: &str, delimiter: u8) -> Option<Self> {
        let parser = ReaderBuilder::new().delimiter(delimiter).terminator(Terminator::Any(b'\n')).build();
        let mut table = Self { parser, columns: Vec::new() };
        table.columns = table.cells(header.as_bytes())?;
        Some(table)
    }

    /// Splits a row into trimmed cells. Returns `None` if it ends inside quotes.
    pub fn cells(&mut self, row: &[u8]) -> Option<Vec<String>> {
        self.parser.reset();
        let input = [row, b"\n"].concat();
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

    /// Pairs the cells of a row with their column names. An empty cell is an absent field. Fails if cells are
    /// missing, or if surplus cells are not empty.
    pub fn pairs(&self, cells: Vec<String>) -> Result<Pairs<'static>, String> {
        let width = self.columns.len();
        if cells.len() < width || cells[width..].iter().any(|cell| !cell.is_empty()) {
            return Err(format!("the header has {width} columns, but this row has {}", cells.len()));
        }
        let named = self.columns.iter().zip(cells).filter(|(_, cell)| !cell.is_empty());
        Ok(named.map(|(column, cell)| (column.clone().into(), cell.into())).collect())
    }
}
