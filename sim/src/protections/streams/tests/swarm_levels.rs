//! Tests that a swarm level changes only the parts of a plan that belong to its kind.

use super::generated_plans::everything;
use crate::plan::generator::with_levels;
use crate::plan::swarm::{Level, Levels, levels};
use crate::plan::{Action, Draw, Fault, FaultKind, Plan, Scenario, generate, generate_swarm};
use crate::protection::Protection;
use crate::protections::streams::{Act, Streams};
use crate::units::{ActionId, FaultId};
use std::collections::BTreeSet;

/// The id of a kind of fault.
type Kind = &'static str;

/// Every kind of fault.
fn kinds() -> impl Iterator<Item = Kind> {
    Streams.vocabulary().keys().filter_map(|key| Some(key.kind.as_ref()?.id))
}

/// Levels that set only one kind.
fn one(kind: Kind, level: Level) -> Levels {
    [(kind.to_owned(), level)].into_iter().collect()
}

const SEEDS: u64 = 12;

/// The number of seeds within which every kind must change a plan. Some kinds have an effect only together
/// with others.
const MAX_SEEDS: u64 = 200;

/// A scenario with a few of each accidental fault.
fn scenario() -> Scenario {
    let mut scenario = everything(10, 2_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(2));
    scenario
}

/// The base scenario with actions of adversaries and operators.
fn with_acts() -> Scenario {
    let mut scenario = scenario();
    scenario.draws.insert("adversaries.parties", Draw::Fixed(1));
    scenario.draws.insert("adversaries.party_slots", Draw::Fixed(2));
    scenario.draws.insert("adversaries.flood_relayed_per_mille", Draw::Fixed(500));
    scenario.draws.insert("adversaries.flood_again_per_mille", Draw::Fixed(500));
    scenario.draws.insert("adversaries.flood_keys", Draw::Between(1, 9));
    scenario.draws.insert("adversaries.forged_per_mille", Draw::Between(0, 500));
    for acts in [
        "adversaries.rotations",
        "adversaries.reconnects",
        "adversaries.signals",
        "adversaries.put_backs",
        "adversaries.second_runtimes",
        "store.records_removed",
        "store.markers_removed",
        "store.records_renamed",
        "store.upper_case",
        "store.records_swapped",
        "store.records_truncated",
        "store.bits_flipped",
        "store.unreadable",
        "store.unlisted",
        "store.roots_removed",
        "store.budgets_lowered",
        "store.stores_removed",
        "store.cleared_receivers",
        "store.cleared_senders",
        "store.without_charge",
        "store.shared_snapshots",
        "store.records_malformed",
        "store.leases_exhausted",
    ] {
        scenario.draws.insert(acts, Draw::Between(0, 1));
    }
    scenario
}

/// The base scenario with second runtimes, whose traffic changes nothing else.
fn with_second_runtimes() -> Scenario {
    let mut scenario = scenario();
    scenario.draws.insert("adversaries.second_runtimes", Draw::Between(0, 1));
    scenario
}

/// A scenario with a ring.
fn on_ring() -> Scenario {
    let mut scenario = everything(10, 2_000);
    scenario.draws.insert("ring.successors", Draw::Fixed(3));
    scenario.draws.insert("ring.outside", Draw::Between(0, 3));
    scenario.draws.insert("ring.leaves", Draw::Between(0, 3));
    scenario
}

/// A scenario with mail.
fn with_mail() -> Scenario {
    let mut scenario = everything(10, 20_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(2));
    scenario.draws.insert("mail.lifetime_ms", Draw::Fixed(600_000));
    scenario.draws.insert("mail.drain_every_ms", Draw::Fixed(100));
    for count in ["mail.absences", "mail.stalls", "mail.resets", "mail.floods"] {
        scenario.draws.insert(count, Draw::Between(0, 2));
    }
    for chance in [
        "mail.dies_per_mille",
        "mail.carrier_lost_per_mille",
        "mail.unreachable_per_mille",
        "mail.refusing_per_mille",
        "mail.lost_per_mille",
    ] {
        scenario.draws.insert(chance, Draw::Fixed(300));
    }
    scenario
}

