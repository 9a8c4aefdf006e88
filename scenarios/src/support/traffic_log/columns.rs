//! Finds the columns of a traffic log by their usual names, or by those in `traffic.columns`.

use super::times;
use crate::support::logs::keywords;
use std::collections::BTreeMap;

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
}

impl Field {
    pub const ALL: [Self; 6] = [Self::Time, Self::Date, Self::Sender, Self::Size, Self::Class, Self::Count];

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
        };
        names.split(' ')
    }

    pub fn name(self) -> &'static str {
        self.usual_names().next().expect("each field has a name")
    }
}

/// A dashboard uses these for counts, for rates, or for either.
const RATE_NAMES: [&str; 5] = ["value", "rate", "rate_per_s", "rps", "qps"];

/// The index of the column of each field that a row has.
pub type Layout = BTreeMap<Field, usize>;

/// The columns that the user has named. A field with an empty name is not read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Columns(BTreeMap<Field, String>);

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
        Ok(Self(named))
    }

    pub fn ignore_classes(&mut self) {
        self.0.insert(Field::Class, String::new());
    }

    pub(super) fn named(&self) -> impl Iterator<Item = (Field, &str)> {
        self.0.iter().map(|(field, name)| (*field, name.as_str())).filter(|(_, name)| !name.is_empty())
    }

    pub(super) fn field_of(&self, column: &str) -> Option<Field> {
        let column = column.trim_start_matches(['#', '@', '$', ' ']);
        let is_named =
            |(_, name): &(Field, &str)| keywords::is_same(name.trim_start_matches(['@', '$']), column);
        if let Some((field, _)) = self.named().find(is_named) {
            return Some(field);
        }
        let (without_remark, _) = column.split_once(['(', '[']).unwrap_or((column, ""));
        Field::ALL.into_iter().filter(|field| !self.0.contains_key(field)).find(|field| {
            field.usual_names().any(|usual| match field {
                Field::Time => {
                    keywords::is_same(without_remark, usual) || times::is_name_with_unit(column, usual)
                }
                _ => keywords::is_same(column, usual),
            })
        })
    }

    pub(super) fn has_time(&self, names: &[String]) -> bool {
        names.iter().any(|name| matches!(self.field_of(name), Some(Field::Time | Field::Date)))
    }

    pub(super) fn layout(&self, names: &[String]) -> Result<Layout, String> {
        let fields = Vec::from_iter(names.iter().map(|name| self.field_of(name)));
        let mut layout = Layout::new();
        for field in Field::ALL {
            let mut candidates = (0..names.len()).filter(|index| fields[*index] == Some(field));
            let Some(first) = candidates.next() else { continue };
            if let Some(second) = candidates.next() {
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
        let knows_count = layout.contains_key(&Field::Count) || self.0.contains_key(&Field::Count);
        let mut unread = names.iter().zip(&fields).filter(|(_, field)| field.is_none());
        if !knows_count && let Some(name) = unread.find_map(|(name, _)| keywords::find(name, &RATE_NAMES)) {
            return Err(format!(
                "`{name}` could be a count or a rate; set traffic.columns=count={name} if it counts the messages until \
                 the next row, or traffic.columns=count= if each row is one message"
            ));
        }
        Ok(layout)
    }
}
