//! Start-up, supervision and shutdown of a validator process.

mod announcing;
mod options;
mod remote_control;
pub(crate) mod startup;
mod stranding;
pub(crate) mod supervision;
mod timing;
pub(crate) mod transports;
pub mod validator;
pub(crate) mod watch;
