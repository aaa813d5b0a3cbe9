//! Start-up, supervision and shutdown of a validator process.

pub(crate) mod startup;
pub mod supervision;
pub(crate) mod transports;
pub mod validator;
pub mod watch;
