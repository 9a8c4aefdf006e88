//! `groundhog size custody`: measures when relay custody stalls, and for how long, with production limits.
//!
//! A message for a node that is down becomes *mail*, which other nodes, its *carriers*, hold. The node
//! collects its mail in a periodic *drain pass*, and keeps a custody entry for each mail that it has admitted
//! but that its application has not taken. If every carrier loses such mail, the entry stays until it is
//! *spent*, which is when no copy can be valid any more. Once all entries are used, the node *stalls*: it can
//! admit no new mail.
//!
//! Each run loses a given number of mails, and then sends one new message a day. The result is compared with
//! a formula that shares no code with the engine.

use super::ramp::{RampOptions, load_failure};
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
const DRAIN_INTERVAL_US: u64 = 60_000_000;
const DOWNTIME_US: u64 = 60_000_000;

/// The time from the expiry of the last custody entry to the end of a run.
const RUN_TAIL_MS: u64 = 600_000;

/// The allowance for a drain pass to get its delivery admitted.
const DRAIN_ALLOWANCE_MS: u64 = 1_000;

/// How long the application waits before it takes mail, while it takes any.
const TAKE_DELAY_US: u64 = 10_000;

/// The downtime of the crash that follows the loss.
const RESTART_US: u64 = 30_000;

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
    output: RampOptions,
}

/// The result of one run, beside the formula's prediction. Times count from when the first lost mail was
/// signed.
#[derive(Clone, Debug, Default, Serialize)]
struct Point {
    lifetime_ms: u64,
    lost: u32,
    most_in_custody: u64,
    most_in_custody_by_the_formula: u64,
    /// When the stall ended. `None` if there was none, or if it outlasted the run.
    admits_again_after_ms: Option<u64>,
    admits_again_after_ms_by_the_formula: Option<u64>,
    /// Attempts to deliver mail that were refused because custody was full.
    deliveries_refused: u64,
    /// Mails that expired at their carriers.
    mails_expired: u64,
    /// A violated invariant, an early stop, or a mismatch with the formula.
    trouble: Option<Failure>,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let options = &arguments.output;
    let seed = options.seed;
    let measure = |lifetime_s, lost| Ok(Point::run(seed, lost, lifetime_s * 1_000)?);
    // Measure every pair of a lifetime and a loss. The points are sorted by lifetime.
    let (_folder_lock, points) =
        options.run_all("--lifetimes", &arguments.lifetimes, &arguments.lost, measure)?;
    let answer = answer_sentence(&points);
    // Subtract the seven days that all stalls share, so that the chart distinguishes the lifetimes.
    let excess_s = |ms: Option<u64>| ms.unwrap_or(0).saturating_sub(RELAY_INBOX_MAX_MS) / 1_000;
    // The chart has one curve for each lifetime.
    let curve = |points: &[Point]| {
        let coordinates = |point: &Point| {
            let measured_s = excess_s(point.admits_again_after_ms);
            let predicted_s = excess_s(point.admits_again_after_ms_by_the_formula);
            (u64::from(point.lost), measured_s, predicted_s)
        };
        let name = format!("lifetime {} s", count(points[0].lifetime_ms / 1_000));
        (name, points.iter().map(coordinates).collect())
    };
    let sizing = Sizing {
        title: "How much lost mail does relay custody hold?",
        answer: &answer,
        plotted: "Stall duration in seconds beyond 7 days (0: no stall) by number of lost messages",
        curves: points.chunk_by(|point, next| point.lifetime_ms == next.lifetime_ms).map(curve).collect(),
        limit: None,
        head: points[0].cells().map(|(head, _)| head).to_vec(),
        rows: points.iter().map(|point| point.cells().map(|(_, cell)| cell).to_vec()).collect(),
    };
    let note = format!(
        "Lost: messages that were admitted, not taken, and then lost by every carrier. One new message \
         follows each day. Formula: custody has {CUSTODY_MAX_ENTRIES} entries, and each is freed at \
         signing time + lifetime + 7 d + 2 x 3 s. The stall ends at the next drain pass (every {} s). \
         Refused: delivery attempts during the stall, counted at every pass.",
        DRAIN_INTERVAL_US / 1_000_000
    );
    let failures = points.iter().filter_map(|point| point.trouble.clone()).collect();
    let json = serde_json::json!({
        "question": "custody", "answer": answer, "seed": seed, "entries": CUSTODY_MAX_ENTRIES,
        "drain_pass_every_ms": DRAIN_INTERVAL_US / 1_000, "mails_after_the_loss": DAYS, "points": points,
    });
    options.print_and_write(&sizing, &note, &json, failures)
}

