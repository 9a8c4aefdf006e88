//! Owns what a run keeps beside the simulation, such as real processes and their connections.
//!
//! The parts belong to higher layers, so they are found by their types. Each has its own lock, which lets code
//! use a part together with the world and with other parts.

use super::World;
use crate::sorted::SortedMap;
use crate::units::NodeId;
use std::any::{Any, TypeId};
use std::sync::{Arc, Mutex, MutexGuard, TryLockError, Weak};

/// Nothing may iterate over it, because the order of types differs between builds.
pub(super) type Parts = Mutex<SortedMap<(TypeId, Option<NodeId>), Arc<dyn Any + Send + Sync>>>;

/// The only owner of the parts. Dropping it frees them, however the run has ended.
#[derive(Default)]
pub(crate) struct RunState(Arc<Parts>);

impl RunState {
    pub(crate) fn attach_to(&self, world: &mut World) {
        world.parts = Arc::downgrade(&self.0);
    }
}

/// A handle to one part, which starts with its default value.
pub struct Part<T>(Weak<Mutex<T>>);

impl<T: Default + Send + 'static> Part<T> {
    /// The part that all nodes share.
    pub fn of(world: &World) -> Self {
        Self::find(world, None)
    }

    pub fn of_node(world: &World, node: NodeId) -> Self {
        Self::find(world, Some(node))
    }

    fn find(world: &World, node: Option<NodeId>) -> Self {
        let parts = world.parts.upgrade().expect("the run is in progress");
        let mut parts = lock(&parts);
        let part = parts.entry((TypeId::of::<T>(), node)).or_insert_with(|| Arc::<Mutex<T>>::default());
        Self(Arc::downgrade(&Arc::clone(part).downcast().expect("a part is stored under its type")))
    }

    /// `action` must not use this part again.
    pub fn with<R>(&self, action: impl FnOnce(&mut T) -> R) -> R {
        action(&mut lock(&self.0.upgrade().expect("the run is in progress")))
    }
}

/// Locks state of a run. A run has one thread, so this panics where waiting would deadlock.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    match mutex.try_lock() {
        Ok(guard) => guard,
        Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
        Err(TryLockError::WouldBlock) => panic!("the state of the run is already in use"),
    }
}