/// A scenario that enables this kind.
fn scenario_of(kind: Kind) -> Scenario {
    match scope(kind) {
        Scope::Members => on_ring(),
        Scope::Mail => with_mail(),
        Scope::Floods | Scope::Acts | Scope::Stores => with_acts(),
        Scope::SecondRuntimes => with_second_runtimes(),
        _ => scenario(),
    }
}

/// The plan with one kind at `level` and all others light.
fn plan_at_level(kind: Kind, level: Level, seed: u64) -> Plan {
    with_levels(&scenario_of(kind), seed, |_| one(kind, level))
}

/// What a kind's level may change in a plan.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// It adds its own faults, and changes nothing else.
    Faults,
    /// It adds replays, and changes nothing else.
    Replays,
    /// The properties of links.
    Links,
    /// The copies and cancellations of bursts, and therefore which copy is replayed.
    Messages,
    /// Crashes, which can affect the timing of later crashes.
    Crashes,
    /// Clock faults, which share each node's tolerance.
    Clocks,
    /// Traffic, and with it which nodes and links are busy.
    Traffic,
    /// What floods send.
    Floods,
    /// Actions of adversaries that are not traffic.
    Acts,
    /// Joins and departures, and the first contacts of new members.
    Members,
    /// Mail episodes, which share the fault period.
    Mail,
    /// Acts on stores, each at a different node, and the later traffic of their streams.
    Stores,
    /// More nodes, and their traffic.
    SecondRuntimes,
}

fn scope(kind: Kind) -> Scope {
    match kind {
        "unordered-channels" | "steady-loss" | "steady-duplicates" => Scope::Links,
        "copies" | "cancelled-reservations" | "cancelled-admissions" => Scope::Messages,
        "deaths-in-commit" | "deaths-in-open" | "deaths-at-operations" | "deaths-at-polls" => Scope::Crashes,
        "deaths-at-times"
        | "failing-batches"
        | "power-after-failing-batches"
        | "lost-markers"
        | "disk-errors"
        | "no-space"
        | "failed-flushes"
        | "failed-directory-flushes"
        | "read-only-disks"
        | "slow-disks"
        | "stuck-disks"
        | "write-backs"
        | "misdirected-writes"
        | "partitions"
        | "losses"
        | "duplicates"
        | "delays"
        | "narrow-links"
        | "stalled-channels"
        | "stalled-handlers"
        | "dropped-connections"
        | "slow-processors"
        | "clock-pauses" => Scope::Faults,
        "scenes-stalled-class" | "scenes-stalled-channel" | "scenes-stalled-receiver" | "floods" => {
            Scope::Traffic
        }
        "clock-offsets"
        | "clock-drift"
        | "clocks-wrong-at-boot"
        | "clock-steps"
        | "clock-drift-times"
        | "clock-freezes"
        | "snapshots" => Scope::Clocks,
        "replays" => Scope::Replays,
        "origin-floods" | "forged-floods" => Scope::Floods,
        "rotations" | "reconnects" | "signals" | "put-backs" => Scope::Acts,
        "second-runtimes" => Scope::SecondRuntimes,
        "late-joins" | "leaves" => Scope::Members,
        "mail-absences"
        | "mail-deaths"
        | "lost-carriers"
        | "unreachable-carriers"
        | "refusing-applications"
        | "lost-mail"
        | "custody-stalls"
        | "custody-resets"
        | "mail-floods" => Scope::Mail,
        "records-removed"
        | "markers-removed"
        | "records-renamed"
        | "upper-case"
        | "records-swapped"
        | "records-truncated"
        | "bits-flipped"
        | "unreadable-records"
        | "unlisted-stores"
        | "roots-removed"
        | "budgets-lowered"
        | "stores-removed"
        | "cleared-receivers"
        | "cleared-senders"
        | "records-without-charge"
        | "records-malformed"
        | "leases-exhausted"
        | "shared-snapshots" => Scope::Stores,
        _ => unreachable!("{kind} is new: say what it may change"),
    }
}

