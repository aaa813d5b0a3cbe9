//! Gulf Stream and the scheduler: transfers, bundles and overload.

mod bundles;
mod execution;
mod overload;
mod plans;
mod senders;
mod stress;
mod transfers;
