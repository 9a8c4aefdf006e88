//! `groundhog explain`: prints every definition of a term.

use crate::runner::exit::print_answer;
use crate::runner::incidents::{self, Compared, Incident};
use crate::support::Result;
use crate::support::behaviours;
use crate::support::names::{self, Term};
use crate::support::print::text::{self, wrapped};
use crate::support::registration::REGISTERED;
use crate::support::target::unknown;
use clap::Args;
use groundhog_reports::{Exit, table};

#[derive(Args)]
pub struct Arguments {
    /// A name from `groundhog list`, or a label, verdict, loss cause, refusal or fault from any output.
    #[arg(required = true)]
    word: Vec<String>,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let asked = arguments.word.join(" ");
    let known = names::everything();
    let find = |asked: &str| -> Vec<&Term> {
        let matches = |name: &str| normalised(name) == normalised(asked);
        known
            .iter()
            .filter(|named| matches(named.name) || behaviours::released_id(named.name).is_some_and(matches))
            .collect()
    };
    let name = asked.strip_prefix("deviations.").unwrap_or(&asked);
    let mut found = find(crate::compat::invariant(name));
    if found.is_empty() {
        // The name of a nightly metric has several words, such as "latency control p99". Explain each.
        let words: Vec<_> = asked.split(' ').map(find).collect();
        if words.iter().any(Vec::is_empty) {
            return Err(unknown_term_error(&asked, &known).into());
        }
        found = words.concat();
    }
    let mut sections: Vec<String> = found.into_iter().map(explained).collect();
    for incident in incidents::all().iter().filter(|incident| incident.bug == asked) {
        sections.push(describe_incident(incident)?);
    }
    print_answer(&sections.join("\n"))
}

/// Normalises case and hyphens.
fn normalised(name: &str) -> String {
    name.to_lowercase().replace('-', " ")
}

fn unknown_term_error(asked: &str, known: &[Term]) -> String {
    let unknown = unknown("term", asked, known.iter().map(|named| named.name));
    let reasons = "for the refusal reasons of a third-party protection, see its source";
    if REGISTERED.get().is_some() { format!("{unknown}; {reasons}") } else { unknown }
}

fn explained(Term { category, name, about, more }: &Term) -> String {
    let width = text::width();
    let more = more.iter().map(|(what, which)| {
        // Commands are not wrapped, so that they can be pasted.
        let which = if *what == "shown by" { which.clone() } else { wrapped(which, width, 18) };
        format!("{what:<17} {which}\n")
    });
    let more = more.collect::<String>();
    let gap = if more.is_empty() { "" } else { "\n" };
    format!("{name}   {category}\n\n{}\n{gap}{more}", wrapped(about, width, 0))
}

/// Compares a published incident with its simulation.
fn describe_incident(incident: &Incident) -> Result<String> {
    let (Incident { source, about, tolerance_percent, .. }, shown) = (incident, incident.command()?);
    let width = text::width();
    let row = |(what, both): (&str, [Compared; 2])| {
        std::iter::once(what.to_owned()).chain(both.iter().flat_map(Compared::words)).collect()
    };
    let rows: Vec<Vec<String>> = incident.compare()?.into_iter().map(row).collect();
    let head =
        ["", "published with bug", "simulated with bug", "published without bug", "simulated without bug"];
    Ok(format!(
        "{}\n\n{}\npublished in      {}\ntolerance         {tolerance_percent} %\nsimulated by      {shown}\n",
        wrapped(&format!("Published incident: {about}"), width, 0),
        table(&head, &rows, width),
        wrapped(source, width, 18),
    ))
}
