//! Gulf Stream and the scheduler: transfers, bundles and overload.

mod bundles;
mod overload;
mod stress;
mod transfers;
