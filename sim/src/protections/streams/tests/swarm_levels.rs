//! Tests that a swarm level changes only the parts of a plan that belong to its kind.
//!
//! Swarm testing sets each kind of fault to a level: off, light (the scenario's amount) or heavy. These tests
//! generate the same seed at different levels of one kind, and compare the plans. [`Scope`] states what each
//! kind may change. A scenario's `draws` map each key to the distribution of its value.
//!
//! An *act* is what an action of the plan does, such as sending a burst. A *second runtime* is another node
//! that runs with the same account. A node or link is *busy* if it carries traffic, and the generator aims
//! faults and attacks at busy ones.

use super::generated_plans::scenario_with_common_faults;
use crate::plan::generator::generate_with_levels;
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
fn single_level(kind: Kind, level: Level) -> Levels {
    [(kind.to_owned(), level)].into_iter().collect()
}

/// The number of seeds in the tests that try several.
const SEEDS: u64 = 12;

/// The seed of the tests that need only one plan.
const ANY_SEED: u64 = 3;

/// The number of seeds within which every kind must change a plan. Some kinds have an effect only together
/// with others.
const MAX_SEEDS: u64 = 200;

/// The base scenario: 10 nodes with a few of each accidental fault in 2 s.
fn base_scenario() -> Scenario {
    let mut scenario = scenario_with_common_faults(10, 2_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(2));
    scenario
}

/// The base scenario with actions of adversaries and operators.
fn with_adversaries() -> Scenario {
    let mut scenario = base_scenario();
    scenario.draws.insert("adversaries.parties", Draw::Fixed(1));
    scenario.draws.insert("adversaries.party_slots", Draw::Fixed(2));
    scenario.draws.insert("adversaries.flood_relayed_per_mille", Draw::Fixed(500));
    scenario.draws.insert("adversaries.flood_again_per_mille", Draw::Fixed(500));
    scenario.draws.insert("adversaries.flood_keys", Draw::Between(1, 9));
    scenario.draws.insert("adversaries.forged_per_mille", Draw::Between(0, 500));
    for count_key in [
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
        scenario.draws.insert(count_key, Draw::Between(0, 1));
    }
    scenario
}

/// The base scenario with second runtimes, whose traffic changes nothing else.
fn with_second_runtimes() -> Scenario {
    let mut scenario = base_scenario();
    scenario.draws.insert("adversaries.second_runtimes", Draw::Between(0, 1));
    scenario
}

/// A scenario with a ring.
fn on_ring() -> Scenario {
    let mut scenario = scenario_with_common_faults(10, 2_000);
    scenario.draws.insert("ring.successors", Draw::Fixed(3));
    scenario.draws.insert("ring.outside", Draw::Between(0, 3));
    scenario.draws.insert("ring.leaves", Draw::Between(0, 3));
    scenario
}

/// A scenario with mail.
fn with_mail() -> Scenario {
    let mut scenario = scenario_with_common_faults(10, 20_000);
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
    match scope_of(kind) {
        Scope::Members => on_ring(),
        Scope::Mail => with_mail(),
        Scope::Floods | Scope::Acts | Scope::Stores => with_adversaries(),
        Scope::SecondRuntimes => with_second_runtimes(),
        _ => base_scenario(),
    }
}

