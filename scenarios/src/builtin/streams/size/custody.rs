//! `groundhog size custody`: measures when relay custody stalls, and for how long, with production limits.
//!
//! Mail is admitted, never taken, and lost by every carrier. One new message then arrives each day. The formula shares
//! no code with the engine.

use super::ramp::{Output, load_failure};
use crate::support::Result;
use groundhog_engine::streams::RELAY_INBOX_MAX_MS;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::record::CUSTODY_MAX_ENTRIES;
use groundhog_reports::{Exit, Failure, Sizing, count};
use groundhog_sim::figures::Shape;
use groundhog_sim::plan::{Action, Crypto, Death, Fault, FaultKind, Plan, When};
use groundhog_sim::run::{RunError, RunOptions, run};
use groundhog_sim::streams::invariants::stall_ends::CUSTODY_FULL;
use groundhog_sim::streams::{Act, Burst, Config, MailAct, MailPlan, benchmark_plans};
use groundhog_sim::units::{ActionId, FaultId, NodeId};
use serde::Serialize;

/// The node whose custody is measured, and the nodes that take turns to send it mail.
const NODE: NodeId = NodeId(0);
const ORIGINS: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];

/// When the node first goes down, and when the mail that will be lost is signed.
const BEGIN_US: u64 = 1_000_000;
const SIGNED_US: u64 = 2_000_000;

/// The time between two drain passes, and how long the node is down while mail is sent to it.
const DRAIN_US: u64 = 60_000_000;
const AWAY_US: u64 = 60_000_000;

/// The time from the expiry of the last custody entry to the end of a run.
const AFTER_MS: u64 = 600_000;

/// The allowance for a drain pass to get its delivery admitted.
const PASS_MS: u64 = 1_000;

/// The number of days after the loss. One new message is sent on each.
const DAYS: u64 = 7;
const DAY_US: u64 = 86_400_000_000;

/// Measure how much lost mail stalls relay custody, and for how long.
#[derive(clap::Args)]
pub struct Arguments {
    /// Numbers of messages that every carrier loses before the application takes them.
    #[arg(long, value_name = "N,N", value_delimiter = ',', default_values_t = [16, 32, 48, 63, 64, 65, 96],
        value_parser = clap::value_parser!(u32).range(1..=1_000))]
    lost: Vec<u32>,
    /// Transaction lifetimes to test, in seconds; at most four.
    #[arg(long, value_name = "S,S", value_delimiter = ',', default_values_t = [60, 600, 6_000],
        value_parser = clap::value_parser!(u64).range(1..=6_000))]
    lifetimes: Vec<u64>,
    #[command(flatten)]
    output: Output,
}

