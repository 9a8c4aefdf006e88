//! Collects the keys of a scenario file and of `--set`, and adds locations to errors.
//!
//! A [`Reader`] flattens the file into assignments to `section.key`, each with its position. Each [`Setting`]
//! adds another assignment. The caller then reads each key with a function that converts its value.

use crate::words::spelling::nearest;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::{groups, script};
use groundhog_sim::protections;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// One `--set key=value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The key with its section, such as `links.channels`.
    pub key: String,
    /// The value as TOML; a bare word is a string.
    pub value: String,
}

/// An error in a scenario file or in `--set`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{location}: {message}")]
pub struct ScenarioError {
    /// The file and line, or `--set`, followed by the key if it is known.
    pub location: String,
    /// The cause, and a suggested correction if there is one.
    pub message: String,
}

/// A value of the file or of a setting.
pub type Value<'a> = Spanned<DeValue<'a>>;

type Result<T, E = ScenarioError> = std::result::Result<T, E>;

/// Why a value is invalid. The [`Reader`] adds the file, line and key.
pub struct ValueError {
    /// The byte offset of the invalid part.
    pub offset: usize,
    pub message: String,
}

/// The result of converting a [`Value`].
pub type ValueResult<T> = Result<T, ValueError>;

/// A key and its value.
pub struct Assignment<'a> {
    pub key: String,
    /// The byte offset of the key in the file. Unused for a setting.
    pub key_offset: usize,
    pub value: Value<'a>,
    /// Whether it comes from `--set` instead of the file.
    pub is_setting: bool,
}

/// All assignments. The last one to a key wins.
pub struct Reader<'a> {
    file: &'a str,
    /// The byte offset of each line break in the file.
    line_ends: Vec<usize>,
    /// All valid keys.
    known: Vec<&'a str>,
    /// The sections of those keys, in their order.
    sections: Vec<&'a str>,
    assignments: Vec<Assignment<'a>>,
}

