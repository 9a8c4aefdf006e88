//! Finds the calls to a shared server that only set up a connection, so that a diagram can leave them out.
//!
//! Groundhog knows no database protocol. A *handshake* is therefore any call that a replica makes before it is
//! ready, and the calls with which a new connection begins, up to the first that names the packet's message.
//! If none names it, as with a hashed key, all of them stay visible.

use groundhog_core::units::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// The calls of one replica.
#[derive(Clone, Default)]
struct Replica {
    /// The name of the message that it is deciding.
    message_name: Option<String>,
    /// The connections whose handshake is over.
    established: BTreeSet<u64>,
    /// For each other connection, the rows of its calls and replies so far.
    undecided_rows: BTreeMap<u64, Vec<usize>>,
    /// The connection of its latest call, to which the next reply belongs.
    latest_connection: u64,
}

/// Follows the calls of all replicas. Rows are identified by their index.
#[derive(Clone, Default)]
pub struct Handshakes {
    replicas: BTreeMap<NodeId, Replica>,
    /// The rows that are known to be part of a handshake.
    pub rows: BTreeSet<usize>,
}

impl Handshakes {
    pub fn record_ready(&mut self, node: NodeId) {
        let replica = self.replicas.entry(node).or_default();
        self.rows.extend(std::mem::take(&mut replica.undecided_rows).into_values().flatten());
    }

    pub fn record_boot(&mut self, node: NodeId) {
        self.replicas.remove(&node);
    }

    pub fn record_request(&mut self, node: NodeId, message_name: String) {
        let replica = self.replicas.entry(node).or_default();
        replica.established.extend(std::mem::take(&mut replica.undecided_rows).into_keys());
        replica.message_name = Some(message_name);
    }

    pub fn record_call(&mut self, node: NodeId, connection: u64, label: &str, row: usize) {
        let replica = self.replicas.entry(node).or_default();
        replica.latest_connection = connection;
        if replica.message_name.as_ref().is_some_and(|name| label.contains(name)) {
            replica.established.insert(connection);
            self.rows.extend(replica.undecided_rows.remove(&connection).unwrap_or_default());
        } else if !replica.established.contains(&connection) {
            replica.undecided_rows.entry(connection).or_default().push(row);
        }
    }

    pub fn record_reply(&mut self, node: NodeId, row: usize) {
        let replica = self.replicas.entry(node).or_default();
        if let Some(rows) = replica.undecided_rows.get_mut(&replica.latest_connection) {
            rows.push(row);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handshake_ends_at_the_first_call_that_names_the_message() {
        let node = NodeId(0);
        let mut handshakes = Handshakes::default();
        handshakes.record_request(node, "1-7".to_owned());
        handshakes.record_call(node, 1, "HELLO 3", 0);
        handshakes.record_reply(node, 1);
        handshakes.record_call(node, 1, "GET seen:1-7", 2);
        handshakes.record_reply(node, 3);
        handshakes.record_call(node, 1, "COMMIT", 4);
        // No call on this connection names the message, so none is hidden.
        handshakes.record_call(node, 2, "GET 9f3a", 5);
        handshakes.record_request(node, "1-8".to_owned());
        handshakes.record_call(node, 2, "GET seen:1-8", 6);
        assert_eq!(handshakes.rows, [0, 1].into());
    }
}
