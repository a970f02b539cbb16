//! The commit protocol of directories, in one process.

mod every_step;
pub mod faults;
mod table;
mod uploads;

use firesteel_sources::directory::{
    CommitError, Directory, IF_EMPTY, IfExists, OverwriteScope, Timing, committed_files,
};
use futures::future::join_all;
use object_store::ObjectStoreExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::sync::Mutex;
use std::time::Duration;
use table::{ALL, Files, IMPATIENT, MEDIA, Medium, PATIENT, Table, Write, union};

fn within(names: &[&str]) -> OverwriteScope {
    OverwriteScope::Within(names.iter().map(|name| (*name).to_owned()).collect())
}

async fn run_together(table: &Table, writes: &[Write], timing: Timing) -> Vec<Result<(), CommitError>> {
    let running = writes.iter().cloned().map(|write| {
        let storage = table.storage.clone();
        tokio::spawn(async move { write.run(&storage, timing).await })
    });
    join_all(running).await.into_iter().map(Result::unwrap).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn concurrent_writes_take_turns_and_a_reader_sees_whole_ones() {
    for medium in MEDIA {
        // Those without patience abort each other all the time, which must be safe too.
        for timing in [PATIENT, IMPATIENT].repeat(10) {
            let (table, old) = Table::with(medium, &["k=a", "k=b"]).await;
            let writes = [(); 3].map(|()| table.write(ALL, &["k=a", "k=b", "k=c"]));
            let reader = async {
                loop {
                    let seen = table.read().await;
                    assert!(
                        seen == old || writes.iter().any(|write| write.files == seen),
                        "{medium:?}: {seen:?}"
                    );
                    tokio::task::yield_now().await;
                }
            };
            let outcomes = tokio::select! {
                outcomes = run_together(&table, &writes, timing) => outcomes,
                () = reader => unreachable!(),
            };
            let winners: Vec<_> =
                writes.iter().zip(&outcomes).filter(|(_, outcome)| outcome.is_ok()).collect();
            assert!(winners.len() == 3 || timing.lease.is_zero(), "{outcomes:?}");
            let seen = table.read_checked("overwrites").await;
            assert!(
                winners.iter().any(|(write, _)| write.files == seen) || (winners.is_empty() && seen == old)
            );

            let appends = [(); 3].map(|()| table.write(OverwriteScope::Nothing, &["k=a", "k=d"]));
            assert!(run_together(&table, &appends, PATIENT).await.iter().all(Result::is_ok));
            let all = appends.iter().fold(seen, |all, write| union(&all, &write.files));
            assert_eq!(table.read_checked("appends").await, all);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn of_writes_for_a_new_table_one_makes_it() {
    for medium in MEDIA {
        for if_exists in [IfExists::Fail, IfExists::Skip].repeat(5) {
            let table = Table::new(medium);
            let writes = [(); 3].map(|()| table.write_if(if_exists, OverwriteScope::Nothing, &["", ""]));
            let outcomes = run_together(&table, &writes, PATIENT).await;
            let all = table.all().await;
            let winner = writes.iter().find(|write| write.files == all).unwrap_or_else(|| panic!("{all:?}"));
            let errors: Vec<String> =
                outcomes.into_iter().filter_map(|o| Some(o.err()?.to_string())).collect();
            assert_eq!(errors.len(), if if_exists == IfExists::Fail { 2 } else { 0 }, "{errors:?}");
            assert!(
                errors.iter().all(|error| error.contains("was faster") && error.contains(winner.id())),
                "{errors:?}"
            );
        }
    }
}

#[tokio::test]
async fn a_slow_commit_with_a_heartbeat_is_waited_for() {
    // The store tells no age, so only the waiter's own clock counts.
    let (table, _) = Table::with(Medium::Store, &[""]).await;
    let record = format!(".firesteel/_writes/{}", "a".repeat(32));
    table.put(&format!("{record}/lock-1")).await;
    let timing = Timing { lease: Duration::from_millis(100), ..PATIENT };
    let write = table.write(ALL, &[""]);
    let beats = async {
        for _ in 0..30 {
            table.put(&format!("{record}/marker")).await;
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let mut running = std::pin::pin!(write.run(&table.storage, timing));
    tokio::select! {
        biased;
        () = beats => {}
        _ = &mut running => panic!("it has not waited"),
    }
    running.await.unwrap();
    assert_eq!(table.read().await, write.files);
}

/// Each listing has the half that was listed before a commit, and the half that was listed after it.
#[tokio::test]
async fn a_listing_that_a_whole_commit_has_torn_is_repeated() {
    for (overwrite, commits) in
        [(ALL, 1), (ALL, 6), (OverwriteScope::Nothing, 1), (OverwriteScope::Nothing, 100)]
    {
        let (table, old) = Table::with(Medium::Store, &["k=a", "k=b"]).await;
        let states = Mutex::new(vec![old]);
        let list = || async {
            let mut files = table.list().await?;
            if states.lock().unwrap().len() <= commits {
                table.write(overwrite.clone(), &["k=a", "k=b"]).run(&table.storage, PATIENT).await.unwrap();
                let is_late = |file: &object_store::ObjectMeta| file.location.as_ref().contains("k=b");
                files.retain(|file| !is_late(file));
                files.extend(table.list().await?.into_iter().filter(is_late));
                let state = table.all().await;
                states.lock().unwrap().push(state);
            }
            Ok(files)
        };
        let seen = table.relative(committed_files(&table.store, &table.path, list).await.unwrap());
        assert!(states.lock().unwrap().contains(&seen), "{overwrite:?} {commits}: {seen:?}");
    }
}

#[tokio::test]
async fn an_overwrite_finds_each_spelling_among_many_partitions() {
    let cases = [
        ("day=2024-01-05", "day=2024%2D01%2D05"),
        ("day=2024-01-05", "day=2024-01%2d05"),
        ("day=2024-01-05", "DAY=2024-01-05"),
        ("Day=2024-01-05", "daY=2024-01-05"),
        ("day=2024-01-05 10%3A00", "day=2024-01-05%2010%3A00"),
        ("day=10%3A00", "day=10:00"),
        ("day=10%3A00", "day=10%3a00"),
        ("day=é", "day=%C3%A9"),
        ("day=50%25", "day=50%"),
        ("day=a%2Fb", "day=a%2fb"),
        ("day=2024-01-05/my_key=1", "day=2024-01-05/My%5Fkey=1"),
    ];
    for (own, other) in cases {
        let table = Table::new(Medium::Store);
        let crowd = (10..60).flat_map(|n| [format!("_old/{n}"), format!("day=2024-01-{n}/old")]);
        let crowd: Files = crowd.collect();
        for file in crowd.iter().chain([&format!("{other}/old")]) {
            table.put(file).await;
        }

        let write = table.write(OverwriteScope::Partitions, &[own]);
        write.run(&table.storage, PATIENT).await.unwrap();
        assert_eq!(table.all().await, union(&crowd, &write.files), "{other}");
    }
}

#[tokio::test]
async fn overwriting_compares_the_values_of_partitions() {
    let old = [
        "k=a%7Db/m=1/old",
        "K=a}b/m=2/old",
        "k=%C3%A9/m=1/old",
        "k=A}B/m=1/old",
        "k=a}bc/m=1/old",
        "k=a}b/m=1/deep/old",
    ];
    let cases = [
        (within(&["k=a}b"]), "k=a}b/m=1", vec![2, 3, 4]),
        (within(&["m=1"]), "k=x/m=1", vec![1]),
        (within(&["k=a}b", "m=2"]), "k=a}b/m=2", vec![0, 2, 3, 4, 5]),
        (OverwriteScope::Partitions, "k=a}b/m=1", vec![1, 2, 3, 4]),
        (OverwriteScope::Partitions, "k=é/m=1", vec![0, 1, 3, 4, 5]),
        (ALL, "k=x/m=1", vec![]),
    ];
    for medium in MEDIA {
        for (overwrite, partition, kept) in &cases {
            let table = Table::new(medium);
            for file in old {
                table.put(file).await;
            }
            let write = table.write(overwrite.clone(), &[partition]);
            write.run(&table.storage, PATIENT).await.unwrap();
            let kept: Files = kept.iter().map(|at| old[*at].to_owned()).collect();
            assert_eq!(table.all().await, union(&kept, &write.files), "{medium:?} {overwrite:?}");
            if medium == Medium::Disk && kept.is_empty() {
                assert_eq!(
                    std::fs::read_dir(table.on_disk()).unwrap().count(),
                    2,
                    "no empty directory stays"
                );
            }
        }
    }
}

#[tokio::test]
async fn only_the_attempts_that_count_are_committed_and_the_empty_file_only_alone() {
    let spare = format!("one/{IF_EMPTY}/empty");
    let cases = [
        (vec![spare.as_str(), "two/k=a/rows", "lost/k=a/rows", "lost/more"], Ok("k=a/rows")),
        (vec![spare.as_str(), "lost/rows"], Ok("empty")),
        (vec!["one/rows", "two/rows"], Err("two files would have the name rows")),
    ];
    for (staged, expected) in cases {
        let (table, old) = Table::with(Medium::Disk, &[""]).await;
        let write = table.write(ALL, &[]);
        let committer = write.committer(&table.storage, PATIENT);
        committer.prepare().await.unwrap();
        for file in staged {
            write.stage_file(file).await;
        }
        let outcome = committer.commit(Some(&["one".to_owned(), "two".to_owned()])).await;
        committer.abandon().await.unwrap();
        match expected {
            Ok(file) => assert_eq!(table.all().await, [file.to_owned()].into(), "{outcome:?}"),
            Err(text) => assert!(outcome.unwrap_err().to_string().contains(text) && table.all().await == old),
        }
    }
}

#[tokio::test]
async fn a_write_whose_staged_files_were_deleted_commits_nothing() {
    for medium in MEDIA {
        let (table, old) = Table::with(medium, &[""]).await;
        let write = table.write(ALL, &["", ""]);
        let committer = write.committer(&table.storage, PATIENT);
        write.stage(&committer).await.unwrap();
        let a_day_later = Timing { retention: Duration::ZERO, ..PATIENT };
        table.write(OverwriteScope::Nothing, &[]).run(&table.storage, a_day_later).await.unwrap();
        let error = committer.commit(None).await.unwrap_err().to_string();
        assert!(error.contains("staged files are gone") && error.contains("unchanged"), "{error}");
        committer.abandon().await.unwrap();
        assert_eq!(table.all().await, old);
    }
}

#[tokio::test]
async fn a_failed_first_write_leaves_no_directory_and_takes_none_away() {
    for was_there in [false, true] {
        let table = Table::new(Medium::Disk);
        if was_there {
            std::fs::create_dir(table.on_disk()).unwrap();
            std::fs::set_permissions(table.on_disk(), PermissionsExt::from_mode(0o777)).unwrap();
        }
        let writes = [(); 2].map(|()| table.write(ALL, &["k=a"]));
        for write in &writes {
            write.stage(&write.committer(&table.storage, PATIENT)).await.unwrap();
        }
        assert_eq!(table.is_found().await, was_there);
        let mode = |name: &str| table.on_disk().join(name).metadata().unwrap().mode();
        assert_eq!(mode(".firesteel/_writes"), mode(""), "whoever may write the table may lock it");
        for write in &writes {
            write.committer(&table.storage, PATIENT).abandon().await.unwrap();
        }
        assert_eq!((table.on_disk().exists(), table.exists().await), (was_there, was_there));
        if !was_there {
            // A task that has outlived its write.
            writes[0].stage_file("late").await;
            assert!(!table.exists().await);
            let next = table.write_if(IfExists::Fail, OverwriteScope::Nothing, &[""]);
            next.run(&table.storage, PATIENT).await.unwrap();
            assert_eq!(table.all().await, next.files);
        }
    }
}

#[tokio::test]
async fn a_single_file_is_overwritten_and_survives_a_failed_write() {
    for medium in MEDIA {
        let table = Table::new(medium);
        table.store.put(&table.path, "old".into()).await.unwrap();
        let error =
            table.write(OverwriteScope::Nothing, &[""]).run(&table.storage, PATIENT).await.unwrap_err();
        assert!(error.to_string().contains("it is a file"), "{error}");
        let failed = table.write(ALL, &[""]);
        failed.stage(&failed.committer(&table.storage, PATIENT)).await.unwrap();
        failed.committer(&table.storage, PATIENT).abandon().await.unwrap();
        assert_eq!(table.store.get(&table.path).await.unwrap().bytes().await.unwrap(), "old");
        let write = table.write(ALL, &[""]);
        write.run(&table.storage, PATIENT).await.unwrap();
        assert!(table.store.head(&table.path).await.is_err());
        assert_eq!(table.all().await, write.files);
        if medium == Medium::Disk {
            assert_eq!(
                std::fs::read_dir(table.on_disk().parent().unwrap()).unwrap().count(),
                1,
                "nothing beside it"
            );
        }
    }
}

#[tokio::test]
async fn an_overwrite_deletes_a_link_and_not_what_it_names() {
    let (table, _) = Table::with(Medium::Disk, &[""]).await;
    // On another disk, so files are copied there.
    let archive = tempfile::tempdir().unwrap();
    let archived = || std::fs::read_dir(archive.path().join("m=1")).unwrap().count();
    symlink(archive.path(), table.on_disk().join("k=a")).unwrap();
    for (overwrite, files) in
        [(OverwriteScope::Nothing, 1), (OverwriteScope::Nothing, 2), (OverwriteScope::Partitions, 1)]
    {
        table.write(overwrite, &["k=a/m=1"]).run(&table.storage, PATIENT).await.unwrap();
        assert_eq!(archived(), files);
    }
    let before = table.all().await;
    let error = table.write(ALL, &["k=a/m=1"]).run(&table.storage, PATIENT).await.unwrap_err();
    assert!(error.to_string().contains("k=a is a symbolic link"), "{error}");
    assert_eq!(table.all().await, before);
    symlink("nowhere", table.on_disk().join("broken")).unwrap();
    let write = table.write(ALL, &["k=b"]);
    write.run(&table.storage, PATIENT).await.unwrap();
    assert_eq!((table.all().await, archived()), (write.files, 1));
    assert_eq!(std::fs::read_dir(table.on_disk()).unwrap().count(), 2);
}

#[tokio::test]
async fn a_journal_that_cannot_be_trusted_stops_readers_and_writers() {
    let content = |remove: &str| {
        format!(
            r#"{{"adds":{{}},"removes":["{remove}"],"had_success_marker":false,"writes_success_marker":false}}"#
        )
    };
    for (format, remove, reason) in [(1, "../precious", "outside the table"), (2, "old", "format 2")] {
        let (table, _) = Table::with(Medium::Disk, &[""]).await;
        let precious = table.on_disk().with_file_name("precious");
        std::fs::write(&precious, "x").unwrap();
        let record = table.below(&format!(".firesteel/_writes/{}", "a".repeat(32)));
        let journal = format!(r#"{{"format":{format},"content":{}}}"#, content(remove));
        table.store.put(&record.at("journal"), journal.into()).await.unwrap();
        table.store.put(&record.at("decision"), r#"{"format":1,"content":"commit"}"#.into()).await.unwrap();
        let read = committed_files(&table.store, &table.path, || table.list()).await.unwrap_err().to_string();
        let written = table.write(ALL, &[""]).run(&table.storage, IMPATIENT).await.unwrap_err().to_string();
        assert!(read.contains(reason) && written.contains(reason), "{read}\n{written}");
        assert!(precious.exists());
    }
}

#[test]
fn a_directory_travels_and_its_name_leads_nowhere_else() {
    for name in ["day=2", "a%3Db", "run#5", "a b", "ž"] {
        let directory = Table::new(Medium::Store).below(name).write(ALL, &[]).directory;
        let mut sent = serde_json::to_value(&directory).unwrap();
        assert_eq!(serde_json::from_value::<Directory>(sent.clone()).unwrap(), directory);
        sent["name"] = "../..".into();
        assert!(serde_json::from_value::<Directory>(sent).is_err());
    }
}
