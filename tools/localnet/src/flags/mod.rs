//! The options of a start: how they are written, and the [`table`] that describes them.

pub mod chain_settings;
pub(crate) mod cluster_url;
pub mod conceal;
pub mod environment;
pub mod feature_choice;
pub(crate) mod inflation;
pub(crate) mod likeness;
pub(crate) mod line;
mod localnet;
pub mod no_op;
pub(crate) mod notation;
mod parsing;
pub(crate) mod persona;
pub(crate) mod senders;
pub mod table;
pub mod test_validator;

pub use {line::FlagLine, localnet::StartArgs, persona::Persona, table::Flag};
