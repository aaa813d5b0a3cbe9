//! Released items that Sundog itself no longer uses.

use crate::{Metrics, Refusal};

#[doc(hidden)]
impl Metrics {
    /// How many records were refused for a reason.
    pub fn refused(&self, why: Refusal) -> u64 {
        self.refused[why]
    }
}
