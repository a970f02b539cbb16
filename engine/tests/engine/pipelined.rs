//! Where the tasks of a pipelined query go.

use firesteel_engine::driver::pipelined::{Claim, ExecutorLoads, beside};

fn placed(near: &[&str], workers: &[&str]) -> Vec<usize> {
    let near: Vec<_> = near.iter().map(|near| (!near.is_empty()).then(|| (*near).to_owned())).collect();
    let workers: Vec<_> = workers.iter().map(|worker| (*worker).to_owned()).collect();
    beside(&near, &workers)
}

#[test]
fn tasks_go_where_their_cached_rows_are_and_no_executor_gets_more_than_its_share() {
    assert_eq!(placed(&["b", "a"], &["a", "b"]), [1, 0]);
    assert_eq!(placed(&["b", "b"], &["a", "b"]), [1, 0]);
    assert_eq!(placed(&["", "b", "c"], &["a", "b"]), [0, 1, 0]);
    assert_eq!(placed(&["a", "a", "a", "a"], &["a", "a"]), [0, 1, 0, 1]);
    assert_eq!(placed(&["b"], &["a", "b"]), [1]);
    assert_eq!(placed(&["x", "", "x"], &["a"]), [0, 0, 0]);
}

#[test]
fn queries_that_run_side_by_side_take_the_least_loaded_executors() {
    let loads = ExecutorLoads::default();
    let [first, second, third] = [(); 3].map(|()| Claim::new(&loads, vec![10, 11, 12, 13, 14]));
    assert_eq!(first.places(2, 0), [0, 1]);
    assert_eq!(second.places(2, 0), [2, 3]);
    assert_eq!(first.places(1, 4), [0], "its stages stay together");

    drop(first);
    assert_eq!(third.places(1, 4), [4]);
    assert_eq!(third.places(7, 0), [4, 0, 1, 2, 3, 4, 0]);
    assert!(Claim::new(&loads, Vec::new()).places(2, 1).is_empty());
}
