//! Released items that Sundog itself no longer uses.

use crate::kernel::{ed25519, sha256};

#[doc(hidden)]
impl ed25519::Kernel {
    /// The backend's name.
    pub fn name(self) -> &'static str {
        match self.0 {
            ed25519::Way::Library => "library",
            ed25519::Way::Avx2 => "avx2",
            ed25519::Way::Ifma => "avx512ifma",
        }
    }

    /// The smallest batch that this backend verifies faster than the library.
    pub fn worth_from(self) -> Option<usize> {
        (1..=ed25519::LANES).find(|signatures| self.is_worth_it(*signatures))
    }
}

#[doc(hidden)]
impl sha256::Kernel {
    /// The backend's name.
    pub fn name(self) -> &'static str {
        match self.lanes() {
            1 => "library",
            2 => "sha",
            16 => "avx512",
            _ => "avx2",
        }
    }
}
