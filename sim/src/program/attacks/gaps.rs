//! The numbers that a sender skips to: three around each power of two, and the three highest of its width.
//!
//! No gap reaches half of the range, so a receiver that compares numbers modulo their width sees each one as newer.

const PER_POWER: u32 = 3;

/// The numbers around lower powers of two overlap.
const FIRST_POWER: u32 = 2;

/// The length of the series for numbers of this width.
pub(super) const fn count(bits: u32) -> u32 {
    (bits + 1 - FIRST_POWER) * PER_POWER
}

/// The number at this index of the series, or `None` beyond its end.
pub(in crate::program) fn number(bits: u32, index: u32) -> Option<u64> {
    if index >= count(bits) {
        return None;
    }
    let power = FIRST_POWER + index / PER_POWER;
    let below_power = u64::MAX >> (u64::BITS - power);
    let first = if power == bits { below_power - u64::from(PER_POWER - 1) } else { below_power };
    Some(first + u64::from(index % PER_POWER))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(bits: u32) -> Vec<u64> {
        (0..).map_while(|index| number(bits, index)).collect()
    }

    #[test]
    fn the_series_crosses_each_power_of_two_and_ends_at_the_highest_number() {
        assert_eq!(series(1), [0; 0]);
        assert_eq!(series(5), [3, 4, 5, 7, 8, 9, 15, 16, 17, 29, 30, 31]);
        assert_eq!(series(64).last(), Some(&u64::MAX));
        assert!(series(32).windows(2).all(|pair| pair[0] < pair[1] && pair[1] - pair[0] < 1 << 31));
    }
}
