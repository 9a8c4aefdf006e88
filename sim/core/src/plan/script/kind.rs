//! The kinds of entry, and the conversion of an entry's values to the JSON of a plan.

use super::field::{self, Advance, Field, FieldType, Omitted};
use super::schema::{self, StepName, TableName, Variant, type_of};
use super::{REPEAT, REPEAT_EVERY};
use crate::plan::check::{MAX_ACTIONS, MAX_RUN_US};
use crate::plan::keys::CRASHES;
use crate::plan::{ClockPlan, Dice, Draft, Entry, FaultKind, Key, Phase, Scenario};
use schemars::JsonSchema;
use serde_json::{Map, Value};
use std::sync::LazyLock;

const TIME: FieldType = FieldType::Integer(0..=MAX_RUN_US as i64);

/// The kind that stands for either kind of crash.
const ANY_CRASH: &str = "crash";

/// The faults that every protection has.
pub(crate) static COMMON_KINDS: LazyLock<Vec<EntryKind>> = LazyLock::new(|| {
    let mut kinds = EntryKind::faults::<FaultKind>(|example| {
        // This is the inherent function, which does not look for defaults in this list.
        let fault = FaultKind::deserialize(Value::Object(example.fields())).expect("the example is complete");
        let description = fault.describe(|_| unreachable!("the fault is built in"));
        let role = match fault {
            FaultKind::Crash { .. } => Role::Crash,
            FaultKind::Link { .. } => Role::LinkFault,
            _ => Role::Fault { lasts: description.lasts },
        };
        (description.kind.to_owned(), role)
    });
    let crash = kinds.iter().position(|kind| matches!(kind.role, Role::Crash)).expect("crashes are built in");
    kinds.insert(crash, any_crash(kinds[crash].clone()));
    kinds.extend(clock_kinds());
    kinds
});

/// A kind of action or fault, such as `send` or `power-failure`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct EntryKind {
    /// Its name in a script and in the output.
    pub name: String,
    pub about: String,
    pub role: Role,
    pub fields: Vec<Field>,
    /// See [`Variant::tags`].
    tags: Vec<(Vec<String>, Value)>,
    /// The keys of the scenario that affect it.
    #[doc(hidden)]
    pub uses: Vec<&'static Key>,
    /// The keys that have another default in a scenario with such an entry.
    #[doc(hidden)]
    pub implies: Vec<(&'static Key, i64)>,
}

/// The kinds of one protection have distinct names.
impl PartialEq for EntryKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for EntryKind {}

/// What an entry becomes in a plan.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Role {
    Action,
    Fault {
        lasts: bool,
    },
    /// A fault that can wait for a trigger.
    Crash,
    /// One fault for each link between two lists of nodes.
    LinkFault,
    /// A part of a node's [`ClockPlan`].
    Clock,
    /// Several actions and faults, which the protection generates. The function bounds their duration in
    /// microseconds.
    Episode(fn(&Scenario) -> u64),
}

impl Role {
    /// The fields that specify when and where an entry strikes.
    fn outer_fields(self) -> Vec<Field> {
        let at = Field::outer("at_us", TIME, "random", "When it begins, counted from the start of the run.");
        let node = Field {
            omitted: Omitted::Required,
            ..Field::outer("node", FieldType::Node, "", "The node that acts or is affected.")
        };
        match self {
            Self::Action | Self::Episode(_) => vec![at, node],
            Self::Clock => vec![node],
            Self::Fault { lasts: false } => vec![at],
            Self::Fault { lasts: true } | Self::LinkFault => vec![
                at,
                Field::outer("until_us", TIME, "the end of all faults", "When it ends."),
                Field::outer("lasts_us", TIME, "none", "How long it lasts, instead of `until_us`."),
            ],
            Self::Crash => vec![
                at,
                Field::outer(
                    "step",
                    type_of::<StepName>(),
                    "none",
                    "Wait for this step of the engine's store.",
                ),
                Field::outer(
                    "table",
                    type_of::<TableName>(),
                    "both",
                    "Count only the steps on records of this table.",
                ),
                Field::outer(
                    "phase",
                    type_of::<Phase>(),
                    "none",
                    "Instead of a step, wait for an operation that changes or flushes the disk, and strike at this point of it.",
                ),
                Field::outer(
                    "count",
                    FieldType::Integer(1..=1_000_000),
                    "1",
                    "Strike at the Nth such step or operation.",
                ),
                Field::outer(
                    "until_us",
                    TIME,
                    "after the other entries",
                    "When it stops waiting, and strikes anyway.",
                ),
            ],
        }
    }
}

