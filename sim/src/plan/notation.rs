//! How the integer value of a key is written in scenario files and settings.

use super::Key;
use crate::compat::key_notations::NOTATIONS;

/// How a key's value is written. [`Key::range`], [`Key::default`] and [`Draw`](super::Draw) always hold integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notation {
    /// The integer itself.
    Integer,
    /// A number with up to six decimal places, stored in millionths.
    Decimal,
    /// One of these words, stored as its index.
    Words(&'static [&'static str]),
}

impl Notation {
    /// The stored value of a [`Decimal`](Self::Decimal) 1.
    pub const ONE: i64 = 1_000_000;
}

#[doc(hidden)]
impl Key {
    /// How this key's value is written.
    pub fn notation(&self) -> Notation {
        // By identity, because a third-party key may have the same path.
        let found = NOTATIONS.iter().find(|(key, _)| std::ptr::eq(*key, self));
        let of_series = || super::series::words_of(self).map_or(Notation::Integer, Notation::Words);
        found.map_or_else(of_series, |(_, notation)| *notation)
    }

    /// Formats a stored value the way `--set` accepts it, such as `5.55` or `poisson`.
    pub fn format(&self, value: i64) -> String {
        match self.notation() {
            Notation::Integer => value.to_string(),
            Notation::Decimal => {
                let sign = if value < 0 { "-" } else { "" };
                let whole = (value / Notation::ONE).abs();
                let text = format!("{sign}{whole}.{:06}", (value % Notation::ONE).abs());
                text.trim_end_matches('0').trim_end_matches('.').to_owned()
            }
            Notation::Words(words) => {
                let word = usize::try_from(value).ok().and_then(|index| words.get(index));
                word.map_or_else(|| value.to_string(), |word| (*word).to_owned())
            }
        }
    }
}
