//! Divides the work of a nightly run between machines, and parses `--shard`.
//!
//! Every machine computes the same list of work and takes every N-th item, so they need no coordination.

/// Selects every N-th item of a nightly run's work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The shard number, from 1.
    pub number: u32,
    /// The number of shards.
    pub count: u32,
}

impl Shard {
    /// Whether the item at this index, from 0, belongs to this shard.
    pub const fn contains_index(self, index: usize) -> bool {
        index % self.count as usize == self.number as usize - 1
    }

    /// The items of a list that belong to this shard.
    pub fn select<T: Clone>(self, all: &[T]) -> Vec<T> {
        all.iter()
            .enumerate()
            .filter(|(index, _)| self.contains_index(*index))
            .map(|(_, item)| item.clone())
            .collect()
    }
}

/// Parses `K/N`, `auto` or `auto/N`. For `auto`, the shard comes from the scheduler's variables in
/// `environment`.
pub fn parse_shard(text: &str, environment: impl Fn(&str) -> Option<String>) -> Result<Shard, String> {
    let (number_text, count_text) = match text.split_once('/') {
        Some((number, count)) => (number, Some(count)),
        None => (text, None),
    };
    let given_count: Option<u32> = count_text.and_then(|count| count.parse().ok());
    let (number, count) = if number_text == "auto" {
        let variable = |name: &str| environment(name)?.parse::<u32>().ok();
        let (number, scheduler_count) = shard_from_scheduler(variable, given_count)?;
        (Some(number), if count_text.is_some() { given_count } else { scheduler_count })
    } else {
        (number_text.parse().ok(), given_count)
    };
    match (number, count) {
        (Some(number), Some(count)) if (1..=count).contains(&number) => Ok(Shard { number, count }),
        (Some(number), None) if text == "auto" => Err(format!(
            "this is shard {number}, but the shard count is unknown; pass auto/N, such as auto/4"
        )),
        _ => Err("expected K/N with K from 1 to N, such as 2/4".to_owned()),
    }
}

/// Reads the shard number, from 1, from the variables of Kubernetes, Slurm or GitLab. Also returns the number
/// of shards if the scheduler provides it. `given_count` is the N of `auto/N`.
fn shard_from_scheduler(
    variable: impl Fn(&str) -> Option<u32>,
    given_count: Option<u32>,
) -> Result<(u32, Option<u32>), String> {
    // A Kubernetes Indexed Job counts from 0, and does not provide the number of shards.
    if let Some(number) = variable("JOB_COMPLETION_INDEX").and_then(|index| index.checked_add(1)) {
        return Ok((number, None));
    }
    if is_partial_array(&variable, given_count) {
        let cause = "this Slurm array holds only some of the shards, so `auto` cannot number them";
        return Err(format!("{cause}: pass K/N, such as $SLURM_ARRAY_TASK_ID/4"));
    }
    let slurm = || {
        let index = variable("SLURM_ARRAY_TASK_ID")?.checked_sub(variable("SLURM_ARRAY_TASK_MIN")?)?;
        Some((index.checked_add(1)?, variable("SLURM_ARRAY_TASK_COUNT")))
    };
    let gitlab = || {
        let number = variable("CI_NODE_INDEX").filter(|number| *number > 0)?;
        Some((number, variable("CI_NODE_TOTAL")))
    };
    let names = "JOB_COMPLETION_INDEX, SLURM_ARRAY_TASK_ID, CI_NODE_INDEX";
    slurm().or_else(gitlab).ok_or_else(|| format!("none of {names} is set; pass K/N, such as 2/4"))
}

/// Whether Slurm reruns selected tasks, as with `sbatch --array=3`. Its variables then describe the
/// selection, not the original array.
fn is_partial_array(variable: impl Fn(&str) -> Option<u32>, shards: Option<u32>) -> bool {
    let Some(min) = variable("SLURM_ARRAY_TASK_MIN") else { return false };
    let Some(count) = variable("SLURM_ARRAY_TASK_COUNT") else { return false };
    let has_gaps = variable("SLURM_ARRAY_TASK_MAX").is_some_and(|max| max.saturating_sub(min) >= count);
    let has_too_few = shards.map_or(count == 1, |shards| count < shards);
    // Slurm does not report the original array, so this is a guess. A complete array usually starts at 0 or
    // 1. If an array starts later and also has too few tasks, it is assumed to be a rerun of some tasks.
    has_gaps || (has_too_few && min > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_given_explicitly_or_read_from_the_scheduler() {
        let slurm =
            [("SLURM_ARRAY_TASK_ID", "7"), ("SLURM_ARRAY_TASK_MIN", "5"), ("SLURM_ARRAY_TASK_COUNT", "4")];
        let kubernetes = [("JOB_COMPLETION_INDEX", "0")];
        let gitlab = [("CI_NODE_INDEX", "4"), ("CI_NODE_TOTAL", "4")];
        // Slurm runs only task 3 of an earlier array again.
        let rerun =
            [("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_ARRAY_TASK_MIN", "3"), ("SLURM_ARRAY_TASK_COUNT", "1")];
        // `expected` is the shard's number and the number of shards, or `None` for an error.
        for (text, environment, expected) in [
            ("2/4", &[][..], Some((2, 4))),
            ("auto", &slurm, Some((3, 4))),
            ("auto/3", &kubernetes, Some((1, 3))),
            ("auto", &gitlab, Some((4, 4))),
            ("auto", &kubernetes, None),
            ("auto", &[], None),
            ("auto", &rerun, None),
            ("auto/4", &rerun, None),
            ("3/4", &rerun, Some((3, 4))),
            ("0/4", &[], None),
            ("5/4", &[], None),
            ("2", &[], None),
            ("1/x", &[], None),
        ] {
            let variable = |name: &str| {
                environment
                    .iter()
                    .find(|(existing, _)| *existing == name)
                    .map(|(_, value)| (*value).to_owned())
            };
            let expected = expected.map(|(number, count)| Shard { number, count });
            assert_eq!(parse_shard(text, variable).ok(), expected, "{text} {environment:?}");
        }
    }

    #[test]
    fn fuzz_shards() {
        let samples = [
            "2/4",
            "auto/4 JOB_COMPLETION_INDEX=1",
            "auto CI_NODE_INDEX=1 CI_NODE_TOTAL=2",
            "auto SLURM_ARRAY_TASK_ID=1 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_COUNT=3",
        ];
        // Each sample is the value of the flag, followed by the variables of the environment.
        crate::input::fuzz::check_text(&samples, |text| {
            let (flag, variables) = text.split_once(' ').unwrap_or((text, ""));
            let variable = |name: &str| {
                variables
                    .split(' ')
                    .find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
            };
            parse_shard(flag, variable)
                .inspect(|shard| assert!((1..=shard.count).contains(&shard.number)))
                .is_ok()
        });
    }
}
