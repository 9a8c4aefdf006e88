//! How the integer value of a key is written in scenario files and settings.

use super::Key;
use super::disk_model::Eviction;
use super::generator::disk_model::DISK_MODEL;
use super::traffic::{ARRIVALS, TRAFFIC};

/// How a key's value is written. [`Key::range`], [`Key::default`] and [`Draw`](super::Draw) always hold
/// integers.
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

/// A table of the keys whose values are not written as integers. It is separate because the released [`Key`]
/// cannot gain a field.
pub(crate) type Notations = &'static [(&'static Key, Notation)];

/// The table for the keys that all protections share.
static NOTATIONS: Notations = &[
    (&TRAFFIC.rate_per_s, Notation::Decimal),
    (&TRAFFIC.sender_rate_per_s, Notation::Decimal),
    (&TRAFFIC.arrivals, Notation::Words(ARRIVALS)),
    (&DISK_MODEL.evict_failed_pages, Notation::Words(Eviction::NAMES)),
];

impl Notation {
    /// The stored value of a [`Decimal`](Self::Decimal) 1.
    pub const ONE: i64 = 1_000_000;

    /// Looks up a key's notation in `extra_tables` and then among the shared keys. The default is an integer.
    pub(crate) fn for_key(key: &Key, extra_tables: &[Notations]) -> Self {
        let mut listed = extra_tables.iter().copied().flatten().chain(NOTATIONS);
        // Compare addresses, because a third-party key may have the same path.
        match listed.find(|(candidate, _)| std::ptr::eq(*candidate, key)) {
            Some((_, notation)) => *notation,
            // Most sections of faults have their own `target` and `arrivals` keys, which no table lists.
            None => super::series::allowed_words(key).map_or(Self::Integer, Self::Words),
        }
    }

    /// Formats a stored value the way `--set` accepts it.
    pub(crate) fn format(self, value: i64) -> String {
        match self {
            Self::Integer => value.to_string(),
            Self::Decimal => {
                let sign = if value < 0 { "-" } else { "" };
                let integer_part = (value / Self::ONE).abs();
                let millionths = (value % Self::ONE).abs();
                let text = format!("{sign}{integer_part}.{millionths:06}");
                text.trim_end_matches('0').trim_end_matches('.').to_owned()
            }
            Self::Words(words) => {
                let word = usize::try_from(value).ok().and_then(|index| words.get(index));
                word.map_or_else(|| value.to_string(), |word| (*word).to_owned())
            }
        }
    }
}