/// One run in the series of rising loads. Instants are milliseconds after the first lost mail was signed.
#[derive(Clone, Debug, Default, Serialize)]
struct Point {
    lifetime_ms: u64,
    lost: u32,
    most_in_custody: u64,
    most_in_custody_by_the_formula: u64,
    admits_again_after_ms: Option<u64>,
    admits_again_after_ms_by_the_formula: Option<u64>,
    deliveries_refused: u64,
    mails_expired: u64,
    trouble: Option<Failure>,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let (output, seed) = (&arguments.output, arguments.output.seed);
    let run = |lifetime, lost| Ok(Point::run(seed, lost, lifetime * 1_000)?);
    let (_folder, points) = output.ramp("--lifetimes", &arguments.lifetimes, &arguments.lost, run)?;
    let answer = answer_sentence(&points);
    // Subtract the seven days that all stalls share, so that the chart distinguishes the lifetimes.
    let beyond = |ms: Option<u64>| ms.unwrap_or(0).saturating_sub(RELAY_INBOX_MAX_MS) / 1_000;
    let curve = |points: &[Point]| {
        let point = |point: &Point| {
            let (seen, formula) = (point.admits_again_after_ms, point.admits_again_after_ms_by_the_formula);
            (u64::from(point.lost), beyond(seen), beyond(formula))
        };
        let name = format!("lifetime {} s", count(points[0].lifetime_ms / 1_000));
        (name, points.iter().map(point).collect())
    };
    let sizing = Sizing {
        title: "How much lost mail does relay custody hold?",
        answer: &answer,
        plotted: "Stall duration in seconds beyond 7 days (0: no stall) by number of lost messages",
        curves: points.chunk_by(|one, next| one.lifetime_ms == next.lifetime_ms).map(curve).collect(),
        limit: None,
        head: points[0].cells().map(|(head, _)| head).to_vec(),
        rows: points.iter().map(|point| point.cells().map(|(_, cell)| cell).to_vec()).collect(),
    };
    let note = format!(
        "Lost: messages that were admitted, not taken, and then lost by every carrier. One new message \
         follows each day. Formula: custody has {CUSTODY_MAX_ENTRIES} entries, and each is freed at \
         signing time + lifetime + 7 d + 2 x 3 s. The stall ends at the next drain pass (every {} s). \
         Refused: delivery attempts during the stall, counted at every pass.",
        DRAIN_US / 1_000_000
    );
    let failures = points.iter().filter_map(|point| point.trouble.clone()).collect();
    let json = serde_json::json!({
        "question": "custody", "answer": answer, "seed": seed, "entries": CUSTODY_MAX_ENTRIES,
        "drain_pass_every_ms": DRAIN_US / 1_000, "mails_after_the_loss": DAYS, "points": points,
    });
    output.print_and_write(&sizing, &note, &json, failures)
}

/// Predicts the peak custody use and the end of the stall, which is when the oldest entry is spent.
fn formula(lost: u32, lifetime_ms: u64, tolerance_ms: u64) -> (u64, Option<u64>) {
    let (lost, most) = (u64::from(lost), CUSTODY_MAX_ENTRIES as u64);
    let stalls_ms = lifetime_ms + RELAY_INBOX_MAX_MS + 2 * tolerance_ms;
    // Unless lost mail fills custody, each day's message gets an entry and is taken.
    if lost < most { (lost + 1, None) } else { (most, Some(stalls_ms)) }
}

impl Point {
    fn run(seed: u64, lost: u32, lifetime_ms: u64) -> Result<Self, RunError> {
        let plan = plan(seed, lost, lifetime_ms);
        let outcome = run(&plan, RunOptions::default())?;
        let shape = |id| outcome.figures.get(id).map(|figure| &figure.shape);
        let most_in_custody =
            if let Some(Shape::Limit { used, .. }) = shape("mail-in-custody") { used.most } else { 0 };
        let stall =
            if let Some(Shape::Spans(stalls)) = shape("custody-stalls") { stalls.last() } else { None };
        let tolerance_ms = plan
            .config
            .read::<Config>()
            .expect("a benchmark plan has a streams configuration")
            .clock_tolerance_ms;
        let (held, stalls_ms) = formula(lost, lifetime_ms, tolerance_ms);
        // A stall that lasts until the end of the run has no measured end.
        let over = stall.filter(|stall| stall.until < outcome.covered);
        let mut point = Self {
            lifetime_ms,
            lost,
            most_in_custody,
            most_in_custody_by_the_formula: held,
            admits_again_after_ms: over.map(|stall| (stall.until.as_us() - SIGNED_US) / 1_000),
            admits_again_after_ms_by_the_formula: stalls_ms,
            deliveries_refused: outcome.counted("refusals", CUSTODY_FULL),
            mails_expired: outcome.counted("mail", "expired"),
            trouble: None,
        };
        let load = format!("{lost} lost, lifetime {} s", lifetime_ms / 1_000);
        let differs = (!point.agrees()).then(|| "the result differs from the formula".to_owned());
        point.trouble = load_failure(&outcome, "size custody", &load, differs);
        Ok(point)
    }

    /// Whether the run matches the formula. A stall ends when the first entry is spent, but that is only
    /// observed at the next drain pass.
    fn agrees(&self) -> bool {
        let late = DRAIN_US / 1_000 + PASS_MS;
        let ends = match (self.admits_again_after_ms, self.admits_again_after_ms_by_the_formula) {
            (Some(seen), Some(least)) => least < seen && seen <= least + late,
            (seen, least) => seen == least,
        };
        ends && self.most_in_custody == self.most_in_custody_by_the_formula
    }

