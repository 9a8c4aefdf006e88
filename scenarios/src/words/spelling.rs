//! Suggests the name that the user probably meant.

/// A candidate is suggested only if its similarity is above this.
const MIN_SIMILARITY_PER_MILLE: u32 = 700;

/// Anything longer is no misspelt name, and would be slow to compare.
const MAX_NAME_BYTES: usize = 200;

/// The candidate that `name` was probably meant to be. `name` is also compared with the last part of each
/// candidate, so `channels` finds `links.channels`.
pub fn nearest<'n>(name: &str, candidates: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    if name.len() > MAX_NAME_BYTES {
        return None;
    }
    let name = name.to_lowercase();
    let mut best = None;
    let mut best_per_mille = MIN_SIMILARITY_PER_MILLE;
    for candidate in candidates {
        let last_part = candidate.rsplit(['.', '/']).next().unwrap_or(candidate);
        let similarity = strsim::jaro_winkler(&name, candidate).max(strsim::jaro_winkler(&name, last_part));
        // Truncating to thousandths makes the first of near-equal candidates win.
        let per_mille = (similarity * 1_000.0) as u32;
        if per_mille > best_per_mille {
            best = Some(candidate);
            best_per_mille = per_mille;
        }
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_name_is_found_with_and_without_its_section() {
        let names = ["nodes", "links.channels", "load.bursts", "crash-mid-batch"];
        for (typed, meant) in [
            ("node", Some("nodes")),
            ("links.chanels", Some("links.channels")),
            ("channels", Some("links.channels")),
            ("BURST", Some("load.bursts")),
            ("crash-midbatch", Some("crash-mid-batch")),
            ("zzz", None),
        ] {
            assert_eq!(nearest(typed, names.into_iter()), meant, "{typed}");
        }
    }
}
