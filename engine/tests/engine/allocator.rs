use firesteel_common::allocation::Allocation;
use firesteel_engine::driver::allocator::{Allocator, Load};
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);
const RULES: Allocation = Allocation {
    min: 0,
    max: 12,
    initial: 1,
    idle_timeout: Duration::from_secs(60),
    backlog_timeout: SECOND,
};

fn load(needed: u32, busy: &[bool]) -> Load {
    let waiting = u64::from(needed).saturating_sub(busy.len() as u64);
    Load { has_queries: needed > 0, waiting, needed, executors: (0..).zip(busy.iter().copied()).collect() }
}

#[test]
fn a_backlog_that_lasts_doubles_the_steps_up_to_what_is_needed_or_allowed() {
    for (needed, expected) in [(100, [1, 2, 4, 8, 12, 12]), (5, [1, 2, 4, 5, 5, 5]), (1, [1; 6])] {
        let start = Instant::now();
        let mut allocator = Allocator::new(RULES, 1, start);
        let wanted = [0, 1, 2, 3, 4, 5].map(|seconds| {
            allocator.look(&load(needed, &[true]), start + seconds * SECOND);
            allocator.wanted()
        });
        assert_eq!(wanted, expected);
        allocator.look(&load(0, &[false]), start + 6 * SECOND);
        assert_eq!(allocator.wanted(), 1, "what was never granted is not asked for any more");
    }
}

#[test]
fn idle_executors_go_down_to_the_minimum_and_the_next_query_asks_at_once() {
    for (min, last) in [(0, vec![0]), (1, vec![])] {
        let start = Instant::now();
        let mut allocator = Allocator::new(Allocation { min, ..RULES }, 3, start);
        let mut look =
            |seconds: u32, load| (allocator.look(&load, start + seconds * SECOND), allocator.wanted());
        assert_eq!(look(0, load(3, &[true; 3])), (vec![], 3));
        assert_eq!(look(59, load(1, &[false; 3])), (vec![], 3));
        assert_eq!(look(60, load(1, &[false; 3])), (vec![2, 1], 1), "a query keeps one");
        assert_eq!(look(61, load(0, &[false])), (last, min));
        assert_eq!(look(999, Load { has_queries: true, ..Load::default() }), (vec![], 1));
    }
}
