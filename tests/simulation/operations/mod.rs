//! What operators do and see: diagnosis, readiness, failover and feature gates.

mod diagnosis;
mod failover;
mod feature_gates;
mod key_rotation;
mod readiness;
