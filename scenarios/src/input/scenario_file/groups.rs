//! Reads `[groups]`, and settings such as `groups.core.machines.cores`.

use super::entry_list::children;
use super::reader::{Assignment, Reader, ScenarioError, suggestion};
use super::values::{distribution, integer_in};
use super::{NODES, profile};
use crate::words::spelling::nearest;
use groundhog_core::plan::groups::{Group, HUBS, SECTION, SPOKES};
use groundhog_core::plan::keys::{CLOCKS, LINKS, MACHINES};
use groundhog_core::plan::script::NodeName;
use groundhog_core::words::{count, interned};
use groundhog_sim::plan::{Draw, Key, Scenario};
use groundhog_sim::protection::Protected;

type Result<T> = std::result::Result<T, ScenarioError>;

/// Reports have a row and a box for each group.
const MAX_GROUPS: usize = 64;

const NODES_FIELD: &str = "nodes";

/// What a user may call a group or a flow.
pub(super) const NAME_RULE: &str = "a name has up to 40 lower-case letters, digits, - and _, begins with a letter and does not end in -NUMBER";

/// The clock errors that apply only to a share of the nodes, each with the key of that share.
static CLOCK_SHARES: [(&Key, &Key); 3] = [
    (&CLOCKS.offset_ms, &CLOCKS.skewed_per_mille),
    (&CLOCKS.drift_ppm, &CLOCKS.skewed_per_mille),
    (&CLOCKS.wrong_at_boot_ms, &CLOCKS.wrong_at_boot_per_mille),
];

/// One group as the file and the settings give it.
struct GroupSource<'a> {
    name: &'static str,
    location: String,
    /// The last one to a field wins.
    fields: Vec<Assignment<'a>>,
}

#[derive(Default)]
pub(super) struct GroupsSource<'a>(Vec<GroupSource<'a>>);

impl<'a> GroupsSource<'a> {
    /// Removes the groups from `reader`, which knows only keys with fixed names.
    pub fn take(reader: &mut Reader<'a>, protection: Protected) -> Result<Self> {
        let mut source = Self::default();
        // A third party may have a section of that name.
        let sections = &protection.vocabulary().sections;
        if sections.iter().all(|section| section.name != SECTION) {
            for assignment in reader.take(SECTION) {
                if !protection.vocabulary().keys().any(|key| key.path == LINKS.hubs.path) {
                    let message = format!("{} arranges its nodes itself, and has no groups", protection.id());
                    return Err(reader.error(&assignment, assignment.key_offset, message));
                }
                source.add(reader, assignment)?;
            }
        }
        Ok(source)
    }

    /// Splits tables until each assignment is to one field of one group.
    fn add(&mut self, reader: &Reader<'_>, assignment: Assignment<'a>) -> Result<()> {
        let error = |message: String| reader.error(&assignment, assignment.key_offset, message);
        let path = Vec::from_iter(assignment.key.splitn(3, '.'));
        if let [_, name, ..] = path[..]
            && self.0.iter().all(|group| group.name != name)
        {
            let is_misspelt = assignment.is_setting
                && path.get(2).is_some_and(|field| *field != NODES_FIELD)
                && ![HUBS, SPOKES].contains(&name);
            if is_misspelt {
                let near = suggestion(nearest(name, self.0.iter().map(|group| group.name)));
                return Err(error(format!("there is no group {name}{near}")));
            }
            self.check_new_name(name).map_err(error)?;
            let location = error(String::new()).location;
            self.0.push(GroupSource { name: interned(name), location, fields: Vec::new() });
        }
        if let [_, name, field] = path[..]
            && !["machines", "clocks"].contains(&field)
        {
            let group = self.0.iter_mut().find(|group| group.name == name).expect("it has been added");
            group.fields.push(assignment);
            return Ok(());
        }
        if !assignment.value.get_ref().is_table() {
            return Err(error(
                "expected a table, as in [groups] core = { nodes = 2, machines.cores = 8 }".to_owned(),
            ));
        }
        let mut parts = children(&assignment);
        parts.sort_by_key(|part| part.key_offset);
        parts.into_iter().try_for_each(|part| self.add(reader, part))
    }

    fn check_new_name(&self, name: &str) -> std::result::Result<(), String> {
        if !NodeName::is_valid_name(name) {
            Err(NAME_RULE.to_owned())
        } else if NodeName::is_reserved(name) {
            Err(format!("`{name}` already stands for other nodes; choose another name"))
        } else if self.0.len() == MAX_GROUPS {
            Err(format!("a scenario may have at most {MAX_GROUPS} groups"))
        } else {
            Ok(())
        }
    }