fn unnumbered(faults: &[Fault]) -> Vec<Fault> {
    faults.iter().map(|fault| Fault { id: FaultId(0), ..fault.clone() }).collect()
}

fn acts(plan: &Plan, of: impl Fn(&Act) -> bool) -> Vec<Action> {
    let acts = plan.actions.iter().filter(|action| of(&action.act.read().expect("an act of streams")));
    acts.map(|action| Action { id: ActionId(0), ..action.clone() }).collect()
}

/// Whether kinds with this scope add such an action.
const fn is_own(scope: Scope, act: &Act) -> bool {
    match scope {
        Scope::Floods => matches!(act, Act::Flood(_)),
        Scope::Acts => matches!(act, Act::Reconnect { .. } | Act::Signalling { .. } | Act::PutBack { .. }),
        Scope::Mail | Scope::Stores => {
            matches!(act, Act::Mail(_) | Act::Send(_) | Act::Replay(_))
        }
        _ => false,
    }
}

fn is_replay(act: &Act) -> bool {
    matches!(act, Act::Replay(_))
}

/// Bursts without what a level of copies or cancellations changes in them.
fn plain_bursts(plan: &Plan) -> Vec<Action> {
    let mut bursts = acts(plan, |act| !is_replay(act));
    for action in &mut bursts {
        action.act.change(|act: &mut Act| {
            if let Act::Send(burst) = act {
                (burst.copies, burst.cancel_reserve_every, burst.cancel_admit_every) = (1, 0, 0);
            }
        });
    }
    bursts
}

/// Whether `few` is a sub-multiset of `many`.
fn is_subset<T: PartialEq + Clone>(few: &[T], many: &[T]) -> bool {
    let mut left = many.to_vec();
    few.iter().all(|item| {
        let index = left.iter().position(|other| other == item);
        index.map(|index| left.swap_remove(index)).is_some()
    })
}

fn faults_of(plan: &Plan, of: impl Fn(&FaultKind) -> bool) -> Vec<Fault> {
    unnumbered(&plan.faults).into_iter().filter(|fault| of(&fault.kind)).collect()
}

