//! Finds the columns of a traffic log by the names in `traffic.columns`, the layout of its server, or their usual
//! names.

use super::remarks::MIN_RISING_COUNTS;
use super::servers::Server;
use super::time_format::TimeFormat;
use super::{free_text, times};
use crate::input::logs::mapping::{self, Pairs};
use crate::input::logs::{keywords, spellings};
use regex_lite::RegexBuilder;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// What a column can hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Time,
    /// The day, if the column of the time lacks it.
    Date,
    Sender,
    Size,
    Class,
    Count,
    /// Messages per second, instead of a count.
    Rate,
}

impl Field {
    pub const ALL: [Self; 7] =
        [Self::Time, Self::Date, Self::Sender, Self::Size, Self::Class, Self::Count, Self::Rate];

    /// The first is its own name.
    fn usual_names(self) -> impl Iterator<Item = &'static str> {
        let names = match self {
            Self::Time => {
                "time timestamp ts t at when datetime epoch unix unix_time time_local time_iso8601 time_utc \
                 timestamp_utc event_time start_time arrival arrival_time received received_at created_at sent_at \
                 offset msec second seconds minute hour"
            }
            Self::Date => "date day",
            Self::Sender => {
                "sender sender_id from origin source src src_ip source_ip client client_id client_ip ip remote_addr \
                 remote_ip peer peer_id user user_id account account_id tenant device device_id"
            }
            Self::Size => {
                "size bytes size_bytes length len payload_bytes request_length request_size content_length"
            }
            Self::Class => "class lane",
            Self::Count => "count requests messages events arrivals hits request_count doc_count",
            Self::Rate => "rate",
        };
        names.split(' ')
    }

    pub fn name(self) -> &'static str {
        self.usual_names().next().expect("each field has a name")
    }
}

/// A dashboard uses these for counts, for rates, or for either.
const RATE_NAMES: [&str; 5] = ["value", "rate", "rate_per_s", "rps", "qps"];

pub const AMOUNT_ADVICE: &str = "set traffic.columns=count=NAME if a column counts the messages until the next row, \
    traffic.columns=rate=NAME if it has messages per second, or traffic.columns=count= if each row is one message";

/// A search needs memory for each group in each state of the compiled pattern.
const MAX_PATTERN_GROUPS: usize = 100;
const MAX_COMPILED_PATTERN_BYTES: usize = 1 << 20;

/// The index of the column of each field that a row has.
pub type Layout = BTreeMap<Field, usize>;

/// The names of a row's values, and those values.
pub type NamedRow<'n> = (Cow<'n, [String]>, Vec<String>);

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Columns {
    /// The columns that the user or a server's layout has named. A field with an empty name is not read.
    named: BTreeMap<Field, String>,
    /// Whether the user has stated how many messages a row stands for.
    pub(super) has_stated_amount: bool,
    /// The columns that have a value in most rows. They are preferred to others for the same field.
    filled: BTreeSet<String>,
    /// Whether the user has set the number of senders, which outweighs an address that is only guessed to be one.
    pub has_given_senders: bool,
    /// The indices of the columns that are named by their position.
    pub(super) positions: Layout,
    /// A valid regular expression whose groups are the columns, or else empty.
    pub(super) pattern: String,
    pub time_format: TimeFormat,
}

pub fn is_value(text: &str) -> bool {
    text.as_bytes().first().is_some_and(|first| first.is_ascii_digit() || !spellings::is_null(text))
}

