//! Released items that Sundog itself no longer uses.

pub(crate) mod check;
pub(crate) mod codec;
pub mod known;
mod machine;
pub(crate) mod metrics;
pub(crate) mod peers;
mod push;
pub mod slots_heard;
pub(crate) mod wire;

pub mod recent {
    pub use sundog_types::bounded::{Recent, before, held_by};
}
