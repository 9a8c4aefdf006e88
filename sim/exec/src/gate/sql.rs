//! Shortens an SQL statement to its verb, its table and its condition. An ORM fills the rest with lists of columns.

const VERBS: [&str; 6] = ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH"];

/// Each of these words starts a clause, which is shortened by itself.
const KEYWORDS: [&str; 9] = ["FROM", "SET", "VALUES", "WHERE", "ON", "ORDER", "LIMIT", "FOR", "RETURNING"];

const MAX_CLAUSE_CHARACTERS: usize = 32;
const MAX_CONDITION_CHARACTERS: usize = 96;
const MAX_CLAUSES: usize = 12;

/// These words of a clause are always kept, which covers `INSERT INTO table`.
const FIRST_WORDS: usize = 3;
const MAX_WORD_CHARACTERS: usize = 64;

fn is_one_of(word: &str, known: &[&str]) -> bool {
    known.iter().any(|other| word.eq_ignore_ascii_case(other))
}

/// `None` unless `text` is a statement. A word for which `is_wanted` holds is never left out.
pub fn shortened(text: &str, is_wanted: &dyn Fn(&str) -> bool) -> Option<String> {
    let words = text.split(|character: char| !character.is_ascii_graphic()).filter(|word| !word.is_empty());
    // The length of a MySQL packet, or a BEGIN, can precede the verb.
    let start = words.clone().take(2).position(|word| is_one_of(word, &VERBS))?;
    let words: Vec<String> = words.skip(start).map(bare_name).collect();
    let mut shown = Vec::new();
    let mut clauses = words.chunk_by(|_, next| !is_one_of(next, &KEYWORDS) && !is_one_of(next, &VERBS));
    for clause in clauses.by_ref().take(MAX_CLAUSES) {
        let limit =
            if is_one_of(&clause[0], &["WHERE"]) { MAX_CONDITION_CHARACTERS } else { MAX_CLAUSE_CHARACTERS };
        let mut length = 0;
        for (index, word) in clause.iter().enumerate() {
            length += word.len() + 1;
            if word.len() <= MAX_WORD_CHARACTERS
                && (index < FIRST_WORDS || length <= limit || is_wanted(word))
            {
                shown.push(word.as_str());
            } else if shown.last() != Some(&"...") {
                shown.push("...");
            }
        }
    }
    if clauses.next().is_some() {
        shown.push("...");
    }
    Some(shown.join(" "))
}

/// Turns `"table"."column"` into `column`.
fn bare_name(word: &str) -> String {
    let parts: Vec<&str> = word.split(['"', '`']).collect();
    match parts[..] {
        [before, _, ".", name, after] | [before, name, after] => [before, name, after].concat(),
        _ => word.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_the_condition_and_the_event_are_kept() {
        let short = |text: &str| shortened(text, &|word| word.contains("1-7"));
        let columns = [r#""shop_event"."created_at""#; 20].join(", ");
        let select =
            format!(r#"SELECT {columns} FROM "shop_event" WHERE ("shop_event"."id" = '1-7') FOR UPDATE"#);
        let expected = "SELECT created_at, created_at, ... FROM shop_event WHERE (id = '1-7') FOR UPDATE";
        assert_eq!(short(&select).unwrap(), expected);
        let insert = format!("x\0\0\0\x03insert into `events` values ({}'1-7')", "'2026-01-01', ".repeat(9));
        assert_eq!(
            short(&insert).unwrap(),
            "insert into events values ('2026-01-01', '2026-01-01', ... '1-7')"
        );
        assert_eq!(short("SET 1-7 1 NX"), None);
    }
}
