//! The flags of `sundog localnet`, and how their values are written.

pub(crate) mod chain_settings;
pub(crate) mod feature_choice;
pub(crate) mod ignored;
pub(crate) mod inflation;
pub(crate) mod likeness;
pub(crate) mod localnet;
pub(crate) mod no_op;
pub(crate) mod notation;
pub(crate) mod remembered;
pub(crate) mod test_validator;
