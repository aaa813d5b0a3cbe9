//! The flags of `sundog localnet`, and how their values are written.

pub mod chain_settings;
pub mod feature_choice;
pub mod ignored;
pub(crate) mod inflation;
pub(crate) mod likeness;
pub(crate) mod localnet;
pub(crate) mod no_op;
pub(crate) mod notation;
pub(crate) mod remembered;
pub mod test_validator;
