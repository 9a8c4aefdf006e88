//! The declaration of a limit, which sizing, random settings and reports all read.

use super::Protected;
use crate::figures::LimitUse;
use crate::metrics::{DISK_SPACE, Gauge};
use crate::outcome::account::MessageAccount;
use crate::plan::Key;
use crate::plan::keys::MACHINES;

/// A limit of a protection, such as the capacity of a table. A higher value must refuse fewer messages.
///
/// Return it from [`Program::limits`](crate::program::Program::limits). `size` then recommends a value for it,
/// and reports name it when it refuses messages.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Limit {
    /// The path of its key, or another name if no key sets it.
    #[doc(hidden)]
    pub name: &'static str,
    #[doc(hidden)]
    pub key: Option<&'static Key>,
    #[doc(hidden)]
    pub facts: Facts,
}

/// What a limit declares besides its key. The methods of [`Limit`] describe the fields.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Facts {
    pub gauges: Vec<Gauge>,
    pub reasons: Vec<&'static str>,
    pub field: Option<&'static str>,
    usage: Option<Usage>,
    pub driver: Driver,
    pub content: Content,
    pub zero: Zero,
    pub switch: Option<&'static Key>,
    pub confines_floods: bool,
    pub filler: Option<Filler>,
    pub rank: Option<u8>,
    pub needs: Vec<(&'static Key, u64)>,
    pub is_shrunk: bool,
}

/// How `size` finds the use of a limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub enum Usage {
    /// The peak of its gauge while the limit is lifted.
    Lifted,
    /// The peak of a gauge that the limit does not cut off. Lifting it would change the links or another gauge.
    Unlifted,
    /// It has no gauge of its own. If it refuses messages, it is lifted, and this gauge is an upper bound.
    AtMost(Gauge),
    /// The mean rate that a bucket must refill. Below it, no burst allowance is enough. The burst is the next limit.
    Refill(Tokens),
    /// If it loses messages, runs search for a value that loses none.
    Searched,
    /// No key changes this number of these things, so it is listed only if it loses messages.
    Fixed(u64, &'static str),
    /// No key sets it, because runs leave it unlimited. This metric has its peak.
    Argument(&'static str),
    /// Only other limits require a value of it.
    Derived,
    /// A full table evicts an entry and refuses nothing, so it is only listed.
    Evicts,
    /// Only `--vary` sizes it.
    #[default]
    Unsized,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Tokens {
    MessagesOfStream,
    BytesOfStream,
    Introductions,
}

/// The most detailed property of the load that decides the use of a limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum Driver {
    #[default]
    Messages,
    /// Who sends each message.
    Senders,
    /// Which connection carries each sender.
    Relays,
}

/// What a limit counts, which decides how its use continues after the end of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub enum Content {
    #[default]
    Other,
    /// A record for each recent message.
    Ids,
    /// A record for each remembered sender.
    Senders,
    /// A part of the remembered senders.
    SomeSenders,
    /// The space that their records take.
    BytesOfSenders,
}

/// The meaning of the value 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub enum Zero {
    #[default]
    Literal,
    Unlimited,
    Means(u64),
}

/// The traffic with which a random script fills a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Filler {
    /// Messages of one sender.
    Messages,
    /// The same, in several chunks each.
    LongMessages,
    Senders,
    /// The number in `field` of an entry, such as the accounts of a flood.
    Entry {
        kind: &'static str,
        field: &'static str,
    },
}

impl Limit {
    /// The limit that one of the protection's own keys sets.
    pub fn new(key: &'static Key) -> Self {
        Self { name: key.path, key: Some(key), facts: Facts::default() }
    }

    /// Adds a gauge of its use, which the protection's [`Instrument`](crate::metrics::Instrument) must declare and
    /// update. `size` reads the first one. Without a gauge, it raises the limit until nothing is refused.
    #[must_use]
    pub fn measured_by(mut self, gauge: Gauge) -> Self {
        self.facts.gauges.push(gauge);
        self
    }

