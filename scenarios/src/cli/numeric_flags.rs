//! Lets every integer flag accept number forms and units. The flag's value name, such as `MIB`, specifies its unit.

use crate::support::quantity::Unit;
use clap::builder::ValueParser;
use clap::{Arg, Command};
use std::any::TypeId;
use std::error::Error;
use std::num::ParseIntError;

/// Extends the integer flags of `command` and its subcommands. Each flag keeps its own range check.
pub fn with_units(command: Command) -> Command {
    let integer_types =
        [extend::<u8>, extend::<u16>, extend::<u32>, extend::<u64>, extend::<usize>, extend::<i64>];
    command
        .mut_subcommands(with_units)
        .mut_args(|flag| integer_types.iter().fold(flag, |flag, extend| extend(flag)))
}

/// Extends `flag` if its value has type `T`.
fn extend<T: Clone + Send + Sync + 'static>(flag: Arg) -> Arg {
    if flag.get_value_parser().type_id() != TypeId::of::<T>() {
        return flag;
    }
    let parser = flag.get_value_parser().clone();
    let value_name = flag.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str());
    let unit = Unit::of(value_name.split(',').next().unwrap_or_default());
    flag.value_parser(move |text: &str| -> Result<T, String> {
        if let Some(value) = parse_with(&parser, text)? {
            return Ok(value);
        }
        let number = unit.parse(text).map_err(|error| error.to_string())?;
        parse_with(&parser, &number.to_string())?.ok_or_else(|| format!("{number} is out of range"))
    })
}

/// Runs a flag's own parser, which clap allows only through a command. Returns `None` if the parser requires a
/// plain integer and `text` is not one.
fn parse_with<T: Clone + Send + Sync + 'static>(
    parser: &ValueParser,
    text: &str,
) -> Result<Option<T>, String> {
    const ID: &str = "value";
    let command = Command::new(ID).no_binary_name(true).arg(Arg::new(ID).value_parser(parser.clone()));
    match command.try_get_matches_from(["--", text]) {
        Ok(mut matches) => Ok(matches.remove_one(ID)),
        Err(error) => match error.source() {
            Some(cause) if cause.is::<ParseIntError>() => Ok(None),
            Some(cause) => Err(cause.to_string()),
            None => Err(error.kind().to_string()),
        },
    }
}
