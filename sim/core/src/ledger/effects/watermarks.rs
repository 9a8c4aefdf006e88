//! What a node has done with the file of its store's watermark.
//!
//! This follows `docs/reference/store.md` and shares no logic with the engine.

use groundhog_engine::host::disk::{DiskAnswer, DiskRequest};
use groundhog_engine::store::watermark::Watermark;
use groundhog_engine::units::WallMs;

/// The watermarks of one boot.
#[derive(Clone, Copy, Debug, Default)]
pub struct Watermarks {
    /// The highest bounds among the files that the boot has listed.
    pub loaded: Watermark,
    /// The latest one whose name the boot has flushed.
    flushed: Option<Watermark>,
    unflushed: Option<Watermark>,
    /// Whether the latest disk call has changed or flushed the name of a watermark that was not durable yet.
    pub is_latest_call: bool,
}

impl Watermarks {
    /// Decodes the name of a watermark's file.
    pub(crate) fn parse(file_name: &str) -> Option<Watermark> {
        let mut fields = file_name.strip_prefix("forgotten.")?.split('.');
        let mut next = || fields.next()?.parse().ok().map(WallMs);
        Some(Watermark { issued: next()?, spent: next()?, own_spent: next()? })
    }

    /// The lowest watermark that covers what both do.
    pub fn join(first: Watermark, second: Watermark) -> Watermark {
        Watermark {
            issued: first.issued.max(second.issued),
            spent: first.spent.max(second.spent),
            own_spent: first.own_spent.max(second.own_spent),
        }
    }

    pub fn has_flushed(&self, watermark: Watermark) -> bool {
        let flushed = self.flushed.unwrap_or_default();
        Self::join(flushed, watermark) == flushed
    }

    /// Follows a completed disk call. `answer` is `None` if it has failed.
    pub(crate) fn note_call(&mut self, request: Option<&DiskRequest>, answer: Option<&DiskAnswer>) {
        self.is_latest_call = false;
        match request {
            Some(DiskRequest::Create { path } | DiskRequest::Rename { to: path, .. }) => {
                let Some(watermark) = Self::parse(path.name()) else { return };
                self.is_latest_call = self.flushed != Some(watermark);
                if self.is_latest_call && answer.is_some() {
                    self.unflushed = Some(watermark);
                }
            }
            Some(DiskRequest::FlushDirectory { .. }) => {
                let Some(watermark) = self.unflushed.take() else { return };
                self.is_latest_call = true;
                if answer.is_some() {
                    self.flushed = Some(watermark);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_engine::host::disk::DiskPath;

    #[test]
    fn only_a_flushed_name_is_durable_and_only_a_higher_one_is_needed() {
        let create = |name| DiskRequest::Create { path: DiskPath::new(name) };
        let flush = DiskRequest::FlushDirectory { path: DiskPath::root() };
        let watermark = Watermark { issued: WallMs(1), spent: WallMs(2), own_spent: WallMs(3) };
        let mut watermarks = Watermarks::default();
        // The request, whether it succeeds, whether it is needed, and whether the watermark is then durable.
        for (request, succeeds, is_needed, is_durable) in [
            (&create("forgotten.1.2.3.1"), true, true, false),
            (&flush, false, true, false),
            (&flush, true, false, false),
            (&create("forgotten.1.2.3.2"), true, true, false),
            (&flush, true, true, true),
            (&create("forgotten.1.2.3.3"), true, false, true),
            (&flush, true, false, true),
        ] {
            watermarks.note_call(Some(request), succeeds.then_some(&DiskAnswer::Done));
            assert_eq!(
                (watermarks.is_latest_call, watermarks.has_flushed(watermark)),
                (is_needed, is_durable)
            );
        }
    }
}
