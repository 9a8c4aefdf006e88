//! Positions, ownership and routing on a 160-bit ring, as in Chord.
//!
//! A node's position is its account's id (DID). It is responsible for the positions after its predecessor, up
//! to its own. Its [`View`] holds the members that it knows: its predecessor, its successors, and its
//! *fingers*, which are members at distances that are powers of two.
//!
//! Each [`next_hop`] is strictly closer to the destination, so outdated views cannot cause a routing loop.

#[cfg(test)]
mod tests;

use groundhog_core::sorted::SharedSort;
use groundhog_core::units::NodeId;
use groundhog_engine::identity::Did;

const BITS: u32 = 160;

/// A position: a DID read as a number, most significant byte first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The upper 32 bits. They come first, so that the derived order is the numeric one.
    high: u32,
    low: u128,
}

/// The clockwise distance between two positions: 0 to 2^160 - 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Distance(Position);

impl Distance {
    /// 2^`exponent`.
    ///
    /// # Panics
    /// If the exponent is 160 or more.
    pub const fn power(exponent: u32) -> Self {
        assert!(exponent < BITS, "a position has 160 bits");
        let (high, low) = if exponent < 128 { (0, 1 << exponent) } else { (1 << (exponent - 128), 0) };
        Self(Position { high, low })
    }
}

impl Position {
    /// The position of an account.
    pub fn of(did: &Did) -> Self {
        let (high, low) = did.0.split_at(4);
        let high = u32::from_be_bytes(high.try_into().expect("four bytes"));
        Self { high, low: u128::from_be_bytes(low.try_into().expect("sixteen bytes")) }
    }

    /// The clockwise distance from this position to `target`.
    pub const fn to(self, target: Self) -> Distance {
        let (low, borrow) = target.low.overflowing_sub(self.low);
        Distance(Self { high: target.high.wrapping_sub(self.high).wrapping_sub(borrow as u32), low })
    }

    /// The position that is `distance` clockwise from this one.
    pub const fn plus(self, distance: Distance) -> Self {
        let (low, carry) = self.low.overflowing_add(distance.0.low);
        Self { high: self.high.wrapping_add(distance.0.high).wrapping_add(carry as u32), low }
    }

    /// Whether it is in (`predecessor`, `own`], the range that the member at `own` is responsible for. A
    /// member that is its own predecessor is alone, and is responsible for the whole ring.
    pub(crate) fn is_answered_by(self, predecessor: Self, own: Self) -> bool {
        let is_alone = predecessor == own;
        is_alone || (self != predecessor && predecessor.to(self) <= predecessor.to(own))
    }
}

/// All nodes of a run, present or not, sorted by position. A position is derived from the account's key and
/// never changes.
#[derive(Clone, Debug, Default)]
pub struct Order {
    clockwise: Vec<(Position, NodeId)>,
    indices: Vec<usize>,
}

impl Order {
    /// Sorts the nodes by their accounts, which are given in the order of node ids.
    pub fn new(accounts: impl Iterator<Item = Did>) -> Self {
        let mut clockwise: Vec<(Position, NodeId)> =
            accounts.map(|did| Position::of(&did)).zip((0..).map(NodeId)).collect();
        clockwise.order();
        let mut indices = vec![0; clockwise.len()];
        for (index, (_, node)) in clockwise.iter().enumerate() {
            indices[node.index()] = index;
        }
        Self { clockwise, indices }
    }

    /// The position of a node.
    pub fn position(&self, node: NodeId) -> Position {
        self.clockwise[self.indices[node.index()]].0
    }

    /// All other nodes, clockwise from `node`. Reverse the iterator to go counterclockwise.
    pub fn after(&self, node: NodeId) -> impl DoubleEndedIterator<Item = NodeId> + '_ {
        let (before, rest) = self.clockwise.split_at(self.indices[node.index()]);
        rest[1..].iter().chain(before).map(|(_, node)| *node)
    }

    /// All nodes clockwise, starting with the first one at or after `position`.
    pub fn from(&self, position: Position) -> impl Iterator<Item = NodeId> + '_ {
        let index = self.clockwise.partition_point(|(other, _)| *other < position);
        let (before, rest) = self.clockwise.split_at(index);
        rest.iter().chain(before).map(|(_, node)| *node)
    }
}

