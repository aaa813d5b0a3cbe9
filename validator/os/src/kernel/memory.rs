//! The allocator, and giving free memory back to the system.
#![allow(unsafe_code)]

use mimalloc::MiMalloc;
use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering},
};

/// The largest block that comes from mimalloc. A shred fits.
const SMALL_BYTES: usize = 1_280;

static ALLOCATIONS: AtomicU64 = AtomicU64::new(0);
thread_local! {
    /// Added to the total when it overflows, so that threads seldom share a cache line.
    static UNREPORTED: Cell<u8> = const { Cell::new(0) };
}

/// The blocks that [`Allocator`] has handed out. The count trails by up to 255 for each thread.
pub fn allocations() -> u64 {
    ALLOCATIONS.load(Ordering::Relaxed)
}

#[inline]
fn count_allocation() {
    let (unreported, has_overflowed) = UNREPORTED.get().overflowing_add(1);
    UNREPORTED.set(unreported);
    if has_overflowed {
        ALLOCATIONS.fetch_add(1 << u8::BITS, Ordering::Relaxed);
    }
}

/// The allocator of the `sundog` command: mimalloc for small blocks, and the system's for the rest.
///
/// Threads free each other's small blocks all the time, which fragments glibc's heap until it takes a sixth of a loaded
/// node's CPU time. mimalloc keeps pages for each thread and size, so using it for every size makes an idle node a
/// quarter larger.
pub struct Allocator;

// SAFETY: a block is freed with the size that it was allocated with, so it returns to the allocator that it came from.
// Both allocators keep the contract of `GlobalAlloc`, and every call passes on its caller's guarantees unchanged.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count_allocation();
        // SAFETY: see the `impl`.
        unsafe {
            if layout.size() <= SMALL_BYTES {
                MiMalloc.alloc(layout)
            } else {
                System.alloc(layout)
            }
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count_allocation();
        // SAFETY: see the `impl`.
        unsafe {
            if layout.size() <= SMALL_BYTES {
                MiMalloc.alloc_zeroed(layout)
            } else {
                System.alloc_zeroed(layout)
            }
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: see the `impl`.
        unsafe {
            if layout.size() <= SMALL_BYTES {
                MiMalloc.dealloc(block, layout)
            } else {
                System.dealloc(block, layout)
            }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that `size` and the alignment form a valid layout. A block that crosses
        // `SMALL_BYTES` is copied to a new one from the other allocator, which it cannot overlap.
        unsafe {
            match (layout.size() <= SMALL_BYTES, size <= SMALL_BYTES) {
                (true, true) => MiMalloc.realloc(block, layout, size),
                (false, false) => System.realloc(block, layout, size),
                _ => {
                    let moved = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
                    if !moved.is_null() {
                        moved.copy_from_nonoverlapping(block, layout.size().min(size));
                        self.dealloc(block, layout);
                    }
                    moved
                }
            }
        }
    }
}

/// Gives free pages back to the system: glibc keeps free memory that lies between allocated blocks. Takes some
/// milliseconds after a load, and next to nothing at rest.
pub fn trim() {
    mimalloc::collect(true);
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        // SAFETY: it may be called at any time and from any thread; it takes no pointer, and touches nothing that is
        // allocated.
        unsafe {
            libc::malloc_trim(0);
        }
    }
}

/// Limits glibc to as many arenas as there are processors, instead of up to eight times as many: a thread that waits
/// most of the time needs no arena of its own, and free memory in one arena is of no use to the others. Must be called
/// before there are threads. Does nothing with other C libraries.
pub fn share_arenas() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        let processors = std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
        let arenas = libc::c_int::try_from(processors.max(2)).unwrap_or(libc::c_int::MAX);
        // SAFETY: it takes two numbers, and only sets how many arenas are made from now on.
        unsafe {
            libc::mallopt(libc::M_ARENA_MAX, arenas);
        }
    }
}

/// Makes glibc keep some megabytes of freed memory until [`trim`]. By default it unmaps large blocks at once, and a
/// starting node, which copies programs several times, then spends its time on page faults. Does nothing with other C
/// libraries.
pub fn keep_freed_blocks() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        // SAFETY: each call takes two numbers, and only sets when memory is mapped and unmapped from now on.
        unsafe {
            libc::mallopt(libc::M_MMAP_THRESHOLD, 16 << 20);
            libc::mallopt(libc::M_TRIM_THRESHOLD, 32 << 20);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[global_allocator]
    static ALLOCATOR: Allocator = Allocator;

    #[test]
    fn a_block_keeps_its_bytes_and_alignment_when_it_moves_between_the_allocators() {
        #[derive(Clone, Copy, Debug, PartialEq)]
        #[repr(align(64))]
        struct Line(usize);
        let mut lines = Vec::new();
        for length in (1..4 * SMALL_BYTES / 64).chain((1..4 * SMALL_BYTES / 64).rev()) {
            lines.resize(length, Line(length - 1));
            lines.shrink_to_fit();
            assert!(
                lines.as_ptr().is_aligned() && lines.iter().copied().eq((0..length).map(Line)),
                "{lines:?}"
            );
        }
        assert!(
            [SMALL_BYTES, SMALL_BYTES + 1]
                .iter()
                .all(|size| vec![0_u8; *size].iter().all(|byte| *byte == 0))
        );
    }

    #[test]
    fn what_is_allocated_stays_as_it_is() {
        share_arenas();
        keep_freed_blocks();
        let blocks: Vec<Vec<u8>> = (0..4_000_usize).map(|number| vec![number as u8; 10 + number]).collect();
        let mut kept: Vec<Vec<u8>> = Vec::new();
        for (number, block) in blocks.into_iter().enumerate() {
            if number % 7 == 0 {
                kept.push(block);
            }
        }
        let others = std::thread::spawn(|| {
            (0..2_000_usize)
                .map(|number| vec![3; number])
                .map(|v| v.len())
                .sum::<usize>()
        });
        trim();
        trim();
        assert_eq!(others.join().expect("it ends"), 1_999_000);
        for (at, block) in kept.iter().enumerate() {
            let number = 7 * at;
            assert!(block.len() == 10 + number && block.iter().all(|byte| *byte == number as u8));
        }
    }
}
