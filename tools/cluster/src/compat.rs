//! Released items that moved here from `sundog-validator`.

use crate::Layout;
pub use crate::genesis::pace::{hashes_per_second, hashes_per_tick};
use std::path::Path;

#[doc(hidden)]
impl Layout {
    /// The localnet's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }
}