    /// The groups, with their sizes but without their keys.
    pub fn groups(&self, reader: &Reader<'_>) -> Result<Vec<Group>> {
        let is_sized = self.0.iter().any(|group| group.find(NODES_FIELD).is_some());
        let mut groups = Vec::new();
        for source in &self.0 {
            let read = |field| reader.convert(field, integer_in(1..=*NODES.end()));
            let nodes = source.find(NODES_FIELD).map(read).transpose()?;
            if nodes.is_none() && (is_sized || ![HUBS, SPOKES].contains(&source.name)) {
                // A misspelt `nodes` is the likeliest cause.
                source.reject_unknown_fields(reader, &Vec::from_iter(Group::shared_keys()))?;
                return Err(source.error("a group needs `nodes`, its number of nodes".to_owned()));
            }
            groups.push(Group { name: source.name, nodes: nodes.map(|nodes| nodes as u16), stalls: None });
        }
        Ok(groups)
    }

    /// The number of nodes, if the groups determine it.
    pub fn nodes(&self, reader: &Reader<'_>, groups: &[Group]) -> Result<Option<i64>> {
        let nodes: i64 = groups.iter().filter_map(|group| group.nodes).map(i64::from).sum();
        let Some(last) = self.0.last().filter(|_| nodes > 0) else { return Ok(None) };
        let message = "the groups make up the nodes; leave this out, or set groups.NAME.nodes";
        reader.reject(NODES_FIELD, message.to_owned())?;
        if !NODES.contains(&nodes) {
            let [most, found] = [*NODES.end(), nodes].map(|nodes| count(nodes.unsigned_abs()));
            return Err(last
                .error(format!("expected {} to {most} nodes in all groups, found {found}", NODES.start())));
        }
        Ok(Some(nodes))
    }

    /// Stores the keys of each group in `scenario`, which has its own keys and its profile already.
    pub fn apply(&self, reader: &Reader<'_>, file: &str, scenario: &mut Scenario) -> Result<()> {
        let known = Vec::from_iter(scenario.protection.vocabulary().keys().map(|key| key.path));
        let keys = Vec::from_iter(Group::shared_keys().filter(|key| known.contains(&key.path)));
        for (index, source) in self.0.iter().enumerate() {
            source.reject_unknown_fields(reader, &keys)?;
            let mut group = scenario.network.groups[index].clone();
            if let Some(name) = source.find(profile::KEY) {
                profile::apply_to_group(reader, file, name, &mut group, scenario)?;
            }
            source.apply_keys(reader, &keys, &mut group, scenario)?;
            scenario.network.groups[index] = group;
            scenario.records_roles = true;
        }
        if scenario.network.has_sized_groups() {
            let overridden = keys.iter().map(|key| key.path).chain([profile::KEY]);
            for path in overridden.filter(|path| self.0.iter().all(|group| group.find(path).is_some())) {
                reader.reject_setting(path, format!("every group has its own; set groups.NAME.{path}"))?;
            }
        }
        Ok(())
    }
}

impl<'a> GroupSource<'a> {
    fn field_name<'k>(&self, assignment: &'k Assignment<'_>) -> &'k str {
        &assignment.key[SECTION.len() + self.name.len() + 2..]
    }

    fn find(&self, field: &str) -> Option<&Assignment<'a>> {
        self.fields.iter().rfind(|assignment| self.field_name(assignment) == field)
    }

    fn error(&self, message: String) -> ScenarioError {
        ScenarioError { location: self.location.clone(), message }
    }

    fn reject_unknown_fields(&self, reader: &Reader<'_>, keys: &[&Key]) -> Result<()> {
        let known =
            Vec::from_iter([NODES_FIELD, profile::KEY].into_iter().chain(keys.iter().map(|key| key.path)));
        let Some(unknown) = self.fields.iter().find(|field| !known.contains(&self.field_name(field))) else {
            return Ok(());
        };
        let field = self.field_name(unknown);
        let message = if reader.knows(field) {
            format!("all groups share `{field}`; set it outside [groups]")
        } else {
            let in_section = known
                .iter()
                .copied()
                .find(|path| path.split_once('.').is_some_and(|(_, name)| name == field));
            let near = suggestion(in_section.or_else(|| nearest(field, known.iter().copied())));
            format!("no such field; a group has nodes, profile, machines.KEY and clocks.KEY{near}")
        };
        Err(reader.error(unknown, unknown.key_offset, message))
    }

    fn apply_keys(
        &self,
        reader: &Reader<'_>,
        keys: &[&Key],
        group: &mut Group,
        scenario: &mut Scenario,
    ) -> Result<()> {
        scenario.draws.extend(group.nodes.map(|nodes| (group.nodes_key().path, Draw::Fixed(nodes.into()))));
        // An error that a group gives itself applies to all its nodes, unless it also gives a share.
        for (_, share) in CLOCK_SHARES.iter().filter(|(error, _)| self.find(error.path).is_some()) {
            scenario.draws.insert(group.key(share).path, Draw::Fixed(*share.range.end()));
        }
        for key in keys {
            let Some(field) = self.find(key.path) else { continue };
            if key.path == MACHINES.stalls_us.path {
                group.stalls = Some(reader.convert(field, profile::read_stalls)?);
            } else {
                scenario
                    .draws
                    .insert(group.key(key).path, reader.convert(field, |value| distribution(value, key))?);
            }
        }
        Ok(())
    }
}
