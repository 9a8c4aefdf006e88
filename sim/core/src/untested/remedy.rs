//! Writes the remedies in the `not tested` line of a summary, which tell the user how to enable a [`Topic`]
//! that no run tried.
//!
//! A remedy uses the interface that the user has, such as `--set` flags or `SimTest` calls. It also depends
//! on whether the program is external or written in Rust.

use super::Topic;
use crate::plan::keys::program::{ATTACKS, EXEC, GUARANTEE, LOAD, MAX_LONG_RUN_MESSAGES, SERVER, STORES};
use crate::plan::keys::{CLOCKS, CRASHES, DISKS, LINKS};

/// The values of `guarantee.horizon_ms` that a remedy suggests, in milliseconds and as they are typed.
const HORIZONS: [(u32, &str); 4] =
    [(300_000, "5m"), (3_600_000, "1h"), (86_400_000, "24h"), (604_800_000, "168h")];

/// What ran the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Caller {
    /// A command that runs seeds, such as `run` or `exec`.
    Command,
    /// The command `sweep`.
    Sweep,
    /// A `SimTest`.
    Test,
    /// A command that runs a fixed plan, which takes no settings.
    Plan,
    /// The command `sweep`, with a fixed plan.
    SweepOfPlan,
}

/// The settings that enable a topic. Empty if no setting does.
fn enabling_settings(topic: Topic) -> Vec<(&'static str, &'static str)> {
    match topic {
        Topic::Replays => vec![(ATTACKS.final_replays.path, "100")],
        Topic::Durability => {
            vec![
                (CRASHES.at_time.path, "4"),
                (CRASHES.power_per_mille.path, "1000"),
                (ATTACKS.final_replays.path, "100"),
            ]
        }
        Topic::Crashes => vec![(CRASHES.at_time.path, "4"), (ATTACKS.final_replays.path, "100")],
        Topic::LongRuns => vec![(ATTACKS.long_run_every.path, "1"), (ATTACKS.final_replays.path, "100")],
        Topic::SeveralSenders => vec![("nodes", "3"), (LOAD.bursts.path, "20")],
        Topic::Reordering | Topic::NumberWrap => {
            vec![(LINKS.ordered_per_mille.path, "0"), (LINKS.jitter_us.path, "50ms")]
        }
        Topic::AlteredReplays => vec![(LOAD.replays.path, "20"), (LOAD.altered_per_mille.path, "500")],
        Topic::ClockSteps => vec![(CLOCKS.steps.path, "1"), (CLOCKS.step_ms.path, "-1000")],
        Topic::Forgeries => vec![(ATTACKS.forgeries.path, "20")],
        Topic::Retries => vec![(ATTACKS.retries.path, "20")],
        Topic::NumberGaps => vec![(ATTACKS.number_gaps_every.path, "1")],
        Topic::OtherReceivers => vec![(GUARANTEE.scope.path, "group")],
        Topic::StrictDisk => vec![("disk", "strict")],
        Topic::Corruption => vec![(STORES.bit_rot.path, "2")],
        Topic::Backups => vec![(STORES.put_backs.path, "2")],
        Topic::DiskErrors => vec![(DISKS.errors.path, "4")],
        Topic::DroppedPages => vec![(DISKS.failed_flushes.path, "3")],
        Topic::Workers => vec![(CRASHES.at_operation.path, "5")],
        Topic::CpuTime => vec![(EXEC.cpu_us.path, "100")],
        Topic::SenderAhead => vec![(EXEC.sender_ahead_ms.path, "2h")],
        Topic::Races | Topic::WaitingCopies => vec![(SERVER.races.path, "10")],
        Topic::Outages => vec![(SERVER.outages.path, "2")],
        Topic::LostReplies => vec![(SERVER.lost_replies.path, "2")],
        Topic::LongOutages | Topic::ClientTimeouts => vec![(SERVER.stall_ms.path, "3m")],
        Topic::LostAcknowledgements => vec![(EXEC.lost_replies.path, "1")],
        Topic::Overlaps => vec![(EXEC.overlaps.path, "4")],
        Topic::Sweep
        | Topic::LateRetries
        | Topic::SharedKeys
        | Topic::SharedObjects
        | Topic::BlockingForgeries
        | Topic::BlockingCopies
        | Topic::Loss
        | Topic::UnjudgedLosses
        | Topic::LaterReplays
        | Topic::LongerHolds
        | Topic::LongerRuns
        | Topic::DeeperReordering
        | Topic::CrashAfterSkip
        | Topic::SeparateCrashes
        | Topic::OutsideServer
        | Topic::RealClock
        | Topic::IgnoredClock
        | Topic::RealWaits
        | Topic::Signatures
        | Topic::RealTimers => Vec::new(),
    }
}

