//! A fixed amount of work, whose CPU time says how fast a machine is. Like the tests, it allocates, compares
//! and follows pointers. After a change here, measure `REFERENCE_SECONDS` in `calibration.py` again.

use std::collections::BTreeMap;

fn main() {
    let mut state = 1_u64;
    for _ in 0..20 {
        let mut counts = BTreeMap::<String, u32>::new();
        for _ in 0..200_000 {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            *counts.entry(format!("key {}", (state >> 33) % 20_000)).or_default() += 1;
        }
        std::hint::black_box(counts);
    }
}
