//! Which root a bank builds on.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU64, Ordering},
};
use sundog_types::lock;

/// The rooted accounts as of one root. While it is held, the undo log keeps the later blocks, up to its capacity.
pub(super) struct Version {
    /// The position in the undo log of the first later block.
    pub(super) position: u64,
}

/// Leads from a bank to the newest root among itself and its ancestors.
///
/// Only that root holds a [`Version`]. So a bank on the root's fork moves on with the root and keeps nothing in the undo
/// log, while one that the root has passed, or whose fork it has left, stays where it was.
pub(crate) struct Base {
    link: Mutex<Link>,
    /// The position of the version when it was last looked up. The present one is no lower.
    known_position: AtomicU64,
}

#[derive(Clone)]
enum Link {
    Root(Arc<Version>),
    Parent(Arc<Base>),
}

impl Base {
    pub(super) fn on_root(version: Arc<Version>) -> Self {
        Self {
            known_position: AtomicU64::new(version.position),
            link: Mutex::new(Link::Root(version)),
        }
    }

    /// The base of a child of this bank.
    pub(crate) fn child(self: &Arc<Self>) -> Self {
        Self {
            known_position: AtomicU64::new(self.known_position()),
            link: Mutex::new(Link::Parent(Arc::clone(self))),
        }
    }

    /// Makes this bank a root itself.
    pub(super) fn set_version(&self, version: Arc<Version>) {
        *lock(&self.link) = Link::Root(version);
    }

    pub(super) fn version(&self) -> Arc<Version> {
        let mut link = lock(&self.link).clone();
        loop {
            link = match link {
                Link::Root(version) => return version,
                Link::Parent(parent) => lock(&parent.link).clone(),
            };
        }
    }

    pub(super) fn known_position(&self) -> u64 {
        self.known_position.load(Ordering::Relaxed)
    }

    /// The position of its version, which takes a step for each unrooted ancestor.
    pub(super) fn find_position(&self) -> u64 {
        let position = self.version().position;
        self.known_position.store(position, Ordering::Relaxed);
        position
    }
}

impl Drop for Base {
    /// Frees a long chain of parents iteratively, since recursion could overflow the stack.
    fn drop(&mut self) {
        let mut link = lock(&self.link);
        while let Link::Parent(parent) = &*link
            && Arc::strong_count(parent) == 1
        {
            // The parent is dropped while we share its own parent, so its drop goes no further.
            let next = lock(&parent.link).clone();
            *link = next;
        }
    }
}
