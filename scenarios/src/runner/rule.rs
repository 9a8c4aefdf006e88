//! Tells the rules of one invariant apart. An invariant can cover a whole model.

use groundhog_sim::outcome::Violation;
use serde::{Deserialize, Serialize};

/// A hexadecimal id can consist of letters alone, but words such as `added` are shorter.
const SHORTEST_ID: usize = 8;

/// An invariant, and the words of a violation other than its numbers and ids.
///
/// A checker describes each of its rules in other words. The description is also all that a third party's checker, or
/// an older build, reports about a rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Rule(String);

impl Rule {
    pub fn new(invariant: &str, description: &str) -> Self {
        let words = description.split(|character: char| !character.is_alphanumeric());
        let is_id =
            |word: &str| word.len() >= SHORTEST_ID && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_fixed = |word: &&str| !word.is_empty() && !word.contains(char::is_numeric) && !is_id(word);
        // A count decides whether its noun is plural.
        let words = words.filter(is_fixed).map(|word| word.trim_end_matches('s'));
        Self(words.fold(invariant.to_owned(), |rule, word| rule + " " + word))
    }

    pub fn of(violation: &Violation) -> Self {
        Self::new(violation.invariant, &violation.saw)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_depends_on_the_invariant_and_the_words_but_not_on_numbers_or_ids() {
        let rule = Rule::new("a", "node 1 keeps 2,000 ids, such as 0f3c");
        assert_eq!(rule, Rule::new("a", "node 7 keeps 1 id, such as abcdefab"));
        assert_ne!(rule, Rule::new("a", "node 1 drops 2,000 ids, such as 0f3c"));
        assert_ne!(rule, Rule::new("b", "node 1 keeps 2,000 ids, such as 0f3c"));
    }
}
