use firesteel_master_node::syncs::next_copy;

#[test]
fn a_copy_is_new_after_a_restore_and_within_one_second() {
    let first = next_copy(0, 60_000);

    assert!(next_copy(0, 120_000) > first);
    assert!(next_copy(first, 60_000) > first);
}