/// What the formula predicts for one run.
#[derive(Debug, PartialEq)]
struct Prediction {
    peak_entries: u64,
    /// When the stall ends, if there is one.
    stall_end_ms: Option<u64>,
}

/// Predicts the peak custody use and the end of the stall, which is when the oldest entry is spent.
fn formula(lost: u32, lifetime_ms: u64, tolerance_ms: u64) -> Prediction {
    let lost = u64::from(lost);
    let capacity = CUSTODY_MAX_ENTRIES as u64;
    if lost < capacity {
        // Each day's message gets one more entry, and is then taken.
        return Prediction { peak_entries: lost + 1, stall_end_ms: None };
    }
    // Carriers may hold mail for `RELAY_INBOX_MAX_MS`, which is seven days.
    // The clock tolerance counts once for the transaction's lifetime, and once for the time that it is held.
    let spent_after_ms = lifetime_ms + RELAY_INBOX_MAX_MS + 2 * tolerance_ms;
    Prediction { peak_entries: capacity, stall_end_ms: Some(spent_after_ms) }
}

impl Point {
    fn run(seed: u64, lost: u32, lifetime_ms: u64) -> Result<Self, RunError> {
        let plan = plan(seed, lost, lifetime_ms);
        let outcome = run(&plan, RunOptions::default())?;
        let metric = |id| outcome.figures.get(id).map(|figure| &figure.shape);
        let most_in_custody =
            if let Some(Shape::Limit { used, .. }) = metric("mail-in-custody") { used.most } else { 0 };
        let stall =
            if let Some(Shape::Spans(stalls)) = metric("custody-stalls") { stalls.last() } else { None };
        let tolerance_ms = plan
            .config
            .read::<Config>()
            .expect("a benchmark plan has a streams configuration")
            .clock_tolerance_ms;
        let predicted = formula(lost, lifetime_ms, tolerance_ms);
        // A stall that lasts until the end of the run has no measured end.
        let run_end = outcome.covered;
        let ended_stall = stall.filter(|stall| stall.until < run_end);
        let mut point = Self {
            lifetime_ms,
            lost,
            most_in_custody,
            most_in_custody_by_the_formula: predicted.peak_entries,
            admits_again_after_ms: ended_stall.map(|stall| (stall.until.as_us() - SIGNED_US) / 1_000),
            admits_again_after_ms_by_the_formula: predicted.stall_end_ms,
            deliveries_refused: outcome.counted("refusals", CUSTODY_FULL),
            mails_expired: outcome.counted("mail", "expired"),
            trouble: None,
        };
        let load = format!("{lost} lost, lifetime {} s", lifetime_ms / 1_000);
        let mismatch = (!point.matches_formula()).then(|| "the result differs from the formula".to_owned());
        point.trouble = load_failure(&outcome, "size custody", &load, mismatch);
        Ok(point)
    }

    /// Whether the run matches the formula. A stall ends when the first entry is spent, but that is only
    /// observed at the next drain pass.
    fn matches_formula(&self) -> bool {
        let max_delay_ms = DRAIN_INTERVAL_US / 1_000 + DRAIN_ALLOWANCE_MS;
        let end_matches = match (self.admits_again_after_ms, self.admits_again_after_ms_by_the_formula) {
            (Some(measured), Some(predicted)) => predicted < measured && measured <= predicted + max_delay_ms,
            (measured, predicted) => measured == predicted,
        };
        end_matches && self.most_in_custody == self.most_in_custody_by_the_formula
    }

