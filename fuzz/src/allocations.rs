//! Measures how much memory a function allocates.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

/// The allocator of the system, which also counts the bytes that this thread has allocated.
///
/// That takes time, so only the targets that limit memory install it.
pub struct Counting;

thread_local! {
    static USED: Cell<isize> = const { Cell::new(0) };
    static PEAK: Cell<isize> = const { Cell::new(0) };
}

/// Calls `function`. Returns its result, and the most memory that it used at one time, in bytes.
pub fn peak<R>(function: impl FnOnce() -> R) -> (R, usize) {
    assert!(PEAK.get() > 0, "the target must install `Counting` as its allocator");
    let before = USED.get();
    PEAK.set(before);
    let result = function();
    (result, usize::try_from(PEAK.get() - before).expect("the peak is not below the start"))
}

fn count(allocated: usize, freed: usize) {
    let used = USED.get() + allocated.cast_signed() - freed.cast_signed();
    USED.set(used);
    PEAK.set(PEAK.get().max(used));
}

// SAFETY: every method passes its arguments to `System`, which fulfils the contract.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        count(0, layout.size());
        unsafe { System.dealloc(memory, layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        unsafe { System.alloc_zeroed(layout) }
    }

    /// The old and the new memory may exist at the same time.
    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size, 0);
        count(0, layout.size());
        unsafe { System.realloc(memory, layout, size) }
    }
}
