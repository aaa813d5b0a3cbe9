//! Start-up, supervision and shutdown of a validator process.

pub mod shell;
pub mod supervision;
pub mod validator;
pub mod watch;
pub(crate) mod wiring;
