//! Machine profiles: a reusable `[machines]` table, shipped by name or stored in a file.

use super::reader::{Assignment, Reader, Value, ValueResult};
use super::values::{distribution, integer_in, invalid, quantity, string};
use super::{FORMAT, ScenarioError, Setting};
use crate::words::spelling::nearest;
use groundhog_core::plan::groups::Group;
use groundhog_core::plan::keys::{MACHINES, MachineKeys};
use groundhog_core::plan::notation::Notation;
use groundhog_core::plan::stalls::{MAX_STALLS, MIN_GAP_US, Stalls};
use groundhog_core::quantity::Unit;
use groundhog_reports::input;
use groundhog_sim::plan::{Draw, Key, Scenario};
use std::path::Path;

/// The top-level scenario key that selects a profile.
pub const KEY: &str = "profile";

/// The name and the text of each profile that is compiled in.
const SHIPPED: [(&str, &str); 2] = [
    ("nfs", include_str!("../../../profiles/nfs.toml")),
    ("laptop-ssd", include_str!("../../../profiles/laptop-ssd.toml")),
];

/// The setting that `--profile NAME` is short for.
pub fn setting(name: &str) -> Setting {
    // The value of a setting is TOML, and a JSON string is also a quoted TOML string.
    Setting { key: KEY.to_owned(), value: serde_json::Value::from(name).to_string() }
}

/// The names of the shipped profiles, for messages.
pub fn shipped_names() -> String {
    SHIPPED.map(|(name, _)| name).join(", ")
}

/// Applies the selected profile, if any, to the scenario that was read from `file`.
///
/// In increasing precedence: the file's profile, the file's keys, a profile in `settings`, the keys in
/// `settings`.
pub(super) fn apply(
    reader: &Reader<'_>,
    file: &str,
    settings: &[Setting],
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    scenario.stalls = reader.read(MACHINES.stalls_us.path, read_stalls)?.unwrap_or_default();
    let Some(name) = reader.read(KEY, string)? else { return Ok(()) };
    let is_set = |key: &str| settings.iter().any(|setting| setting.key == key);
    let from_command_line = is_set(KEY);
    let text = if from_command_line {
        load(&name, Path::new(&name))
            .map_err(|message| ScenarioError { location: "--profile".to_owned(), message })?
    } else {
        // A path in a scenario file is relative to that file.
        let path = Path::new(file).with_file_name(&name);
        load(&name, &path).map_err(|message| reader.error_at(KEY, message).expect("the key was read"))?
    };
    let is_overridden = |key: &str| if from_command_line { is_set(key) } else { reader.has(key) };
    let Profile { draws, stalls } = parse(&name, &text, &machine_keys(scenario))?;
    scenario.draws.extend(draws.into_iter().filter(|(key, _)| !is_overridden(key)));
    if let Some(stalls) = stalls.filter(|_| !is_overridden(MACHINES.stalls_us.path)) {
        scenario.stalls = stalls;
    }
    Ok(())
}

fn machine_keys(scenario: &Scenario) -> Vec<&'static Key> {
    let in_machines = |key: &&Key| key.path.split('.').next() == Some(MachineKeys::SECTION.name);
    scenario.protection.vocabulary().keys().filter(in_machines).collect()
}

/// Gives a group the profile that `selection` names, in place of the scenario's. The keys of `[machines]` still
/// override it.
pub(super) fn apply_to_group(
    reader: &Reader<'_>,
    file: &str,
    selection: &Assignment<'_>,
    group: &mut Group,
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    let error = |message| reader.error(selection, selection.key_offset, message);
    let name = reader.convert(selection, string)?;
    let path = if selection.is_setting { name.clone().into() } else { Path::new(file).with_file_name(&name) };
    let keys = machine_keys(scenario);
    let Profile { draws, stalls } = parse(&name, &load(&name, &path).map_err(error)?, &keys)?;
    group.stalls = Some(reader.read(MACHINES.stalls_us.path, read_stalls)?.or(stalls).unwrap_or_default());
    for key in keys.into_iter().filter(|key| key.notation != Notation::Text) {
        let given = reader.read(key.path, |value| distribution(value, key))?;
        let of_profile = draws.iter().find(|(path, _)| *path == key.path).map(|(_, draw)| draw.clone());
        if Group::shared_keys().any(|shared| shared.path == key.path) {
            let draw = given.or(of_profile).unwrap_or(Draw::Fixed(key.default));
            scenario.draws.insert(group.key(key).path, draw);
        } else if given.is_none() && of_profile.is_some_and(|draw| draw != scenario.distribution(key)) {
            return Err(error(format!(
                "`{name}` sets {}, which all groups share; set it in [machines]",
                key.path
            )));
        }
    }
    Ok(())
}

