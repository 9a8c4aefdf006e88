//! Sends the packets of a node without starting its process, so that a survey can afford many runs and senders.

use super::ProgramNode;
use crate::boot::{Stop, with_world};
use crate::protocol::Opened;
use groundhog_core::program::Work;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::units::NodeId;
use groundhog_core::world::run_state::Part;
use std::convert::Infallible;
use std::time::Duration;

const RECEIVER: NodeId = NodeId(0);

/// How often a sender checks whether the receiver has opened.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl ProgramNode {
    fn shared_declarations(&self) -> Part<Option<Opened>> {
        with_world(&self.peer, |world| Part::of(world))
    }

    pub(super) fn share_declarations(&self) {
        self.shared_declarations().with(|shared| *shared = Some(self.declarations.clone()));
    }

    /// Whether this node needs no process. It takes over the declarations of the receiver, which shape its packets.
    pub(super) async fn is_stand_in(&mut self) -> bool {
        let runs_only_receiver =
            with_world(&self.peer, |world| PlanFields::of(&world.plan).runs_only_receiver);
        if !runs_only_receiver || self.peer.id() == RECEIVER {
            return false;
        }
        loop {
            match self.shared_declarations().with(|shared| shared.clone()) {
                Some(declarations) if declarations.sends => return false,
                Some(declarations) => {
                    self.declarations = declarations;
                    return true;
                }
                None => self.peer.host().sleep(POLL_INTERVAL).await,
            }
        }
    }

    pub(super) async fn only_send(&mut self) -> Result<Infallible, Stop> {
        self.peer.ready();
        while let Work::Send(message) = self.peer.next().await {
            self.count_and_send(message);
        }
        Err(format!("it got a packet, but the plan has `runs_only_receiver`, which is {RECEIVER}").into())
    }
}
