//! Tests that a short clock error costs no message after it has ended, and that no error admits a replay.

mod nodes;

use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::key::{Class, Table};
use groundhog_engine::streams::node::{Application, Mail, Node};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::WallMs;
use nodes::{CRYPTO, Engine, Message, NETWORK, Protection, RECEIVER, finish, open_streams, signer};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const SECOND: u64 = 1_000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
const START_MS: u64 = 1_800_000_000_000;
const SENDERS: u8 = 4;

/// A receiver and its senders. Every clock that is wrong has the same error.
struct Network {
    protection: Protection,
    machine: Arc<MemoryMachine>,
    engine: Engine,
    true_ms: u64,
    error_ms: i64,
    /// The senders below this number share the receiver's error.
    wrong_senders: u8,
    sent: Vec<Message>,
    acted_on: BTreeSet<Message>,
}

impl Network {
    fn new(protection: Protection) -> Self {
        let machine = MemoryMachine::new();
        machine.set_wall(WallMs(START_MS));
        let engine = Engine::open(protection, &machine);
        Self {
            protection,
            machine,
            engine,
            true_ms: START_MS,
            error_ms: 0,
            wrong_senders: 0,
            sent: Vec::new(),
            acted_on: BTreeSet::new(),
        }
    }

    fn set_error(&mut self, error_ms: i64, wrong_senders: u8) {
        self.error_ms = error_ms;
        self.wrong_senders = wrong_senders;
        self.machine.set_wall(WallMs(self.true_ms.strict_add_signed(error_ms)));
    }

    fn pass(&mut self, ms: u64) {
        self.true_ms += ms;
        self.machine.pass(Duration::from_millis(ms));
    }

    /// A registry makes no promise across a restart, so it goes on.
    fn restart(&mut self) {
        if self.protection != Protection::Registry {
            self.machine.lose_power();
            self.engine = Engine::open(self.protection, &self.machine);
        }
    }

    fn deliver(&mut self, message: Message) -> Result<(), &'static str> {
        self.engine.receive(&self.machine, message)?;
        assert!(self.acted_on.insert(message), "{message:?} was acted on twice");
        Ok(())
    }

    fn send(&mut self, sender: u8, lifetime_ms: u64) -> Result<(), &'static str> {
        let error_ms = if sender < self.wrong_senders { self.error_ms } else { 0 };
        let issued = WallMs(self.true_ms.strict_add_signed(error_ms));
        let message = Message { sender, sequence: self.sent.len() as u64 + 1, issued, lifetime_ms };
        self.sent.push(message);
        self.deliver(message)
    }

    /// Corrects the clocks, and waits until messages must arrive again.
    fn correct(&mut self) {
        self.set_error(0, 0);
        self.pass(2 * self.protection.tolerance_ms() + 1);
    }

    /// The number of messages of the last sender that are refused, if it sends 300 at this interval.
    fn refusals(&mut self, every_ms: u64) -> usize {
        let is_refused = |_: &u32| {
            self.pass(every_ms);
            self.send(SENDERS - 1, MINUTE).is_err()
        };
        (0..300).filter(is_refused).count()
    }

    /// Sets the clock to the time of each message, and delivers it again.
    fn replay_all(&mut self) {
        for message in self.sent.clone() {
            self.machine.set_wall(message.issued);
            _ = self.deliver(message);
        }
    }
}

#[test]
fn a_guard_and_one_peer_are_a_day_ahead_for_a_minute() {
    let mut network = Network::new(Protection::Guard);
    network.set_error(DAY as i64, 1);
    network.send(0, 0).unwrap();
    network.pass(MINUTE);
    network.correct();
    assert_eq!(network.refusals(5 * MINUTE), 0);
    network.replay_all();
}

#[test]
fn streams_are_a_day_ahead_for_minutes() {
    for (wrong_senders, lifetime_ms, every_ms) in
        [(SENDERS, 10 * MINUTE, 11 * MINUTE), (1, 5 * SECOND, MINUTE)]
    {
        let mut network = Network::new(Protection::Streams);
        network.set_error(DAY as i64, wrong_senders);
        network.send(0, lifetime_ms).unwrap();
        network.pass(every_ms);
        network.send(0, lifetime_ms).unwrap();
        network.correct();
        assert_eq!(network.refusals(5 * MINUTE), 0);
        network.replay_all();
    }
}

#[test]
fn only_a_registry_is_ten_minutes_ahead_for_a_minute() {
    let mut network = Network::new(Protection::Registry);
    network.send(0, 30 * MINUTE).unwrap();
    network.pass(21 * MINUTE);
    network.set_error(10 * MINUTE as i64, 0);
    network.send(0, 30 * MINUTE).unwrap();
    network.pass(MINUTE);
    network.correct();
    assert_eq!(network.refusals(2 * SECOND), 0);
    network.replay_all();
}

#[derive(Default)]
struct Dispatches(AtomicUsize);

