//! How commands find the nodes that they ask.

pub(crate) mod asked;
pub(crate) mod blocks;
pub(crate) mod member;
pub(crate) mod nodes;
pub(crate) mod servers;
pub(crate) mod slots;
pub(crate) mod votes;
