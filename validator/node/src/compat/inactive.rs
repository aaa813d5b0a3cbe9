//! What the released accessors return for the protocol that does not run.

use crate::consensus::{
    alpenglow::{Votor, start::empty_votor},
    tower::{Tower, start::empty_tower},
};
use std::sync::LazyLock;

/// Empty machines that the whole process shares. The accessors are `const`, so they cannot create these on demand.
pub(crate) struct Inactive {
    pub(super) tower: Tower,
    pub(super) votor: Votor,
}

pub(crate) static INACTIVE: LazyLock<Inactive> =
    LazyLock::new(|| Inactive { tower: empty_tower(), votor: empty_votor() });
