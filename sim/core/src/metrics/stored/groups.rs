//! Converts a [`NetworkUse`] to the figures that a file holds, and back.

use super::effects::metric_id;
use crate::figures::{ByName, Figure, LimitUse, Shape};
use crate::outcome::measurements::{GroupUse, LinkUse, NetworkUse};
use std::collections::BTreeMap;

/// The name of a group follows this.
pub const GROUP_PREFIX: &str = "groundhog-group-";

/// The names of two groups follow this, with a dot between them.
pub const LINKS_PREFIX: &str = "groundhog-links-";

/// The id of a gauge follows these.
const PEAK: &str = "peak-of-";
const LIMIT: &str = "limit-of-";

/// It is left out without a limited bandwidth.
const LINK_SHARE: &str = "link-per-mille";

type Counts = BTreeMap<&'static str, u64>;

impl GroupUse {
    fn stored_fields(&mut self) -> [(&'static str, &mut u64); 8] {
        [
            ("rank", &mut self.rank),
            ("nodes", &mut self.nodes),
            ("cores", &mut self.cores),
            ("received", &mut self.received),
            ("busiest-node", &mut self.busiest),
            ("busiest-per-mille", &mut self.busiest_share),
            ("processor-per-mille", &mut self.processor),
            ("disk-per-mille", &mut self.disk),
        ]
    }

    fn into_counts(mut self) -> Counts {
        let mut counts = Counts::from(self.stored_fields().map(|(name, value)| (name, *value)));
        counts.extend(self.link.map(|share| (LINK_SHARE, share)));
        for (gauge, used) in self.peaks {
            counts.extend([(metric_id(PEAK, gauge), used.most), (metric_id(LIMIT, gauge), used.limit)]);
        }
        counts
    }

    fn read(counts: &Counts) -> Self {
        let count = |name: &str| counts.get(name).copied().unwrap_or(0);
        let peaks = counts.iter().filter_map(|(name, most)| {
            let gauge = name.strip_prefix(PEAK)?;
            Some((gauge, LimitUse { most: *most, limit: count(metric_id(LIMIT, gauge)) }))
        });
        let mut group =
            Self { link: counts.get(LINK_SHARE).copied(), peaks: peaks.collect(), ..Self::default() };
        for (name, value) in group.stored_fields() {
            *value = count(name);
        }
        group
    }
}

impl NetworkUse {
    pub(super) fn add_figures(&self, figures: &mut ByName<Figure>) {
        for (name, group) in &self.groups {
            let counts = Shape::Counts(group.clone().into_counts());
            figures.insert(metric_id(GROUP_PREFIX, name), Figure::new("Load on a group", "", counts));
        }
        for (ends, used) in &self.links {
            let mut counts = Counts::from([("links", used.links), ("frames", used.frames)]);
            counts.extend(used.busiest.map(|share| (LINK_SHARE, share)));
            let figure = Figure::new("Load on the links between two groups", "", Shape::Counts(counts));
            figures.insert(metric_id(LINKS_PREFIX, &ends.join(".")), figure);
        }
    }

    /// `None` if the figure is no part of it.
    pub(super) fn read(&mut self, id: &'static str, counts: &Counts) -> Option<()> {
        if let Some(name) = id.strip_prefix(GROUP_PREFIX) {
            self.groups.insert(name, GroupUse::read(counts));
            return Some(());
        }
        let ends = id.strip_prefix(LINKS_PREFIX)?.split_once('.')?;
        let [links, frames] = ["links", "frames"].map(|name| counts.get(name).copied().unwrap_or(0));
        self.links.insert(ends.into(), LinkUse { links, frames, busiest: counts.get(LINK_SHARE).copied() });
        Some(())
    }
}