impl Columns {
    /// Parses `FIELD=COLUMN,...`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut named = BTreeMap::new();
        for item in text.split_terminator(',') {
            let parsed = item.split_once('=').and_then(|(name, column)| {
                Some((Field::ALL.into_iter().find(|field| keywords::is_same(name, field.name()))?, column))
            });
            let Some((field, column)) = parsed else {
                let fields = Field::ALL.map(Field::name).join(", ");
                return Err(format!("expected FIELD=COLUMN with one of the fields {fields}, found `{item}`"));
            };
            if named.insert(field, column.trim().to_owned()).is_some() {
                return Err(format!("`{}` is named twice", field.name()));
            }
        }
        let mut columns = Self { named, ..Self::default() };
        columns.state_amount()?;
        Ok(columns)
    }

    /// Notes a count or a rate that the user has named. A row has at most one of them.
    fn state_amount(&mut self) -> Result<(), String> {
        self.has_stated_amount = self.is_named(Field::Count) || self.is_named(Field::Rate);
        let amounts =
            Vec::from_iter(self.named().filter(|(field, _)| [Field::Count, Field::Rate].contains(field)));
        match amounts[..] {
            [_, _] => return Err("name either the count or the rate".to_owned()),
            [(Field::Rate, _)] => self.name(Field::Count, ""),
            _ => {}
        }
        Ok(())
    }

    pub fn set_pattern(&mut self, pattern: String) -> Result<(), String> {
        let regex = RegexBuilder::new(&pattern).size_limit(MAX_COMPILED_PATTERN_BYTES).build();
        let regex = regex.map_err(|cause| format!("invalid regular expression: {cause}"))?;
        // The whole match counts as a group.
        if regex.captures_len() > 1 + MAX_PATTERN_GROUPS {
            return Err(format!(
                "it may have {MAX_PATTERN_GROUPS} groups; write the unnamed ones as (?:...)"
            ));
        }
        for group in regex.capture_names().flatten() {
            let field = Field::ALL.into_iter().find(|field| field.name() == group);
            let unknown =
                || format!("the group `{group}` is not time, date, sender, size, class, count or rate");
            self.named.entry(field.ok_or_else(unknown)?).or_insert_with(|| group.to_owned());
        }
        if !pattern.is_empty() && !self.is_named(Field::Time) {
            return Err(r"it needs a group for the time, such as (?<time>\S+)".to_owned());
        }
        self.pattern = pattern;
        self.state_amount()
    }

    /// Takes numbers as positions, unless `first_line` is a header with those names, as pandas writes it.
    pub(super) fn find_positions(&mut self, first_line: &str) {
        let words = Vec::from_iter(first_line.split([',', ';', '|', '\t', ' ', '"', '=']));
        let is_name = |name: &str| words.contains(&name) && !free_text::has_timestamp(first_line);
        if self.named().any(|(_, name)| spellings::is_digits(name) && !is_name(name)) {
            let index = |name: &str| name.parse::<usize>().ok()?.checked_sub(1);
            self.positions = self.named().filter_map(|(field, name)| Some((field, index(name)?))).collect();
        }
    }

    /// The field that each of the columns with these `names` holds.
    pub(super) fn fields_of(&self, names: &[String]) -> Vec<Option<Field>> {
        let by_position = |index| self.positions.keys().copied().find(|field| self.positions[field] == index);
        let by_name = |name: &str| self.field_of(name).filter(|field| !self.positions.contains_key(field));
        names.iter().enumerate().map(|(index, name)| by_position(index).or_else(|| by_name(name))).collect()
    }

    pub fn ignore_classes(&mut self) {
        self.name(Field::Class, "");
    }

    pub(super) fn name(&mut self, field: Field, column: &str) {
        self.named.insert(field, column.to_owned());
    }

    pub(super) fn is_named(&self, field: Field) -> bool {
        self.named.contains_key(&field)
    }

    /// Whether a record has a value for `field`, at its path or under one of its usual names.
    pub(super) fn finds(&self, field: Field, record: &Pairs) -> bool {
        self.named().any(|(named, path)| named == field && mapping::exists(path, record))
            || record.iter().any(|(name, value)| !value.is_object() && self.field_of(name) == Some(field))
    }

    /// Names the remaining fields as `server` does, with the best columns that the first `rows` have.
    pub(super) fn adopt(&mut self, server: &Server, rows: &[NamedRow<'_>]) {
        let exists = |column: &&str| rows.iter().any(|(names, _)| names.iter().any(|name| name == column));
        for field in Field::ALL {
            let column = server.columns_of(field).iter().copied().find(exists).unwrap_or_default();
            self.named.entry(field).or_insert_with(|| column.to_owned());
        }
    }

    /// Corrects the guesses from names by the first `rows`. Returns the column that is no count because it
    /// numbers the rows, if there is one.
    pub(super) fn learn(&mut self, rows: &[NamedRow<'_>]) -> Option<String> {
        let mut values_by_name = BTreeMap::<&str, Vec<&str>>::new();
        for (name, value) in rows.iter().flat_map(|(names, values)| names.iter().zip(values)) {
            values_by_name.entry(name).or_default().push(value);
        }
        for (name, values) in &values_by_name {
            if 2 * values.iter().filter(|value| is_value(value)).count() > rows.len() {
                self.filled.insert((*name).to_owned());
            }
        }
        // Another column for the sender, or a given number of senders, outweighs this one.
        let has_sender = self.has_given_senders
            || values_by_name.keys().any(|name| self.field_of(name) == Some(Field::Sender));
        let is_user = |name: &&String| keywords::is_same(name, "username") && self.field_of(name).is_none();
        if !has_sender && let Some(name) = self.filled.iter().find(is_user) {
            self.named.entry(Field::Sender).or_insert_with(|| name.clone());
        }
        if self.named.contains_key(&Field::Count) {
            return None;
        }
        // A rare field of that name belongs to another kind of line. It would turn all rows into counts.
        let count = values_by_name.iter().find(|(name, values)| {
            let may_count =
                self.field_of(name) == Some(Field::Count) || keywords::find(name, &RATE_NAMES).is_some();
            may_count && 20 * values.len() >= rows.len()
        });
        // With only a time and a count, 1, 2, 3 is a ramp.
        let has_details = values_by_name.len() > 2;
        let row_counter = count.filter(|(_, values)| has_details && numbers_rows(values));
        if count.is_none() || row_counter.is_some() {
            self.named.insert(Field::Count, String::new());
        }
        row_counter.map(|(name, _)| (*name).to_owned())
    }

    pub(super) fn named(&self) -> impl Iterator<Item = (Field, &str)> {
        self.named.iter().map(|(field, name)| (*field, name.as_str())).filter(|(_, name)| !name.is_empty())
    }

    pub(super) fn field_of(&self, column: &str) -> Option<Field> {
        let column = column.trim_start_matches(['#', '@', '$', ' ']);
        let is_named =
            |(_, name): &(Field, &str)| keywords::is_same(name.trim_start_matches(['@', '$']), column);
        if let Some((field, _)) = self.named().find(is_named) {
            return Some(field);
        }
        let (without_remark, _) = column.split_once(['(', '[']).unwrap_or((column, ""));
        // No name shows for sure that a rate is per second.
        Field::ALL.into_iter().filter(|field| !self.named.contains_key(field) && *field != Field::Rate).find(
            |field| {
                field.usual_names().any(|usual| match field {
                    Field::Time => {
                        keywords::is_same(without_remark, usual) || times::is_name_with_unit(column, usual)
                    }
                    _ => keywords::is_same(column, usual),
                })
            },
        )
    }

    pub(super) fn is_time(&self, column: &str) -> bool {
        matches!(self.field_of(column), Some(Field::Time | Field::Date))
    }

    pub(super) fn layout(&self, names: &[String]) -> Result<Layout, String> {
        let fields = self.fields_of(names);
        let mut layout = Layout::new();
        for field in Field::ALL {
            let mut candidates =
                Vec::from_iter((0..names.len()).filter(|index| fields[*index] == Some(field)));
            let is_filled = |index: &usize| self.filled.contains(&names[*index]);
            if candidates.iter().any(is_filled) {
                candidates.retain(is_filled);
            }
            let Some(&first) = candidates.first() else { continue };
            if let Some(&second) = candidates.get(1) {
                let [first, second] = [first, second].map(|index| names[index].escape_debug());
                let field = field.name();
                return Err(format!(
                    "both `{first}` and `{second}` could be the {field}; choose one, as in traffic.columns={field}={first}"
                ));
            }
            layout.insert(field, first);
        }
        if !layout.contains_key(&Field::Time)
            && let Some(date) = layout.remove(&Field::Date)
        {
            layout.insert(Field::Time, date);
        }
        let knows_count = layout.contains_key(&Field::Count) || self.named.contains_key(&Field::Count);
        let mut unread = names.iter().zip(&fields).filter(|(_, field)| field.is_none());
        if !knows_count && let Some(name) = unread.find_map(|(name, _)| keywords::find(name, &RATE_NAMES)) {
            return Err(format!(
                "`{name}` could be a count or a rate; {}",
                AMOUNT_ADVICE.replace("NAME", name)
            ));
        }
        Ok(layout)
    }
}

/// Whether the values are different and nearly consecutive numbers. Concurrent requests end out of order.
pub(super) fn numbers_rows(values: &[&str]) -> bool {
    let numbers = BTreeSet::<u64>::from_iter(values.iter().filter_map(|value| value.parse().ok()));
    let span = numbers.last().zip(numbers.first()).map_or(0, |(last, first)| last - first);
    numbers.len() == values.len()
        && values.len() >= MIN_RISING_COUNTS
        && span <= values.len() as u64 * 11 / 10
}
