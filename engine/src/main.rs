//! `firesteel-engine`: driver and executor in one binary, so that DataFusion is linked once.

use std::ffi::{c_int, c_long};
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// mimalloc's `mi_option_purge_delay`, which its bindings do not name.
const PURGE_DELAY: c_int = 15;
/// Freed memory goes back to the system after so long. With mimalloc's own second, the kernel spent a tenth of all queries' time on clearing
/// pages that had just been given back.
const PURGE_DELAY_MS: c_long = 10_000;

unsafe extern "C" {
    safe fn mi_option_set(option: c_int, value: c_long);
}

fn main() -> ExitCode {
    mi_option_set(PURGE_DELAY, PURGE_DELAY_MS);
    firesteel_engine::cli::main()
}
