//! mimalloc behind a cache of each thread's last freed small blocks.
//!
//! Plans and batches allocate millions of these. mimalloc hands out the blocks of a page in turn, and waits for the memory of each to
//! read where the next one is: a sixth of a driver's time. A block that was just freed is still in the CPU's cache, and is not read.

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ptr;

/// Sizes are rounded up to a multiple of this, which is also the alignment of all blocks that are kept.
const STEP: usize = 16;
/// With these numbers a thread keeps 2 MiB at most.
const SIZE_CLASSES: usize = 64;
const BLOCKS_PER_CLASS: usize = 62;

pub struct ThreadCache;

/// The free blocks of one size class.
struct Stack {
    len: Cell<usize>,
    /// 0 while nobody would free them when the thread ends.
    capacity: Cell<usize>,
    blocks: [Cell<*mut u8>; BLOCKS_PER_CLASS],
}

impl Stack {
    const fn closed() -> Self {
        let blocks = [const { Cell::new(ptr::null_mut()) }; BLOCKS_PER_CLASS];
        Self { len: Cell::new(0), capacity: Cell::new(0), blocks }
    }

    #[inline(always)]
    fn pop(&self) -> Option<*mut u8> {
        let last = self.len.get().wrapping_sub(1);
        let block = self.blocks.get(last)?.get();
        self.len.set(last);
        Some(block)
    }

    #[inline(always)]
    fn try_push(&self, block: *mut u8) -> bool {
        let len = self.len.get();
        let has_room = len < self.capacity.get();
        if has_room {
            self.blocks[len].set(block);
            self.len.set(len.wrapping_add(1));
        }
        has_room
    }
}

/// Frees what its thread has kept.
struct ThreadEnd;

thread_local! {
    // Without a destructor of its own, an access needs no check.
    static STACKS: [Stack; SIZE_CLASSES] = const { [const { Stack::closed() }; SIZE_CLASSES] };
    static THREAD_END: ThreadEnd = const { ThreadEnd };
}

impl Drop for ThreadEnd {
    fn drop(&mut self) {
        STACKS.with(|stacks| {
            for (class, stack) in stacks.iter().enumerate() {
                stack.capacity.set(0);
                while let Some(block) = stack.pop() {
                    // SAFETY: blocks of this class come from mimalloc with this layout, and nobody else has them.
                    unsafe { MiMalloc.dealloc(block, layout_of(class)) };
                }
            }
        });
    }
}

#[inline(always)]
fn class_of(layout: Layout) -> Option<usize> {
    let class = layout.size().wrapping_sub(1) / STEP;
    (class < SIZE_CLASSES && layout.align() <= STEP).then_some(class)
}

#[inline(always)]
fn layout_of(class: usize) -> Layout {
    // SAFETY: STEP is a power of two, and the size is small.
    unsafe { Layout::from_size_align_unchecked(class.wrapping_add(1).wrapping_mul(STEP), STEP) }
}

#[cold]
fn open_unless_thread_ends(stack: &Stack) {
    if THREAD_END.try_with(|_| ()).is_ok() {
        stack.capacity.set(BLOCKS_PER_CLASS);
    }
}

// SAFETY: a layout that has a class always gets a block of `layout_of` that class from mimalloc, which suits all layouts of the class.
// A block is in one thread's stack from its `dealloc` until it is popped, and stacks are not shared.
unsafe impl GlobalAlloc for ThreadCache {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Some(class) = class_of(layout) else { return unsafe { MiMalloc.alloc(layout) } };
        match STACKS.with(|stacks| stacks[class].pop()) {
            Some(block) => block,
            None => unsafe { MiMalloc.alloc(layout_of(class)) },
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let Some(class) = class_of(layout) else { return unsafe { MiMalloc.dealloc(block, layout) } };
        STACKS.with(|stacks| {
            let stack = &stacks[class];
            if stack.try_push(block) {
                return;
            }
            unsafe { MiMalloc.dealloc(block, layout_of(class)) };
            if stack.capacity.get() == 0 {
                open_unless_thread_ends(stack);
            }
        });
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { MiMalloc.alloc_zeroed(class_of(layout).map_or(layout, layout_of)) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller promises a size that is valid with this alignment.
        let wanted = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        match (class_of(layout), class_of(wanted)) {
            (None, None) => unsafe { MiMalloc.realloc(block, layout, size) },
            (before, after) if before == after => block,
            _ => unsafe {
                let moved = self.alloc(wanted);
                if !moved.is_null() {
                    ptr::copy_nonoverlapping(block, moved, size.min(layout.size()));
                    self.dealloc(block, layout);
                }
                moved
            },
        }
    }
}
