//! The account of the honest messages of one run, or of several seeds together. Reports, requirements and sizing ask it
//! what was delivered and what a reason has cost, so they cannot disagree.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// When a message was offered. Without steady traffic, every message is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Period {
    WarmUp,
    Measured,
    AfterTraffic,
}

impl Period {
    /// The words that follow a number of messages.
    pub const fn phrase(self) -> &'static str {
        match self {
            Self::WarmUp => "in the warm-up",
            Self::Measured => "in the measured time",
            Self::AfterTraffic => "after the traffic",
        }
    }
}

/// The outcome of a message that was not delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    Refused,
    Lost,
    Unsent,
    Waiting,
}

impl FailureKind {
    pub const fn id(self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::Lost => "lost",
            Self::Unsent => "unsent",
            Self::Waiting => "waiting",
        }
    }
}

/// What some offered messages have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Offer {
    pub period: Period,
    pub class: &'static str,
}

/// What some undelivered messages have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Loss {
    pub period: Period,
    /// The class in which they were sent.
    pub class: &'static str,
    pub is_mail: bool,
    pub outcome: FailureKind,
    pub reason: &'static str,
    /// The coarser name under which [`Outcome::losses`](crate::outcome::Outcome::losses) counts them.
    pub cause: &'static str,
    /// The kind of fault that they are traced to.
    pub fault: Option<&'static str>,
}

impl Loss {
    pub fn is_refusal(&self) -> bool {
        self.outcome == FailureKind::Refused
    }

    /// Limits name the reasons of refusals, and the causes of other losses.
    pub fn is_due_to(&self, reason: &str) -> bool {
        self.cause == reason || (self.is_refusal() && self.reason == reason)
    }
}

/// Some of the messages of one period.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    pub period: Period,
    pub messages: u64,
    pub offered: u64,
}

impl Share {
    pub fn fraction(self) -> f64 {
        self.messages as f64 / self.offered.max(1) as f64
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct MessageAccount {
    #[serde(with = "rows")]
    pub(crate) offered: BTreeMap<Offer, u64>,
    #[serde(with = "rows")]
    pub(crate) undelivered: BTreeMap<Loss, u64>,
    /// The times that a delivered message was acted on again.
    pub duplicates: u64,
    /// The mail that a receiver has admitted, whether or not its application took it.
    pub admitted_mail: u64,
}

impl MessageAccount {
    pub fn is_empty(&self) -> bool {
        self.offered.is_empty()
    }

    pub fn add(&mut self, other: Self) {
        for (offer, messages) in other.offered {
            *self.offered.entry(offer).or_default() += messages;
        }
        for (loss, messages) in other.undelivered {
            *self.undelivered.entry(loss).or_default() += messages;
        }
        self.duplicates += other.duplicates;
        self.admitted_mail += other.admitted_mail;
    }

    pub fn offered(&self) -> u64 {
        self.offered.values().sum()
    }

    pub fn offered_in(&self, period: Period) -> u64 {
        self.offered.iter().filter(|(offer, _)| offer.period == period).map(|(_, messages)| messages).sum()
    }

    pub fn undelivered(&self, is_counted: impl Fn(&Loss) -> bool) -> u64 {
        self.undelivered.iter().filter(|(loss, _)| is_counted(loss)).map(|(_, messages)| messages).sum()
    }

    pub fn by_reason(&self, is_counted: impl Fn(&Loss) -> bool) -> BTreeMap<&'static str, u64> {
        let mut counts = BTreeMap::new();
        for (loss, messages) in self.undelivered.iter().filter(|(loss, _)| is_counted(loss)) {
            *counts.entry(loss.reason).or_default() += messages;
        }
        counts
    }

    /// The undelivered messages that are traced to no fault, by reason.
    pub fn other_causes(&self) -> BTreeMap<&'static str, u64> {
        self.by_reason(|loss| loss.fault.is_none())
    }

    pub fn share_in(&self, period: Period, is_counted: impl Fn(&Loss) -> bool) -> Share {
        let messages = self.undelivered(|loss| loss.period == period && is_counted(loss));
        Share { period, messages, offered: self.offered_in(period) }
    }

    /// The period that has lost the largest share of its messages. A tie goes to the measured time.
    pub fn worst_share(&self, is_counted: impl Fn(&Loss) -> bool) -> Share {
        let shares = [Period::AfterTraffic, Period::WarmUp, Period::Measured]
            .map(|period| self.share_in(period, &is_counted));
        let with_messages = shares.into_iter().filter(|share| share.offered > 0);
        with_messages.max_by(|left, right| left.fraction().total_cmp(&right.fraction())).unwrap_or(shares[2])
    }
}

/// Stores counts as a list of rows, because the keys of JSON must be strings.
mod rows {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use std::collections::BTreeMap;

    #[derive(Serialize, Deserialize)]
    struct Row<K> {
        #[serde(flatten)]
        key: K,
        messages: u64,
    }

    pub fn serialize<K: Serialize, S: Serializer>(
        counts: &BTreeMap<K, u64>,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        out.collect_seq(counts.iter().map(|(key, &messages)| Row { key, messages }))
    }

    pub fn deserialize<'de, K: Ord + Deserialize<'de>, D: Deserializer<'de>>(
        input: D,
    ) -> Result<BTreeMap<K, u64>, D::Error> {
        Ok(Vec::<Row<K>>::deserialize(input)?.into_iter().map(|row| (row.key, row.messages)).collect())
    }
}