/// Asserts that `more` differs from `less` only in what the kind may change.
fn assert_nothing_else_changed(kind: Kind, less: &Plan, more: &Plan) {
    let (scope, seed) = (scope(kind), less.seed);
    let same = |one: bool, what: &str| assert!(one, "{kind}, seed {seed}: {what} changed");
    same(matches!(scope, Scope::Links | Scope::SecondRuntimes) || less.links == more.links, "links");
    same(matches!(scope, Scope::Clocks | Scope::SecondRuntimes) || less.nodes == more.nodes, "nodes");
    same(less.profile == more.profile && less.config == more.config, "machines");
    same((less.quiesce_us, less.end_us) == (more.quiesce_us, more.end_us), "times");
    match scope {
        Scope::Traffic | Scope::Members | Scope::SecondRuntimes => {
            return same(is_subset(&plain_bursts(less), &plain_bursts(more)), "bursts");
        }
        Scope::Floods | Scope::Acts | Scope::Mail | Scope::Stores => {
            let others = |plan| acts(plan, |act| !is_own(scope, act));
            same(others(less) == others(more), "other acts");
        }
        Scope::Messages => same(plain_bursts(less) == plain_bursts(more), "bursts"),
        _ => same(acts(less, |act| !is_replay(act)) == acts(more, |act| !is_replay(act)), "bursts"),
    }
    match scope {
        Scope::Replays => same(is_subset(&acts(less, is_replay), &acts(more, is_replay)), "replays"),
        Scope::Messages => same(acts(less, is_replay).len() == acts(more, is_replay).len(), "replays"),
        Scope::Mail | Scope::Stores => {}
        _ => same(acts(less, is_replay) == acts(more, is_replay), "replays"),
    }
    let (faults, all) = (unnumbered(&less.faults), unnumbered(&more.faults));
    let is_crash = |kind: &FaultKind| matches!(kind, FaultKind::Crash { .. });
    let clock = |kind: &FaultKind| matches!(kind, FaultKind::Clock { .. });
    match scope {
        Scope::Faults => same(is_subset(&faults, &all), "faults"),
        Scope::Crashes => {
            same(faults_of(less, |kind| !is_crash(kind)) == faults_of(more, |kind| !is_crash(kind)), "faults")
        }
        Scope::Clocks => {
            // A snapshot comes with a crash, and is omitted if no tolerance is left for it.
            let others = |plan| faults_of(plan, |fault| !clock(fault) && !is_crash(fault));
            same(others(less) == others(more), "faults");
        }
        // The busy nodes have changed, and so have the targets of other faults, except link faults.
        Scope::Mail | Scope::Stores => {
            let links = |plan| faults_of(plan, |fault| matches!(fault, FaultKind::Link { .. }));
            same(links(less) == links(more), "faults of links");
        }
        _ => same(faults == all, "faults"),
    }
}

#[test]
fn the_level_of_one_kind_does_not_affect_other_kinds() {
    assert_levels_are_independent(1);
}

#[test]
#[ignore = "exhaustive: generates a thousand plans without optimisation"]
fn the_level_of_one_kind_does_not_affect_other_kinds_in_many_seeds() {
    assert_levels_are_independent(SEEDS);
}

fn assert_levels_are_independent(least_seeds: u64) {
    for kind in kinds() {
        let mut moved = [false; 2];
        for seed in 0..MAX_SEEDS {
            if seed >= least_seeds && moved == [true; 2] {
                break;
            }
            let [off, light, heavy] =
                [Level::Off, Level::Light, Level::Heavy].map(|level| plan_at_level(kind, level, seed));
            assert_nothing_else_changed(kind, &off, &light);
            assert_nothing_else_changed(kind, &light, &heavy);
            let differ =
                |one: &Plan, other: &Plan| Plan { swarm: other.swarm.clone(), ..one.clone() } != *other;
            moved[0] |= differ(&off, &light);
            moved[1] |= differ(&light, &heavy);
        }
        assert_eq!(moved, [true; 2], "{kind}: two of its levels give the same plans");
    }
}

#[test]
fn all_light_levels_give_the_same_plan_as_no_swarm() {
    let scenarios = [scenario(), with_acts(), on_ring(), with_mail()];
    for (seed, scenario) in (0..SEEDS).flat_map(|seed| scenarios.iter().map(move |of| (seed, of))) {
        let plain = generate(scenario, seed);
        assert!(!plain.to_json().contains("swarm"), "a plan without swarm omits the field");
        let all_light = kinds().map(|kind| (kind.to_owned(), Level::Light)).collect();
        let light = with_levels(scenario, seed, |_| all_light);
        assert_eq!(Plan { swarm: plain.swarm.clone(), ..light }, plain);
    }
}

#[test]
fn a_plan_stores_its_levels_and_round_trips() {
    let scenario = scenario();
    let plan = generate_swarm(&scenario, 3);
    assert_eq!(plan.swarm, levels(&scenario, 3));
    let scenarios = [scenario, with_acts(), on_ring(), with_mail()];
    let all: BTreeSet<String> =
        scenarios.iter().flat_map(|scenario| generate_swarm(scenario, 3).swarm.into_keys()).collect();
    assert_eq!(all.len(), kinds().count(), "these scenarios cover every kind");
    let text = plan.to_json();
    assert!(text.contains("\"swarm\": {") && text.contains("\"partitions\": \""), "{text}");
    assert_eq!(Plan::from_json(&text).map_err(|error| error.to_string()), Ok(plan));
    let unknown = text.replace("\"partitions\": \"", "\"partition\": \"");
    let refused = Plan::from_json(&unknown).expect_err("there is no such kind").to_string();
    assert!(refused.contains("unknown variant `partition`"), "{refused}");
}