fn repetition_fields() -> [Field; 2] {
    let counts = FieldType::Integer(1..=MAX_ACTIONS as i64);
    let count = Field::outer(REPEAT, counts, "", "How many times the entry happens.");
    let interval =
        Field::outer(REPEAT_EVERY, TIME, "", "The time from the start of one repetition to the next.");
    [
        Field { omitted: Omitted::Value(1.into()), ..count },
        Field { omitted: Omitted::Value(1_000_000.into()), interval_of: Some(REPEAT.to_owned()), ..interval },
    ]
}

fn any_crash(mut crash: EntryKind) -> EntryKind {
    crash.tags.retain(|(path, _)| path[0] != "death");
    crash.uses.push(&CRASHES.power_per_mille);
    let about = "A process crash or a power failure, which the seed picks by `crashes.power_per_mille`. A plan adds `death`.";
    EntryKind { name: ANY_CRASH.to_owned(), about: about.to_owned(), ..crash }
}

/// The errors that a clock has from the start. A plan stores them in one struct.
fn clock_kinds() -> [EntryKind; 3] {
    let clock = schema::variants::<ClockPlan>().remove(0);
    let kind = |name: &str, about: &str, fields: &[&str]| {
        let mut part = Variant { about: about.to_owned(), ..clock.clone() };
        part.fields.retain(|field| fields.contains(&field.name.as_str()));
        EntryKind::new(name.to_owned(), Role::Clock, part)
    };
    [
        kind("clock-offset", "The wall clock is wrong from the start.", &["offset_ms"]),
        kind("clock-rate", "The clocks run at a wrong rate from the start.", &["drift_ppm"]),
        kind(
            "clock-wrong-at-boot",
            "The wall clock is wrong for a while at the start, and after each power failure.",
            &["wrong_at_boot_ms", "corrected_after_us"],
        ),
    ]
}

impl EntryKind {
    fn new(name: String, role: Role, Variant { about, tags, fields, .. }: Variant) -> Self {
        let mut fields = [role.outer_fields(), fields].concat();
        if !matches!(role, Role::Clock) {
            fields.extend(repetition_fields());
        }
        for field in &mut fields {
            // These defaults depend on the links, so only a script has them.
            let default = match (role, field.name.as_str()) {
                (Role::LinkFault, "to") => "in a script, all other nodes",
                (Role::LinkFault, "channel") => "in a script, that of application messages",
                _ => continue,
            };
            field.omitted = Omitted::Absent(default.to_owned());
        }
        let uses = if let Role::Crash = role { vec![&CRASHES.recent_replays] } else { Vec::new() };
        Self { name, about, role, fields, tags, uses, implies: Vec::new() }
    }

    /// One kind for each variant of a type of action.
    #[doc(hidden)]
    pub fn actions<T: JsonSchema>() -> Vec<Self> {
        let kind = |variant: Variant| {
            let name = variant.title.clone().unwrap_or_else(|| joined_tags(&variant.tags));
            Self::new(name, Role::Action, variant)
        };
        schema::variants::<T>().into_iter().map(kind).collect()
    }

    /// One kind for each variant of a type of fault. `identify` gets an example, and returns its name and role.
    #[doc(hidden)]
    pub fn faults<T: JsonSchema>(identify: impl Fn(&Entry) -> (String, Role)) -> Vec<Self> {
        let kind = |variant: Variant| {
            let mut example = template(&variant.tags);
            for field in &variant.fields {
                field::set(&mut example, &field.path, field.to_json(&[0]));
            }
            let (name, role) = identify(&Entry::of(&example));
            Self::new(name, role, variant)
        };
        schema::variants::<T>().into_iter().map(kind).collect()
    }

