//! The limit on instructions holds for a whole process, so its test has a process of its own.

use sundog_types::kernel::{Cpu, CpuError, sha256};

#[test]
fn under_the_lowest_limit_only_the_library_is_left() {
    assert_eq!(Cpu::Portable.set_limit(), Ok(()));
    assert_eq!(Cpu::Avx2.set_limit(), Err(CpuError::Settled(Cpu::Portable)));
    assert_eq!(Cpu::in_use(), Cpu::Portable);
    assert_eq!(sha256::Kernel::available(), [sha256::Kernel::best()]);
}
