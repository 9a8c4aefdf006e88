//! Declares the limits of streams.

use super::metrics::buffer_gauges::*;
use super::metrics::instrument::{CONNECTION_SLOTS, QUOTA_BURST, QUOTA_BYTES, SENDER_TABLE};
use super::metrics::usage::{
    BUSIEST_CONNECTION, FULLEST_TABLE, MAIL_IN_CUSTODY, OWN_SIGNALLING, RELAY_INBOX, SHARED_POOL,
};
use super::metrics::{commits, lanes};
use super::model::lifespan::CLOCK_TOLERANCE_MS;
use super::model::refusals::{CAPACITY, RefusalKind};
use super::model::stored_records::WINDOW_SLOTS;
use crate::event::loss;
use crate::keys::{CONFIG, MAIL, PEERS};
use groundhog_core::ledger::loss::LossCause;
use groundhog_core::metrics::{Gauge, OVER_BUDGET};
use groundhog_core::plan::Key;
use groundhog_core::plan::keys::{LINKS, MACHINES};
use groundhog_core::protection::{Content, Driver, Filler, Limit, Tokens, Usage};

const FLOOD: Filler = Filler::Entry { kind: "flood", field: "count" };

pub(super) fn all() -> Vec<Limit> {
    [tables(), quotas(), lifetimes_and_mail(), links(), fixed()].concat()
}

fn tables() -> Vec<Limit> {
    let share = |key: &'static Key, gauge: Gauge, driver: Driver| {
        Limit::new(key).measured_by(gauge).refuses(CAPACITY).driven_by(driver).confines_floods()
    };
    vec![
        Limit::new(&CONFIG.stream_capacity)
            .set_by("StreamsConfig::capacity")
            .measured_by(FULLEST_TABLE)
            .measured_by(SENDER_TABLE)
            .refuses(CAPACITY)
            .driven_by(Driver::Senders)
            .holds(Content::Senders)
            .filled_by(FLOOD)
            .ranked(7),
        Limit::new(&CONFIG.store_budget_bytes)
            .set_by("StreamsConfig::storage")
            .measured_by(commits::LARGEST_STORE)
            .refuses(OVER_BUDGET)
            .driven_by(Driver::Senders)
            .holds(Content::BytesOfSenders),
        Limit::new(&CONFIG.slots)
            .set_by("StreamsConfig::slots.slots")
            .measured_by(CONNECTION_SLOTS)
            .sized(Usage::Unlifted)
            .driven_by(Driver::Relays),
        share(&CONFIG.slot_floor, BUSIEST_CONNECTION, Driver::Relays)
            .set_by("StreamsConfig::slots.floor")
            .sized(Usage::Unlifted)
            .holds(Content::SomeSenders)
            .filled_by(FLOOD)
            .needs(&CONFIG.slot_pool, 0)
            .ranked(10),
        share(&CONFIG.slot_pool, SHARED_POOL, Driver::Relays)
            .set_by("StreamsConfig::slots.pool")
            .holds(Content::SomeSenders)
            .filled_by(FLOOD)
            .needs(&CONFIG.slot_floor, 1)
            .ranked(8),
        share(&CONFIG.inbox_share, RELAY_INBOX, Driver::Senders)
            .set_by("StreamsConfig::slots.inbox")
            .filled_by(Filler::Entry { kind: "mail-flood", field: "mails" })
            .ranked(11),
        share(&CONFIG.self_share, OWN_SIGNALLING, Driver::Senders)
            .set_by("StreamsConfig::slots.self_share")
            .filled_by(Filler::Entry { kind: "signal-flood", field: "count" })
            .ranked(12),
        Limit::new(&CONFIG.lease_length).filled_by_messages().ranked(0),
    ]
}

fn quotas() -> Vec<Limit> {
    let rate = &CONFIG.quota_messages_per_s;
    let quota = |key: &'static Key, refusal: RefusalKind| {
        Limit::new(key).refuses(refusal.id()).driven_by(Driver::Senders).only_with(rate).needs(rate, 8)
    };
    vec![
        quota(rate, RefusalKind::MessageRateExhausted)
            .set_by("LaneQuota::messages_per_s")
            .sized(Usage::Refill(Tokens::MessagesOfStream))
            .unlimited_at_zero(),
        quota(&CONFIG.quota_message_burst, RefusalKind::MessageRateExhausted)
            .set_by("LaneQuota::message_burst")
            .measured_by(QUOTA_BURST)
            .confines_floods()
            .filled_by_messages()
            .ranked(2),
        quota(&CONFIG.quota_bytes_per_s, RefusalKind::ByteRateExhausted)
            .set_by("LaneQuota::bytes_per_s")
            .sized(Usage::Refill(Tokens::BytesOfStream)),
        quota(&CONFIG.quota_byte_burst, RefusalKind::ByteRateExhausted)
            .set_by("LaneQuota::byte_burst")
            .measured_by(QUOTA_BYTES)
            .confines_floods(),
        quota(&CONFIG.quota_records, RefusalKind::QuotaTableCapacityExhausted)
            .set_by("LaneQuota::records")
            .sized(Usage::AtMost(FULLEST_TABLE))
            .filled_by(FLOOD)
            .ranked(9),
    ]
}