    /// See [`Role::Episode`].
    #[doc(hidden)]
    pub fn episode(name: &str, about: &str, length_us: fn(&Scenario) -> u64) -> Self {
        let variant = Variant { about: about.to_owned(), ..Variant::default() };
        Self::new(name.to_owned(), Role::Episode(length_us), variant)
    }

    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields.iter().find(|field| field.name == name)
    }

    /// Whether `name` is its name, or that of its action in a plan.
    pub fn is_named(&self, name: &str) -> bool {
        self.name == name || (matches!(self.role, Role::Action) && joined_tags(&self.tags) == name)
    }

    /// The kind that an entry of this kind has in one seed.
    pub(super) fn sample(&'static self, draft: &Draft, dice: &mut Dice) -> &'static Self {
        if self.name != ANY_CRASH {
            return self;
        }
        let death = draft.sample_crash_kind(dice);
        COMMON_KINDS.iter().find(|kind| kind.name == death.id()).expect("each crash is a kind")
    }

    /// Whether the work of an entry can be proportional to this field, as it is to a number of messages.
    pub fn multiplies_work(&self, name: &str) -> bool {
        self.fields.iter().any(|field| {
            let is_its_default = matches!(&field.omitted, Omitted::SameAs(other) if other == name);
            field.interval_of.as_deref() == Some(name)
                || (is_its_default && self.multiplies_work(&field.name))
        })
    }

    pub(super) fn is_send(&self) -> bool {
        self.name == "send"
    }

    /// The part of a plan's JSON that selects this kind.
    pub fn template(&self) -> Value {
        template(&self.tags)
    }

    /// The content of an action or fault with these values, and defaults for the other fields.
    pub(super) fn content(&self, values: &Map<String, Value>) -> Value {
        let mut content = self.template();
        for field in self.fields.iter().filter(|field| !field.path.is_empty()) {
            if let Some(value) = values.get(&field.name) {
                field::set(&mut content, &field.path, value.clone());
            }
        }
        self.fill(&mut content, values.get("node"));
        content
    }

    /// Turns the content of an entry into that of its repetition with this number, counted from 0.
    pub(super) fn advance(&self, content: &mut Value, repetition: u64) {
        for field in &self.fields {
            let number =
                |field: &Field| field::get(content, &field.path).and_then(Value::as_u64).unwrap_or(0);
            let step = match &field.advance {
                None => continue,
                Some(Advance::Constant(step)) => *step,
                Some(Advance::Field(name)) => number(self.field(name).expect("the attribute names a field")),
            };
            // Only an entry with more messages than a plan allows can overflow, and validation reports that.
            let value = u32::try_from(number(field) + step * repetition).unwrap_or(u32::MAX);
            field::set(content, &field.path, value.into());
        }
    }

    fn fill(&self, content: &mut Value, node: Option<&Value>) {
        for field in self.fields.iter().filter(|field| !field.path.is_empty()) {
            if let Some(value) = self.value_of(field, content, node) {
                field::set(content, &field.path, value);
            }
        }
    }

    /// The value that `content` gives a field, or else its default.
    fn value_of(&self, field: &Field, content: &Value, node: Option<&Value>) -> Option<Value> {
        field::get(content, &field.path).cloned().or_else(|| match &field.omitted {
            Omitted::Value(value) => Some(value.clone()),
            Omitted::SameAs(other) if other == "node" => node.or(content.get(other)).cloned(),
            Omitted::SameAs(other) => self.value_of(self.field(other)?, content, node),
            Omitted::Required | Omitted::Absent(_) => None,
        })
    }

    fn matches(&self, content: &Value) -> bool {
        let has_tag = |(path, tag): &(Vec<String>, Value)| {
            field::get(content, path)
                .is_some_and(|found| found == tag || (found.is_object() && tag.is_object()))
        };
        !self.tags.is_empty() && self.tags.iter().all(has_tag)
    }
}

fn template(tags: &[(Vec<String>, Value)]) -> Value {
    let mut json = Value::Object(Map::new());
    // Outer tags come first, as in a generated plan.
    let (outer, inner): (Vec<_>, Vec<_>) = tags.iter().partition(|(path, _)| path[0] == "kind");
    for (path, tag) in outer.into_iter().chain(inner) {
        field::set(&mut json, path, tag.clone());
    }
    json
}

/// A name such as `mail-flood`.
fn joined_tags(tags: &[(Vec<String>, Value)]) -> String {
    Vec::from_iter(tags.iter().filter_map(|(_, tag)| tag.as_str())).join("-")
}

/// Adds the fields that an action or fault of a plan omits, if it is of one of these kinds. `node` is that of
/// an action.
pub(crate) fn fill_defaults<'k>(
    kinds: impl IntoIterator<Item = &'k EntryKind>,
    entry: &Entry,
    node: Option<&Value>,
) -> Value {
    let mut content = Value::Object(entry.fields());
    if let Some(kind) = kinds.into_iter().find(|kind| kind.matches(&content)) {
        kind.fill(&mut content, node);
    }
    content
}