/// The greedy next hop from `own` to `destination`: the candidate with the shortest clockwise distance to it.
/// Returns `None` unless a candidate is strictly closer than `own`. A hop never passes the destination,
/// because a node beyond it would have to go around the ring, past `own`.
pub(crate) fn next_hop(
    order: &Order,
    own: NodeId,
    destination: Position,
    candidates: impl Iterator<Item = NodeId>,
) -> Option<NodeId> {
    let own_distance = order.position(own).to(destination);
    let distances = candidates.map(|node| (order.position(node).to(destination), node));
    distances.filter(|(distance, _)| *distance < own_distance).min().map(|(_, node)| node)
}

/// What one member believes about the ring: its predecessor, its successors and its fingers. Refreshing
/// allocates nothing once its buffers have grown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    predecessor: Option<NodeId>,
    successors: Vec<NodeId>,
    /// For each power of two, farthest first, the first member at or after that distance. Each member appears
    /// once, and the first successor is left out.
    fingers: Vec<NodeId>,
    /// The union of the fields above, sorted: the peers that the member wants connections to.
    peers: Vec<NodeId>,
}

impl View {
    /// The nearest members clockwise, nearest first.
    pub fn successors(&self) -> &[NodeId] {
        &self.successors
    }

    /// All members in the view, sorted by id.
    pub fn peers(&self) -> &[NodeId] {
        &self.peers
    }

    /// Whether the view contains the member.
    pub fn holds(&self, node: NodeId) -> bool {
        self.peers.binary_search(&node).is_ok()
    }

    /// Rebuilds the view of the member `own` from the members that it can reach.
    pub fn refresh(
        &mut self,
        order: &Order,
        own: NodeId,
        successor_count: usize,
        reachable: impl Fn(NodeId) -> bool,
    ) {
        self.predecessor = order.after(own).rfind(|node| reachable(*node));
        self.successors.clear();
        self.successors.extend(order.after(own).filter(|node| reachable(*node)).take(successor_count));
        self.fingers.clear();
        self.add_fingers(order, own, reachable);
        self.rebuild_peers();
    }

    /// Adds the reachable member at or after each power-of-two distance, farthest first. The successors must
    /// be up to date.
    fn add_fingers(&mut self, order: &Order, own: NodeId, reachable: impl Fn(NodeId) -> bool) {
        let Some(&first_successor) = self.successors.first() else { return };
        let own_position = order.position(own);
        let successor_distance = own_position.to(order.position(first_successor));
        for distance in (0..BITS).rev().map(Distance::power) {
            if distance <= successor_distance {
                // This finger and every nearer one would be the first successor.
                break;
            }
            let target = own_position.plus(distance);
            let finger = order.from(target).take_while(|node| *node != own).find(|node| reachable(*node));
            // Several distances can lead to one member. They are consecutive, so only the last finger can be
            // a duplicate.
            if let Some(finger) = finger
                && self.fingers.last() != Some(&finger)
            {
                self.fingers.push(finger);
            }
        }
    }

    /// Removes a member whose connection failed or that announced its departure.
    pub(crate) fn drop_member(&mut self, node: NodeId) {
        if self.holds(node) {
            self.predecessor = self.predecessor.filter(|predecessor| *predecessor != node);
            self.successors.retain(|successor| *successor != node);
            self.fingers.retain(|finger| *finger != node);
            self.rebuild_peers();
        }
    }

    fn rebuild_peers(&mut self) {
        let Self { predecessor, successors, fingers, peers } = self;
        peers.clear();
        peers.extend(predecessor.iter().chain(successors.iter()).chain(fingers.iter()));
        peers.order();
        peers.dedup();
    }

    /// Whether `own` is responsible for the position, according to this view.
    pub(crate) fn is_responsible_for(&self, order: &Order, own: NodeId, position: Position) -> bool {
        let predecessor = self.predecessor.unwrap_or(own);
        position.is_answered_by(order.position(predecessor), order.position(own))
    }

    /// The member that is responsible for the position according to this view: the first at or after it,
    /// including `own`.
    pub(crate) fn owner_of(&self, order: &Order, own: NodeId, position: Position) -> NodeId {
        let known_members = self.peers.iter().copied().chain([own]);
        known_members.min_by_key(|node| position.to(order.position(*node))).unwrap_or(own)
    }

    /// The members that should hold data for the position according to this view: the owner, then its
    /// successors in order.
    pub(crate) fn holders_of(
        &self,
        order: &Order,
        own: NodeId,
        position: Position,
    ) -> impl Iterator<Item = NodeId> {
        let owner = self.owner_of(order, own, position);
        let is_known = move |member: &NodeId| *member == own || self.holds(*member);
        std::iter::once(owner).chain(order.after(owner).filter(is_known))
    }
}
