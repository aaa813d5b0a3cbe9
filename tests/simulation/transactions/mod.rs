//! Gulf Stream and the scheduler: transfers, bundles and overload.

mod bundles;
mod overload;
mod senders;
mod stress;
mod transfers;