impl Application<()> for Dispatches {
    async fn dispatch(&self, (): &(), _: &Verified, _: VerdictKind) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn mail_in_custody_survives_a_boot_that_is_eight_days_ahead() {
    for mails in [10, 64] {
        let machine = MemoryMachine::new();
        let boot_and_drain = |ahead_ms| {
            machine.crash();
            machine.set_wall(WallMs(START_MS + ahead_ms));
            let node = Node::new(open_streams(&machine), || signer(RECEIVER));
            let mail = |sequence| {
                let issued = WallMs(START_MS);
                let payload =
                    Message { sender: 0, sequence, issued, lifetime_ms: MINUTE }.payload(Class::Application);
                let digest = payload.transaction.digest();
                Mail::new(
                    digest,
                    HeldMail::sign(payload, issued, &signer(1), NETWORK, CRYPTO).encoded().clone(),
                    (),
                )
            };
            let dispatches = Dispatches::default();
            finish(&machine, node.drain_inbox((0..mails).map(mail).collect(), &dispatches, drop));
            dispatches.0.into_inner() as u64
        };
        assert_eq!([0, 8 * DAY, 0].map(boot_and_drain), [mails, 0, mails]);
    }
}

#[test]
fn after_a_long_error_a_node_fails_closed() {
    for protection in [Protection::Streams, Protection::Guard, Protection::Registry] {
        let mut network = Network::new(protection);
        network.set_error(DAY as i64, SENDERS);
        network.send(0, MINUTE).unwrap();
        assert_eq!(network.refusals(30 * SECOND), 0);
        network.correct();
        assert_eq!(network.send(1, MINUTE), Err("forgotten"), "{protection:?}");
        network.replay_all();
    }
}

#[test]
fn a_spent_stream_is_retired_after_an_hour_and_shares_the_flush_of_the_watermark() {
    let mut network = Network::new(Protection::Streams);
    let Engine::Streams(streams, _) = &network.engine else { unreachable!() };
    let streams = streams.clone();
    let mut rounds = 0;
    for sender in 0..180 {
        let retired = streams.counters().retired;
        network.send(sender, 0).unwrap();
        rounds += usize::from(streams.counters().retired > retired);
        network.pass(30 * SECOND);
    }
    // The last round began in minute 85, and retired what was spent before minute 25.
    assert_eq!((rounds, streams.streams(Table::Receiver)), (5, 130));
}

#[derive(Clone, Copy, Debug)]
enum Call {
    Send { sender: u8, lifetime_ms: u64 },
    Replay(prop::sample::Index),
    Restart,
}

/// A clock error, with the calls during it, and those after it with the time before each.
#[derive(Clone, Debug)]
struct Episode {
    error_ms: i64,
    wrong_senders: u8,
    lasts_ms: u64,
    during: Vec<Call>,
    after: Vec<(u64, Call)>,
}

fn call() -> impl Strategy<Value = Call> {
    let lifetime_ms = prop::sample::select(&[5 * SECOND, MINUTE, 10 * MINUTE, 29 * MINUTE][..]);
    prop_oneof![
        12 => (0..SENDERS, lifetime_ms).prop_map(|(sender, lifetime_ms)| Call::Send { sender, lifetime_ms }),
        4 => any::<prop::sample::Index>().prop_map(Call::Replay),
        1 => Just(Call::Restart),
    ]
}

fn episodes(longest_ms: u64) -> impl Strategy<Value = Vec<Episode>> {
    let size_ms = prop::sample::select(&[4 * SECOND, 10 * MINUTE, 3 * HOUR, DAY, 365 * DAY][..]);
    let error_ms =
        (size_ms, any::<bool>()).prop_map(|(ms, is_ahead)| if is_ahead { ms as i64 } else { -(ms as i64) });
    let pause_ms = prop_oneof![SECOND..MINUTE, MINUTE..2 * HOUR];
    let during = prop::collection::vec(call(), 1..12);
    let after = prop::collection::vec((pause_ms, call()), 0..20);
    let episode = (error_ms, 0..=SENDERS, MINUTE..longest_ms, during, after).prop_map(
        |(error_ms, wrong_senders, lasts_ms, during, after)| Episode {
            error_ms,
            wrong_senders,
            lasts_ms,
            during,
            after,
        },
    );
    prop::collection::vec(episode, 1..5)
}

/// Returns the reasons for which new messages were refused between the errors.
fn play(protection: Protection, episodes: &[Episode]) -> Vec<&'static str> {
    let mut network = Network::new(protection);
    let make = |network: &mut Network, call| {
        match call {
            Call::Send { sender, lifetime_ms } => return network.send(sender, lifetime_ms).err(),
            Call::Replay(_) if network.sent.is_empty() => {}
            Call::Replay(index) => _ = network.deliver(*index.get(&network.sent)),
            Call::Restart => network.restart(),
        }
        None
    };
    let mut refusals = Vec::new();
    for episode in episodes {
        network.set_error(episode.error_ms, episode.wrong_senders);
        for call in &episode.during {
            make(&mut network, *call);
            network.pass(episode.lasts_ms / episode.during.len() as u64);
        }
        network.correct();
        // A node that is not called between two errors cannot tell them from one long error.
        refusals.extend(network.send(0, MINUTE).err());
        for (pause_ms, call) in &episode.after {
            network.pass(*pause_ms);
            refusals.extend(make(&mut network, *call));
        }
    }
    network.replay_all();
    refusals
}

fn protection() -> impl Strategy<Value = Protection> {
    prop::sample::select(&[Protection::Streams, Protection::Guard, Protection::Registry][..])
}

proptest! {
    #[test]
    fn an_error_under_half_an_hour_costs_no_later_message(protection in protection(), episodes in episodes(30 * MINUTE)) {
        prop_assert_eq!(play(protection, &episodes), Vec::<&str>::new());
    }

    #[test]
    fn no_error_admits_a_replay(protection in protection(), episodes in episodes(10 * HOUR)) {
        let refusals = play(protection, &episodes);
        prop_assert!(refusals.iter().all(|reason| *reason == "forgotten"), "{:?}", refusals);
    }
}
