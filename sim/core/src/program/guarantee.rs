//! The `[guarantee]` section of a scenario: what the default invariants require of a program.
//!
//! Scenario keys are integers, so a choice such as `scope = "group"` is an index into a list of words.
//! [`Guarantee`] is the typed form. A plan stores it in [`Plan::own`], which the shrinker never simplifies,
//! so a minimal case violates the same guarantee.

use super::plan_fields::PlanFields;
use super::{Accepted, ActedOnce, Judge};
use crate::invariants::About;
use crate::plan::check::ensure;
use crate::plan::keys::program::{GUARANTEE, GuaranteeKeys};
use crate::plan::{Draft, Key, Plan, PlanError, Section, is_default};
use serde::{Deserialize, Serialize};

/// The keys of `[guarantee]`. A program's scenarios offer only the keys that its invariants read: see
/// [`Program::invariants`](super::Program::invariants).
pub const GUARANTEE_SECTION: Section = GuaranteeKeys::SECTION;

/// Whether each node acts on a message at most once, or all nodes together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Scope {
    Node,
    Group,
}

/// Whether the horizon runs from accepting a message, or from the last refused duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum HorizonStart {
    Accept,
    LastSeen,
}

/// What a node may do with a new packet that arrives in order, besides accepting it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum NewPackets {
    /// It must accept the packet.
    Accept,
    /// It may challenge the packet after a boot.
    Challenge,
    /// It may refuse the packet.
    MayRefuse,
    /// It may challenge the packet at any time.
    AlwaysChallenge,
}

/// Whether a node must still refuse a replay after a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Restarts {
    #[default]
    Remember,
    Forget,
}

/// The guarantee of one plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Guarantee {
    pub scope: Scope,
    /// How long replays must be refused. 0 means forever.
    pub horizon_ms: u64,
    pub horizon_from: HorizonStart,
    pub new_packets: NewPackets,
    pub max_refused_micropercent: i64,
    #[serde(skip_serializing_if = "is_default")]
    pub restarts: Restarts,
}

impl Default for Guarantee {
    fn default() -> Self {
        Self::from_keys(|key| key.default)
    }
}

impl Guarantee {
    /// Builds a guarantee from the integer `value` of each key.
    fn from_keys(value: impl Fn(&Key) -> i64) -> Self {
        use NewPackets::{Accept, AlwaysChallenge, Challenge, MayRefuse};
        // The variants are in the order of each key's words.
        let index = |key| value(key) as usize;
        Self {
            scope: [Scope::Node, Scope::Group][index(&GUARANTEE.scope)],
            horizon_ms: value(&GUARANTEE.horizon_ms).unsigned_abs(),
            horizon_from: [HorizonStart::Accept, HorizonStart::LastSeen][index(&GUARANTEE.horizon_from)],
            new_packets: [Accept, Challenge, MayRefuse, AlwaysChallenge][index(&GUARANTEE.new_packets)],
            max_refused_micropercent: value(&GUARANTEE.max_refused_percent),
            restarts: [Restarts::Remember, Restarts::Forget][index(&GUARANTEE.restarts)],
        }
    }

    /// Samples the keys in `section` and stores the result in the plan, unless it is the default.
    pub fn generate(draft: &mut Draft, section: &Section) -> Self {
        let guarantee = Self::from_keys(|key| {
            if has_key(section, key) { draft.roll(key, &mut draft.dice(key.path, 0)) } else { key.default }
        });
        if guarantee != Self::default() {
            draft.check_dependencies(&[GuaranteeKeys::SECTION]);
            draft.own.change(|fields: &mut PlanFields| fields.guarantee = guarantee);
        }
        guarantee
    }

    /// The guarantee of a plan that has passed [`check`](Self::check).
    pub fn of(plan: &Plan) -> Self {
        PlanFields::of(plan).guarantee
    }

    /// Rejects unknown fields, values out of range, and settings whose key `section` does not offer.
    pub fn check(plan: &Plan, section: &Section) -> Result<(), PlanError> {
        let PlanFields { guarantee, .. } =
            plan.own.read().map_err(|error| PlanError::wrong("plan", error))?;
        for (key, value) in [
            (&GUARANTEE.scope, guarantee.scope as i64),
            (&GUARANTEE.horizon_ms, guarantee.horizon_ms.try_into().unwrap_or(i64::MAX)),
            (&GUARANTEE.horizon_from, guarantee.horizon_from as i64),
            (&GUARANTEE.new_packets, guarantee.new_packets as i64),
            (&GUARANTEE.max_refused_percent, guarantee.max_refused_micropercent),
            (&GUARANTEE.restarts, guarantee.restarts as i64),
        ] {
            let max = key.format(*key.range.end());
            ensure(key.range.contains(&value), key.path, format_args!("expected a value from 0 to {max}"))?;
            let is_supported = value == key.default || has_key(section, key);
            ensure(
                is_supported,
                key.path,
                format_args!("no invariant of {} checks this", plan.protection.id()),
            )?;
        }
        Ok(())
    }
}

fn has_key(section: &Section, key: &Key) -> bool {
    section.keys.iter().any(|other| other.path == key.path)
}

/// The `[guarantee]` section for a program with these invariants. It has only the keys that they read, and
/// omits any whose path the program already uses in `other_sections`.
pub(super) fn section_for(invariants: &[About], other_sections: &[Section]) -> Section {
    let is_listed = |id| invariants.iter().any(|about| about.id == id);
    let mut keys = Vec::new();
    if is_listed(ActedOnce::ID) {
        keys.extend([&GUARANTEE.scope, &GUARANTEE.horizon_ms, &GUARANTEE.horizon_from, &GUARANTEE.restarts]);
    }
    if is_listed(Accepted::ID) {
        keys.extend([&GUARANTEE.new_packets, &GUARANTEE.max_refused_percent]);
    }
    keys.retain(|key| !other_sections.iter().any(|section| has_key(section, key)));
    // A section refers to its keys by a static slice.
    Section { keys: keys.leak(), ..GuaranteeKeys::SECTION }
}