impl<'a> Reader<'a> {
    /// Parses the TOML in `text`. `file` names it in errors, and `known` lists the valid keys.
    pub fn new(file: &'a str, text: &'a str, known: Vec<&'a str>) -> Result<Self> {
        let mut sections = Vec::from_iter(known.iter().filter_map(|key| Some(key.split_once('.')?.0)));
        sections.dedup();
        let line_ends = text.match_indices('\n').map(|(offset, _)| offset).collect();
        let mut reader = Self { file, line_ends, known, sections, assignments: Vec::new() };
        let table = DeTable::parse(text).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            ScenarioError { location: reader.file_and_line(offset), message: error.message().to_owned() }
        })?;
        for (name, value) in table.into_inner() {
            reader.add_top_level_entry(name.get_ref(), name.span().start, value)?;
        }
        reader.reject_repeated_keys()?;
        Ok(reader)
    }

    /// Adds one assignment for each key of a section, or a single one for any other entry of the file.
    fn add_top_level_entry(&mut self, name: &str, offset: usize, value: Value<'a>) -> Result<()> {
        let name = current_key(name, self.sections());
        let is_section = self.sections().any(|section| section == name);
        let from_file = |key, key_offset, value| Assignment { key, key_offset, value, is_setting: false };
        if !is_section {
            // This is a top-level key, or an unknown name that `reject_unknown_keys` reports later.
            self.assignments.push(from_file(name, offset, value));
            return Ok(());
        }
        let DeValue::Table(section) = value.get_ref() else {
            let mut message = format!("expected a table [{name}], found {}", value.get_ref().type_str());
            if name == "links" && value.get_ref().is_array() {
                message += &format!("; start each link with [[{}]]", groups::BETWEEN);
            }
            return Err(self.error(&from_file(name, offset, value), offset, message));
        };
        for (key, value) in section.iter() {
            let path = format!("{name}.{}", key.get_ref());
            self.assignments.push(from_file(path, key.span().start, value.clone()));
        }
        Ok(())
    }

    /// TOML forbids repeating a key, but a file can set one under both the old and the new name of its
    /// section.
    fn reject_repeated_keys(&self) -> Result<()> {
        let mut seen = std::collections::BTreeSet::new();
        for assignment in &self.assignments {
            if self.is_known(assignment) && !seen.insert(&assignment.key) {
                return Err(self.error(
                    assignment,
                    assignment.key_offset,
                    "this key is set twice".to_owned(),
                ));
            }
        }
        Ok(())
    }

    fn is_known(&self, assignment: &Assignment<'_>) -> bool {
        self.knows(&assignment.key)
    }

    pub fn knows(&self, key: &str) -> bool {
        self.known.contains(&key)
    }

    /// Adds settings, which override the file. Like the file, they may use the old name of a renamed section.
    pub fn apply_settings(&mut self, settings: &'a [Setting]) {
        let sections: Vec<&str> = self.sections().collect();
        self.assignments.extend(settings.iter().map(|Setting { key, value: text }| {
            // Anything that is not a TOML value is a string, such as `strict` or `10ms`.
            let word = || Spanned::new(0..text.len(), DeValue::String(text.into()));
            let value = DeValue::parse(text).unwrap_or_else(|_| word());
            Assignment {
                key: current_key(key, sections.iter().copied()),
                key_offset: 0,
                value,
                is_setting: true,
            }
        }));
    }

    /// Removes and returns the assignments to `name` and to the paths below it.
    pub fn take(&mut self, name: &str) -> Vec<Assignment<'a>> {
        let is_below =
            |key: &str| key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
        self.assignments.extract_if(.., |assignment| is_below(&assignment.key)).collect()
    }

    pub fn has(&self, key: &str) -> bool {
        self.find(key).is_some()
    }

    pub fn has_in_file(&self, key: &str) -> bool {
        self.assignments.iter().any(|assignment| assignment.key == key && !assignment.is_setting)
    }

    fn sections(&self) -> impl Iterator<Item = &'a str> {
        self.sections.iter().copied()
    }

    /// Fails for the first unknown key, with a suggestion.
    pub fn reject_unknown_keys(&self) -> Result<()> {
        let Some(assignment) = self.assignments.iter().find(|assignment| !self.is_known(assignment)) else {
            return Ok(());
        };
        let belongs_to_other_protection = protections::all()
            .iter()
            .any(|other| other.vocabulary().keys().any(|key| key.path == assignment.key));
        if belongs_to_other_protection {
            let message = "no such key for the protection of this scenario; another protection has it";
            return Err(self.error(assignment, assignment.key_offset, message.to_owned()));
        }
        let section = assignment.key.split('.').next().unwrap_or_default();
        if let Some((_, name)) = assignment.key.split_once('.')
            && !assignment.is_setting
        {
            // TOML reads `machines.flush_us = 3000` below a header as a table inside that section.
            let is_section = assignment.value.get_ref().is_table() && self.sections.contains(&name);
            if is_section || self.known.contains(&name) {
                let kind = if is_section { "section" } else { "key" };
                let message = format!("`{name}` is a top-level {kind}; move it above the first [section]");
                return Err(self.error(assignment, assignment.key_offset, message));
            }
        }
        let names = self.known.iter().copied().chain(self.sections()).chain([script::SECTION]);
        let first_item = assignment.value.get_ref().get(0).map(Spanned::get_ref);
        // Only a script and the flows are lists of tables, and only an entry of a script has a time.
        let is_list = first_item.is_some_and(DeValue::is_table);
        let is_flow =
            first_item.is_some_and(|item| item.get("from").is_some() && item.get("at_us").is_none());
        let is_link = is_flow
            && first_item.is_some_and(|item| {
                ["rate_per_s", "sender_rate_per_s"].iter().all(|rate| item.get(*rate).is_none())
            });
        if is_link && section == "links" {
            let message = format!("no such key{}", suggestion(Some(groups::BETWEEN)));
            return Err(self.error(assignment, assignment.key_offset, message));
        }
        if is_flow && self.known.contains(&TRAFFIC.flows.path) {
            let message = format!("no such key{}", suggestion(Some(TRAFFIC.flows.path)));
            return Err(self.error(assignment, assignment.key_offset, message));
        }
        if section != script::SECTION && (is_list || nearest(section, names) == Some(script::SECTION)) {
            let meant = if assignment.is_setting { "script.N.FIELD" } else { "[[script]]" };
            return Err(self.error(
                assignment,
                assignment.key_offset,
                format!("no such key{}", suggestion(Some(meant))),
            ));
        }
        // The keys of `[deviations]` are the ids of tolerated deviations, so suggest only among those.
        let (kind, near) = match assignment.key.strip_prefix("deviations.") {
            Some(id) => {
                let ids = self.known.iter().filter_map(|key| key.strip_prefix("deviations."));
                ("tolerated deviation", nearest(id, ids))
            }
            None => {
                let names = self.known.iter().copied().chain(self.sections()).chain([groups::SECTION]);
                ("key", nearest(&assignment.key, names))
            }
        };
        Err(self.error(assignment, assignment.key_offset, format!("no such {kind}{}", suggestion(near))))
    }

    fn file_and_line(&self, offset: usize) -> String {
        let lines_before = self.line_ends.partition_point(|end| *end < offset);
        format!("{}:{}", self.file, lines_before + 1)
    }

    pub fn error(&self, assignment: &Assignment<'_>, offset: usize, message: String) -> ScenarioError {
        let location = if assignment.is_setting { "--set".to_owned() } else { self.file_and_line(offset) };
        ScenarioError { location: format!("{location}: {}", assignment.key), message }
    }

    fn find(&self, key: &str) -> Option<&Assignment<'a>> {
        self.assignments.iter().rfind(|assignment| assignment.key == key)
    }

    /// An error located at the value of `key`, or `None` if the key is not set.
    pub fn error_at(&self, key: &str, message: String) -> Option<ScenarioError> {
        self.find(key).map(|assignment| self.error(assignment, assignment.value.span().start, message))
    }

    /// The converted value of a key, or `None` if the key is not set.
    pub fn read<T>(&self, key: &str, convert: impl Fn(&Value<'_>) -> ValueResult<T>) -> Result<Option<T>> {
        self.find(key).map(|assignment| self.convert(assignment, convert)).transpose()
    }

    pub fn convert<T>(
        &self,
        assignment: &Assignment<'_>,
        convert: impl Fn(&Value<'_>) -> ValueResult<T>,
    ) -> Result<T> {
        convert(&assignment.value).map_err(|error| self.error(assignment, error.offset, error.message))
    }

    /// Fails if the key is set.
    pub fn reject(&self, key: &str, message: String) -> Result<()> {
        self.error_at(key, message).map_or(Ok(()), Err)
    }

    /// Fails if a setting gives the key.
    pub fn reject_setting(&self, key: &str, message: String) -> Result<()> {
        if self.find(key).is_some_and(|assignment| assignment.is_setting) {
            self.reject(key, message)
        } else {
            Ok(())
        }
    }

    /// The value of a required key.
    pub fn required<T>(&self, key: &str, convert: impl Fn(&Value<'_>) -> ValueResult<T>) -> Result<T> {
        let location = format!("{}: {key}", self.file);
        let message = "this key is required".to_owned();
        self.read(key, convert)?.ok_or(ScenarioError { location, message })
    }
}

/// The end of an error message that suggests the `nearest` name, if there is one.
pub fn suggestion(nearest: Option<&str>) -> String {
    nearest.map_or_else(String::new, |near| format!("; the nearest is `{near}`"))
}

/// The old and the new name of each renamed section of a scenario.
const RENAMED_SECTIONS: [(&str, &str); 2] = [("engines", "config"), ("limits", "deviations")];

/// The current spelling of a scenario key or section. A third-party protection may define a section with an
/// old name, so nothing in `known_sections` is renamed.
fn current_key<'a>(key: &str, mut known_sections: impl Iterator<Item = &'a str>) -> String {
    let (section, rest) = key.split_at(key.find('.').unwrap_or(key.len()));
    match RENAMED_SECTIONS.iter().find(|(old, _)| *old == section) {
        Some((_, new)) if !known_sections.any(|known| known == section) => format!("{new}{rest}"),
        _ => key.to_owned(),
    }
}
