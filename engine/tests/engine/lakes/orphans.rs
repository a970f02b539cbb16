//! Which files below a table `VACUUM` and `remove_orphan_files` may delete.

use super::formats::DELTA;
use super::table::TestTable;
use firesteel_lake::orphans::TableDirectory;

#[tokio::test]
async fn hidden_directories_and_inner_tables_are_no_orphans() {
    let orphans = ["_change_data/_p=1/a", "_p=1/a", "data/a"];
    let others = [
        "needed",
        "data/aliased",
        "data/.a.crc",
        "data/_checkpoint/offsets/0",
        "_checkpoint_job=a/offsets/0",
        "data/inner/_delta_log/0.json",
        "data/inner/a",
    ];
    let table = TestTable::absent(DELTA);
    for path in orphans.iter().chain(&others) {
        table.put(path, "rows").await;
    }

    let directory = TableDirectory {
        root: &"t".into(),
        is_local: false,
        partition_names: vec!["_p"],
        change_directory: Some("_change_data"),
    };
    let listed = table.io().list(&table.location()).await.unwrap();
    let needed = ["t/needed".into(), "other/mount/data/aliased".into()].into();
    let found = directory.orphans(listed, &needed, |_| true);

    assert_eq!(found, orphans.map(|path| format!("t/{path}").into()));
}
