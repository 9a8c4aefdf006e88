//! The handle through which the driver and the nodes' code share one world.

use super::{StateProvider, World};
use crate::ledger::totals::uncounted;
use std::sync::{Arc, Mutex, PoisonError};

/// A handle to the world, shared by the driver and all machines. A run has one thread, so the lock is never
/// contended.
#[derive(Clone)]
pub struct Shared(pub(super) Arc<Mutex<Option<Box<World>>>>);

impl Shared {
    /// Calls `operation` with the world. The lock is not reentrant, so `operation` must not call back into a
    /// machine.
    ///
    /// # Panics
    /// If the run is over and the world has been released.
    pub fn with<T>(&self, operation: impl FnOnce(&mut World) -> T) -> T {
        self.try_with(operation).expect("a node's handle was used after its run had ended")
    }

    /// Like [`Shared::with`], for code that a destructor can reach after the world has been released.
    pub(super) fn try_with<T>(&self, operation: impl FnOnce(&mut World) -> T) -> Option<T> {
        // Ignore poisoning so that destructors still run. The driver reports the panic as a simulator defect.
        uncounted(|| self.0.lock().unwrap_or_else(PoisonError::into_inner).as_deref_mut().map(operation))
    }

    /// Frees the world, even if node code has leaked a handle to it or holds one in a reference cycle.
    pub(crate) fn release(&self) {
        // These closures own node state, whose destructors may still call into the world.
        let callbacks: Vec<StateProvider> =
            self.with(|world| world.nodes.iter_mut().filter_map(|node| node.state_provider.take()).collect());
        drop(callbacks);
        // The lock must be free while the world is dropped, for the same reason.
        let world = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        drop(world);
    }

    /// Whether the simulator itself has panicked, so that the world's state cannot be trusted.
    pub fn is_broken(&self) -> bool {
        self.0.is_poisoned()
    }
}
