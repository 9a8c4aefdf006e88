//! Tests that a swarm level changes only the parts of a plan that belong to its kind of fault.
//!
//! The tests generate the same seed at different levels of one kind, and compare the plans. `Scope` states
//! what each kind may change.

use super::scenarios::{base_scenario, on_ring, with_adversaries, with_mail, with_second_runtimes};
use super::scope::{Scope, scope_of};
use super::{Kind, SEEDS, kinds, single_level};
use crate::Act;
use groundhog_core::plan::generator::generate_with_levels;
use groundhog_core::plan::swarm::Level;
use groundhog_core::plan::{Action, Fault, FaultKind, Plan, Scenario};
use groundhog_core::units::{ActionId, FaultId};

/// The number of seeds within which every kind must change a plan. Some kinds have an effect only together
/// with others.
const MAX_SEEDS: u64 = 200;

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

/// Clears the ids, which shift when a fault is added. A trigger can hold that of an earlier crash.
fn without_ids(faults: &[Fault]) -> Vec<Fault> {
    let mut faults = faults.to_vec();
    for fault in &mut faults {
        fault.id = FaultId(0);
        if let Some(earlier_crash) = fault.trigger.as_mut().and_then(|trigger| trigger.after.as_mut()) {
            *earlier_crash = FaultId(0);
        }
    }
    faults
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
        Scope::Floods => matches!(act, Act::Flood(_) | Act::Hostile(_)),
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

/// All actions except replays. Each burst is reset to one copy of each message and no cancelled calls,
/// because the kinds in `Scope::Messages` change exactly those fields.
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
    let check = |is_allowed: bool, part: &str| assert!(is_allowed, "{kind}, seed {seed}: {part} changed");
    let may_change_links = matches!(scope, Scope::Links | Scope::SecondRuntimes);
    check(may_change_links || lower.links == higher.links, "links");
    // A node's entry in the plan includes the errors of its clock.
    let may_change_nodes = matches!(scope, Scope::Clocks | Scope::SecondRuntimes);
    check(may_change_nodes || lower.nodes == higher.nodes, "nodes");
    check(lower.profile == higher.profile, "machine profile");
    check(scope == Scope::Config || lower.config == higher.config, "config");
    check((lower.quiesce_us, lower.end_us) == (higher.quiesce_us, higher.end_us), "times");

    // Joins add traffic too: the first contacts of the new members.
    let adds_traffic = matches!(scope, Scope::Traffic | Scope::Members | Scope::SecondRuntimes);
    if adds_traffic {
        // Replays and faults are aimed at the nodes that carry traffic, so they cannot be compared.
        check(is_subset(&normalized_traffic(lower), &normalized_traffic(higher)), "bursts");
    } else {
        check(actions_differ_only_within(scope, lower, higher), "actions");
        check(replays_differ_only_within(scope, lower, higher), "replays");
        check(faults_differ_only_within(scope, lower, higher), "faults");
    }
}

fn actions_differ_only_within(scope: Scope, lower: &Plan, higher: &Plan) -> bool {
    let fixed_actions = |plan: &Plan| match scope {
        Scope::Floods | Scope::Acts | Scope::Mail | Scope::Stores => {
            actions_where(plan, |act| !belongs_to_scope(scope, act))
        }
        Scope::Messages => normalized_traffic(plan),
        _ => actions_where(plan, |act| !is_replay(act)),
    };
    fixed_actions(lower) == fixed_actions(higher)
}

fn replays_differ_only_within(scope: Scope, lower: &Plan, higher: &Plan) -> bool {
    let lower_replays = actions_where(lower, is_replay);
    let higher_replays = actions_where(higher, is_replay);
    match scope {
        Scope::Replays => is_subset(&lower_replays, &higher_replays),
        // With other copies to choose from, a replay may pick another one.
        Scope::Messages => lower_replays.len() == higher_replays.len(),
        // These kinds add replays of their own, so the replays cannot be compared.
        Scope::Mail | Scope::Stores => true,
        _ => lower_replays == higher_replays,
    }
}

fn faults_differ_only_within(scope: Scope, lower: &Plan, higher: &Plan) -> bool {
    if scope == Scope::Faults {
        return is_subset(&without_ids(&lower.faults), &without_ids(&higher.faults));
    }
    let is_fixed = |fault: &FaultKind| match scope {
        Scope::Crashes => !matches!(fault, FaultKind::Crash { .. }),
        // A restart from a snapshot is a crash that sets the clock back. The clock faults of a node share its
        // clock tolerance, so another one can leave no room for the snapshot, and its crash is omitted too.
        Scope::Clocks => !matches!(fault, FaultKind::Clock { .. } | FaultKind::Crash { .. }),
        // These kinds change which nodes carry traffic, and with them the targets of all but link faults.
        Scope::Mail | Scope::Stores => matches!(fault, FaultKind::Link { .. }),
        _ => true,
    };
    faults_where(lower, is_fixed) == faults_where(higher, is_fixed)
}

#[test]
fn the_level_of_one_kind_does_not_affect_other_kinds() {
    assert_levels_are_independent(kinds().step_by(4), 1);
}

#[test]
#[ignore = "exhaustive: generates a thousand plans without optimisation"]
fn exhaustive_the_level_of_no_kind_affects_other_kinds_in_many_seeds() {
    assert_levels_are_independent(kinds(), SEEDS);
}

/// Checks each kind for at least `min_seeds` seeds. It continues until the step from off to light and the
/// step from light to heavy have each changed a plan.
fn assert_levels_are_independent(kinds: impl Iterator<Item = Kind>, min_seeds: u64) {
    for kind in kinds {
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
