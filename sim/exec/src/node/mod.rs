//! Runs one boot of a node whose code is an external program. It turns the simulator's work into requests,
//! and the program's answers into decisions.
//!
//! The node starts the process and asks it to open. From then on it alternates between a *turn* of the
//! process, and waiting for a reason to run it again: new [`Work`](groundhog_core::program::Work), a delivery from the
//! server, or a timer. The rest of the simulation runs while the node waits.

mod disk_errors;
pub(super) mod http;
pub(super) mod progress;
pub(super) mod reasons;
pub(super) mod replies;
mod requests;
mod service;
mod stand_in;
mod timeouts;
mod turns;
mod waiting;

use crate::boot::event::Excuse;
use crate::boot::{Boot, Stop, with_world};
use crate::command::request_file::RequestFile;
use crate::command::settings::{is_traced, server_count};
use crate::command::{ExternalProgram, Role};
use crate::gate::replica::Replica;
use crate::protocol::{NumberBits, Opened, wire};
use crate::system::port::{Port, Ports};
use disk_errors::DiskErrors;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Abilities, Peer, clock_leads_ms};
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::{ActionId, MessageId, NodeId};
use groundhog_core::untested::Topic;
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;
use http::Service;
use http::deliveries::Deliveries;
use requests::Pending;
use std::convert::Infallible;
use std::time::Duration;

/// The kinds of fault that cannot be tested unless the program's system calls are traced. If tracing is off,
/// the `not tested` line of the output lists them.
const TOPICS_THAT_NEED_TRACING: [Topic; 6] = [
    Topic::DiskErrors,
    Topic::Durability,
    Topic::StrictDisk,
    Topic::Sweep,
    Topic::Corruption,
    Topic::Backups,
];

/// A node that runs the program, during one boot.
struct ProgramNode {
    boot: Boot,
    peer: Peer,
    /// Its side of the gate, if the run has a server.
    replica: Option<Replica>,
    /// Set if the program is an HTTP service.
    service: Option<Service>,
    deliveries: Part<Deliveries>,
    declarations: Opened,
    /// Whether the program is booting, and the plan gives boots no duration.
    is_instant: bool,
    /// The requests in progress, by their numbers.
    pending: SortedMap<u64, Pending>,
    request_count: u64,
    /// The messages that this boot has decided in JSON lines.
    decided: SortedSet<MessageId>,
    /// The number of the latest original packet that this boot has got from each sender.
    latest_numbers: SortedMap<NodeId, u64>,
    /// When the program last answered, on the clock of [`Self::elapsed`].
    answered_at: Duration,
    /// The length of the waits that took no simulated time.
    ran_ahead: Duration,
    /// Whether a sender has stopped waiting for this boot of a service.
    has_timed_out: bool,
    disk_errors: DiskErrors,
    /// See [`PlanFields::renumbered_sender`].
    renumbered_sender: Option<NodeId>,
    /// See [`clock_leads_ms`].
    clock_leads_ms: SortedMap<ActionId, u64>,
}

pub async fn run(peer: Peer, has_server: bool) {
    let mut node = ProgramNode {
        boot: Boot::new(peer.clone(), Role::Program),
        replica: None,
        service: None,
        deliveries: with_world(&peer, |world| Part::of(world)),
        declarations: Opened::default(),
        is_instant: with_world(&peer, |world| PlanFields::of(&world.plan).instant_boots),
        pending: SortedMap::new(),
        request_count: 0,
        decided: SortedSet::new(),
        latest_numbers: SortedMap::new(),
        answered_at: Duration::ZERO,
        ran_ahead: Duration::ZERO,
        has_timed_out: false,
        disk_errors: DiskErrors::default(),
        renumbered_sender: with_world(&peer, |world| PlanFields::of(&world.plan).renumbered_sender),
        clock_leads_ms: with_world(&peer, |world| clock_leads_ms(&world.plan)),
        peer,
    };
    let Err(stop) = node.serve(has_server).await;
    if node.pending.values().any(|pending| pending.has_malformed_signature) {
        node.boot.excuse = Some(Excuse::MalformedSignature);
    }
    if node.pending.values().any(Pending::may_need_lost_reply) {
        node.boot.excuse = Some(Excuse::LostReply);
        node.peer.observe(&TopicReport::Unavailable(Topic::LostAcknowledgements));
    }
    node.boot.end(stop);
}

impl ProgramNode {
    /// Starts the program and handles its work until it stops.
    async fn serve(&mut self, has_server: bool) -> Result<Infallible, Stop> {
        with_world(&self.peer, |world| progress::publish(world));
        if self.is_stand_in().await {
            return self.only_send().await;
        }
        let _own_ports = self.start(has_server).await?;
        self.ask_to_open()?;
        self.take_turn().await?;
        loop {
            with_world(&self.peer, |world| progress::publish(world));
            self.handle_next_input().await?;
            // A program that fails every request can take minutes for the rest of its plan.
            with_world(&self.peer, World::end_if_failed);
        }
    }

