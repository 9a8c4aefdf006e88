//! What levels do to a plan, and what they leave alone.

use super::generated_plans::everything;
use crate::plan::draw::with_levels;
use crate::plan::swarm::{Level, Levels, levels};
use crate::plan::{Action, Draw, Fault, FaultKind, Plan, Scenario, generate, generate_swarm};
use crate::protection::Protection;
use crate::protections::streams::{Act, Streams};
use crate::units::{ActionId, FaultId};
use std::collections::BTreeSet;

/// A kind of fault, by its word.
type Kind = &'static str;

/// Every kind of fault.
fn kinds() -> impl Iterator<Item = Kind> {
    Streams.vocabulary().keys().filter_map(|key| Some(key.kind.as_ref()?.id))
}

/// One kind at a level.
fn one(kind: Kind, level: Level) -> Levels {
    [(kind.to_owned(), level)].into_iter().collect()
}

const SEEDS: u64 = 12;

/// Seeds within which every kind makes a difference: some need others beside them.
const MOST_SEEDS: u64 = 200;

/// A little of everything that nobody means.
fn scenario() -> Scenario {
    let mut scenario = everything(10, 2_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(2));
    scenario
}

/// The same, and acts of adversaries and of operators.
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

/// The same, and second runtimes, whose traffic moves nothing but itself.
fn with_seconds() -> Scenario {
    let mut scenario = scenario();
    scenario.draws.insert("adversaries.second_runtimes", Draw::Between(0, 1));
    scenario
}

/// The same on a ring.
fn on_ring() -> Scenario {
    let mut scenario = everything(10, 2_000);
    scenario.draws.insert("ring.successors", Draw::Fixed(3));
    scenario.draws.insert("ring.outside", Draw::Between(0, 3));
    scenario.draws.insert("ring.leaves", Draw::Between(0, 3));
    scenario
}

/// The same with mail.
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

/// The scenario that has some of a kind.
fn scenario_of(kind: Kind) -> Scenario {
    match reach(kind) {
        Reach::Members => on_ring(),
        Reach::Mail => with_mail(),
        Reach::Floods | Reach::Acts | Reach::Stores => with_acts(),
        Reach::Seconds => with_seconds(),
        _ => scenario(),
    }
}

/// The plan with one kind at a level, and every other as the scenario says.
fn at(kind: Kind, level: Level, seed: u64) -> Plan {
    with_levels(&scenario_of(kind), seed, |_| one(kind, level))
}

/// What a kind's level may change in a plan.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    /// It adds faults of its own, and moves nothing that stands without them.
    Faults,
    /// The same with acts of adversaries.
    Replays,
    /// What links are like.
    Links,
    /// What the messages of a burst are like; and with how many copies there are, which of them is replayed.
    Messages,
    /// Deaths: one that is aimed at a life is aimed at the next one after those before it.
    Deaths,
    /// Clocks: what one error uses up of a node's tolerance is not left for the next.
    Clocks,
    /// Traffic, and with it which nodes and links are busy.
    Traffic,
    /// What floods send.
    Floods,
    /// Acts of adversaries that are no traffic.
    Acts,
    /// Who joins and leaves, and what a newcomer sends.
    Members,
    /// Scenes of mail, which share the time that there is.
    Mail,
    /// Acts on stores, each on a node that no other strikes, and traffic of their streams after it.
    Stores,
    /// More nodes, and their traffic.
    Seconds,
}