#[test]
fn a_misspelt_name_in_a_plan_is_rejected_with_a_helpful_error() {
    let text = generate_swarm(&with_acts(), 3).to_json();
    for (word, misspelt, expected) in [
        ("\"kind\": \"crash\"", "\"kind\": \"chrash\"", "`store`, `crash`, `disk`"),
        ("\"death\": \"p", "\"death\": \"q", "expected `process` or `power`"),
        ("\"faults\":", "\"shows\": \"streams/nothing\", \"faults\":", "is not an invariant of streams"),
        ("\"deviations\": {", "\"deviations\": {\"none\": 1, ", "is not a tolerated deviation of streams"),
        ("\"faults\":", "\"more\": 1, \"faults\":", "unknown field `more`"),
    ] {
        assert!(text.contains(word), "{word}: {text}");
        let misspelt = text.replacen(word, misspelt, 1).replace(", }", "}").replace(", \n", "\n");
        let refused = Plan::from_json(&misspelt).expect_err("it is misspelt").to_string();
        assert!(refused.contains(expected), "{refused}");
    }
}

#[test]
fn a_quiet_seed_has_levels_only_for_its_remaining_kinds() {
    let mut scenario = scenario();
    scenario.draws.insert("scenes.quiet_per_mille", Draw::Fixed(1_000));
    let plan = generate_swarm(&scenario, 1);
    assert!(plan.swarm.contains_key("scenes-stalled-class") && plan.swarm.contains_key("copies"));
    assert!(!plan.swarm.contains_key("partitions") && !plan.swarm.contains_key("clock-steps"));
}

#[test]
fn a_kind_that_is_off_adds_nothing_to_the_plan() {
    let scenarios = [scenario(), with_acts(), on_ring(), with_mail()];
    let all_off = kinds().map(|kind| (kind.to_owned(), Level::Off)).collect::<Levels>();
    for (seed, scenario) in (0..SEEDS).flat_map(|seed| scenarios.iter().map(move |of| (seed, of))) {
        let plan = with_levels(scenario, seed, |_| all_off.clone());
        assert_eq!(plan.faults, []);
        assert!(plan.nodes.iter().all(|node| node.clock == crate::plan::ClockPlan::default()));
        let quiet = |link: &crate::plan::LinkPlan| {
            link.ordered && link.loss_per_mille + link.duplicate_per_mille == 0
        };
        assert!(plan.links.iter().all(quiet));
        for action in &plan.actions {
            let act: Act = action.act.read().expect("an act of streams");
            let Act::Send(burst) = act else {
                assert_eq!(act, Act::RotateDelegatee {});
                continue;
            };
            assert_eq!((burst.copies, burst.cancel_reserve_every, burst.cancel_admit_every), (1, 0, 0));
        }
    }
}

#[test]
fn a_heavy_level_raises_only_nonzero_deviation_ceilings() {
    let mut scenario = scenario();
    scenario.deviations = [("failed-batch-landed".to_owned(), 5), ("cancelled-caller".to_owned(), 0)].into();
    let ceilings = |level| {
        let plan = with_levels(&scenario, 1, |_| one("failing-batches", level));
        (plan.deviations["failed-batch-landed"], plan.deviations["cancelled-caller"])
    };
    assert_eq!([Level::Off, Level::Light].map(ceilings), [(5, 0); 2]);
    assert_eq!(ceilings(Level::Heavy), (15, 0));
}
