//! Every output tells the same story about the messages of a run, and it is the one in `messages.csv`.

use crate::common::folder::Folder;
use crate::common::{groundhog_in, single_spaced, stdout};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

const PERIODS: [(&str, &str); 3] = [
    ("after-traffic", "after the traffic"),
    ("warm-up", "in the warm-up"),
    ("measured", "in the measured time"),
];

/// The reasons of the limits that the scenarios lower. All of these fill up.
const LIMITS: [(&str, &str); 3] = [
    ("quota-table-capacity-exhausted", "config.quota_records"),
    ("message-rate-exhausted", "config.quota_message"),
    ("stream-capacity-exceeded", "config.stream_capacity"),
];

struct Message {
    period: &'static str,
    outcome: String,
    reason: String,
    latency_us: Option<u64>,
}

struct Case {
    text: String,
    quota_records: u64,
}

fn draw(seed: u64) -> Case {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let warmup_ms = *[0, 500, 1_500].choose(&mut rng).unwrap();
    let quota_records = rng.random_range(5..14);
    let [send_ms, fault_ms] = [(); 2].map(|()| rng.random_range(100..4_500));
    let fault = [
        "do = 'partition', from = 3, to = 4, lasts_us = '900ms'",
        "do = 'process-crash', node = 'receiver', down_us = '300ms'",
        "do = 'clock-step', node = 'receiver', by_ms = -60_000",
        "do = 'slow-disk', node = 'receiver', lasts_us = '1s', factor = 50",
    ];
    let text = format!(
        "format = 1\nname = 'drawn'\nnodes = 6\ncrypto = 'keyed-hash'\n\
         traffic = {{ rate_per_s = {}, senders = 10, warmup_ms = {warmup_ms}, duration_ms = 2000 }}\n\
         load = {{ bursts = 0, after_quiesce_bursts = 0 }}\nlinks = {{ hubs = 1, spokes = 1, chords = 0 }}\n\
         config = {{ quota_records = {quota_records}, quota_message_burst = {}, stream_capacity = {} }}\n\
         script = [{{ at_us = '{send_ms}ms', do = 'send', node = 3, to = 4, class = 'control', count = 60, every_us = '20ms' }},\n\
         {{ at_us = '{fault_ms}ms', {} }}]\n",
        rng.random_range(60..200),
        rng.random_range(4..40),
        rng.random_range(6..20),
        fault.choose(&mut rng).unwrap(),
    );
    Case { text, quota_records }
}

/// The plan has the measured time, which may have been lengthened for the script.
fn read_messages(folder: &Folder, out: &str) -> Vec<Message> {
    let plan: Value = folder.read(&format!("{out}/plan.json")).parse().unwrap();
    let steady =
        plan["actions"].as_array().unwrap().iter().find(|action| action["options"].is_object()).unwrap();
    let [start_us, warmup_us, duration_us] =
        [&steady["at_us"], &steady["options"]["warmup_us"], &steady["options"]["duration_us"]]
            .map(|us| us.as_u64().unwrap());
    let csv = folder.read(&format!("{out}/messages.csv"));
    let message = |line: &str| {
        let cells = Vec::from_iter(line.split(','));
        let period = match cells[4].parse::<u64>().unwrap().checked_sub(start_us + warmup_us) {
            None => "warm-up",
            Some(since_us) if since_us < duration_us => "measured",
            Some(_) => "after-traffic",
        };
        Message {
            period,
            outcome: cells[5].to_owned(),
            reason: cells[6].to_owned(),
            latency_us: cells[8].parse().ok(),
        }
    };
    csv.lines().skip(1).map(message).collect()
}

fn count(messages: &[Message], is_counted: impl Fn(&Message) -> bool) -> usize {
    messages.iter().filter(|message| is_counted(message)).count()
}

fn undelivered(messages: &[Message]) -> usize {
    count(messages, |message| message.latency_us.is_none())
}

/// Without the commas of large numbers.
fn plain(text: &str) -> String {
    single_spaced(&text.replace(',', ""))
}

fn check_account(messages: &[Message], summary: &Value) {
    let mut expected: BTreeMap<_, u64> = BTreeMap::new();
    for message in messages.iter().filter(|message| message.latency_us.is_none()) {
        *expected.entry([message.period, &message.outcome, &message.reason]).or_default() += 1;
    }
    let mut reported = BTreeMap::new();
    for row in summary["account"]["undelivered"].as_array().unwrap() {
        let key = ["period", "outcome", "reason"].map(|field| row[field].as_str().unwrap());
        *reported.entry(key).or_default() += row["messages"].as_u64().unwrap();
    }
    assert_eq!(reported, expected);
}