    /// The table row, with the column heading of each cell.
    fn cells(&self) -> [(&'static str, String); 8] {
        let span = |ms: Option<u64>| ms.map_or("no stall".to_owned(), span);
        [
            ("lifetime (s)", count(self.lifetime_ms / 1_000)),
            ("lost", count(self.lost.into())),
            ("peak in custody", count(self.most_in_custody)),
            ("by the formula", count(self.most_in_custody_by_the_formula)),
            ("admits again after", span(self.admits_again_after_ms)),
            ("by the formula", span(self.admits_again_after_ms_by_the_formula)),
            ("refused", count(self.deliveries_refused)),
            ("expired", count(self.mails_expired)),
        ]
    }
}

/// Formats a duration, such as `7 d 00:10:06`.
fn span(ms: u64) -> String {
    let seconds = ms / 1_000;
    let (days, rest) = (seconds / 86_400, seconds % 86_400);
    format!("{days} d {:02}:{:02}:{:02}", rest / 3_600, rest / 60 % 60, rest % 60)
}

fn answer_sentence(points: &[Point]) -> String {
    let (stalled, held): (Vec<&Point>, Vec<&Point>) =
        points.iter().partition(|point| point.deliveries_refused > 0);
    let held = held.iter().map(|point| point.lost).max();
    let Some(fewest) = stalled.iter().map(|point| point.lost).min() else {
        let held = count(held.unwrap_or(0).into());
        return format!(
            "Relay custody of {CUSTODY_MAX_ENTRIES} entries holds {held} lost messages and never stalls."
        );
    };
    let holds = match (held, count(fewest.into())) {
        (Some(held), with) if held < fewest => {
            format!("holds {} lost messages and stalls with {with}", count(held.into()))
        }
        (_, with) => format!("stalls with {with} lost messages"),
    };
    let ends = || stalled.iter().filter_map(|point| point.admits_again_after_ms);
    let lasts = match (ends().min(), ends().max()) {
        (Some(least), Some(most)) if least == most => format!("for {}", span(least)),
        (Some(least), Some(most)) => format!("for {} to {}", span(least), span(most)),
        _ => "to the end of the run".to_owned(),
    };
    let expired = stalled.iter().map(|point| point.mails_expired).max().unwrap_or(0);
    format!(
        "Relay custody of {CUSTODY_MAX_ENTRIES} entries {holds}: it admits no new mail {lasts} after the \
         first lost message was signed. Up to {expired} of the {DAYS} messages sent during the stall \
         expired at the carriers."
    )
}

/// The plan for one load. It has no other traffic or faults, and all clocks are accurate.
fn plan(seed: u64, lost: u32, lifetime_ms: u64) -> Plan {
    let mut plan = benchmark_plans::admissions(benchmark_plans::FEWEST_NODES, 1, Crypto::KeyedHash);
    "size custody".clone_into(&mut plan.scenario);
    (plan.seed, plan.schedule_seed) = (seed, seed);
    plan.config.change(|config: &mut Config| {
        config.transaction_lifetime_ms = lifetime_ms;
        config.delegation_lifetime_ms = 30 * DAY_US / 1_000;
        config.mail = Some(MailPlan {
            lifetime_ms: RELAY_INBOX_MAX_MS,
            carrier_bytes: 1 << 30,
            drain_every_us: DRAIN_US,
            take_after_us: 10_000,
        });
    });
    plan.quiesce_us = DAYS * DAY_US;
    plan.end_us = plan.quiesce_us + (lifetime_ms + AFTER_MS) * 1_000;
    let one = Burst::one(NODE, Class::Application);
    let send = |count, every_us| Act::Send(Burst { count, every_us, ..one }).into();
    let taking = |after_us| Act::Mail(MailAct::Taking { after_us }).into();
    // The node admits mail that the application never takes. Every carrier loses it, and then the node's
    // process crashes.
    let (crash_us, origins) = (BEGIN_US + AWAY_US + 5 * DRAIN_US / 2, ORIGINS.len() as u32);
    let mut away = vec![(BEGIN_US, AWAY_US), (crash_us, 30_000)];
    let mut acts = vec![
        (BEGIN_US, NODE, taking(None)),
        (crash_us - 1_000, NODE, Act::Mail(MailAct::Lose {}).into()),
        (crash_us + 1_000, NODE, taking(Some(10_000))),
    ];
    for (origin, index) in ORIGINS.into_iter().zip(0..) {
        let count = lost / origins + u32::from(index < lost % origins);
        if count > 0 {
            acts.push((SIGNED_US, origin, send(count, AWAY_US / 2 / u64::from(count))));
        }
    }
    // Each day, one message is sent while the node is down.
    for (day, origin) in (0..DAYS).zip(ORIGINS.into_iter().cycle()) {
        let at_us = day * DAY_US + AWAY_US + 6 * DRAIN_US;
        away.push((at_us, AWAY_US));
        acts.push((at_us + AWAY_US / 4, origin, send(1, 0)));
    }
    let act = |((at_us, node, act), id)| Action { id: ActionId(id), at_us, node, act };
    plan.actions = acts.into_iter().zip(0..).map(act).collect();
    let crash = |((us, down_us), id)| {
        let kind = FaultKind::Crash { node: NODE, death: Death::Process, down_us, survivors: None };
        Fault { id: FaultId(id), at: When::Time { us }, until_us: None, kind }
    };
    plan.faults = away.into_iter().zip(0..).map(crash).collect();
    plan
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(lost: u32, after_ms: Option<u64>) -> Point {
        let (lifetime_ms, deliveries_refused) = (60_000, after_ms.map_or(0, |_| 7));
        Point { lifetime_ms, lost, admits_again_after_ms: after_ms, deliveries_refused, ..Point::default() }
    }

    #[test]
    fn the_answer_describes_only_the_simulated_loads() {
        let none = answer_sentence(&[point(3, None), point(9, None)]);
        assert_eq!(none, "Relay custody of 64 entries holds 9 lost messages and never stalls.");
        let both = answer_sentence(&[point(63, None), point(64, Some(90_061_000)), point(65, Some(2_000))]);
        for expected in
            ["holds 63 lost messages and stalls with 64", "for 0 d 00:00:02 to 1 d 01:01:01 after"]
        {
            assert!(both.contains(expected), "{both}");
        }
        assert!(answer_sentence(&[point(70, Some(1))]).contains("stalls with 70 lost messages:"));
    }

    #[test]
    fn custody_stalls_from_64_lost_messages_until_the_first_is_spent() {
        assert_eq!(formula(63, 600_000, 3_000), (64, None));
        for lost in [64, 65, 200] {
            assert_eq!(formula(lost, 600_000, 3_000), (64, Some(604_800_000 + 600_000 + 6_000)));
        }
        assert_eq!(formula(0, 1, 3_000), (1, None));
    }

    #[test]
    fn a_point_agrees_only_within_the_tolerance_of_the_formula() {
        let seen =
            |after_ms| Point { admits_again_after_ms_by_the_formula: Some(1_000), ..point(64, after_ms) };
        for (after_ms, agrees) in [
            (Some(1_000), false),
            (Some(1_001), true),
            (Some(62_000), true),
            (Some(62_001), false),
            (None, false),
        ] {
            assert_eq!(seen(after_ms).agrees(), agrees, "{after_ms:?}");
        }
        assert!(!Point { most_in_custody: 63, ..seen(Some(1_001)) }.agrees());
        assert!(!point(64, Some(9)).agrees() && point(64, None).agrees());
    }

    #[test]
    fn generated_plans_are_valid() {
        for (lost, lifetime_ms) in [(0, 1), (1, 60_000), (200, 6_000_000)] {
            plan(0, lost, lifetime_ms).check().expect("a plan");
        }
    }
}
