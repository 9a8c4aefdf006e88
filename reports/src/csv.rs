//! CSV output that is safe to open in a spreadsheet.

use csv::WriterBuilder;

/// Formats a header and rows as CSV. A cell that a spreadsheet would evaluate as a formula gets a leading
/// apostrophe.
pub fn csv(head: &[&str], rows: impl IntoIterator<Item = impl AsRef<[String]>>) -> String {
    const IN_MEMORY: &str = "writing to memory cannot fail";
    let mut writer = WriterBuilder::new().flexible(true).from_writer(Vec::new());
    writer.write_record(head.iter().map(|cell| escape_formula(cell))).expect(IN_MEMORY);
    for row in rows {
        writer.write_record(row.as_ref().iter().map(|cell| escape_formula(cell))).expect(IN_MEMORY);
    }
    String::from_utf8(writer.into_inner().expect(IN_MEMORY)).expect("quoting adds only ASCII")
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
        assert_eq!(csv(&["a", "b", "c", "d"], [row]), "a,b,c,d\n\"1,000\",\"\"\"\"\"\",\"two\nlines\",\n");
    }

    #[test]
    fn formulas_become_text_and_numbers_stay_numbers() {
        for formula in ["=1+1", "+A1", "-2+3", "@SUM(A1)", " =1", "\tx", "-inf"] {
            assert_eq!(csv(&[formula], [[formula.to_owned()]]), format!("'{formula}\n'{formula}\n"));
        }
        assert_eq!(csv(&["a=b"], [["-1.5".to_owned()]]), "a=b\n-1.5\n");
    }
}