fn lifetimes_and_mail() -> Vec<Limit> {
    vec![
        Limit::new(&CONFIG.transaction_lifetime_ms)
            .set_by("Draft::lifetime_ms")
            .refuses(RefusalKind::Expired.id()),
        Limit::new(&CONFIG.delegation_lifetime_ms)
            .set_by("Delegation::sign")
            .refuses(RefusalKind::DelegationExpired.id()),
        Limit::new(&CONFIG.custody_entries)
            .set_by("StreamsConfig::custody_entries")
            .measured_by(MAIL_IN_CUSTODY)
            .refuses("relay-custody-full")
            .filled_by_messages()
            .needs(&MAIL.take_after_us, 1_000_000)
            .ranked(3),
        Limit::new(&MAIL.carrier_bytes)
            .set_by("CarrierConfig::budget_bytes")
            .measured_by(CARRIER_BYTES)
            .refuses("no-room"),
        Limit::new(&MAIL.lifetime_ms)
            .set_by("CarrierConfig::lifetime_ms")
            .refuses(loss::MAIL_EXPIRED.id())
            .only_with(&MAIL.lifetime_ms),
    ]
}

fn links() -> Vec<Limit> {
    let of_chunks =
        |key: &'static Key, gauge: Gauge| Limit::new(key).measured_by(gauge).needs(&PEERS.chunk_bytes, 1_024);
    vec![
        Limit::new(&CONFIG.lane_window)
            .measured_by(lanes::BUSIEST_LANE)
            .refuses(LossCause::LANE_FULL.id())
            .sized(Usage::Unsized)
            .filled_by_messages()
            .ranked(1),
        Limit::new(&PEERS.mailbox_messages)
            .measured_by(MAILBOX)
            .unlimited_at_zero()
            .filled_by_messages()
            .needs(&MACHINES.handler_ns, 20_000_000)
            .ranked(4),
        Limit::new(&PEERS.references_sent).measured_by(REFERENCES_SENT).sized(Usage::Unsized),
        // A full table evicts, so its gauge does not show how large it must be.
        Limit::new(&PEERS.references_received)
            .set_by("ReceivedReferences::new")
            .measured_by(REFERENCES_RECEIVED)
            .refuses(loss::REFERENCE_MISS.id())
            .sized(Usage::Searched)
            .shrunk(),
        of_chunks(&PEERS.tombstones, TOMBSTONES)
            .sized(Usage::Unsized)
            .filled_by(Filler::LongMessages)
            .ranked(5),
        of_chunks(&PEERS.pending_messages, PENDING_MESSAGES)
            .set_by("ReassemblyLimits::pending_messages")
            .refuses(RefusalKind::TooManyMessages.id())
            .filled_by(Filler::LongMessages)
            .needs(&LINKS.ordered_per_mille, 0)
            .ranked(6),
        of_chunks(&PEERS.reassembly_bytes, REASSEMBLY_BYTES)
            .set_by("ReassemblyLimits::cost_bytes")
            .refuses(RefusalKind::ReassemblyFull.id()),
        of_chunks(&PEERS.peer_reassembly_bytes, PEER_REASSEMBLY_BYTES)
            .set_by("ReassemblyLimits::peer_cost_bytes")
            .refuses(RefusalKind::PeerFull.id()),
    ]
}

fn fixed() -> Vec<Limit> {
    let fixed = |name, value, things| Limit::without_key(name, Usage::Fixed(value, things));
    vec![
        fixed("replay-window", WINDOW_SLOTS, "sequences in a window").filled_by_messages(),
        fixed("relay-inbox-mails", 64, "mails in an inbox")
            .refuses(loss::PUSHED_OUT.id())
            .filled_by_messages(),
        fixed("clock-tolerance-ms", CLOCK_TOLERANCE_MS, "ms of clock skew")
            .refuses(RefusalKind::FromTheFuture.id()),
        fixed("calls-in-a-batch", 65_536, "calls in a batch").refuses("overloaded"),
        // It follows from `config.stream_capacity`, and so refuses nothing of its own.
        Limit::without_key("store-records", Usage::Unsized)
            .measured_by(commits::FULLEST_STORE)
            .holds(Content::Senders),
    ]
}
