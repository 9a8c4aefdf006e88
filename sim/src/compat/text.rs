//! Released text helpers: converting a name to kebab case, and removing the prefix of an event line.

/// Converts a variant's name to kebab case, as in plans and event listings: `FlushDirectory` becomes
/// `flush-directory`. The simulator's own enums have an `id` method instead.
pub fn kebab(variant: impl std::fmt::Debug) -> String {
    let mut words = String::new();
    for (index, letter) in format!("{variant:?}").char_indices() {
        if letter.is_ascii_uppercase() && index > 0 {
            words.push('-');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}

/// Strips the time and node from an event line of the form `SECONDS s NODE TEXT`, for callers that show them
/// separately. The determinism check needs this because it also reads the events of released executables,
/// which send only whole lines.
pub fn without_time_and_place(line: &str) -> &str {
    let after_time = line.split_once(" s ").map_or(line, |(_, rest)| rest);
    // The node, which may be empty, ends at the first space.
    after_time.split_once(' ').map_or(after_time, |(_, rest)| rest).trim_start()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::DiskOperation;

    #[test]
    fn kebab_case_matches_the_id_and_the_spelling_in_plans() {
        let operation = DiskOperation::FlushDirectory;
        assert_eq!(kebab(operation), operation.id());
        assert_eq!(serde_json::to_value(operation).expect("it serializes to JSON"), operation.id());
    }
}
