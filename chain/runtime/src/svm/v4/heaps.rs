//! Keeps the SVM's pooled heaps as small as a batch allows.
//!
//! The SVM zeroes a whole heap after every program call. Its own heaps have the 256 KiB that a transaction may ask for,
//! although nearly all transactions use 32 KiB.
//!
//! It also zeroes a stack of 256 KiB, and that cannot be avoided from outside: the pool does not know what a program
//! touched, and the size of the stack is the call depth, which programs can observe.

use solana_program_runtime::{solana_sbpf::aligned_memory::AlignedMemory, vm::MEMORY_POOL};
use std::cell::Cell;

thread_local! {
    /// The size of this thread's pooled heaps, once it was set here.
    static POOLED_BYTES: Cell<u32> = const { Cell::new(0) };
}

/// Gives this thread heaps for transactions that ask for at most `bytes`.
pub(super) fn resize(bytes: u32) {
    if POOLED_BYTES.replace(bytes) == bytes {
        return;
    }
    MEMORY_POOL.with_borrow_mut(|pool| {
        let heaps = pool.heap_len();
        (0..heaps).for_each(|_| drop(pool.get_heap(bytes)));
        for _ in 0..heaps {
            assert!(
                pool.put_heap(AlignedMemory::zero_filled(bytes as usize)),
                "the pool was emptied"
            );
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_depth_of_calls_gets_a_heap_of_the_size_that_was_set_last() {
        for bytes in [32 << 10, 256 << 10, 64 << 10] {
            resize(bytes);
            let sizes: Vec<usize> =
                MEMORY_POOL.with_borrow_mut(|pool| (0..pool.heap_len()).map(|_| pool.get_heap(bytes).len()).collect());
            assert_eq!(sizes, [bytes as usize; 9]);
        }
    }
}
