//! The packet numbers that the number-gaps attack makes a sender skip to, to expose truncation and overflow.
//!
//! For numbers of `bits` bits, the series has 2^p - 1, 2^p and 2^p + 1 for each power p below `bits`, and
//! ends with the three highest numbers. No gap reaches half of the range, so a receiver that compares numbers
//! modulo their width sees each one as newer.

const NUMBERS_PER_POWER: u32 = 3;

/// The series starts at 2^2, because the numbers around lower powers of two overlap.
const FIRST_POWER: u32 = 2;

/// The length of the series for numbers of this width.
pub(super) const fn series_length(bits: u32) -> u32 {
    (bits + 1 - FIRST_POWER) * NUMBERS_PER_POWER
}

/// The number at this index of the series, or `None` beyond its end.
pub(in crate::program) fn skip_target(bits: u32, index: u32) -> Option<u64> {
    if index >= series_length(bits) {
        return None;
    }
    let power = FIRST_POWER + index / NUMBERS_PER_POWER;
    // 2^power - 1, computed so that a power of 64 does not overflow.
    let below_power = u64::MAX >> (u64::BITS - power);
    // 2^bits does not fit, so the last group ends at the highest number.
    let first = if power == bits { below_power - u64::from(NUMBERS_PER_POWER - 1) } else { below_power };
    Some(first + u64::from(index % NUMBERS_PER_POWER))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(bits: u32) -> Vec<u64> {
        (0..).map_while(|index| skip_target(bits, index)).collect()
    }

    #[test]
    fn the_series_crosses_each_power_of_two_and_ends_at_the_highest_number() {
        assert_eq!(series(1), [0; 0]);
        assert_eq!(series(5), [3, 4, 5, 7, 8, 9, 15, 16, 17, 29, 30, 31]);
        assert_eq!(series(64).last(), Some(&u64::MAX));
        assert!(series(32).windows(2).all(|pair| pair[0] < pair[1] && pair[1] - pair[0] < 1 << 31));
    }
}