    /// Adds a reason with which the limit refuses or loses a message.
    #[must_use]
    pub fn refuses(mut self, reason: &'static str) -> Self {
        self.facts.reasons.push(reason);
        self
    }

    /// Names what sets it in production, which `size` prints beside the recommended value.
    #[must_use]
    pub fn set_by(mut self, field: &'static str) -> Self {
        self.facts.field = Some(field);
        self
    }

    /// Declares that it counts messages. Random settings then often lower it to a few.
    #[must_use]
    pub fn filled_by_messages(self) -> Self {
        self.filled_by(Filler::Messages)
    }

    /// Declares that it counts senders. Random settings then often lower it to a few, and `size` does not size it
    /// from a log that names no senders.
    #[must_use]
    pub fn filled_by_senders(self) -> Self {
        self.filled_by(Filler::Senders).driven_by(Driver::Senders)
    }

    /// Declares that the value 0 turns the limit off.
    #[must_use]
    pub fn unlimited_at_zero(mut self) -> Self {
        self.facts.switch = self.key;
        self.with_zero(Zero::Unlimited)
    }
}

/// What only the built-in protections need. They are in other crates, so these are public.
#[doc(hidden)]
impl Limit {
    #[doc(hidden)]
    pub fn without_key(name: &'static str, usage: Usage) -> Self {
        Self { name, key: None, facts: Facts::default() }.sized(usage)
    }

    pub fn sized(mut self, usage: Usage) -> Self {
        self.facts.usage = Some(usage);
        self
    }

    #[doc(hidden)]
    pub fn driven_by(mut self, driver: Driver) -> Self {
        self.facts.driver = driver;
        self
    }

    pub fn holds(mut self, content: Content) -> Self {
        self.facts.content = content;
        self
    }

    #[doc(hidden)]
    pub fn with_zero(mut self, zero: Zero) -> Self {
        self.facts.zero = zero;
        self
    }

    /// The limit does not exist in a scenario in which `switch` is 0.
    #[doc(hidden)]
    pub fn only_with(mut self, switch: &'static Key) -> Self {
        self.facts.switch = Some(switch);
        self
    }

    /// A flood would take any room, so the limit is sized for the honest senders.
    pub fn confines_floods(mut self) -> Self {
        self.facts.confines_floods = true;
        self
    }

    #[doc(hidden)]
    pub fn filled_by(mut self, filler: Filler) -> Self {
        self.facts.filler = Some(filler);
        self.shrunk()
    }

    /// Fixes its index among the limits that a random script chooses from, so that seeds keep their plans.
    /// Limits without a rank come last.
    pub fn ranked(mut self, rank: u8) -> Self {
        self.facts.rank = Some(rank);
        self
    }

    /// Adds a setting without which a random script never approaches the limit.
    pub fn needs(mut self, key: &'static Key, value: u64) -> Self {
        self.facts.needs.push((key, value));
        self
    }

    /// Messages still pass if its value is only 1 to 8, so some seeds lower it that far.
    pub fn shrunk(mut self) -> Self {
        self.facts.is_shrunk = true;
        self
    }

    pub fn usage(&self) -> Usage {
        match self.facts.usage {
            Some(usage) => usage,
            None if !self.facts.gauges.is_empty() => Usage::Lifted,
            None if !self.facts.reasons.is_empty() => Usage::Searched,
            None => Usage::Unsized,
        }
    }
}

impl Protected {
    /// Its own limits, and that of the simulated disk.
    #[doc(hidden)]
    pub fn all_limits(&self) -> Vec<Limit> {
        let mut limits = self.limits();
        if !self.is_external() {
            let disk = Limit::new(&MACHINES.disk_capacity_bytes).measured_by(DISK_SPACE);
            limits.push(
                disk.with_zero(Zero::Unlimited).driven_by(Driver::Senders).holds(Content::BytesOfSenders),
            );
        }
        limits
    }

