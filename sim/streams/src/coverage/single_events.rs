//! Coverage points that can be recognised from a single event.

use crate::event::Freed;
use crate::event::link::CHUNK_COMPLETES;
use crate::event::loss;
use crate::invariants::prelude::*;
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::events::CustodyStall;

/// The `reason` in `Observed::Unverified` if a delegation has expired by the verifier's clock.
pub const DELEGATION_EXPIRED: &str = "delegation-expired";

/// Maps each event to the coverage points that it reaches.
#[derive(Default)]
pub struct SingleEvents;

impl Monitor for SingleEvents {
    reads!(
        World { ClockSet NotSent FrameLost }
        Seen { Unverified Answered Link Relayed Routed Arrived Left HandedOff ConnectionRetired }
        Commit { Step LoadFailed }
        Engine { Retired LimitMet Custody CustodyStall }
    );

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(event) => count_world_event(event, found),
            Event::Seen(event) => count_observed_event(event, now, found),
            Event::Engine { event: Report::Commit(event), .. } => count_commit_event(event, found),
            Event::Engine { event: Report::Own(event), .. } => count_engine_event(event, found),
        }
    }
}

fn count_world_event(event: &World<'_>, found: &mut Found) {
    match event {
        World::ClockSet { from, to, .. } => found.reached_if(to < from, Point::ClockBack),
        World::NotSent { cause: loss::NO_ROUTE, .. } => found.reached(Point::NoRoute),
        World::NotSent { cause: loss::HOP_BUDGET, .. } => found.reached(Point::HopBudgetSpent),
        World::FrameLost { cause: loss::REFERENCE_MISS, .. } => found.reached(Point::ReferenceMissed),
        _ => {}
    }
}

fn count_observed_event(event: &Observed, now: &Now<'_>, found: &mut Found) {
    match event {
        Observed::Link { event, .. } => count_link_event(event, found),
        Observed::Routed { hops, stale: has_outdated_view, .. } => {
            found.reached_if(*has_outdated_view, Point::StaleHop);
            // The fourth hop follows the third relay.
            found.reached_if(*hops == 4, Point::RelayedThrice);
        }
        Observed::Arrived { message, introducer, .. } => {
            found.reached_if(is_relayed_namespace_message(*message, now), Point::LinkLocalRelayed);
            found.reached_if(*introducer == Introducer::Own, Point::SelfCharged);
        }
        Observed::Unverified { reason: DELEGATION_EXPIRED, .. } => found.reached(Point::DelegationExpired),
        Observed::Answered { answer: Answer::Refused(reason), .. } => match *reason {
            "message-rate-exhausted" => found.reached(Point::QuotaMessages),
            "byte-rate-exhausted" => found.reached(Point::QuotaBytes),
            "quota-table-capacity-exhausted" => found.reached(Point::QuotaRecords),
            _ => {}
        },
        // Only an attacker's frames carry no workload message.
        Observed::Relayed { message: None, .. } => found.reached(Point::AdversaryRelayed),
        Observed::Left { hand_off: true, .. } => found.reached(Point::LeftWithHandOff),
        Observed::Left { hand_off: false, .. } => found.reached(Point::LeftWithoutHandOff),
        Observed::HandedOff { mails, .. } => found.reached_if(*mails > 0, Point::MailHandedOff),
        Observed::ConnectionRetired { freed: Freed { under_way: lost_with_connection, .. }, .. } => {
            found.reached_if(*lost_with_connection > 0, Point::RetiredUnderWay);
        }
        _ => {}
    }
}

/// Counts what a node encounters while it opens its store: a missing marker, a leftover temporary file or a
/// disk error.
fn count_commit_event(event: &CommitEvent<'_>, found: &mut Found) {
    match event {
        CommitEvent::Step { step: Step::OpenMarked, .. } => found.reached(Point::OpenMarked),
        CommitEvent::Step { step: Step::OpenTemporaryRemoved, .. } => {
            found.reached(Point::OpenRemovedTemporary)
        }
        CommitEvent::LoadFailed { reason: "disk" } => found.reached(Point::ScanFailed),
        _ => {}
    }
}

fn count_engine_event(event: &EngineEvent, found: &mut Found) {
    let point = match event {
        EngineEvent::Retired { .. } => Point::StreamRetired,
        EngineEvent::Custody { change: CustodyChange::Expired { .. }, .. } => Point::CustodyExpired,
        EngineEvent::CustodyStall { stall, .. } => match stall {
            CustodyStall::Full { .. } => Point::CustodyFull,
            CustodyStall::Refused { .. } => Point::CustodyRefused,
            CustodyStall::Over => Point::CustodyOver,
        },
        // A new stream was refused at this limit.
        EngineEvent::LimitMet { introducer, limit, .. } => match limit {
            // With two or more slots above their floor, a slot's claim is less than the whole pool.
            CapacityLimit::Claim { over_floor: 2.., .. } => Point::ClaimCut,
            CapacityLimit::Pool { .. } => Point::PoolFull,
            CapacityLimit::Table { .. } => Point::TableFull,
            CapacityLimit::Inbox { .. } => Point::InboxShareMet,
            _ if *introducer == Introducer::Own => Point::SelfShareMet,
            // Two limits have no coverage point. One is the claim of the only slot in the pool, which is the
            // whole pool. The other is a slot's floor, which is the limit only if there is no pool.
            _ => return,
        },
        _ => return,
    };
    found.reached(point);
}

/// Whether an arriving message belongs to the namespace but is not link-local, so that the window on disk
/// judges it.
fn is_relayed_namespace_message(message: Option<MessageId>, now: &Now<'_>) -> bool {
    let is_link_local = now.link.is_some();
    if now.plan.config.links.namespace.is_none() || is_link_local {
        return false;
    }
    // A burst is the action of the plan that sent the message. Its `envelopes` is the number of consecutive
    // messages that carry the same namespace payload, or 0 if it does not use the namespace.
    message.and_then(|message| now.burst(message)).is_some_and(|(_, burst)| burst.envelopes > 0)
}

fn count_link_event(event: &LinkEvent, found: &mut Found) {
    let point = match *event {
        // The namespace has refused a payload.
        LinkEvent::Acted { refused: Some("already-acted"), .. } => Point::SecondActRefused,
        LinkEvent::Acted { refused: Some("other-epoch"), .. } => Point::OtherEpochRefused,
        LinkEvent::Referenced { .. } => Point::ReferenceSent,
        LinkEvent::Resolved { .. } => Point::ReferenceResolved,
        LinkEvent::Told { known: false, .. } => Point::ReferenceDisclaimed,
        LinkEvent::Dropped { .. } => Point::DroppedAfterAdmission,
        // The arrival of a chunk can have three effects. It can complete a message, expire partial messages,
        // and evict tombstones (`overflowed`). A tombstone is how reassembly remembers a complete message.
        LinkEvent::Chunk { outcome, expired, overflowed, .. } => {
            found.reached_if(outcome == CHUNK_COMPLETES, Point::ChunksReassembled);
            found.reached_if(expired > 0, Point::PartialExpired);
            found.reached_if(overflowed > 0, Point::TombstoneOverflow);
            return;
        }
        LinkEvent::Acted { .. } | LinkEvent::Told { .. } => return,
    };
    found.reached(point);
}
