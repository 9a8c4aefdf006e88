//! The values at which a survey replays packets. They are round, as real limits are, and at most 10 % apart.

pub(super) const SECOND_US: u64 = 1_000_000;
pub(super) const MINUTE_US: u64 = 60 * SECOND_US;
pub(super) const HOUR_US: u64 = 60 * MINUTE_US;
pub(super) const WEEK_US: u64 = 168 * HOUR_US;

/// The rungs from 1 to 10, in tenths.
const TENTHS: [u64; 35] = [
    10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 22, 24, 25, 27, 28, 30, 33, 36, 38, 40, 42, 45, 48, 50, 55,
    60, 65, 70, 72, 75, 80, 85, 90, 96,
];

/// The multiples of `unit` that are at least `from` and less than `until`.
fn rungs(unit: u64, from: u64, until: u64) -> impl Iterator<Item = u64> {
    let all = (0..).flat_map(move |power| TENTHS.map(|tenths| tenths * unit * 10_u64.pow(power) / 10));
    all.skip_while(move |rung| *rung < from).take_while(move |rung| *rung < until)
}

/// Numbers of newer packets, from 0 to `most`.
pub(super) fn distances(most: u64) -> Vec<u64> {
    (0..most.min(10)).chain(rungs(1, 10, most)).chain([most]).collect()
}

pub(super) fn ages_us() -> Vec<u64> {
    let mut ages = Vec::new();
    ages.extend(rungs(1_000, 10_000, 2 * MINUTE_US));
    ages.extend(rungs(MINUTE_US, 2 * MINUTE_US, 2 * HOUR_US));
    ages.extend(rungs(HOUR_US, 2 * HOUR_US, WEEK_US));
    ages.push(WEEK_US);
    ages
}

/// The highest age on the ladder that does not exceed `limit_us`.
pub(super) fn age_within(limit_us: u64) -> Option<u64> {
    ages_us().into_iter().rfind(|age_us| *age_us <= limit_us)
}

/// At most `most` of the rungs, spread evenly. A single one is from the middle, as in a bisection.
pub(super) fn thinned(rungs: &[u64], most: usize) -> Vec<u64> {
    match most {
        _ if rungs.len() <= most => rungs.to_vec(),
        1 => vec![rungs[rungs.len() / 2]],
        _ => (1..=most).map(|step| rungs[step * rungs.len() / most - 1]).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_are_at_most_a_tenth_apart() {
        for ladder in [distances(20_000), distances(7), ages_us()] {
            for pair in ladder.windows(2) {
                assert!((1..=(pair[0] / 10).max(1)).contains(&(pair[1] - pair[0])), "{pair:?}");
            }
        }
    }
}