    /// Starts the process. With a server, `{port}` leads to the gate. Otherwise it is for the program's own
    /// use, and its reservation is returned.
    async fn start(&mut self, has_server: bool) -> Result<Vec<Port>, String> {
        let mut own_ports = reserve_ports()?;
        let servers = own_ports.iter().map(|port| port.number).collect();
        if has_server {
            let gate_ports = std::mem::take(&mut own_ports);
            self.replica.insert(Replica::new(self.peer.clone(), gate_ports).await).prepare_turn()?;
        }
        self.service = ExternalProgram::http().map(Service::new).transpose()?;
        self.boot.start(Ports { servers, listen: self.service.as_ref().map(Service::port) })?;
        Ok(own_ports)
    }

    /// Enables the attacks that the program has declared, reports which ones cannot be tried, and lets the
    /// node take work.
    fn become_ready(&mut self, declarations: Opened) -> Result<(), Stop> {
        if !declarations.ready {
            return Err(Stop::NotReady);
        }
        if declarations.numbers_wrap && !declarations.can_reach_wrap() {
            return Err("the declaration numbers_wrap needs number_bits below 53".to_owned().into());
        }
        let reasons: Vec<_> =
            declarations.expected_refusals.iter().flatten().cloned().map(reasons::name_of).collect();
        let mut abilities = Abilities::new().expected_refusals(&reasons);
        if declarations.authenticates {
            abilities = abilities.authenticates(wire::forged);
        }
        if declarations.retries {
            abilities = abilities.retries();
        }
        // The gaps span the whole range, after which the first numbers of a counter that wraps are new again.
        if let Some(NumberBits(bits)) = declarations.number_bits
            && !declarations.numbers_wrap
        {
            abilities = abilities.number_bits(bits);
        }
        if declarations.can_reach_wrap() {
            self.peer.observe(&TopicReport::Applies(Topic::NumberWrap));
            if !declarations.numbers_wrap {
                self.peer.observe(&TopicReport::Unavailable(Topic::NumberWrap));
            }
        }
        if declarations.concurrent {
            abilities = abilities.concurrent();
            self.boot.with_process(|process| {
                process.allow_concurrent_answers();
                Ok(())
            })?;
        } else {
            self.peer.observe(&TopicReport::Unavailable(Topic::Overlaps));
        }
        abilities.is_service = self.service.is_some();
        abilities.has_late_effects = http::file_with_effects().is_some();
        self.peer.declare_abilities(abilities);
        // A program that numbers its own packets can be asked to skip numbers, but a crash right after a skip
        // is not tested.
        if declarations.sends && declarations.number_bits.is_some() && !declarations.numbers_wrap {
            self.peer.observe(&TopicReport::Unavailable(Topic::CrashAfterSkip));
        }
        for report in ExternalProgram::http().into_iter().flat_map(topic_reports) {
            self.peer.observe(&report);
        }
        if self.service.is_none() {
            self.peer.observe(&TopicReport::Applies(Topic::SenderAhead));
        }
        self.peer.observe(&TopicReport::Applies(Topic::DroppedPages));
        if !is_traced() {
            for topic in TOPICS_THAT_NEED_TRACING {
                self.peer.observe(&TopicReport::Unavailable(topic));
            }
        }
        self.declarations = declarations;
        self.share_declarations();
        self.is_instant = false;
        Ok(self.boot.become_ready()?)
    }

    /// The time that has passed for the program.
    fn elapsed(&self) -> Duration {
        self.boot.elapsed() + self.ran_ahead
    }
}

/// What the request file of a service tries and rules out.
fn topic_reports(file: &RequestFile) -> Vec<TopicReport> {
    let signatures =
        if file.is_signed() { TopicReport::Signed } else { TopicReport::Unavailable(Topic::Signatures) };
    let mut reports = vec![signatures];
    if !file.has_unsigned() {
        reports.push(TopicReport::Unavailable(Topic::AlteredReplays));
    }
    if file.has_stamp() {
        reports.push(TopicReport::Unavailable(Topic::SenderAhead));
    }
    if file.acknowledged.is_none() {
        reports.push(TopicReport::Unavailable(Topic::Loss));
    } else if file.is_retried() {
        reports.push(TopicReport::Applies(Topic::LateRetries));
    } else {
        reports.push(TopicReport::Irrelevant(Topic::Retries));
    }
    reports.extend([Topic::SharedKeys, Topic::SharedObjects].map(TopicReport::Applies));
    reports
}

/// Reserves a port for each server, or one if there is none and the program's command contains `{port}`.
fn reserve_ports() -> Result<Vec<Port>, String> {
    let uses_port = ExternalProgram::installed().is_some_and(|program| program.uses_port(0));
    (0..server_count().max(uses_port.into())).map(|_| Port::reserve()).collect()
}
