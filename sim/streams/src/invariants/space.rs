//! Adapts `recovery/space` to streams, whose records expire when they are spent.

use super::prelude::*;
use groundhog_core::invariants::Invariant;
use groundhog_core::world::liveness::space::{Layout, SpaceCheck, StoreFacts};
use std::ops::Range;

struct SpentStreams(NodeId);

impl StoreFacts for SpentStreams {
    type Config = ();

    fn config(_: &groundhog_core::plan::Plan) {}

    fn new((): &(), node: NodeId, _: Life) -> Self {
        Self(node)
    }

    fn layout(&self) -> Layout {
        Layout::Files
    }

    fn expired(&self, period: Range<SimTime>, view: &dyn View) -> SortedSet<RecordName> {
        let Self(node) = *self;
        let errors = view.clock_span(node, period.start, period.end);
        let margin_ms =
            (period.end.0 - period.start.0).div_ceil(1_000_000) + errors.behind_ms + errors.ahead_ms;
        let wall = view.wall_clock(node, period.end);
        let is_spent = |name: &RecordName| match read_record(&view.visible_image(node, *name)) {
            Some(Stored::Receiver { spent, .. }) => wall > Some(spent.plus_ms(margin_ms)),
            _ => false,
        };
        // A node keeps a record that it could not read when it started, even if the file is readable now.
        let is_known = |name: &RecordName| !view.loaded_record(node, *name).is_bad();
        view.visible_records(node)
            .into_iter()
            .map(|(name, _)| name)
            .filter(is_spent)
            .filter(is_known)
            .collect()
    }
}

#[derive(Default)]
pub(super) struct Space(SpaceCheck<SpentStreams>);

impl Monitor for Space {
    reads!(World { Booted DiskAnswered } Commit { BatchClosed BatchFailed LoadFailed });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.0.begin(plan);
        plan.profile.disk_capacity_bytes > 0
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let event = match *event {
            Event::World(event) => event,
            Event::Engine { node, life, event: Report::Commit(event) } => World::Commit { node, life, event },
            _ => return,
        };
        let mut violations = Vec::new();
        self.0.event(now.at, &event, now.view, &mut violations);
        findings.core.cases = self.0.cases().unwrap_or_default();
        for violation in violations {
            findings.violation(violation.node, violation.saw);
        }
    }
}
