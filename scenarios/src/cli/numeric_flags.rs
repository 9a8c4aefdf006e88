//! Lets every integer flag accept the number forms and units that scenario keys do. The flag's value name,
//! such as `MIB`, specifies its unit.
//!
//! Each flag's parser is wrapped. If it rejects the text as not an integer, the wrapper converts the text to
//! a plain integer in the flag's unit and calls the parser again.

use clap::builder::ValueParser;
use clap::{Arg, Command};
use groundhog_core::quantity::Unit;
use std::any::TypeId;
use std::error::Error;
use std::num::ParseIntError;

/// Extends the integer flags of `command` and its subcommands. Each flag keeps its own range check.
pub fn with_units(command: Command) -> Command {
    // At most one of these matches the type of a flag. The others return it unchanged.
    let wrappers = [
        wrap_parser::<u8>,
        wrap_parser::<u16>,
        wrap_parser::<u32>,
        wrap_parser::<u64>,
        wrap_parser::<usize>,
        wrap_parser::<i64>,
    ];
    command.mut_subcommands(with_units).mut_args(|flag| wrappers.iter().fold(flag, |flag, wrap| wrap(flag)))
}

/// Wraps the parser of `flag` if its value has type `T`.
fn wrap_parser<T: Clone + Send + Sync + 'static>(flag: Arg) -> Arg {
    if flag.get_value_parser().type_id() != TypeId::of::<T>() {
        return flag;
    }
    let parser = flag.get_value_parser().clone();
    let value_name = flag.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str());
    // The value name of a list, such as `N,...`, starts with the unit of its items.
    let unit = Unit::of(value_name.split(',').next().unwrap_or_default());
    flag.value_parser(move |text: &str| -> Result<T, String> {
        if let Some(value) = parse_with(&parser, text)? {
            return Ok(value);
        }
        let number = unit.parse(text).map_err(|error| error.to_string())?;
        parse_with(&parser, &number.to_string())?.ok_or_else(|| format!("{number} is out of range"))
    })
}

/// Runs a flag's own parser, which clap allows only through a command. Returns `None` if the parser requires
/// a plain integer and `text` is not one.
fn parse_with<T: Clone + Send + Sync + 'static>(
    parser: &ValueParser,
    text: &str,
) -> Result<Option<T>, String> {
    const ID: &str = "value";
    let command = Command::new(ID).no_binary_name(true).arg(Arg::new(ID).value_parser(parser.clone()));
    // `--` keeps a negative number from being read as a flag.
    match command.try_get_matches_from(["--", text]) {
        Ok(mut matches) => Ok(matches.remove_one(ID)),
        Err(error) => match error.source() {
            Some(cause) if cause.is::<ParseIntError>() => Ok(None),
            Some(cause) => Err(cause.to_string()),
            None => Err(error.kind().to_string()),
        },
    }
}
