//! How the integer value of a key is written in scenario files and settings.

/// How a key's value is written. Its range, its default and a [`Draw`](super::Draw) always hold integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Notation {
    /// The integer itself.
    Integer,
    /// A number with up to six decimal places, stored in millionths.
    Decimal,
    /// One of these words, stored as its index.
    Words(&'static [&'static str]),
    /// A date such as `2026-01-01`, stored in days since 1970.
    Date,
    /// Text, which only the reader of a scenario file interprets. Its default is empty.
    Text,
}

impl Notation {
    /// The stored value of a [`Decimal`](Self::Decimal) 1.
    pub const ONE: i64 = 1_000_000;

    /// Formats a stored value the way `--set` accepts it.
    pub(crate) fn format(self, value: i64) -> String {
        match self {
            Self::Integer => value.to_string(),
            Self::Text => "\"\"".to_owned(),
            Self::Decimal => {
                let sign = if value < 0 { "-" } else { "" };
                let integer_part = (value / Self::ONE).abs();
                let millionths = (value % Self::ONE).abs();
                let text = format!("{sign}{integer_part}.{millionths:06}");
                text.trim_end_matches('0').trim_end_matches('.').to_owned()
            }
            Self::Date => {
                let midnight = jiff::Timestamp::from_second(value.saturating_mul(86_400));
                midnight.map_or_else(|_| value.to_string(), |midnight| midnight.strftime("%F").to_string())
            }
            Self::Words(words) => {
                let word = usize::try_from(value).ok().and_then(|index| words.get(index));
                word.map_or_else(|| value.to_string(), |word| (*word).to_owned())
            }
        }
    }
}
