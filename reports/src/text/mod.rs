//! Text wrapping and tables.

pub mod table;

pub use table::table;

use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// Wraps `text` to `width` columns, for a cursor that is already at `indent`. Overlong words are split, and
/// control characters become spaces.
pub fn wrapped(text: &str, width: usize, indent: usize) -> String {
    wrapped_after(indent, text, width, indent)
}

/// Like [`wrapped`], for a cursor that is at `start_column`. If that is beyond `indent`, the text starts
/// after a gap.
pub(crate) fn wrapped_after(start_column: usize, text: &str, width: usize, indent: usize) -> String {
    const GAP: usize = 3;
    let first_indent = " ".repeat(if start_column > indent { start_column + GAP } else { start_column });
    let later_indent = " ".repeat(indent);
    // Set every option, because textwrap's defaults depend on features that another crate may enable. Ids
    // must not break at their hyphens.
    let options = Options::new(width.max(indent + 1))
        .initial_indent(&first_indent)
        .subsequent_indent(&later_indent)
        .wrap_algorithm(WrapAlgorithm::FirstFit)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation);
    let text = text.replace(char::is_control, " ").split_whitespace().collect::<Vec<_>>().join(" ");
    let mut lines = textwrap::wrap(&text, options);
    // The caller has already written the first `start_column` columns, so remove the spaces that stood in for
    // them.
    let first_line = lines[0].get(start_column..).unwrap_or_default().trim_end().to_owned();
    lines[0] = first_line.into();
    lines.join("\n")
}

/// The usual width of a label column, including its indent.
pub(crate) const LABEL_WIDTH: usize = 18;

/// The number of spaces before a label.
const LABEL_INDENT: usize = 2;

/// Formats a label in `label_width` columns, including an indent of two, with wrapped text beside it and a
/// final newline. The text starts on the next line if the label leaves no gap.
pub fn labelled(label: &str, text: &str, label_width: usize, width: usize) -> String {
    let leaves_no_gap = !label.is_empty() && label.chars().count() + LABEL_INDENT >= label_width;
    if leaves_no_gap && !text.is_empty() {
        return format!("  {label}\n{}", labelled("", text, label_width, width));
    }
    let text = wrapped(text, width, label_width);
    let line =
        format!("  {label:<padded_width$}{text}", padded_width = label_width.saturating_sub(LABEL_INDENT));
    format!("{}\n", line.trim_end())
}

/// Like [`labelled`], for a text whose lines are separate items. Several items are marked with dashes.
pub(crate) fn labelled_list(label: &str, text: &str, label_width: usize, width: usize) -> String {
    if !text.contains('\n') {
        return labelled(label, text, label_width, width);
    }
    // Only the first item has the label.
    let labels = std::iter::once(label).chain(std::iter::repeat(""));
    let item = |(label, item): (&str, &str)| {
        let item = wrapped(item, width, label_width + "- ".len());
        format!("  {label:<padded_width$}- {item}\n", padded_width = label_width - LABEL_INDENT)
    };
    labels.zip(text.lines()).map(item).collect()
}

/// Replaces control characters, and the others that XML cannot represent even as entities, with spaces. Line
/// feeds stay.
pub(crate) fn replace_invalid_xml_characters(text: &str) -> String {
    let is_forbidden = |letter: char| letter.is_control() || matches!(letter, '\u{fffe}' | '\u{ffff}');
    text.replace(|letter| letter != '\n' && is_forbidden(letter), " ")
}

/// A name that must not start a line of its own, where it could pass for a verdict.
pub fn one_line(name: &str) -> String {
    name.replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_fit_and_no_word_is_lost() {
        const WIDTH: usize = 20;
        const INDENT: usize = 4;
        let text = "one two three four five six seven eight nine ten";
        let wrapped = wrapped(text, WIDTH, INDENT);
        assert!(wrapped.lines().all(|line| line.chars().count() <= WIDTH), "{wrapped}");
        assert_eq!(
            wrapped.split_whitespace().collect::<Vec<_>>(),
            text.split_whitespace().collect::<Vec<_>>()
        );
        assert!(wrapped.lines().skip(1).all(|line| line.starts_with("    ")));
    }

    #[test]
    fn a_word_that_fits_no_line_is_cut_and_control_characters_become_spaces() {
        // The numbers are the width and the indent.
        assert_eq!(wrapped("a bcdefghijk l", 6, 1), "a\n bcdef\n ghijk\n l");
        assert_eq!(wrapped("\u{e9}\u{e9}\u{e9}", 2, 0), "\u{e9}\u{e9}\n\u{e9}");
        assert_eq!(wrapped("  ", 0, 9), "");
        assert_eq!(wrapped("a\nb\x1b[0m", 80, 0), "a b [0m");
    }

    #[test]
    fn a_label_precedes_its_wrapped_text() {
        const LABEL_COLUMNS: usize = 8;
        assert_eq!(
            labelled("see", "a page of it", LABEL_COLUMNS, 12),
            "  see   a\n        page\n        of\n        it\n"
        );
        assert_eq!(labelled("see", "", LABEL_COLUMNS, 12), "  see\n");
        assert_eq!(labelled("a long one", "text", LABEL_COLUMNS, 20), "  a long one\n        text\n");
    }
}
