//! Compares an open guard's reports, and the decisions of its node, with the model.

use super::commits::{Commits, Reply};
use super::peer::Ruling;
use super::tables::Tables;
use super::{Context, Mismatch, expect_equal};
use crate::program::prelude::*;
use crate::protections::guard::node::Call;
use crate::protections::guard::tampering::Tampering;
use groundhog_engine::guard::events::{Decision, GuardEvent};
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::window::Place;
use groundhog_engine::host::observe::{CommitEvent, RecordName};
use groundhog_engine::identity::Did;

pub(super) struct RunningGuard {
    tables: Tables,
    commits: Commits,
    /// The end of the latest lease that a caller has seen become durable.
    durable_lease_end: u64,
    /// A reservation within that lease, whose release must be the next commit event.
    immediate_release: Option<u64>,
    /// The peers that the current transition has reported as expired.
    expired: Vec<RecordName>,
    /// The verdict that the node is about to apply.
    returned: Option<Decision>,
    /// The peer that must be penalised before that.
    offender: Option<Did>,
    /// Whether a disk operation has failed since the last batch closed.
    pub has_disk_error: bool,
}

/// The reason for refusing a message before the peer table is consulted.
fn screen(call: &Call, context: &Context<'_>) -> Option<&'static str> {
    let limits = &context.config.limits;
    let now_ms = context.wall_ms();
    match call.tampering {
        Some(Tampering::Loopback) => Some("own"),
        Some(_) => Some("invalid-signature"),
        None if context.names.peers[&call.signer].0 == context.node => Some("own"),
        None if call.stamped.0 + limits.max_age_ms < now_ms => Some("stale"),
        None if now_ms + limits.max_skew_ms < call.stamped.0 => Some("future"),
        None => None,
    }
}

fn wrong_verdict(call: &Call, actual: Decision, expected: impl std::fmt::Display) -> Mismatch {
    format!(
        "judged message {} (#{}) as \"{actual}\"; the model expects \"{expected}\"",
        call.message, call.sequence
    )
}

fn describe_records(records: Vec<RecordName>) -> String {
    let names: Vec<String> = records.iter().map(|record| format!("record {}", record.short())).collect();
    if names.is_empty() { "no record".to_owned() } else { names.join(", ") }
}

impl RunningGuard {
    pub fn new(tables: Tables) -> Self {
        Self {
            durable_lease_end: tables.lease.map_or(0, |lease| lease.end),
            tables,
            commits: Commits::default(),
            immediate_release: None,
            expired: Vec::new(),
            returned: None,
            offender: None,
            has_disk_error: false,
        }
    }

    pub fn report(&mut self, report: &GuardEvent, context: &Context<'_>) -> Result<(), Mismatch> {
        match *report {
            GuardEvent::Forgotten { record, .. } => self.expired.push(record),
            GuardEvent::Judged { transition, decision, .. } => {
                self.tables.transition = transition.0;
                self.judged(decision, context)?;
            }
            GuardEvent::Dropped { reason, .. } => self.dropped(reason, context)?,
            GuardEvent::Reserved { transition, first, last, lease, .. } => {
                self.tables.transition = transition.0;
                self.reserved([first.0, last.0, lease.0], context.names.own)?;
            }
            GuardEvent::Scored { peer, .. } => {
                if self.offender.take() != Some(peer) {
                    return Err(format!("penalised peer {} without an invalid signature", peer.short()));
                }
            }
            GuardEvent::Restored { .. } | GuardEvent::Migrates { .. } => {}
        }
        Ok(())
    }

    fn dropped(&mut self, reason: &'static str, context: &Context<'_>) -> Result<(), Mismatch> {
        let actual = Decision::Refused { reason };
        self.returned = Some(actual);
        // `guard/true-refusal` checks that the disk has failed.
        if reason == "not-durable" {
            return Ok(());
        }
        let call = context.call()?;
        if reason == "invalid-signature" {
            self.offender = Some(call.connection.peer);
        }
        match screen(&call, context) {
            Some(expected) if expected == reason => Ok(()),
            Some(reason) => Err(wrong_verdict(&call, actual, Decision::Refused { reason })),
            None => Err(wrong_verdict(&call, actual, "authentic and fresh")),
        }
    }

    fn judged(&mut self, actual: Decision, context: &Context<'_>) -> Result<(), Mismatch> {
        let call = context.call()?;
        if let Some(reason) = screen(&call, context) {
            return Err(wrong_verdict(&call, actual, Decision::Refused { reason }));
        }
        let now_ns = context.monotonic_ns();
        let expired = std::mem::take(&mut self.expired);
        expect_equal("expired the idle peers in", expired, self.tables.clean_up(now_ns), describe_records)?;

        let (_, name) = context.names.peers[&call.signer];
        let advertised = match call.connection.shown {
            Some(_) if call.connection.peer != call.signer => Some(Shown::Unproven),
            direct => direct,
        };
        let expected = match self.tables.rule(name, call.sequence.0, advertised, now_ns) {
            // A false positive of the filter, which `guard/true-refusal` counts and bounds.
            Ruling::Late if actual == (Decision::Refused { reason: "replay" }) => actual,
            Ruling::Late => Decision::Accepted(Place::Late),
            Ruling::Advance => Decision::Accepted(Place::Advance),
            Ruling::Refuse(reason) => Decision::Refused { reason },
            Ruling::Migrate => {
                self.tables.migrate(name, now_ns);
                Decision::Refused { reason: "quarantined" }
            }
        };
        if actual != expected {
            return Err(wrong_verdict(&call, actual, expected));
        }
        if let Decision::Accepted(_) = expected {
            self.tables.accept(name, call.sequence.0, advertised, now_ns);
        }
        let has_record = self.tables.peers.get(&name).is_some_and(|peer| peer.status.has_record);
        self.commits.hold(&self.tables, Reply::Verdict(expected), has_record.then_some(name));
        Ok(())
    }

    fn reserved(&mut self, actual: [u64; 3], record: RecordName) -> Result<(), Mismatch> {
        let lease =
            self.tables.reserve(record).ok_or("reserved a sequence although its lease is unreadable")?;
        let describe = |[first, last, end]: [u64; 3]| format!("#{first} to #{last} in a lease up to #{end}");
        expect_equal("reserved", actual, [lease.used, lease.used, lease.end], describe)?;
        if lease.used > self.durable_lease_end {
            self.commits.hold(&self.tables, Reply::Sequence { lease_end: lease.end }, Some(record));
        } else {
            self.immediate_release.get_or_insert(self.tables.transition);
        }
        Ok(())
    }

    pub fn commit(&mut self, event: CommitEvent<'_>, own_record: RecordName) -> Result<(), Mismatch> {
        if let Some(due) = self.immediate_release.take()
            && !matches!(event, CommitEvent::Released { transition, .. } if transition.0 == due)
        {
            return Err(format!("delayed reservation {due} although a durable lease covers it"));
        }
        let tables = &mut self.tables;
        match event {
            CommitEvent::BatchClosed { records, .. } => {
                self.has_disk_error = false;
                self.commits.closed(tables, records, own_record)?;
            }
            CommitEvent::BatchFailed { batch, .. } if !self.has_disk_error => {
                return Err(format!("failed batch {} without a disk error", batch.0));
            }
            CommitEvent::BatchDurable { .. } => self.commits.durable(tables),
            CommitEvent::BatchFailed { state_digest, .. } => self.commits.failed(tables, state_digest)?,
            CommitEvent::Released { transition, depends } => {
                match self.commits.released(tables, transition.0, depends)? {
                    Some(Reply::Verdict(verdict)) => self.returned = Some(verdict),
                    Some(Reply::Sequence { lease_end }) => {
                        self.durable_lease_end = self.durable_lease_end.max(lease_end);
                    }
                    None => {}
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks that the verdict which reached the application is the one that the guard reported.
    pub fn decided(&mut self, message: MessageId, refusal: Option<&'static str>) -> Result<(), Mismatch> {
        if let Some(peer) = self.offender {
            return Err(format!("did not penalise peer {} for an invalid signature", peer.short()));
        }
        let expected = match self.returned.take() {
            Some(Decision::Accepted(_)) => "accepted",
            Some(Decision::Refused { reason }) => reason,
            None => return Err(format!("decided message {message} without a released verdict")),
        };
        let actual = refusal.unwrap_or("accepted");
        expect_equal(format_args!("treated message {message} as"), actual, expected, str::to_owned)
    }
}
