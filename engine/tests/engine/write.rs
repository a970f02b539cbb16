use datafusion::physical_plan::collect;
use datafusion::prelude::SessionContext;
use firesteel_proto::v1;
use firesteel_runtime::plans::write::{
    Directory, abandon, attempt_name, check_prepared, commit, into_attempt, prepare, stage, without_marks,
};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// The files below a directory, with their paths from there.
fn files(directory: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let name = entry.file_name().to_string_lossy().into_owned();
        match entry.path().is_dir() {
            true => found.extend(files(&entry.path()).into_iter().map(|file| format!("{name}/{file}"))),
            false => found.push(name),
        }
    }
    found.sort();
    found
}

/// Writes a row into the directory `name` beside a file that was there, as one task's first attempt if `in_attempt`.
async fn copy_to(name: &str, in_attempt: bool, commits: bool) -> Vec<String> {
    let home = tempfile::tempdir().unwrap();
    copy_into(home.path(), name, in_attempt, commits).await
}

async fn copy_into(home: &Path, name: &str, in_attempt: bool, commits: bool) -> Vec<String> {
    std::fs::write(home.join("precious"), "x").unwrap();
    let ctx = SessionContext::new();
    let target = home.join(name);
    let there = || if target.exists() { files(&target).len() } else { 0 };
    let before = there();
    let query = format!("COPY (SELECT 1 AS a) TO '{}/' STORED AS CSV", target.display());
    let plan = ctx.sql(&query).await.unwrap().create_physical_plan().await.unwrap();
    let staged = stage(plan).unwrap();
    let attempt = attempt_name(1, 0, 0);
    let plan = match in_attempt {
        true => into_attempt(staged.plan.clone(), &attempt).unwrap(),
        false => staged.plan.clone(),
    };
    collect(plan, ctx.task_ctx()).await.unwrap();
    assert_eq!(there(), before, "nothing is in place before the end");
    let attempts = in_attempt.then(|| vec![attempt]);
    // As they travel to an executor.
    let travelled = staged.directories.iter().map(v1::WriteDirectory::from).map(Directory::try_from);
    let directories: Vec<Directory> = travelled.collect::<Result<_, _>>().unwrap();
    assert_eq!(directories, staged.directories);
    let runtime = ctx.runtime_env();
    let late = check_prepared(&runtime, &staged.plan).await.unwrap_err().to_string();
    assert!(late.contains("is not the same directory"), "{late}");
    assert_eq!(without_marks(&runtime, &directories).await.unwrap(), [target.display().to_string()]);
    assert_eq!(prepare(&runtime, &directories, true).await.unwrap(), [""; 0]);
    assert_eq!(prepare(&runtime, &directories, false).await.unwrap(), [""; 0]);
    check_prepared(&runtime, &staged.plan).await.unwrap();
    if commits {
        // Another executor goes on when the first does not answer, which may still be at work.
        let both = [(); 2].map(|()| commit(&runtime, &directories, attempts.as_deref()));
        for moved in futures::future::join_all(both).await {
            moved.unwrap();
        }
    }
    abandon(&runtime, &directories).await;
    files(home)
}

/// Its driver was killed. One that is under way has its mark renewed.
#[tokio::test]
async fn what_a_write_has_left_goes_with_the_next_to_the_same_target() {
    let home = tempfile::tempdir().unwrap();
    let (now, old) = (SystemTime::now(), SystemTime::now() - Duration::from_secs(25 * 3600));
    let (a, b) = ("a".repeat(32), "b".repeat(32));
    let under_way = format!(".out.firesteel-{a}");
    let of_another = format!(".other.firesteel-{a}");
    let somebodys = ".out.firesteel-notes".to_owned();
    let abandoned = format!(".out.firesteel-{b}");
    for (name, changed) in [(&under_way, now), (&of_another, old), (&somebodys, old), (&abandoned, old)] {
        let dir = home.path().join(name);
        std::fs::create_dir(&dir).unwrap();
        std::fs::write(dir.join("_firesteel"), "").unwrap();
        for path in [dir.join("_firesteel"), dir] {
            std::fs::File::open(path).unwrap().set_modified(changed).unwrap();
        }
    }
    let mut left = copy_into(home.path(), "out", false, true).await;
    left.retain(|file| file.starts_with('.'));
    let mut expected = [under_way, of_another, somebodys].map(|name| format!("{name}/_firesteel"));
    expected.sort();
    assert_eq!(left, expected);
}

#[tokio::test]
async fn a_target_may_be_on_another_disk() {
    let (home, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir_in("/dev/shm").unwrap());
    let device = |path: &Path| path.metadata().unwrap().dev();
    assert_ne!(device(home.path()), device(elsewhere.path()), "set TMPDIR to a directory on a disk");
    std::os::unix::fs::symlink(elsewhere.path(), home.path().join("link")).unwrap();
    for (in_attempt, written) in [(false, 1), (true, 2)] {
        let all = copy_into(home.path(), "link", in_attempt, true).await;
        assert_eq!(files(elsewhere.path()).len(), written, "{all:?}");
        assert_eq!(all.len(), written + 1, "nothing beside it: {all:?}");
    }
}

#[tokio::test]
async fn a_directory_is_there_in_the_end_and_nothing_beside_it_is_touched() {
    // Some of these mean something else in a URL.
    for name in ["out", "day=2", "a%3Db", "run#5", "#5", ".#x", "100%23", "a b", "ž"] {
        for in_attempt in [false, true] {
            let files = copy_to(name, in_attempt, true).await;
            let written: Vec<_> = files.iter().filter(|file| *file != "precious").collect();
            assert_eq!((files.len(), written.len()), (2, 1), "{name}: {files:?}");
            assert!(written[0].starts_with(&format!("{name}/")) && written[0].ends_with(".csv"), "{files:?}");
            assert_eq!(copy_to(name, in_attempt, false).await, ["precious"], "{name}, given up");
        }
    }
}