    /// The most records that any of its tables has held.
    pub fn most_records(&self, use_of: impl Fn(Gauge) -> Option<LimitUse>) -> u64 {
        let limits = self.limits();
        let tables =
            limits.iter().filter(|limit| matches!(limit.facts.content, Content::Ids | Content::Senders));
        let peaks = tables.filter_map(|table| use_of(*table.facts.gauges.first()?));
        peaks.map(|used| used.most.min(used.limit)).max().unwrap_or(0)
    }
}

/// The most frequent reason for a refusal or a loss that a limit causes.
#[doc(hidden)]
pub struct LimitRefusal {
    pub reason: &'static str,
    /// The number of messages or attempts with this reason.
    pub amount: u64,
    /// Whether they are all traced to faults, such as a clock step beyond the tolerated skew.
    pub is_due_to_faults: bool,
    /// The limits that can be behind it. Several remain if no gauge tells them apart.
    pub limits: Vec<Limit>,
    /// The peak of the fullest gauge of those limits.
    pub peak: Option<LimitUse>,
}

impl LimitRefusal {
    /// Which of the `limits` has cost the most messages of the whole run.
    ///
    /// A limit that fills up is a cause whatever filled it. One that holds nothing, such as a lifetime, is not the cause
    /// of the messages that are traced to a fault, and is named for those only if no limit cost any others.
    pub fn binding(
        account: &MessageAccount,
        limits: Vec<Limit>,
        use_of: impl Fn(Gauge) -> Option<LimitUse>,
    ) -> Option<Self> {
        let caused_by_limit = |reason: &str| {
            let fills_up = limits.iter().any(|Limit { facts, .. }| {
                facts.reasons.contains(&reason) && (!facts.gauges.is_empty() || facts.filler.is_some())
            });
            account.undelivered(|loss| loss.is_due_to(reason) && (fills_up || loss.fault.is_none()))
        };
        Self::find(limits.clone(), caused_by_limit, &use_of).or_else(|| {
            let messages = |reason: &str| account.undelivered(|loss| loss.is_due_to(reason));
            Some(Self { is_due_to_faults: true, ..Self::find(limits, messages, &use_of)? })
        })
    }

    /// `None` if no reason of any of the `limits` has an amount.
    pub fn find(
        mut limits: Vec<Limit>,
        amount_of: impl Fn(&str) -> u64,
        use_of: impl Fn(Gauge) -> Option<LimitUse>,
    ) -> Option<Self> {
        let reasons = limits.iter().flat_map(|limit| &limit.facts.reasons);
        let amounts = reasons.map(|reason| (*reason, amount_of(reason)));
        let amounts = amounts.filter(|(_, amount)| *amount > 0);
        let (reason, amount) = amounts.reduce(|most, next| if next.1 > most.1 { next } else { most })?;
        limits.retain(|limit| limit.facts.reasons.contains(&reason));

        let readings =
            |limit: &Limit| Vec::from_iter(limit.facts.gauges.iter().filter_map(|gauge| use_of(*gauge)));
        // A limit of 0 is always full, so one that was also used is the likelier cause.
        let pressure =
            |limit: &Limit| readings(limit).iter().map(|used| (used.most >= used.limit, used.most > 0)).max();
        let highest = limits.iter().filter_map(pressure).max();
        limits.retain(|limit| pressure(limit).is_none_or(|own| Some(own) == highest));
        let peak = limits.iter().flat_map(readings).max_by(LimitUse::cmp_share_used);
        Some(Self { reason, amount, is_due_to_faults: false, limits, peak })
    }

    /// Such as `config.slot_floor or config.slot_pool`.
    pub fn names(&self) -> String {
        let name = |limit: &Limit| match limit.usage() {
            Usage::Fixed(value, things) => format!("the fixed limit of {value} {things}"),
            _ => limit.name.to_owned(),
        };
        Vec::from_iter(self.limits.iter().map(name)).join(" or ")
    }
}
