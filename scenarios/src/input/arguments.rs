//! Parses the ids and settings on the command line, and suggests the nearest name for an unknown one.

use crate::input::scenario_file::Setting;
use crate::words::spelling::nearest;
use groundhog_core::world::nondeterminism::Nondeterminism;
use groundhog_engine::bugs::Bug;

/// An error message for an unknown `name`, which suggests the nearest of `names`. `kind` is the noun for what
/// was expected, such as `bug`.
pub fn unknown_name_error<'n>(kind: &str, name: &str, names: impl Iterator<Item = &'n str>) -> String {
    unknown_name_error_in("list", kind, name, names)
}

/// Like [`unknown_name_error`], but refers the user to `groundhog {list}` if no name is near.
pub fn unknown_name_error_in<'n>(
    list: &str,
    kind: &str,
    name: &str,
    names: impl Iterator<Item = &'n str>,
) -> String {
    let near = nearest(name, names).map(|near| format!("the nearest is `{near}`"));
    let near = near.unwrap_or_else(|| format!("see `groundhog {list}`"));
    format!("unknown {kind} `{name}`; {near}")
}

/// Parses the id of an invariant.
pub fn parse_invariant(id: &str) -> Result<String, String> {
    let ids = || groundhog_core::protections::invariants().into_iter().map(|invariant| invariant.id);
    ids()
        .find(|known| *known == id)
        .map(str::to_owned)
        .ok_or_else(|| unknown_name_error("invariant", id, ids()))
}

/// Parses the id of an injected bug.
pub fn parse_bug(id: &str) -> Result<Bug, String> {
    groundhog_core::protections::bug(id).ok_or_else(|| {
        unknown_name_error("bug", id, groundhog_core::protections::bugs().iter().map(|bug| bug.id()))
    })
}

/// Parses the value of `--plant`: a kind of nondeterminism to inject, to test the determinism check.
pub fn parse_nondeterminism(id: &str) -> Result<Nondeterminism, String> {
    Nondeterminism::from_id(id)
        .ok_or_else(|| unknown_name_error("plant", id, Nondeterminism::ALL.iter().map(|kind| kind.id())))
}

/// Parses `key=value`.
pub fn parse_setting(text: &str) -> Result<Setting, String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok(Setting { key: key.trim().to_owned(), value: value.trim().to_owned() })
        }
        _ => Err("expected key=value".to_owned()),
    }
}
