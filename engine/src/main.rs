//! `firesteel-engine`: driver and executor in one binary, so that DataFusion is linked once.

use firesteel_engine::freed::FreedMemory;
use firesteel_engine::thread_cache::ThreadCache;
use std::ffi::{c_int, c_long};
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: ThreadCache = ThreadCache;

/// mimalloc's `mi_option_purge_delay`, which its bindings do not name.
const PURGE_DELAY: c_int = 15;
const A_DAY_MS: c_long = 86_400_000;

unsafe extern "C" {
    safe fn mi_option_set(option: c_int, value: c_long);
    safe fn mi_collect(force: bool);
}

fn main() -> ExitCode {
    let freed = FreedMemory { keep: || mi_option_set(PURGE_DELAY, A_DAY_MS), give_back: || mi_collect(true) };
    firesteel_engine::cli::main(freed)
}
