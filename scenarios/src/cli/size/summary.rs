//! The JSON summary of every form of `size`, as docs/summary.schema.json describes it.

use super::answer::Answer;
use super::output::Results;
use super::trials::{Series, Trial};
use crate::runner::exit::with_verdict;
use crate::support::invocation::this_call;
use serde_json::{Map, Value, json};

/// The summary of a search.
pub fn of_search(results: &Results<'_>) -> Value {
    let experiment = results.experiment;
    let searches: Vec<Value> =
        results.searches.iter().map(|(series, answer)| search(results, series, answer)).collect();
    let only = if let [only] = &searches[..] { only } else { &Value::Null };
    let units = results.columns.iter().map(|column| (column.label.clone(), json!(column.unit)));
    let body = json!({
        "question": experiment.name,
        "answer": results.answer(),
        "vary": experiment.varied.path(),
        "by": results.by_keys(),
        "requirements": Vec::from_iter(experiment.requirements.iter().map(|requirement| &requirement.text)),
        "units": Map::from_iter(units),
        "last_good": only["last_good"],
        "first_bad": only["first_bad"],
        "searches": searches,
        "repeat": this_call(),
    });
    with_verdict("size", body, &results.failures)
}

fn search(results: &Results<'_>, series: &Series, answer: &Answer) -> Value {
    let varied = results.experiment.varied;
    json!({
        "by": series.by_values(),
        "status": answer.status,
        "answer": answer.sentence,
        "last_good": answer.boundary.map(|boundary| varied.number(boundary.good)),
        "first_bad": answer.boundary.map(|boundary| varied.number(boundary.bad)),
        "clearly_bad": answer.clearly_bad.map(|value| varied.number(value)),
        "assumes": answer.assumptions,
        "binding_limit": answer.binding_limit,
        "warnings": answer.warnings,
        "trials": Vec::from_iter(series.trials.iter().map(|one| trial(results, one))),
    })
}

fn trial(results: &Results<'_>, trial: &Trial) -> Value {
    let metrics = results.columns.iter().map(|column| {
        let value = match column.value(&trial.metrics) {
            // JSON has no infinity, and null already means that nothing was measured.
            Some(value) if value.is_infinite() => json!("infinite"),
            value => json!(value),
        };
        (column.label.clone(), value)
    });
    json!({
        "value": results.experiment.varied.number(trial.value),
        "phase": trial.phase,
        "seeds": trial.seeds,
        "passed": trial.passed(),
        "metrics": Map::from_iter(metrics),
        "repeat": trial.repeat,
    })
}