fn reach(kind: Kind) -> Reach {
    match kind {
        "unordered-channels" | "steady-loss" | "steady-duplicates" => Reach::Links,
        "copies" | "cancelled-reservations" | "cancelled-admissions" => Reach::Messages,
        "deaths-in-commit" | "deaths-in-open" | "deaths-at-operations" | "deaths-at-polls" => Reach::Deaths,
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
        | "clock-pauses" => Reach::Faults,
        "scenes-stalled-class" | "scenes-stalled-channel" | "scenes-stalled-receiver" | "floods" => {
            Reach::Traffic
        }
        "clock-offsets"
        | "clock-drift"
        | "clocks-wrong-at-boot"
        | "clock-steps"
        | "clock-drift-times"
        | "clock-freezes"
        | "snapshots" => Reach::Clocks,
        "replays" => Reach::Replays,
        "origin-floods" | "forged-floods" => Reach::Floods,
        "rotations" | "reconnects" | "signals" | "put-backs" => Reach::Acts,
        "second-runtimes" => Reach::Seconds,
        "late-joins" | "leaves" => Reach::Members,
        "mail-absences"
        | "mail-deaths"
        | "lost-carriers"
        | "unreachable-carriers"
        | "refusing-applications"
        | "lost-mail"
        | "custody-stalls"
        | "custody-resets"
        | "mail-floods" => Reach::Mail,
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
        | "shared-snapshots" => Reach::Stores,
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

/// Whether an act is one that a kind of this reach adds.
const fn is_own(reach: Reach, act: &Act) -> bool {
    match reach {
        Reach::Floods => matches!(act, Act::Flood(_)),
        Reach::Acts => matches!(act, Act::Reconnect { .. } | Act::Signalling { .. } | Act::PutBack { .. }),
        Reach::Mail | Reach::Stores => {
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

/// Whether every item of `few`, as often as it stands there, stands in `many`.
fn within<T: PartialEq + Clone>(few: &[T], many: &[T]) -> bool {
    let mut left = many.to_vec();
    few.iter().all(|item| {
        let place = left.iter().position(|other| other == item);
        place.map(|place| left.swap_remove(place)).is_some()
    })
}

fn faults_of(plan: &Plan, of: impl Fn(&FaultKind) -> bool) -> Vec<Fault> {
    unnumbered(&plan.faults).into_iter().filter(|fault| of(&fault.kind)).collect()
}

/// Asserts that `more` is `less` and what its kind adds.
fn assert_nothing_else_moved(kind: Kind, less: &Plan, more: &Plan) {
    let (reach, seed) = (reach(kind), less.seed);
    let same = |one: bool, what: &str| assert!(one, "{kind}, seed {seed}: {what} moved");
    same(matches!(reach, Reach::Links | Reach::Seconds) || less.links == more.links, "links");
    same(matches!(reach, Reach::Clocks | Reach::Seconds) || less.nodes == more.nodes, "nodes");
    same(less.profile == more.profile && less.config == more.config, "machines");
    same((less.quiesce_us, less.end_us) == (more.quiesce_us, more.end_us), "times");
    match reach {
        Reach::Traffic | Reach::Members | Reach::Seconds => {
            return same(within(&plain_bursts(less), &plain_bursts(more)), "bursts");
        }
        Reach::Floods | Reach::Acts | Reach::Mail | Reach::Stores => {
            let others = |plan| acts(plan, |act| !is_own(reach, act));
            same(others(less) == others(more), "other acts");
        }
        Reach::Messages => same(plain_bursts(less) == plain_bursts(more), "bursts"),
        _ => same(acts(less, |act| !is_replay(act)) == acts(more, |act| !is_replay(act)), "bursts"),
    }
    match reach {
        Reach::Replays => same(within(&acts(less, is_replay), &acts(more, is_replay)), "replays"),
        Reach::Messages => same(acts(less, is_replay).len() == acts(more, is_replay).len(), "replays"),
        Reach::Mail | Reach::Stores => {}
        _ => same(acts(less, is_replay) == acts(more, is_replay), "replays"),
    }
    let (faults, all) = (unnumbered(&less.faults), unnumbered(&more.faults));
    let death = |kind: &FaultKind| matches!(kind, FaultKind::Crash { .. });
    let clock = |kind: &FaultKind| matches!(kind, FaultKind::Clock { .. });
    match reach {
        Reach::Faults => same(within(&faults, &all), "faults"),
        Reach::Deaths => {
            same(faults_of(less, |kind| !death(kind)) == faults_of(more, |kind| !death(kind)), "faults")
        }
        Reach::Clocks => {
            // A snapshot comes with a death, and none comes where no tolerance is left for it.
            let others = |plan| faults_of(plan, |fault| !clock(fault) && !death(fault));
            same(others(less) == others(more), "faults");
        }
        // Who is busy has changed, and with it whom other kinds strike; never which links.
        Reach::Mail | Reach::Stores => {
            let links = |plan| faults_of(plan, |fault| matches!(fault, FaultKind::Link { .. }));
            same(links(less) == links(more), "faults of links");
        }
        _ => same(faults == all, "faults"),
    }
}

#[test]
fn one_kinds_level_moves_nothing_of_any_other_kind() {
    assert_levels_are_independent(1);
}

#[test]
#[ignore = "exhaustive: generates a thousand plans without optimisation"]
fn one_kinds_level_moves_nothing_of_any_other_kind_in_many_seeds() {
    assert_levels_are_independent(SEEDS);
}

fn assert_levels_are_independent(least_seeds: u64) {
    for kind in kinds() {
        let mut moved = [false; 2];
        for seed in 0..MOST_SEEDS {
            if seed >= least_seeds && moved == [true; 2] {
                break;
            }
            let [off, light, heavy] =
                [Level::Off, Level::Light, Level::Heavy].map(|level| at(kind, level, seed));
            assert_nothing_else_moved(kind, &off, &light);
            assert_nothing_else_moved(kind, &light, &heavy);
            let differ =
                |one: &Plan, other: &Plan| Plan { swarm: other.swarm.clone(), ..one.clone() } != *other;
            moved[0] |= differ(&off, &light);
            moved[1] |= differ(&light, &heavy);
        }
        assert_eq!(moved, [true; 2], "{kind}: its levels are one and the same");
    }
}

#[test]
fn a_seed_without_swarm_and_one_in_which_all_is_light_have_one_plan() {
    let scenarios = [scenario(), with_acts(), on_ring(), with_mail()];
    for (seed, scenario) in (0..SEEDS).flat_map(|seed| scenarios.iter().map(move |of| (seed, of))) {
        let plain = generate(scenario, seed);
        assert!(!plain.to_json().contains("swarm"), "a plan without swarm says nothing of it");
        let all_light = kinds().map(|kind| (kind.to_owned(), Level::Light)).collect();
        let light = with_levels(scenario, seed, |_| all_light);
        assert_eq!(Plan { swarm: plain.swarm.clone(), ..light }, plain);
    }
}

#[test]
fn a_plan_says_what_its_seed_has_and_reads_it_back() {
    let scenario = scenario();
    let plan = generate_swarm(&scenario, 3);
    assert_eq!(plan.swarm, levels(&scenario, 3));
    let scenarios = [scenario, with_acts(), on_ring(), with_mail()];
    let all: BTreeSet<String> =
        scenarios.iter().flat_map(|scenario| generate_swarm(scenario, 3).swarm.into_keys()).collect();
    assert_eq!(all.len(), kinds().count(), "these scenarios have a little of everything");
    let text = plan.to_json();
    assert!(text.contains("\"swarm\": {") && text.contains("\"partitions\": \""), "{text}");
    assert_eq!(Plan::from_json(&text).map_err(|error| error.to_string()), Ok(plan));
    let unknown = text.replace("\"partitions\": \"", "\"partition\": \"");
    let refused = Plan::from_json(&unknown).expect_err("there is no such kind").to_string();
    assert!(refused.contains("unknown variant `partition`"), "{refused}");
}

#[test]
fn what_is_misspelt_in_a_plan_is_refused_with_the_words_that_there_are() {
    let text = generate_swarm(&with_acts(), 3).to_json();
    for (word, misspelt, says) in [
        ("\"kind\": \"crash\"", "\"kind\": \"chrash\"", "`store`, or one of `crash`, `disk`"),
        ("\"death\": \"p", "\"death\": \"q", "expected `process` or `power`"),
        ("\"faults\":", "\"shows\": \"streams/nothing\", \"faults\":", "is not an invariant of streams"),
        ("\"deviations\": {", "\"deviations\": {\"none\": 1, ", "is not a tolerated deviation of streams"),
        ("\"faults\":", "\"more\": 1, \"faults\":", "unknown field `more`"),
    ] {
        assert!(text.contains(word), "{word}: {text}");
        let misspelt = text.replacen(word, misspelt, 1).replace(", }", "}").replace(", \n", "\n");
        let refused = Plan::from_json(&misspelt).expect_err("it is misspelt").to_string();
        assert!(refused.contains(says), "{refused}");
    }
}

#[test]
fn a_seed_that_is_quiet_has_the_kinds_that_are_left_in_it() {
    let mut scenario = scenario();
    scenario.draws.insert("scenes.quiet_per_mille", Draw::Fixed(1_000));
    let plan = generate_swarm(&scenario, 1);
    assert!(plan.swarm.contains_key("scenes-stalled-class") && plan.swarm.contains_key("copies"));
    assert!(!plan.swarm.contains_key("partitions") && !plan.swarm.contains_key("clock-steps"));
}

#[test]
fn what_is_off_is_not_in_the_plan() {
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
fn a_deviations_ceiling_grows_with_what_is_heavy_and_never_from_nothing() {
    let mut scenario = scenario();
    scenario.deviations = [("failed-batch-landed".to_owned(), 5), ("cancelled-caller".to_owned(), 0)].into();
    let ceilings = |level| {
        let plan = with_levels(&scenario, 1, |_| one("failing-batches", level));
        (plan.deviations["failed-batch-landed"], plan.deviations["cancelled-caller"])
    };
    assert_eq!([Level::Off, Level::Light].map(ceilings), [(5, 0); 2]);
    assert_eq!(ceilings(Level::Heavy), (15, 0));
}