/// Checks the three requirements of the run, in the JSON, in the HTML report and in JUnit.
fn check_requirements(messages: &[Message], summary: &Value, html: &str, junit: &str) {
    let results = summary["requirements"].as_array().unwrap();
    let observed = |index: usize| plain(results[index]["observed"].as_str().unwrap());
    let lost = undelivered(messages);
    assert!(observed(0).starts_with(&format!("{lost} ({} messages)", messages.len())), "{}", observed(0));
    assert_eq!(results[0]["result"] == "missed", lost > 0);

    let share = |period: &str| {
        let offered = count(messages, |message| message.period == period);
        let lost = count(messages, |message| message.period == period && message.latency_us.is_none());
        (100.0 * lost as f64 / offered.max(1) as f64, offered)
    };
    let (worst, phrase) =
        PERIODS.into_iter().max_by(|left, right| share(left.0).0.total_cmp(&share(right.0).0)).unwrap();
    let (percent, offered) = share(worst);
    let shown: f64 = observed(1).split('%').next().unwrap().parse().unwrap();
    assert!((shown - percent).abs() <= percent / 100.0, "{} for {percent}", observed(1));
    assert!(offered == messages.len() || observed(1).contains(&format!("({offered} messages {phrase}")));

    let period = if percent > 50.0 && share("measured").0 <= 50.0 { worst } else { "measured" };
    let measured = messages.iter().filter(|message| message.period == period);
    let mut latencies_us = Vec::from_iter(measured.map(|message| message.latency_us.unwrap_or(u64::MAX)));
    latencies_us.sort_unstable();
    assert!(observed(2).contains(&format!("({} messages", latencies_us.len())), "{}", observed(2));
    match latencies_us[latencies_us.len().div_ceil(2) - 1] {
        u64::MAX => assert!(observed(2).starts_with("infinite"), "{}", observed(2)),
        median_us => {
            let shown_ms: f64 = observed(2).split(" ms").next().unwrap().parse().unwrap();
            assert!(
                (shown_ms * 1e3 / median_us as f64 - 1.0).abs() < 0.01,
                "{} for {median_us}",
                observed(2)
            );
        }
    }
    for result in results {
        assert!(html.contains(result["observed"].as_str().unwrap()));
        let name = result["requirement"].as_str().unwrap().replace('<', "&lt;");
        let is_listed_as_met = junit.contains(&format!("groundhog.requirement\" name=\"{name} in drawn"));
        assert_eq!(is_listed_as_met, result["result"] == "met");
        assert!(junit.contains(&format!("name=\"{name}")), "{junit}");
    }
}

/// The limit that has cost the most messages, and their number, unless two cost equally many.
fn binding_limit(messages: &[Message]) -> Option<(&'static str, usize)> {
    let mut costs = LIMITS.map(|(reason, key)| (key, count(messages, |message| message.reason == reason)));
    costs.sort_by_key(|(_, cost)| *cost);
    let [.., second, first] = costs;
    (first.1 > second.1).then_some(first)
}

fn output_of(folder: &Path, line: &str) -> String {
    stdout(&groundhog_in(folder, &Vec::from_iter(line.split(' '))))
}

#[test]
#[ignore = "slow"]
fn every_output_equals_what_follows_from_the_messages() {
    let mut limits_named = 0;
    for seed in 0..12 {
        let Case { text, quota_records } = draw(seed);
        println!("{text}");
        let folder = Folder::with("drawn.toml", &text);
        let requirements = "--require undelivered==0 --require undelivered<=100% --require p50<1h";
        let terminal = plain(&output_of(folder.path(), &format!("run drawn.toml --out a {requirements}")));
        let messages = read_messages(&folder, "a");
        let lost = undelivered(&messages);
        let summary: Value = folder.read("a/summary.json").parse().unwrap();
        let html = folder.read("a/report.html");
        check_account(&messages, &summary);
        check_requirements(&messages, &summary, &html, &folder.read("a/junit.xml"));
        assert!(terminal.contains(&format!("{} sent {} delivered", messages.len(), messages.len() - lost)));
        assert!(plain(&html).contains(&format!("{} of {} messages", messages.len() - lost, messages.len())));

        let search = format!(
            "size drawn.toml --vary config.quota_records={},{quota_records} --seeds 1 --json \
             --require undelivered{{at=..1h}}==0 --show undelivered",
            quota_records - 1
        );
        let sized: Value = output_of(folder.path(), &search).parse().unwrap();
        let trials = sized["searches"][0]["trials"].as_array().unwrap();
        let trial =
            trials.iter().find(|trial| trial["value"].as_f64() == Some(quota_records as f64)).unwrap();
        assert_eq!(trial["metrics"]["undelivered"].as_f64(), Some(lost as f64));
        if let Some((key, cost)) = binding_limit(&messages) {
            let (_, line) = terminal.split_once("at a limit ").unwrap();
            let (names, rest) = line.split_once(" cost ").unwrap();
            assert!(names.contains(key) && rest.starts_with(&format!("{cost} message")), "{terminal}");
            assert!(html.contains(names), "{names}");
            if let Some((_, other)) = sized["answer"].as_str().unwrap().split_once("another limit binds, ") {
                assert!(other.starts_with(names), "{other}");
            }
            limits_named += 1;
        }

        output_of(folder.path(), "run drawn.toml --out b --set config.quota_records=2");
        let more_lost = undelivered(&read_messages(&folder, "b")) - lost;
        let comparison = plain(&output_of(folder.path(), "compare a b"));
        assert!(comparison.contains(&format!("% {more_lost} fewer")), "{comparison}");
    }
    assert!(limits_named >= 6, "{limits_named}");
}