/// Whether a file has nothing but what a profile can have.
pub fn is_profile(path: &Path) -> bool {
    let table = input::read_text(path).ok().and_then(|text| text.parse::<toml::Table>().ok());
    table.is_some_and(|table| {
        table.len() == 2 && table.contains_key("format") && table.contains_key(MachineKeys::SECTION.name)
    })
}

/// The text of the shipped profile `name`, or else of the file at `path`.
fn load(name: &str, path: &Path) -> Result<String, String> {
    if let Some((_, text)) = SHIPPED.iter().find(|(shipped, _)| *shipped == name) {
        return Ok((*text).to_owned());
    }
    if path.is_file() {
        return input::read_text(path).map_err(|error| format!("cannot read {}: {error}", path.display()));
    }
    let hint = nearest(name, SHIPPED.iter().map(|(name, _)| *name));
    let hint = hint.map(|name| format!("; the nearest is `{name}`")).unwrap_or_default();
    Err(format!(
        "`{}` is neither a regular file nor a shipped profile ({}){hint}",
        path.display(),
        shipped_names()
    ))
}

struct Profile {
    /// By key path.
    draws: Vec<(&'static str, Draw)>,
    stalls: Option<Stalls>,
}

/// Reads the values that a profile gives to `keys`.
fn parse(name: &str, text: &str, keys: &[&Key]) -> Result<Profile, ScenarioError> {
    let known = keys.iter().map(|key| key.path).chain(["format"]);
    let reader = Reader::new(name, text, known.collect())?;
    reader.required("format", integer_in(FORMAT..=FORMAT))?;
    reader.reject_unknown_keys()?;
    let mut distributions = Vec::new();
    for key in keys.iter().filter(|key| key.notation != Notation::Text) {
        if let Some(draw) = reader.read(key.path, |value| distribution(value, key))? {
            distributions.push((key.path, draw));
        }
    }
    let stalls = reader.read(MACHINES.stalls_us.path, read_stalls)?;
    if distributions.is_empty() && stalls.is_none() {
        let message = "a profile must set at least one key in [machines]".to_owned();
        return Err(ScenarioError { location: name.to_owned(), message });
    }
    Ok(Profile { draws: distributions, stalls })
}

pub(super) fn read_stalls(value: &Value<'_>) -> ValueResult<Stalls> {
    const MAX_US: i64 = 60_000_000;
    let expected =
        || format!("expected a list of up to {MAX_STALLS} pairs, such as [[250000, 8000], [40000, 3000]]");
    let Some(pairs) = value.get_ref().as_array().filter(|pairs| pairs.len() <= MAX_STALLS) else {
        return invalid(value, expected());
    };
    let read_pair = |pair: &Value<'_>| {
        let Some([gap, length]) = pair.get_ref().as_array().map(|times| &times[..]) else {
            return invalid(pair, expected());
        };
        let unit = Unit::of(MACHINES.stalls_us.path);
        Ok([
            quantity(MIN_GAP_US as i64..=MAX_US, unit)(gap)? as u64,
            quantity(0..=MAX_US, unit)(length)? as u64,
        ])
    };
    Ok(Stalls::of_gaps_and_lengths(&pairs.iter().map(read_pair).collect::<ValueResult<Vec<_>>>()?))
}
