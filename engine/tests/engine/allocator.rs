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
    Load {
        has_queries: needed > 0,
        waiting,
        needed,
        executors: (0..).zip(busy.iter().copied()).collect(),
        ..Load::default()
    }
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

#[test]
fn idle_executors_go_within_a_second_while_others_wait() {
    let start = Instant::now();
    let mut allocator = Allocator::new(RULES, 2, start);
    let wanted = Load { is_idle_wanted: true, ..load(0, &[false; 2]) };
    assert!(allocator.look(&load(2, &[true; 2]), start).is_empty());
    assert!(allocator.look(&wanted, start + SECOND / 2).is_empty());
    assert_eq!(allocator.look(&wanted, start + SECOND), [1, 0]);
    assert_eq!(allocator.wanted(), 0);
}

#[test]
fn a_busy_application_shrinks_to_its_share_and_interrupts_nothing_that_is_pinned() {
    let start = Instant::now();
    let mut allocator = Allocator::new(RULES, 12, start);
    let mut look = |seconds: u32, share, busy: &[bool], pinned: &[u32]| {
        let load = Load { share, pinned: pinned.iter().copied().collect(), ..load(100, busy) };
        let released = allocator.look(&load, start + seconds * SECOND);
        (released, Vec::from_iter(allocator.surplus()), allocator.wanted())
    };
    assert_eq!(look(0, Some(2), &[true; 5], &[]), (vec![], vec![2, 3, 4], 5));
    assert_eq!(look(1, Some(2), &[true, true, true, true, false], &[]), (vec![4], vec![2, 3], 4));
    assert_eq!(look(4, Some(2), &[true; 4], &[0, 1, 2]), (vec![3], vec![2], 3));
    assert_eq!(look(99, Some(2), &[true; 3], &[0, 1, 2]), (vec![], vec![2], 3));
    assert_eq!(look(100, None, &[true; 3], &[]), (vec![], vec![], 3));
    assert_eq!(look(101, None, &[true; 3], &[]), (vec![], vec![], 4), "it grows again");
}
