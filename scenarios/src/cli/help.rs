//! The top-level `--help`, which lists the commands by job. clap can only list them under one heading.

use crate::process::invocation;
use clap::Command;
use groundhog_reports::text::labelled;

/// The column at which the descriptions start.
const LABEL_WIDTH: usize = 19;

/// Every visible command must be in one group. A build may lack some of them.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Reproduce a bug from a seed", &["run", "replay", "shrink", "sweep", "plan", "corpus"]),
    ("Catch regressions nightly", &["nightly", "merge", "history", "compare", "baseline", "random-settings"]),
    ("Size capacity limits", &["size", "calibrate"]),
    ("Test your own code", &["exec", "judge"]),
    ("Look up names and terms", &["list", "explain"]),
    ("Maintenance", &["store", "self-test", "bench", "completions", "man"]),
];

/// Replaces the flat list of commands in the help of `cli`, and wraps all help to `width` columns.
pub fn with_grouped_commands(cli: Command, width: usize) -> Command {
    // A style prints its escape code with `{header}`, and resets it with `{header:#}`.
    let header = cli.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (heading, names) in GROUPS {
        template += &format!("{header}{heading}:{header:#}\n");
        for command in names.iter().filter_map(|name| cli.find_subcommand(name)) {
            let about = command.get_about().expect("every command has a description").to_string();
            template += &labelled(command.get_name(), &about, LABEL_WIDTH, width);
        }
        template.push('\n');
    }
    template += &format!("{header}Options:{header:#}\n{{options}}{{after-help}}");
    let hint = format!("`{} help COMMAND` lists the options of a command.", invocation::program());
    cli.help_template(template).after_help(hint).term_width(width)
}
