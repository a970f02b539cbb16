//! The engine's allocator. All other tests of this program run on it, too.

use crate::parquet::chance;
use firesteel_engine::thread_cache::ThreadCache;
use std::alloc::{GlobalAlloc, Layout};

/// Filled with its mark.
struct Block {
    start: *mut u8,
    layout: Layout,
    mark: u8,
}

// SAFETY: it owns its bytes.
unsafe impl Send for Block {}

impl Block {
    fn bytes(&mut self) -> &mut [u8] {
        assert!(!self.start.is_null() && self.start.addr().is_multiple_of(self.layout.align()));
        unsafe { std::slice::from_raw_parts_mut(self.start, self.layout.size()) }
    }

    fn new(layout: Layout, mark: u8) -> Self {
        let start =
            unsafe { if mark == 0 { ThreadCache.alloc_zeroed(layout) } else { ThreadCache.alloc(layout) } };
        if mark > 0 {
            unsafe { start.write_bytes(mark, layout.size()) };
        }
        Self { start, layout, mark }
    }

    fn resize(&mut self, size: usize) {
        let kept = size.min(self.layout.size());
        self.start = unsafe { ThreadCache.realloc(self.start, self.layout, size) };
        self.layout = Layout::from_size_align(size, self.layout.align()).unwrap();
        unsafe { self.start.add(kept).write_bytes(self.mark, size - kept) };
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        let mark = self.mark;
        assert!(self.bytes().iter().all(|byte| *byte == mark), "{:?}", self.layout);
        unsafe { ThreadCache.dealloc(self.start, self.layout) };
    }
}

#[test]
fn blocks_keep_their_bytes_whichever_thread_resizes_and_frees_them() {
    let mut blocks: Vec<Block> = Vec::new();
    for seed in 0..8 {
        let work = || {
            let mut next = chance(seed);
            for _ in 0..3000 {
                let largest = [40, 1100][next(2) as usize];
                let size = 1 + next(largest) as usize;
                let any = next(blocks.len() as u64 + 1) as usize;
                match (next(3), blocks.get_mut(any)) {
                    (0, Some(block)) => block.resize(size),
                    (1, Some(_)) => drop(blocks.swap_remove(any)),
                    _ => blocks.push(Block::new(
                        Layout::from_size_align(size, 1 << next(7)).unwrap(),
                        next(9) as u8,
                    )),
                }
            }
        };
        std::thread::scope(|threads| drop(threads.spawn(work)));
    }
}

#[test]
fn the_block_that_was_freed_last_is_the_next_of_its_size() {
    let layout = |size| Layout::from_size_align(size, 8).unwrap();
    drop(Block::new(layout(1010), 1));
    let [first, second] = [1, 2].map(|mark| Block::new(layout(1010), mark));
    let start = second.start;
    drop((first, second));
    assert_eq!(Block::new(layout(1024), 3).start, start);
}
