//! CSV output that is safe to open in a spreadsheet.

use csv_core::Writer;

/// Formats a header and rows as CSV. A cell that a spreadsheet would evaluate as a formula gets a leading
/// apostrophe.
pub fn csv(head: &[&str], rows: &[Vec<String>]) -> String {
    let mut text = record(head);
    text.extend(rows.iter().map(|row| record(row)));
    text
}

/// Formats one line of CSV, with its line break.
pub(crate) fn record(cells: &[impl AsRef<str>]) -> String {
    let cells: Vec<String> = cells.iter().map(|cell| escape_formula(cell.as_ref())).collect();
    // The writer needs a buffer that is large enough for the worst case. In that case every byte is a quote,
    // which is doubled. Each cell also adds two enclosing quotes and a separator. One more such overhead is
    // reserved for a record without cells.
    const OVERHEAD_BYTES: usize = 3;
    let max_cell_bytes: usize = cells.iter().map(|cell| 2 * cell.len() + OVERHEAD_BYTES).sum();
    let mut bytes = vec![0; max_cell_bytes + OVERHEAD_BYTES];
    let mut writer = Writer::new();
    let mut length = 0;
    for (index, cell) in cells.iter().enumerate() {
        if index > 0 {
            let (_, written) = writer.delimiter(&mut bytes[length..]);
            length += written;
        }
        let (_, _, written) = writer.field(cell.as_bytes(), &mut bytes[length..]);
        length += written;
    }
    let (_, written) = writer.terminator(&mut bytes[length..]);
    length += written;
    bytes.truncate(length);
    String::from_utf8(bytes).expect("quoting adds only ASCII")
}

fn escape_formula(cell: &str) -> String {
    let starts_formula =
        cell.starts_with(['\t', '\r']) || cell.trim_start().starts_with(['=', '+', '-', '@']);
    let is_number = cell.parse::<f64>().is_ok_and(f64::is_finite);
    if starts_formula && !is_number { format!("'{cell}") } else { cell.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_and_quotes_are_quoted() {
        let row = ["1,000", "\"\"", "two\nlines", ""].map(str::to_owned).to_vec();
        assert_eq!(csv(&["a", "b", "c", "d"], &[row]), "a,b,c,d\n\"1,000\",\"\"\"\"\"\",\"two\nlines\",\n");
    }

    #[test]
    fn formulas_become_text_and_numbers_stay_numbers() {
        for formula in ["=1+1", "+A1", "-2+3", "@SUM(A1)", " =1", "\tx", "-inf"] {
            assert_eq!(csv(&[formula], &[]), format!("'{formula}\n"));
        }
        assert_eq!(csv(&["-1.5", "a=b"], &[]), "-1.5,a=b\n");
    }
}