/// Formats settings as the flags or method calls that the caller would write.
fn format_settings(settings: &[(&str, &str)], caller: Caller) -> String {
    let format_one = |(key, value): &(&str, &str)| match caller {
        Caller::Test if value.parse::<i64>().is_ok() => format!(".set({key:?}, {value})"),
        Caller::Test => format!(".set({key:?}, {value:?})"),
        Caller::Plan | Caller::SweepOfPlan => format!("{key}={value}"),
        Caller::Command | Caller::Sweep => format!("--set {key}={value}"),
    };
    let separator = if caller == Caller::Test { "" } else { " " };
    let text = settings.iter().map(format_one).collect::<Vec<_>>().join(separator);
    if matches!(caller, Caller::Plan | Caller::SweepOfPlan) && !text.is_empty() {
        format!("a scenario with {text}")
    } else {
        text
    }
}

/// The settings that enable all of these topics.
pub(super) fn for_topics(topics: &[Topic], caller: Caller) -> String {
    let settings: Vec<_> = topics.iter().copied().flat_map(enabling_settings).collect();
    format_settings(&settings, caller)
}

/// The remedy for a topic that the program, or the way in which it is run, has ruled out.
pub(super) const fn for_unavailable_topic(topic: Topic, is_external: bool) -> &'static str {
    match (topic, is_external) {
        (Topic::Forgeries, true) => r#"declare "authenticates":true"#,
        (Topic::Retries, true) => r#"declare "retries":true"#,
        (Topic::NumberGaps, true) => r#"declare "number_bits":32"#,
        (Topic::Forgeries, false) => "declare Abilities::authenticates",
        (Topic::Retries, false) => "declare Abilities::retries",
        (Topic::NumberGaps, false) => "declare Abilities::number_bits",
        (Topic::BlockingForgeries, _) => "do not excuse them with expected_refusals or guarantee.new_packets",
        (Topic::BlockingCopies, _) => "list only reasons that apply to originals in expected_refusals",
        (Topic::NumberWrap, _) => r#"if they do, declare "numbers_wrap":true"#,
        (Topic::Overlaps, _) => r#"declare "concurrent":true"#,
        (Topic::LongOutages | Topic::ClientTimeouts, _) => {
            "it was still waiting when the stall reached its limit, so give it a timeout or raise server.stall_ms"
        }
        (Topic::CrashAfterSkip | Topic::SeparateCrashes | Topic::RealTimers | Topic::RealWaits, _) => {
            "not supported"
        }
        (Topic::OutsideServer, _) => "start it with --server",
        (Topic::RealClock, _) => "remove --real-clock; needs 64-bit Linux with glibc",
        (Topic::IgnoredClock, _) => "take the time from at_ms",
        (Topic::DiskErrors, _) => "needs tracing, and a program that uses the simulated clocks",
        // The remaining topics are ruled out only if file operations are not traced.
        _ => "remove --no-trace",
    }
}

/// The remedy for [`Topic::LongerRuns`]. Replays were tried after at most `distance` newer messages, so it
/// suggests about twice as many.
pub(super) fn for_longer_run(distance: u32, caller: Caller, is_external: bool) -> String {
    if distance >= MAX_LONG_RUN_MESSAGES {
        return "not supported".to_owned();
    }
    let messages = (distance * 2).next_multiple_of(1_000).min(MAX_LONG_RUN_MESSAGES).to_string();
    // The default scenarios of an external program have long runs already.
    let mut keys = if is_external { Vec::new() } else { enabling_settings(Topic::LongRuns) };
    keys.push((ATTACKS.long_run_messages.path, &messages));
    format_settings(&keys, caller)
}

/// Moves a remedy that needs too many packets for a sweep to the command that runs seeds.
fn outside_sweep(settings: String, caller: Caller, is_external: bool) -> String {
    match caller {
        Caller::Sweep if is_external => format!("groundhog exec {settings} -- COMMAND"),
        Caller::Sweep => format!("run SCENARIO {settings}"),
        Caller::Command | Caller::Test | Caller::Plan | Caller::SweepOfPlan => settings,
    }
}

/// The remedy for [`Topic::LaterReplays`], if the latest replay came `age_ms` after its original.
pub(super) fn for_later_replays(age_ms: u32, caller: Caller, is_external: bool) -> String {
    let Some((_, horizon)) = HORIZONS.iter().find(|(horizon_ms, _)| horizon_ms / 2 >= age_ms) else {
        return "not supported".to_owned();
    };
    // The default scenarios of an external program have replays already.
    let mut keys = if is_external { Vec::new() } else { vec![(LOAD.replays.path, "20")] };
    keys.push((GUARANTEE.horizon_ms.path, horizon));
    let settings = outside_sweep(format_settings(&keys, caller), caller, is_external);
    format!("if it must refuse them, {settings}")
}

