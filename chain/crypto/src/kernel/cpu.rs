//! Which instructions the SHA-256 kernel and the erasure code may use: those that the processor has, up to a limit that
//! is set once. The other libraries choose for themselves.

use std::{fmt, str::FromStr, sync::OnceLock};

/// Settled by whoever sets or reads it first, since kernels remember what they chose.
static LIMIT: OnceLock<Cpu> = OnceLock::new();

/// A class of processors. Each has the instructions of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cpu {
    /// No special instructions: `sha2` does all hashing, and the erasure code is scalar.
    Portable,
    /// AVX2, and the SHA instructions if the processor has them.
    Avx2,
    /// AVX-512.
    Avx512,
}

/// Why a limit was not set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CpuError {
    /// The text names no class.
    #[error(
        "`{0}` is not a CPU class; use `avx512` (no limit), `avx2` (no AVX-512) or `portable` (no special instructions)"
    )]
    Unknown(String),
    /// Another limit holds already.
    #[error("kernels are already chosen for `{0}`; set the limit once, before anything is hashed or verified")]
    Settled(Cpu),
}

impl Cpu {
    /// Keeps all kernels of this process to the instructions of this class. It never adds any that the processor lacks.
    ///
    /// # Errors
    /// [`CpuError::Settled`] if another limit was set, or if a kernel was chosen without one.
    pub fn set_limit(self) -> Result<(), CpuError> {
        let limit = *LIMIT.get_or_init(|| self);
        if limit == self {
            Ok(())
        } else {
            Err(CpuError::Settled(limit))
        }
    }

    /// Whether the limit allows this class. A kernel must still ask the processor for each feature that it needs.
    #[must_use]
    pub fn is_allowed(self) -> bool {
        self <= *LIMIT.get_or_init(|| Self::Avx512)
    }

    /// The highest class that the processor has and the limit allows. The limit cannot change afterwards.
    #[must_use]
    pub fn in_use() -> Self {
        #[cfg(target_arch = "x86_64")]
        if Self::Avx512.is_allowed() && is_x86_feature_detected!("avx512f") {
            return Self::Avx512;
        } else if Self::Avx2.is_allowed() && is_x86_feature_detected!("avx2") {
            return Self::Avx2;
        }
        Self::Portable
    }

    fn name(self) -> &'static str {
        match self {
            Self::Portable => "portable",
            Self::Avx2 => "avx2",
            Self::Avx512 => "avx512",
        }
    }
}

impl fmt::Display for Cpu {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.name())
    }
}

impl FromStr for Cpu {
    type Err = CpuError;

    fn from_str(text: &str) -> Result<Self, CpuError> {
        let mut all = [Self::Portable, Self::Avx2, Self::Avx512].into_iter();
        all.find(|cpu| cpu.name().eq_ignore_ascii_case(text))
            .ok_or_else(|| CpuError::Unknown(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_class_is_read_as_it_is_written_and_another_word_is_answered_with_the_choices() {
        let error = "sse".parse::<Cpu>().expect_err("no class").to_string();
        for cpu in [Cpu::Portable, Cpu::Avx2, Cpu::Avx512] {
            assert_eq!(cpu.to_string().parse(), Ok(cpu));
            assert_eq!(cpu.to_string().to_uppercase().parse(), Ok(cpu));
            assert!(error.contains("`sse`") && error.contains(cpu.name()), "{error}");
        }
    }

    #[test]
    fn a_limit_that_comes_after_a_choice_is_refused() {
        assert!(Cpu::in_use().is_allowed());
        assert_eq!(Cpu::Portable.set_limit(), Err(CpuError::Settled(Cpu::Avx512)));
    }
}
