//! Reads `links.between`, and settings such as `links.between.1.latency_us`.

use super::entry_list::{EntryList, EntrySource};
use super::reader::{Reader, ScenarioError, Value, ValueResult, suggestion};
use super::values::{distribution, integer_in, invalid, node_names};
use crate::words::spelling::nearest;
use groundhog_core::plan::groups::{BETWEEN, LINK_KEYS, LinkRule};
use groundhog_core::plan::keys::LINKS;
use groundhog_sim::plan::{Draw, Key, Scenario};

const LIST: EntryList = EntryList { path: BETWEEN, first_field: "from" };

/// Each entry is checked against every node.
const MAX_ENTRIES: usize = 1_000;

/// The keys that make the links of a scenario which lists none.
static GENERATING_KEYS: [&Key; 4] = [&LINKS.hubs, &LINKS.spokes, &LINKS.neighbours, &LINKS.chords];

/// The links as the file and the settings give them.
pub(super) struct LinkSource<'a>(Vec<EntrySource<'a>>);

impl<'a> LinkSource<'a> {
    /// Removes the links from `reader`, which knows only keys with fixed names.
    pub fn take(reader: &mut Reader<'a>) -> Result<Self, ScenarioError> {
        LIST.take(reader).map(Self)
    }

    pub fn apply(
        &self,
        reader: &Reader<'_>,
        file: &str,
        scenario: &mut Scenario,
    ) -> Result<(), ScenarioError> {
        let error = |index: usize, message: String| {
            let location = self
                .0
                .get(index)
                .map_or_else(|| format!("{file}: {BETWEEN}"), |entry| entry.location.clone());
            ScenarioError { location, message }
        };
        self.check_need(scenario).map_err(|message| error(0, message.to_owned()))?;
        if self.0.len() > MAX_ENTRIES {
            return Err(error(MAX_ENTRIES, format!("{BETWEEN} may have at most {MAX_ENTRIES} entries")));
        }
        if scenario.network.has_sized_groups() {
            for key in GENERATING_KEYS {
                reader
                    .reject(key.path, format!("the groups and {BETWEEN} replace this key; leave it out"))?;
            }
        }
        for (index, entry) in self.0.iter().enumerate() {
            let mut rule = LinkRule::default();
            for field in &entry.assignments {
                assign(LIST.field_name(field), &field.value, index, &mut rule, scenario)
                    .map_err(|error| reader.error(field, error.offset, error.message))?;
            }
            if rule.from.is_empty() || rule.to.is_empty() {
                return Err(error(index, "a link needs `from` and `to`".to_owned()));
            }
            scenario.network.links.push(rule);
        }
        for key in LINK_KEYS.into_iter().filter(|_| !self.0.is_empty()) {
            if (0..self.0.len()).all(|index| scenario.draws.contains_key(LinkRule::key(index, key).path)) {
                let example = LinkRule::key(0, key).path;
                reader.reject_setting(
                    key.path,
                    format!("every entry of {BETWEEN} has its own; set {example}"),
                )?;
            }
        }
        scenario.network.check_links().map_err(|(index, message)| error(index, message))
    }

    /// Fails unless the scenario lists links exactly if it needs them.
    fn check_need(&self, scenario: &Scenario) -> Result<(), &'static str> {
        let has_ring = scenario.protection.has_ring(scenario);
        match (self.0.is_empty(), scenario.network.has_sized_groups()) {
            (false, _) if has_ring => Err("a ring makes its own links; leave these out"),
            (false, false) => Err("links join groups; add [groups], each with its `nodes`"),
            (true, true) if !has_ring => {
                Err("groups need links, as in between = [{ from = \"a\", to = \"b\" }]")
            }
            _ => Ok(()),
        }
    }
}

fn assign(
    field: &str,
    value: &Value<'_>,
    index: usize,
    rule: &mut LinkRule,
    scenario: &mut Scenario,
) -> ValueResult<()> {
    let name_of = |key: &Key| key.path.trim_start_matches("links.");
    let is_known = |key: &&Key| scenario.protection.vocabulary().keys().any(|known| known.path == key.path);
    let keys = Vec::from_iter(LINK_KEYS.into_iter().filter(is_known));
    match field {
        "from" => rule.from = node_names(value, scenario)?,
        "to" => rule.to = node_names(value, scenario)?,
        "each" => {
            let key = LinkRule::each_key(index);
            let each = integer_in(key.range.clone())(value)?;
            rule.each = Some(each as u16);
            scenario.draws.insert(key.path, Draw::Fixed(each));
        }
        _ if let Some(key) = keys.iter().find(|key| name_of(key) == field) => {
            scenario.draws.insert(LinkRule::key(index, key).path, distribution(value, key)?);
        }
        _ => {
            let fields =
                Vec::from_iter(["from", "to", "each"].into_iter().chain(keys.into_iter().map(name_of)));
            let near = suggestion(nearest(field, fields.iter().copied()));
            return invalid(value, format!("no such field; a link has {}{near}", fields.join(", ")));
        }
    }
    Ok(())
}