/// The remedy for [`Topic::LongerHolds`], if the longest hold lasted `hold_ms`.
pub(super) fn for_longer_holds(hold_ms: Option<u32>, caller: Caller) -> String {
    // The hold that the highest limit gives.
    const LONGEST_HOLD_MS: u32 = 260_000;
    // Slow calls would get the same delay.
    let settings = format_settings(&[(SERVER.delay_us.path, "5m"), (SERVER.slow_calls.path, "0")], caller);
    match hold_ms {
        None => format!("needs an odd seed, server.races, and a sender's `timeout` or {settings}"),
        Some(LONGEST_HOLD_MS..) => "not supported".to_owned(),
        Some(_) => format!("to go beyond the sender's `timeout`, {settings}"),
    }
}

/// The remedy for [`Topic::DeeperReordering`], if at most `depth` packets overtook another. The jitter is
/// longer than a burst, so that most of a burst can overtake its first packets.
pub(super) fn for_deeper_reordering(depth: u32, caller: Caller, is_external: bool) -> String {
    // A window refuses most packets of a deep reordering unseen, so the first step stays within one of 64.
    const SHALLOW_DEPTH: u32 = 16;
    const SHALLOW_MESSAGES: u64 = 40;
    // Enough to pass a window of 128.
    const MIN_DEEP_MESSAGES: u64 = 200;
    let messages = if depth < SHALLOW_DEPTH {
        SHALLOW_MESSAGES
    } else {
        (u64::from(depth) * 3).next_multiple_of(100).max(MIN_DEEP_MESSAGES)
    };
    let jitter = format!("{}ms", messages.max(MIN_DEEP_MESSAGES) / 4);
    let keys = [
        (LINKS.ordered_per_mille.path, "0"),
        (LINKS.jitter_us.path, &jitter),
        // A late packet may have left the window by the time of an attacker's replay, but not by that of a duplicate.
        (LINKS.duplicate_per_mille.path, "500"),
        (LOAD.messages.path, &messages.to_string()),
        (LOAD.every_us.path, "100"),
    ];
    outside_sweep(format_settings(&keys, caller), caller, is_external)
}

/// The remedy for a topic that an HTTP service has ruled out, if it differs from that for JSON lines.
pub(super) const fn for_service(topic: Topic) -> Option<&'static str> {
    match topic {
        Topic::Loss => Some("add `acknowledged` to the request file, with `acted.command` or `acted.log`"),
        Topic::Retries => Some("add `acknowledged` to the request file"),
        Topic::Signatures => Some("add `signature` to the request file"),
        Topic::AlteredReplays => Some("put {unsigned} in a header that is not signed"),
        Topic::NumberGaps | Topic::IgnoredClock | Topic::SenderAhead => Some("not supported with --http"),
        _ => None,
    }
}

/// The remedy for a topic that nothing rules out, but that no run tried.
pub(super) fn for_available_topic(topic: Topic, caller: Caller, is_external: bool) -> String {
    let keys = for_topics(&[topic], caller);
    match topic {
        // These need too many packets for a sweep.
        Topic::LongRuns
        | Topic::SeveralSenders
        | Topic::Reordering
        | Topic::ClockSteps
        | Topic::SenderAhead
        | Topic::NumberGaps
            if caller == Caller::Sweep && is_external =>
        {
            "groundhog exec -- COMMAND".to_owned()
        }
        Topic::Sweep if is_external => {
            "groundhog sweep exec-sweep --allow-sampling, with the same program and options".to_owned()
        }
        Topic::Sweep if caller == Caller::Test => "sweep, in a command built with main_with".to_owned(),
        Topic::Sweep => "sweep SCENARIO".to_owned(),
        Topic::LateRetries => {
            "needs `retries_for` in the request file, no steady traffic, and a seed that is a multiple of 4"
                .to_owned()
        }
        Topic::Workers => format!("needs `acted.command`, tracing and crashes, as with {keys}"),
        Topic::SharedKeys | Topic::SharedObjects => {
            "make a key of {number} and an object of {from}, as in docs/http.md".to_owned()
        }
        Topic::AlteredReplays if !is_external => format!("implement Program::altered, then {keys}"),
        Topic::WaitingCopies => format!("seed 2, 6, 10 and so on, with {keys}"),
        Topic::LongOutages => format!("an odd seed with {keys}"),
        Topic::ClientTimeouts => format!("an even seed with {keys}"),
        Topic::NumberWrap => format!("{keys}; with `sends`, start just below the highest number"),
        Topic::LostAcknowledgements => {
            format!(r#"if replies can be lost, declare "lossy_replies":true, with {keys}"#)
        }
        Topic::UnjudgedLosses => "check that a failed write leaves no message marked as seen".to_owned(),
        Topic::NumberGaps => format!("obey skip_to, then {keys}"),
        // The topic is replays to nodes other than the original receiver, which not every protection must
        // refuse.
        Topic::OtherReceivers => format!("if they must refuse them, {keys}"),
        _ => keys,
    }
}
