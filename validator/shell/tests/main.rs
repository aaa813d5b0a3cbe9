//! The crate's integration tests, in one binary so that they link once and run in parallel.

mod quic;
mod sync;
