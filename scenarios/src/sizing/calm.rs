//! The settings that make a scenario with flows calm: without faults, and with each random speed at its worst.

use crate::input::scenario_file::Setting;
use crate::input::steady_state::{Lengths, has_script};
use crate::sizing::experiment::key_of;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::series::{Series, is_fault_key};
use groundhog_core::plan::traffic::Flow;
use groundhog_sim::plan::{Draw, Scenario};

/// The ends of the names of keys for which a lower value is worse, and of those for which a higher one is.
const CAPACITIES: [&str; 2] = ["bandwidth_bytes_per_s", ".cores"];
const TIMES: [&str; 2] = ["_us", "_ns"];

#[derive(Clone)]
pub(super) struct Calm {
    settings: Vec<Setting>,
    /// The keys that would keep messages from being evenly spaced.
    arrival_keys: Vec<&'static str>,
    pub omits_faults: bool,
}

fn setting(key: &str, value: impl ToString) -> Setting {
    Setting { key: key.to_owned(), value: value.to_string() }
}

impl Calm {
    /// `None` unless flows are the whole load of the scenario, and one seed can stand for the worst of all.
    pub fn of(scenario: &Scenario) -> Option<Self> {
        let series = Series::all(scenario);
        let has_bursts = series.iter().any(|series| series.key().path.starts_with("load."));
        if scenario.flows.is_empty() || has_bursts || scenario.script.has_sends() {
            return None;
        }
        let mut settings = Vec::from_iter(series.iter().map(|series| setting(series.key().path, 0)));
        settings.extend(has_script(scenario).then(|| setting("script", "[]")));
        let omits_faults = !settings.is_empty();
        for (path, draw) in &scenario.draws {
            let is_of_no_account =
                is_fault_key(path) || path.contains("clocks.") || path.ends_with("jitter_us");
            if !matches!(draw, Draw::Fixed(_)) && !is_of_no_account {
                settings.push(setting(path, key_of(scenario, path)?.format(worst_value(path, draw)?)));
            }
        }
        let of_flows = (0..scenario.flows.len()).map(|index| Flow::key(index, &TRAFFIC.arrivals).path);
        let of_flows = of_flows.filter(|path| scenario.draws.contains_key(path));
        Some(Self { settings, arrival_keys: of_flows.chain([TRAFFIC.arrivals.path]).collect(), omits_faults })
    }

    pub fn settings(&self, lengths: Lengths, is_even: bool) -> Vec<Setting> {
        let mut settings = self.settings.clone();
        settings.extend(self.arrival_keys.iter().filter(|_| is_even).map(|key| setting(key, "constant")));
        settings.push(setting(TRAFFIC.warmup_ms.path, lengths.warmup_ms));
        settings.push(setting(TRAFFIC.duration_ms.path, lengths.duration_ms));
        settings
    }
}

/// `None` if the key is no speed, or 0 may stand for no limit.
fn worst_value(path: &str, draw: &Draw) -> Option<i64> {
    let (lowest, highest) = draw.bounds();
    let ends_in = |ends: [&str; 2]| ends.iter().any(|end| path.ends_with(end));
    if ends_in(CAPACITIES) {
        Some(lowest).filter(|lowest| *lowest > 0)
    } else {
        ends_in(TIMES).then_some(highest)
    }
}
