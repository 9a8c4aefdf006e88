//! Reads `traffic.flows`, and settings such as `traffic.flows.2.bytes`.

use super::entry_list::{EntryList, EntrySource};
use super::groups::NAME_RULE;
use super::reader::{Reader, ScenarioError, Value, ValueResult, suggestion};
use super::values::{distribution, invalid, keyword, node_names, string};
use crate::input::streams_keys;
use crate::words::spelling::nearest;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::keys::program::LOAD;
use groundhog_core::plan::script::NodeName;
use groundhog_core::plan::traffic::{FLOW_KEYS, Flow, has_traffic_section, is_used};
use groundhog_core::words::interned;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::Scenario;
use groundhog_sim::protection::Protected;

const LIST: EntryList = EntryList { path: "traffic.flows", first_field: "from" };

/// Each flow can become an action for each link, so a plan has no room for many more.
const MAX_FLOWS: usize = 1_000;

/// The flows as the file and the settings give them.
#[derive(Default)]
pub(super) struct FlowSource<'a> {
    entries: Vec<EntrySource<'a>>,
    /// The error to report if the list is given, but leaves the scenario without a load of its own.
    if_empty: Option<ScenarioError>,
}

impl<'a> FlowSource<'a> {
    /// Removes the flows from `reader`, which knows only keys with fixed names.
    pub fn take(reader: &mut Reader<'a>, protection: Protected) -> Result<Self, ScenarioError> {
        if !has_traffic_section(protection) {
            return Ok(Self::default());
        }
        let message = "expected at least one flow, or another load such as traffic.rate_per_s or load.bursts";
        let if_empty = reader.error_at(LIST.path, message.to_owned());
        Ok(Self { entries: LIST.take(reader)?, if_empty })
    }

    /// Fails if the default random load would run in place of an empty list.
    pub fn check_emptiness(self, scenario: &Scenario) -> Result<(), ScenarioError> {
        let has_load =
            is_used(scenario) || scenario.script.has_sends() || scenario.draws.contains_key(LOAD.bursts.path);
        match self.if_empty {
            Some(error) if !has_load => Err(error),
            _ => Ok(()),
        }
    }

    pub fn apply(&self, reader: &Reader<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
        let entries = &self.entries;
        if entries.is_empty() {
            return Ok(());
        }
        if let Some(EntrySource { location, .. }) = entries.get(MAX_FLOWS) {
            let message = format!("a scenario may have at most {MAX_FLOWS} flows");
            return Err(ScenarioError { location: location.clone(), message });
        }
        let amounts = [&TRAFFIC.rate_per_s, &TRAFFIC.sender_rate_per_s, &TRAFFIC.in_flight, &TRAFFIC.log];
        let amounts = amounts.map(|key| (key.path, "give each flow a rate, or use traffic.scale"));
        let senders = [TRAFFIC.senders.path, streams_keys::RELAYS, streams_keys::NEWCOMERS]
            .map(|path| (path, "leave it out"));
        for (path, remedy) in amounts.into_iter().chain(senders) {
            reader.reject(path, format!("traffic.flows replaces this key; {remedy}"))?;
        }
        let error =
            |index: usize, message| ScenarioError { location: entries[index].location.clone(), message };
        let mut flows: Vec<Flow> = Vec::new();
        for (index, entry) in entries.iter().enumerate() {
            let flow = read(reader, index, entry, scenario)?;
            if flows.iter().any(|earlier| earlier.name == flow.name) {
                return Err(error(index, format!("an earlier flow has the name `{}` too", flow.name)));
            }
            flows.push(flow);
        }
        Flow::add_all(flows, scenario).map_err(|(index, message)| error(index, message))
    }
}

/// Reads one flow, and stores its numbers in `scenario`.
fn read(
    reader: &Reader<'_>,
    index: usize,
    entry: &EntrySource<'_>,
    scenario: &mut Scenario,
) -> Result<Flow, ScenarioError> {
    let rates = [&TRAFFIC.rate_per_s, &TRAFFIC.sender_rate_per_s].map(|key| Flow::key(index, key).path);
    let mut flow = Flow::named(interned(&index.to_string()));
    for assignment in &entry.assignments {
        let field = LIST.field_name(assignment);
        if assignment.is_setting && ["rate_per_s", "sender_rate_per_s"].contains(&field) {
            // A setting replaces the rate in either form.
            scenario.draws.retain(|path, _| !rates.contains(path));
        }
        assign(field, &assignment.value, index, &mut flow, scenario)
            .map_err(|error| reader.error(assignment, error.offset, error.message))?;
    }
    let rate_count = rates.iter().filter(|path| scenario.draws.contains_key(*path)).count();
    let checked = if flow.from.is_empty() || flow.to.is_empty() {
        Err("a flow needs `from` and `to`".to_owned())
    } else if rate_count != 1 {
        Err("a flow needs either `rate_per_s` or `sender_rate_per_s`, not both".to_owned())
    } else {
        Ok(())
    };
    checked.map(|()| flow).map_err(|message| ScenarioError { location: entry.location.clone(), message })
}

fn assign(
    field: &str,
    value: &Value<'_>,
    index: usize,
    flow: &mut Flow,
    scenario: &mut Scenario,
) -> ValueResult<()> {
    let numbers = FLOW_KEYS.map(|key| key.path.trim_start_matches("traffic."));
    match field {
        "name" if NodeName::is_valid_name(&string(value)?) => flow.name = interned(&string(value)?),
        "name" => return invalid(value, NAME_RULE.to_owned()),
        "from" => flow.from = node_names(value, scenario)?,
        "to" => flow.to = node_names(value, scenario)?,
        "via" if scenario.protection.id() == "streams" => flow.via = node_names(value, scenario)?,
        "via" => {
            return invalid(
                value,
                format!("{} has no relays; send to a linked node", scenario.protection.id()),
            );
        }
        "accounts" | "new_accounts_per_s" if !scenario.protection.has_extra_accounts() => {
            return invalid(
                value,
                format!("a node of {} has one account; add nodes", scenario.protection.id()),
            );
        }
        "class" if scenario.protection.id() == "streams" => {
            flow.class = Some(keyword(value, &Class::ALL.map(|class| (class.id(), class)))?);
        }
        "class" => {
            return invalid(value, format!("{} has no classes; leave it out", scenario.protection.id()));
        }
        _ if let Some(position) = numbers.iter().position(|name| *name == field) => {
            let key = Flow::key(index, FLOW_KEYS[position]);
            scenario.draws.insert(key.path, distribution(value, key)?);
        }
        _ => {
            let fields = [&["name", "from", "via", "to", "class"][..], &numbers].concat();
            let near = suggestion(nearest(field, fields.iter().copied()));
            return invalid(value, format!("no such field; a flow has {}{near}", fields.join(", ")));
        }
    }
    Ok(())
}