/// The plan with one kind at `level` and all others light.
fn plan_at_level(kind: Kind, level: Level, seed: u64) -> Plan {
    generate_with_levels(&scenario_of(kind), seed, |_| single_level(kind, level))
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

fn scope_of(kind: Kind) -> Scope {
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

/// Clears the ids, which shift when a fault is added.
fn without_ids(faults: &[Fault]) -> Vec<Fault> {
    faults.iter().map(|fault| Fault { id: FaultId(0), ..fault.clone() }).collect()
}

/// The actions that `selects` accepts, with their ids cleared.
fn actions_where(plan: &Plan, selects: impl Fn(&Act) -> bool) -> Vec<Action> {
    let selected =
        plan.actions.iter().filter(|action| selects(&action.act.read().expect("an act of streams")));
    selected.map(|action| Action { id: ActionId(0), ..action.clone() }).collect()
}

/// Whether kinds with this scope add such an action.
const fn belongs_to_scope(scope: Scope, act: &Act) -> bool {
    match scope {
        Scope::Floods => matches!(act, Act::Flood(_)),
        Scope::Acts => matches!(act, Act::Reconnect { .. } | Act::Signalling { .. } | Act::PutBack { .. }),
        // These kinds also add the messages and replays that exercise the affected mail or stream.
        Scope::Mail | Scope::Stores => {
            matches!(act, Act::Mail(_) | Act::Send(_) | Act::Replay(_))
        }
        _ => false,
    }
}

fn is_replay(act: &Act) -> bool {
    matches!(act, Act::Replay(_))
}

/// All actions except replays, with the copies and cancellations of bursts removed.
fn normalized_traffic(plan: &Plan) -> Vec<Action> {
    let mut bursts = actions_where(plan, |act| !is_replay(act));
    for action in &mut bursts {
        action.act.change(|act: &mut Act| {
            if let Act::Send(burst) = act {
                burst.copies = 1;
                burst.cancel_reserve_every = 0;
                burst.cancel_admit_every = 0;
            }
        });
    }
    bursts
}

/// Whether `few` is a sub-multiset of `many`.
fn is_subset<T: PartialEq + Clone>(few: &[T], many: &[T]) -> bool {
    let mut unmatched = many.to_vec();
    few.iter().all(|item| {
        let Some(index) = unmatched.iter().position(|other| other == item) else { return false };
        unmatched.swap_remove(index);
        true
    })
}

/// The faults that `selects` accepts, with their ids cleared.
fn faults_where(plan: &Plan, selects: impl Fn(&FaultKind) -> bool) -> Vec<Fault> {
    without_ids(&plan.faults).into_iter().filter(|fault| selects(&fault.kind)).collect()
}

/// Asserts that the plan at a `higher` level of `kind` differs from the one at a `lower` level only within
/// the scope of that kind.
fn assert_nothing_else_changed(kind: Kind, lower: &Plan, higher: &Plan) {
    let scope = scope_of(kind);
    let seed = lower.seed;
    let assert_unchanged =
        |is_unchanged: bool, part: &str| assert!(is_unchanged, "{kind}, seed {seed}: {part} changed");
    let may_change_links = matches!(scope, Scope::Links | Scope::SecondRuntimes);
    assert_unchanged(may_change_links || lower.links == higher.links, "links");
    // A node's entry in the plan includes the errors of its clock.
    let may_change_nodes = matches!(scope, Scope::Clocks | Scope::SecondRuntimes);
    assert_unchanged(may_change_nodes || lower.nodes == higher.nodes, "nodes");
    assert_unchanged(lower.profile == higher.profile && lower.config == higher.config, "machines");
    assert_unchanged((lower.quiesce_us, lower.end_us) == (higher.quiesce_us, higher.end_us), "times");
    // Actions other than replays. A kind that adds traffic moves everything that targets busy nodes, so the
    // check ends here for those.
    match scope {
        Scope::Traffic | Scope::Members | Scope::SecondRuntimes => {
            return assert_unchanged(
                is_subset(&normalized_traffic(lower), &normalized_traffic(higher)),
                "bursts",
            );
        }
        Scope::Floods | Scope::Acts | Scope::Mail | Scope::Stores => {
            let others = |plan| actions_where(plan, |act| !belongs_to_scope(scope, act));
            assert_unchanged(others(lower) == others(higher), "other acts");
        }
        Scope::Messages => {
            assert_unchanged(normalized_traffic(lower) == normalized_traffic(higher), "bursts")
        }
        _ => assert_unchanged(
            actions_where(lower, |act| !is_replay(act)) == actions_where(higher, |act| !is_replay(act)),
            "bursts",
        ),
    }
    // Replays.
    match scope {
        Scope::Replays => assert_unchanged(
            is_subset(&actions_where(lower, is_replay), &actions_where(higher, is_replay)),
            "replays",
        ),
        // With other copies to choose from, a replay may pick another one. Only the number of replays is
        // fixed.
        Scope::Messages => assert_unchanged(
            actions_where(lower, is_replay).len() == actions_where(higher, is_replay).len(),
            "replays",
        ),
        // These kinds add replays of their own, so the replays cannot be compared.
        Scope::Mail | Scope::Stores => {}
        _ => assert_unchanged(actions_where(lower, is_replay) == actions_where(higher, is_replay), "replays"),
    }
    // Faults.
    let lower_faults = without_ids(&lower.faults);
    let higher_faults = without_ids(&higher.faults);
    let is_crash = |fault: &FaultKind| matches!(fault, FaultKind::Crash { .. });
    let is_clock = |fault: &FaultKind| matches!(fault, FaultKind::Clock { .. });
    match scope {
        Scope::Faults => assert_unchanged(is_subset(&lower_faults, &higher_faults), "faults"),
        Scope::Crashes => assert_unchanged(
            faults_where(lower, |fault| !is_crash(fault)) == faults_where(higher, |fault| !is_crash(fault)),
            "faults",
        ),
        Scope::Clocks => {
            // A snapshot comes with a crash, and is omitted if no tolerance is left for it.
            let others = |plan| faults_where(plan, |fault| !is_clock(fault) && !is_crash(fault));
            assert_unchanged(others(lower) == others(higher), "faults");
        }
        // The busy nodes have changed, and so have the targets of other faults, except link faults.
        Scope::Mail | Scope::Stores => {
            let links = |plan| faults_where(plan, |fault| matches!(fault, FaultKind::Link { .. }));
            assert_unchanged(links(lower) == links(higher), "faults of links");
        }
        _ => assert_unchanged(lower_faults == higher_faults, "faults"),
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

/// Checks each kind for at least `min_seeds` seeds. It continues until the step from off to light and the
/// step from light to heavy have each changed a plan.
fn assert_levels_are_independent(min_seeds: u64) {
    for kind in kinds() {
        let mut light_had_effect = false;
        let mut heavy_had_effect = false;
        for seed in 0..MAX_SEEDS {
            if seed >= min_seeds && light_had_effect && heavy_had_effect {
                break;
            }
            let [off, light, heavy] =
                [Level::Off, Level::Light, Level::Heavy].map(|level| plan_at_level(kind, level, seed));
            assert_nothing_else_changed(kind, &off, &light);
            assert_nothing_else_changed(kind, &light, &heavy);
            // The field `swarm` records the levels themselves, so it is ignored.
            let differ =
                |one: &Plan, other: &Plan| Plan { swarm: other.swarm.clone(), ..one.clone() } != *other;
            light_had_effect |= differ(&off, &light);
            heavy_had_effect |= differ(&light, &heavy);
        }
        assert!(light_had_effect && heavy_had_effect, "{kind}: two of its levels give the same plans");
    }
}

#[test]
fn all_light_levels_give_the_same_plan_as_no_swarm() {
    let scenarios = [base_scenario(), with_adversaries(), on_ring(), with_mail()];
    for (seed, scenario) in (0..SEEDS).flat_map(|seed| scenarios.iter().map(move |scenario| (seed, scenario)))
    {
        let plain = generate(scenario, seed);
        assert!(!plain.to_json().contains("swarm"), "a plan without swarm omits the field");
        let all_light = kinds().map(|kind| (kind.to_owned(), Level::Light)).collect();
        let light = generate_with_levels(scenario, seed, |_| all_light);
        assert_eq!(Plan { swarm: plain.swarm.clone(), ..light }, plain);
    }
}

#[test]
fn a_plan_stores_its_levels_and_round_trips() {
    let scenario = base_scenario();
    let plan = generate_swarm(&scenario, ANY_SEED);
    assert_eq!(plan.swarm, levels(&scenario, ANY_SEED));
    let scenarios = [scenario, with_adversaries(), on_ring(), with_mail()];
    let covered_kinds: BTreeSet<String> =
        scenarios.iter().flat_map(|scenario| generate_swarm(scenario, ANY_SEED).swarm.into_keys()).collect();
    assert_eq!(covered_kinds.len(), kinds().count(), "these scenarios cover every kind");
    // The levels survive a round trip through JSON, and an unknown kind is rejected.
    let text = plan.to_json();
    assert!(text.contains("\"swarm\": {") && text.contains("\"partitions\": \""), "{text}");
    assert_eq!(Plan::from_json(&text).map_err(|error| error.to_string()), Ok(plan));
    let unknown = text.replace("\"partitions\": \"", "\"partition\": \"");
    let error = Plan::from_json(&unknown).expect_err("there is no such kind").to_string();
    assert!(error.contains("unknown variant `partition`"), "{error}");
}

#[test]
fn a_misspelt_name_in_a_plan_is_rejected_with_a_helpful_error() {
    let text = generate_swarm(&with_adversaries(), ANY_SEED).to_json();
    // Each case: text in the plan, its replacement, and a part of the expected error.
    for (word, misspelt, expected) in [
        ("\"kind\": \"crash\"", "\"kind\": \"chrash\"", "`store`, `crash`, `disk`"),
        ("\"death\": \"p", "\"death\": \"q", "expected `process` or `power`"),
        ("\"faults\":", "\"shows\": \"streams/nothing\", \"faults\":", "is not an invariant of streams"),
        ("\"deviations\": {", "\"deviations\": {\"none\": 1, ", "is not a tolerated deviation of streams"),
        ("\"faults\":", "\"more\": 1, \"faults\":", "unknown field `more`"),
    ] {
        assert!(text.contains(word), "{word}: {text}");
        // An insertion into an empty object leaves a trailing comma, which the two `replace` calls remove.
        let edited_plan = text.replacen(word, misspelt, 1).replace(", }", "}").replace(", \n", "\n");
        let error = Plan::from_json(&edited_plan).expect_err("it is misspelt").to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_quiet_seed_has_levels_only_for_its_remaining_kinds() {
    // In a *quiet* seed, the only faults are the stalls that the scenario's `[scenes]` section configures.
    // The load is unchanged. So the plan has levels for a stall and for copies, but not for other faults. A
    // share of 1,000 per mille makes every seed quiet.
    let mut scenario = base_scenario();
    scenario.draws.insert("scenes.quiet_per_mille", Draw::Fixed(1_000));
    let plan = generate_swarm(&scenario, 1);
    assert!(plan.swarm.contains_key("scenes-stalled-class") && plan.swarm.contains_key("copies"));
    assert!(!plan.swarm.contains_key("partitions") && !plan.swarm.contains_key("clock-steps"));
}

#[test]
fn a_kind_that_is_off_adds_nothing_to_the_plan() {
    let scenarios = [base_scenario(), with_adversaries(), on_ring(), with_mail()];
    let all_off = kinds().map(|kind| (kind.to_owned(), Level::Off)).collect::<Levels>();
    for (seed, scenario) in (0..SEEDS).flat_map(|seed| scenarios.iter().map(move |scenario| (seed, scenario)))
    {
        let plan = generate_with_levels(scenario, seed, |_| all_off.clone());
        assert_eq!(plan.faults, []);
        assert!(plan.nodes.iter().all(|node| node.clock == crate::plan::ClockPlan::default()));
        let is_fault_free = |link: &crate::plan::LinkPlan| {
            link.ordered && link.loss_per_mille + link.duplicate_per_mille == 0
        };
        assert!(plan.links.iter().all(is_fault_free));
        for action in &plan.actions {
            let act: Act = action.act.read().expect("an act of streams");
            let Act::Send(burst) = act else {
                // Periodic key rotation is part of the ordinary load, so it remains.
                assert_eq!(act, Act::RotateDelegatee {});
                continue;
            };
            // Each message is sent once, and no reservation or admission is cancelled.
            assert_eq!((burst.copies, burst.cancel_reserve_every, burst.cancel_admit_every), (1, 0, 0));
        }
    }
}

#[test]
fn a_heavy_level_raises_only_nonzero_deviation_ceilings() {
    let mut scenario = base_scenario();
    scenario.deviations = [("failed-batch-landed".to_owned(), 5), ("cancelled-caller".to_owned(), 0)].into();
    let ceilings = |level| {
        let plan = generate_with_levels(&scenario, 1, |_| single_level("failing-batches", level));
        (plan.deviations["failed-batch-landed"], plan.deviations["cancelled-caller"])
    };
    // A ceiling is the most that a deviation may occur. The heavy factor of `failing-batches` is 3.
    assert_eq!([Level::Off, Level::Light].map(ceilings), [(5, 0); 2]);
    assert_eq!(ceilings(Level::Heavy), (15, 0));
}