    /// The table row, with the column heading of each cell.
    fn cells(&self) -> [(&'static str, String); 8] {
        let stall_end = |ms: Option<u64>| ms.map_or("no stall".to_owned(), format_duration);
        [
            ("lifetime (s)", count(self.lifetime_ms / 1_000)),
            ("lost", count(self.lost.into())),
            ("peak in custody", count(self.most_in_custody)),
            ("by the formula", count(self.most_in_custody_by_the_formula)),
            ("admits again after", stall_end(self.admits_again_after_ms)),
            ("by the formula", stall_end(self.admits_again_after_ms_by_the_formula)),
            ("refused", count(self.deliveries_refused)),
            ("expired", count(self.mails_expired)),
        ]
    }
}

/// Formats a duration, such as `7 d 00:10:06`.
fn format_duration(ms: u64) -> String {
    let seconds = ms / 1_000;
    let minutes = seconds / 60;
    let hours = minutes / 60;
    let days = hours / 24;
    format!("{days} d {:02}:{:02}:{:02}", hours % 24, minutes % 60, seconds % 60)
}

/// Summarises from which loss custody stalls, and for how long.
fn answer_sentence(points: &[Point]) -> String {
    let (stalled, unstalled): (Vec<&Point>, Vec<&Point>) =
        points.iter().partition(|point| point.deliveries_refused > 0);
    let most_without_stall = unstalled.iter().map(|point| point.lost).max();
    let Some(fewest_with_stall) = stalled.iter().map(|point| point.lost).min() else {
        let held = count(most_without_stall.unwrap_or(0).into());
        return format!(
            "Relay custody of {CUSTODY_MAX_ENTRIES} entries holds {held} lost messages and never stalls."
        );
    };
    let threshold = count(fewest_with_stall.into());
    let holds = match most_without_stall {
        Some(held) if held < fewest_with_stall => {
            format!("holds {} lost messages and stalls with {threshold}", count(held.into()))
        }
        _ => format!("stalls with {threshold} lost messages"),
    };
    let stall_ends_ms = || stalled.iter().filter_map(|point| point.admits_again_after_ms);
    let lasts = match (stall_ends_ms().min(), stall_ends_ms().max()) {
        (Some(min), Some(max)) if min == max => format!("for {}", format_duration(min)),
        (Some(min), Some(max)) => format!("for {} to {}", format_duration(min), format_duration(max)),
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
    // Start from a benchmark's plan. Its load is removed below.
    let messages_per_stream = 1;
    let mut plan =
        benchmark_plans::admissions(benchmark_plans::FEWEST_NODES, messages_per_stream, Crypto::KeyedHash);
    "size custody".clone_into(&mut plan.scenario);
    plan.seed = seed;
    plan.schedule_seed = seed;
    plan.config.change(|config: &mut Config| {
        config.transaction_lifetime_ms = lifetime_ms;
        // No delegation may expire during the run.
        config.delegation_lifetime_ms = 30 * DAY_US / 1_000;
        config.mail = Some(MailPlan {
            lifetime_ms: RELAY_INBOX_MAX_MS,
            carrier_bytes: 1 << 30,
            drain_every_us: DRAIN_INTERVAL_US,
            take_after_us: TAKE_DELAY_US,
        });
    });
    // Faults end after seven days. The run continues until the first custody entry must be spent.
    plan.quiesce_us = DAYS * DAY_US;
    plan.end_us = plan.quiesce_us + (lifetime_ms + RUN_TAIL_MS) * 1_000;
    plan.actions.clear();
    plan.faults.clear();
    add_lost_mail(&mut plan, lost);
    add_daily_mail(&mut plan);
    plan
}

/// Makes the node admit `lost` mails that its application never takes. Every carrier then loses them, and the
/// node's process crashes.
fn add_lost_mail(plan: &mut Plan, lost: u32) {
    // The node is down while the messages are sent, so that they become mail. It then has two and a half
    // drain intervals to admit them.
    let crash_us = BEGIN_US + DOWNTIME_US + 5 * DRAIN_INTERVAL_US / 2;
    add_crash(plan, BEGIN_US, DOWNTIME_US);
    add_crash(plan, crash_us, RESTART_US);

    // The application takes no mail until that second crash, and the carriers lose it 1 ms before.
    let stop_taking = MailAct::Taking { after_us: None };
    let resume_taking = MailAct::Taking { after_us: Some(TAKE_DELAY_US) };
    add_action(plan, BEGIN_US, NODE, Act::Mail(stop_taking));
    add_action(plan, crash_us - 1_000, NODE, Act::Mail(MailAct::Lose {}));
    add_action(plan, crash_us + 1_000, NODE, Act::Mail(resume_taking));

    // The origins share the messages evenly, and the first ones take the remainder. They send them within
    // half of the downtime.
    let origins = ORIGINS.len() as u32;
    for (origin, index) in ORIGINS.into_iter().zip(0..) {
        let count = lost / origins + u32::from(index < lost % origins);
        if count > 0 {
            let every_us = DOWNTIME_US / 2 / u64::from(count);
            let burst = Burst { count, every_us, ..Burst::one(NODE, Class::Application) };
            add_action(plan, SIGNED_US, origin, Act::Send(burst));
        }
    }
}

/// Each day, sends one message while the node is down, so that it becomes mail.
fn add_daily_mail(plan: &mut Plan) {
    // On the first day, this is after the loss.
    let time_of_day_us = DOWNTIME_US + 6 * DRAIN_INTERVAL_US;
    for (day, origin) in (0..DAYS).zip(ORIGINS.into_iter().cycle()) {
        let crash_us = day * DAY_US + time_of_day_us;
        add_crash(plan, crash_us, DOWNTIME_US);
        let message = Burst { count: 1, every_us: 0, ..Burst::one(NODE, Class::Application) };
        add_action(plan, crash_us + DOWNTIME_US / 4, origin, Act::Send(message));
    }
}

fn add_action(plan: &mut Plan, at_us: u64, node: NodeId, act: Act) {
    let id = ActionId(plan.actions.len() as u32);
    plan.actions.push(Action { id, at_us, node, act: act.into() });
}

/// Crashes the process of the measured node.
fn add_crash(plan: &mut Plan, at_us: u64, down_us: u64) {
    let id = FaultId(plan.faults.len() as u32);
    let kind = FaultKind::Crash { node: NODE, death: Death::Process, down_us, survivors: None };
    plan.faults.push(Fault { id, at: When::Time { us: at_us }, until_us: None, kind });
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run with `lost` mails that stalled until `after_ms`, or did not stall.
    fn point(lost: u32, after_ms: Option<u64>) -> Point {
        let lifetime_ms = 60_000;
        let deliveries_refused = if after_ms.is_some() { 7 } else { 0 };
        Point { lifetime_ms, lost, admits_again_after_ms: after_ms, deliveries_refused, ..Point::default() }
    }

    #[test]
    fn the_answer_describes_only_the_simulated_loads() {
        let none = answer_sentence(&[point(3, None), point(9, None)]);
        assert_eq!(none, "Relay custody of 64 entries holds 9 lost messages and never stalls.");
        // 90,061 s are 1 day, 1 hour, 1 minute and 1 second.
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
        const LIFETIME_MS: u64 = 600_000;
        const TOLERANCE_MS: u64 = 3_000;
        const WEEK_MS: u64 = 604_800_000;
        let no_stall = |peak_entries| Prediction { peak_entries, stall_end_ms: None };
        // The peak is the 63 lost mails and the day's new one.
        assert_eq!(formula(63, LIFETIME_MS, TOLERANCE_MS), no_stall(64));
        let stall =
            Prediction { peak_entries: 64, stall_end_ms: Some(WEEK_MS + LIFETIME_MS + 2 * TOLERANCE_MS) };
        for lost in [64, 65, 200] {
            assert_eq!(formula(lost, LIFETIME_MS, TOLERANCE_MS), stall);
        }
        assert_eq!(formula(0, 1, TOLERANCE_MS), no_stall(1));
    }

    #[test]
    fn a_point_agrees_only_within_the_tolerance_of_the_formula() {
        // The formula predicts 1 s. The stall must end after that, by at most 61 s: one drain interval and
        // the allowance for the pass.
        let measured =
            |after_ms| Point { admits_again_after_ms_by_the_formula: Some(1_000), ..point(64, after_ms) };
        for (after_ms, agrees) in [
            (Some(1_000), false),
            (Some(1_001), true),
            (Some(62_000), true),
            (Some(62_001), false),
            (None, false),
        ] {
            assert_eq!(measured(after_ms).matches_formula(), agrees, "{after_ms:?}");
        }
        // The predicted peak of these points is 0, so any other peak is a mismatch.
        assert!(!Point { most_in_custody: 63, ..measured(Some(1_001)) }.matches_formula());
        // `point` predicts no stall, so only a run without one matches.
        assert!(!point(64, Some(9)).matches_formula() && point(64, None).matches_formula());
    }

    #[test]
    fn generated_plans_are_valid() {
        for (lost, lifetime_ms) in [(0, 1), (1, 60_000), (200, 6_000_000)] {
            plan(0, lost, lifetime_ms).check().expect("a plan");
        }
    }
}
